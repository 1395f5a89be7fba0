"""When each guest's cycle runs, and with what share of the line.

Cycles run side by side, so a first copy that takes a day delays no other guest.
"""

from __future__ import annotations

import fcntl
import math
import os
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, wait
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from threading import Thread
from typing import Callable, TypeVar

from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.cluster import precedence
from vmha.heartbeat.cluster.locks import lock_on_storage, locked
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.records.replicas import MARK, Pairing
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.storage.progress import Say

FOLDER = "/run/vmha/sending"
EARLY_S = 5.0  # the timer's beat is not exact
LOOKS_S = 10.0
AT_ONCE = 4
YOUNG_S = 10.0
"""So many cycles begin together. One that takes longer leaves its place to the next."""
SHARES_S = 1.0

Result = TypeVar("Result")


@contextmanager
def turn(guest: str, is_due: bool, say: Say) -> Iterator[Callable[[], None]]:
    """Be a guest's only cycle on this node; yield a check that raises GaveWay.

    The timer's cycle gives way to one for which somebody waits, as in a move.
    """
    busy = "another cycle of it is under way"
    signal = f"{guest}@send"

    def check() -> None:
        if is_due and precedence.is_wanted(signal):
            raise GaveWay(busy)

    with ExitStack() as stack:
        if not is_due:
            stack.enter_context(precedence.taken(signal))
        try:
            waits = None if is_due else lambda text: say(f"{guest}: {text}")
            stack.enter_context(locked(f"{_sent(guest)}.lock", busy, waits))
        except Refused as error:
            raise GaveWay(busy) from error
        began_s = time.monotonic()
        yield check
        _sent(guest).touch()
        os.utime(_sent(guest), (began_s, began_s))  # /run ends with that clock


def overdue_s(guest: str, every_s: float) -> float:
    """Return for how long a cycle has been due; one that has failed does not count."""
    try:
        return time.monotonic() - _sent(guest).stat().st_mtime - every_s + EARLY_S
    except FileNotFoundError:
        return math.inf


def _sent(guest: str) -> Path:
    return Path(FOLDER, f"{name_for(guest)}.sent")


def side_by_side(
    due: Callable[[], Mapping[str, Callable[[], Result]]],
) -> Iterator[Result]:
    """Run the cycles that are ``due``, in that order, until none is under way.

    The timer does not start its service again meanwhile, so this asks again itself.
    """
    running: dict[str, tuple[Future[Result], Deadline]] = {}
    waiting = dict(due())
    pause = Deadline(LOOKS_S)
    while waiting or running:
        young = sum(not youth.expired() for _, youth in running.values())
        for guest in [*waiting][: AT_ONCE - young]:
            running[guest] = _started(waiting.pop(guest)), Deadline(YOUNG_S)
        wait([task for task, _ in running.values()], LOOKS_S / 10, FIRST_COMPLETED)
        for guest in [guest for guest, (task, _) in running.items() if task.done()]:
            yield running.pop(guest)[0].result()
        if running and pause.expired():
            waiting |= {g: task for g, task in due().items() if g not in running}
            pause = Deadline(LOOKS_S)


def _started(task: Callable[[], Result]) -> Future[Result]:
    """No executor: at its exit Python would wait for a cycle of hours."""
    future: Future[Result] = Future()

    def run() -> None:
        try:
            future.set_result(task())
        finally:
            if not future.done():
                future.set_exception(Refused("a cycle has ended without a result"))

    Thread(target=run, daemon=True).start()
    return future


@contextmanager
def bandwidth(
    paired: Pairing, guest: str, other: OtherSite
) -> Iterator[Callable[[], float]]:
    """Yield a function for this cycle's bytes per second, 0 for no limit.

    Each cycle locks a file in the site's folder, so those of all nodes are counted.
    """
    if not other.bandwidth_mbit_s:
        yield lambda: 0.0
        return
    is_mounted = vfs.exists(paired.root / MARK)
    folder = (paired.root if is_mounted else Path(FOLDER)) / "sending"
    folder.mkdir(mode=0o700, exist_ok=True)
    own = folder / name_for(f"{guest}@{os.uname().nodename}")
    others, pause = 0, Deadline(0)

    def share() -> float:
        nonlocal others, pause
        if pause.expired():
            others = sum(_is_locked(file) for file in folder.iterdir() if file != own)
            pause = Deadline(SHARES_S)
        return other.bandwidth_mbit_s * 1e6 / 8 / (1 + others)

    with own.open("ab") as lock:
        lock_on_storage(lock, fcntl.LOCK_EX)
        try:
            yield share
        finally:
            own.unlink(missing_ok=True)


def _is_locked(path: Path) -> bool:
    with suppress(OSError), path.open("rb") as file:
        return not lock_on_storage(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    return False
