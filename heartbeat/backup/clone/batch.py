"""Does one step for several new guests side by side. The first failure ends all."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from typing import TypeVar

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.storage.progress import Say

AT_ONCE = 5
"""Each virt-sysprep boots a small machine, and sshd limits logins (MaxStartups)."""

Item = TypeVar("Item")
Result = TypeVar("Result")


def each(
    step: Callable[[Item, Say], Result], items: Sequence[Item], say: Say
) -> list[Result]:
    """Return the results in order. No step is under way when this returns or raises.

    A step is ended the next time that it reports its progress.
    """
    if len(items) <= 1:
        return [step(item, say) for item in items]
    is_over = threading.Event()
    speaking = threading.Lock()

    def shown(sentence: str) -> None:
        if is_over.is_set():
            raise Refused("another new guest has failed")
        with speaking:
            say(sentence)

    mask = os.umask(0o077)  # threads share it, so no step may restore a wider one
    pool = ThreadPoolExecutor(AT_ONCE)
    try:
        futures = [pool.submit(step, item, shown) for item in items]
        for future in as_completed(futures):
            future.result()
        return [future.result() for future in futures]
    finally:
        is_over.set()
        with uninterrupted():
            pool.shutdown(cancel_futures=True)
            os.umask(mask)
