"""A libvirt connection with a time limit for each call.

Used by the agent's actions. A libvirt call blocks in C until the daemon answers, and a
stopped libvirtd (SIGSTOP) accepts connections but never does. So each call runs in a
thread. After the time limit the thread is abandoned, and the call raises Unreachable.
Nothing is repeated here, and no error is hidden.
"""

from __future__ import annotations

import _thread
import sys
from collections.abc import Callable
from typing import Any

import libvirt

from vmha.agents.hypervisor.errors import open_failure, translated
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable

CLOSES_S = 0.5


def _print_nothing(_context: object, _error: object) -> None:
    """Prevent libvirt from printing errors: they are raised and reported once."""


class _Handle(libvirt.virConnect):  # type: ignore[misc]
    """libvirt's connection, whose destructor has a time limit too.

    It runs wherever the last reference ends, which may be that of a guest. The close
    waits for the daemon's answer: a quarter of an hour if its host is dead.
    """

    def __del__(self) -> None:
        if self._o is None or sys.is_finalizing():  # then the kernel closes the socket
            return
        try:
            closing = Pending(self.close, ())
        except RuntimeError:  # Python 3.12 starts no thread after main has returned
            return
        closing.wait(CLOSES_S)


class Connection:
    """One open connection to ``uri``."""

    __slots__ = ("handle", "uri")

    def __init__(self, handle: Any, uri: str) -> None:
        self.handle = handle
        self.uri = uri

    def call(
        self, what: str, deadline: Deadline, function: Callable[..., Any], *args: Any
    ) -> Any:
        """Call a libvirt method; ``what`` completes the sentence "could not …".

        Raises Absent, Refused or PermissionRefused if libvirt answers with an error,
        and Unreachable if it does not answer.
        """
        done, outcome = _in_thread(function, args, deadline)
        if not done:
            raise Unreachable(
                f"could not {what}: libvirt at {self.uri} gave no answer within "
                f"{deadline.timeout_s:.1f} s"
            )
        if isinstance(outcome, libvirt.libvirtError):
            raise translated(outcome, f"could not {what}") from outcome
        return outcome

    def close(self, deadline: Deadline) -> None:
        """Close the connection, whether libvirt answers or not."""
        _in_thread(self.handle.close, (), deadline)


def connect(uri: str, deadline: Deadline) -> Connection:
    """Open a connection; raises Unreachable, PermissionRefused or NotInstalled."""
    return opened(opening(uri), uri, deadline)


def opening(uri: str) -> Pending:
    """Begin to open a connection; ``opened`` waits for it, also repeatedly."""
    libvirt.registerErrorHandler(_print_nothing, None)
    return Pending(_open, (uri,))


def _open(uri: str) -> _Handle:
    handle = libvirt.open(uri)
    handle.__class__ = _Handle
    return handle  # type: ignore[no-any-return]


def opened(pending: Pending, uri: str, deadline: Deadline) -> Connection:
    """Return the connection that ``opening`` began; raises as ``connect`` does."""
    if not pending.wait(deadline.remaining_s()) or not pending.has_outcome():
        raise Unreachable(
            f"libvirt at {uri} gave no answer within {deadline.timeout_s:.1f} s"
        )
    outcome = pending.outcome()
    if isinstance(outcome, libvirt.libvirtError):
        raise open_failure(outcome, uri) from outcome
    return Connection(outcome, uri)


class Pending:
    """A call that runs in a thread while the caller does something else."""

    __slots__ = ("_ended", "_outcome", "thread")

    def __init__(self, function: Callable[..., Any], args: tuple[Any, ...]) -> None:
        self._ended = _thread.allocate_lock()
        self._ended.acquire()
        self._outcome: list[Any] = []
        self.thread = 0  # the kernel's id, as soon as it runs
        _thread.start_new_thread(self._work, (function, args))

    def wait(self, seconds: float) -> bool:
        """Wait up to ``seconds`` for the end; return whether the call has ended."""
        if self._outcome:
            return True
        if self._ended.acquire(timeout=max(0.0, seconds)):
            self._ended.release()
            return True
        return False

    def outcome(self) -> Any:
        """Return what the call returned, or the libvirtError that it raised."""
        return self._outcome[0] if self._outcome else None

    def has_outcome(self) -> bool:
        """Return whether the call returned or libvirt answered with an error.

        False if another exception ended it: that is no answer of libvirt.
        """
        return bool(self._outcome)

    def _work(self, function: Callable[..., Any], args: tuple[Any, ...]) -> None:
        self.thread = _thread.get_native_id()
        try:
            self._outcome.append(function(*args))
        except libvirt.libvirtError as error:
            # In a cycle with this frame, a guest could outlive its _Handle.
            self._outcome.append(error.with_traceback(None))
        finally:
            self._ended.release()


def _in_thread(
    function: Callable[..., Any], args: tuple[Any, ...], deadline: Deadline
) -> tuple[bool, Any]:
    pending = Pending(function, args)
    if not pending.wait(deadline.remaining_s()) or not pending.has_outcome():
        return False, None
    return True, pending.outcome()
