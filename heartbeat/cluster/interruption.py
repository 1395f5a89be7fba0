"""How signals end a run, and what keeps them from ending a step half-way.

Called around what must be complete: a change with its repair, a claim that is given
back.
"""

from __future__ import annotations

import contextlib
import os
import signal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import NoReturn

SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class Terminated(KeyboardInterrupt):
    """SIGTERM: what is on disk only for the time of a run must go, as with Ctrl-C."""


def terminate(*_: object) -> NoReturn:
    """Handle a signal like Ctrl-C."""
    raise Terminated


@contextlib.contextmanager
def ended_by_hangup() -> Iterator[None]:
    """Let a closed terminal end the work like Ctrl-C, unless nohup(1) forbids it."""
    before = signal.getsignal(signal.SIGHUP)
    if before != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, terminate)
    try:
        yield
    finally:
        signal.signal(signal.SIGHUP, before)


@contextlib.contextmanager
def uninterrupted(with_children: bool = False) -> Iterator[None]:
    """Let a signal wait until a step or its repair is complete.

    ``with_children``: programs that start meanwhile never get one, although systemd
    sends it to all processes of a service. They must end with the step.
    """
    came: list[int] = []
    old = {one: signal.signal(one, lambda n, _: came.append(n)) for one in SIGNALS}
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS if with_children else ())
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        for one, handler in old.items():
            signal.signal(one, handler)
    if came:
        os.kill(os.getpid(), came[0])
