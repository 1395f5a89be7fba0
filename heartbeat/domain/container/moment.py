"""Copies the folders of a container as they are at one moment.

Called for backups and snapshots. Each copy is made beside its folder, so the container
never waits for the storage of the backups.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.locks import exclusive
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.domain.container.folders import Folder
from vmha.heartbeat.domain.container.tree_copy import TreeCopy
from vmha.heartbeat.domain.freeze import Standstill
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import Work

STAGE = ".vmha-copying"
PASSES = 2  # the second one copies what has changed during the long first one


class Moment(NamedTuple):
    """The copies by folder, their time, and for how long the container was frozen."""

    copies: dict[Folder, TreeCopy]
    at_s: float
    frozen_s: float


@contextmanager
def staged(folders: Sequence[Folder]) -> Iterator[None]:
    """Give each folder an empty STAGE meanwhile, and keep other commands out."""
    with ExitStack() as stack:
        for _, source in folders:
            lock = Path(f"{source}.vmha-lock")
            stack.enter_context(exclusive(lock, "copies the container's files"))
            trees.make_empty(source + STAGE)
            stack.callback(trees.remove, source + STAGE)
        yield


def take(
    folders: Sequence[Folder], standstill: Standstill | StopProof, say: Say
) -> Moment:
    """Copy folders to their stages; raises AgentError or OSError."""
    if isinstance(standstill, StopProof):
        return _take_stopped(folders, standstill, say)
    copies = {own: TreeCopy(own.source, own.source + STAGE) for own in folders}

    def shown(sentence: str) -> None:
        standstill.check()
        say(sentence)

    with ExitStack() as flushes:
        for folder, copied in copies.items():
            if not os.path.isdir(folder.source):
                raise Refused(f"{folder.source} is missing")
            flushes.enter_context(trees.written_back(folder.source + STAGE))
            for _ in range(PASSES):
                Work(copied.prepare).wait(watch(folder, shown))
        with standstill.frozen() as mapped:
            at_s = time.time()
            for folder, copied in copies.items():
                Work(partial(copied.capture, mapped=mapped)).wait(watch(folder, shown))
        for folder, copied in copies.items():
            Work(copied.finish).wait(watch(folder, say))
    return Moment(copies, at_s, standstill.frozen_s)


def _take_stopped(folders: Sequence[Folder], proof: StopProof, say: Say) -> Moment:
    copies = {own: TreeCopy(own.source, own.source + STAGE) for own in folders}

    def shown(sentence: str) -> None:
        proof.check()
        say(sentence)

    at_s = time.time()
    with proof.reading_folders(folders):
        for folder, copied in copies.items():
            with trees.written_back(folder.source + STAGE):
                Work(copied.capture).wait(watch(folder, shown))
                Work(copied.finish).wait(watch(folder, shown))
    return Moment(copies, at_s, 0.0)


def watch(folder: Folder, say: Say) -> Watch:
    """Return what ends the copying of a folder before its storage is full."""
    room = Watch(f"copying {folder.source}", say, folder.source + STAGE)
    room(0.0)
    return room
