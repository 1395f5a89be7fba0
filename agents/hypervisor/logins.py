"""Connections to other nodes' libvirt that several questions share.

Used by GuestWatch, from many threads, for the starts of one burst. A login over ssh
costs a hundred times as much as a question. Only the login is shared: no answer is
ever kept.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

from vmha.agents.hypervisor import connection as connections
from vmha.agents.hypervisor.connection import Connection, Pending
from vmha.agents.hypervisor.events import KEEPALIVE_S, KEEPALIVES
from vmha.agents.protocol import children
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError

IDLE_S = 10.0  # without a question, then the burst is over
OPENS_S = 60.0  # a login that takes longer is begun again
CLOSES_S = 0.1
ENDLESS_S = 365 * 86400.0
"""For calls: libvirt frees a closed connection, even if an abandoned call uses it."""

Reply = TypeVar("Reply")


class _Login:
    """One connection from its first packet on, and the questions that use it."""

    def __init__(self, opening: Pending, now_s: float) -> None:
        self.opening = opening
        self.begun_s = self.used_s = now_s
        self.users = 0
        self.is_watched = False


class Logins:
    """The logins by URI. libvirt's event loop must run, for the keepalive."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._current: dict[str, _Login] = {}
        self._retired: list[_Login] = []
        self._lock = threading.Lock()

    def ask(
        self,
        uri: str,
        question: Callable[[Connection, Deadline], Reply],
        deadline: Deadline,
    ) -> Reply:
        """Return the reply to a question; raises AgentError.

        ``deadline`` limits the login only. A question ends with its reply, or when the
        keepalive finds the node dead.

        A connection from earlier may have broken since, so its error is no answer of
        the node: the question is repeated on a new one.
        """
        login, was_open = self._taken(uri)
        try:
            return question(self._opened(login, uri, deadline), Deadline(ENDLESS_S))
        except AgentError:
            if login.opening.wait(0):  # a slow login may still serve later questions
                self._retire(uri, login)
            if not was_open or deadline.expired():
                raise
        finally:
            with self._lock:
                login.users -= 1
                login.used_s = self._clock()
        return self.ask(uri, question, deadline)

    def tidy(self) -> None:
        """End the logins that nobody needs any more; call it about once a second."""
        now_s = self._clock()
        with self._lock:
            for uri, login in list(self._current.items()):
                is_idle = not login.users and now_s - login.used_s > IDLE_S
                is_late = now_s - login.begun_s > OPENS_S and not login.opening.wait(0)
                if is_idle or is_late:
                    self._retired.append(self._current.pop(uri))
            unused = [login for login in self._retired if not login.users]
        for login in unused:
            if _has_ended(login.opening):
                with self._lock:
                    self._retired.remove(login)

    def _taken(self, uri: str) -> tuple[_Login, bool]:
        """Return the login for a URI, and whether it had ended before this question."""
        with self._lock:
            login = self._current.get(uri)
            was_open = login is not None and login.opening.wait(0)
            if login is None:
                login = _Login(connections.opening(uri), self._clock())
                self._current[uri] = login
            login.users += 1
            return login, was_open

    def _opened(self, login: _Login, uri: str, deadline: Deadline) -> Connection:
        connection = connections.opened(login.opening, uri, deadline)
        if not login.is_watched:  # else a question to a dead node would never end
            login.is_watched = True
            with suppress(AgentError):
                keep = connection.handle.setKeepAlive
                endless = Deadline(ENDLESS_S)
                connection.call("watch it", endless, keep, KEEPALIVE_S, KEEPALIVES)
        return connection

    def _retire(self, uri: str, login: _Login) -> None:
        with self._lock:
            if self._current.get(uri) is login:
                self._retired.append(self._current.pop(uri))


def _has_ended(opening: Pending) -> bool:
    """Close a login; return False if it is still under way, after ending its ssh."""
    if not opening.wait(0):
        children.end(children.of_thread(opening.thread))
        return False
    with suppress(AgentError):
        limit = Deadline(CLOSES_S)
        connections.opened(opening, "", limit).close(limit)
    return True
