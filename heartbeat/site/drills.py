"""A site drill: boots replicas together on this node, and throws away what they write.

Called by ``api.site.drill``. Each replica is held, so cycles are committed above the
moment that boots, and their merges wait. The guests get the head starts that Pacemaker
would give them. The drill ends as soon as a failover claims one of them.
"""

from __future__ import annotations

import json
import math
import os
import tempfile
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents.domainxml import document
from vmha.agents.hypervisor.connection import connect
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain.sandbox.boot import LOCK, CannotBoot, Chain, Original, Trials
from vmha.heartbeat.domain.sandbox.life import Boot, Result, Sign
from vmha.heartbeat.domain.sandbox.network import SharedEnclosure
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import trials
from vmha.heartbeat.records.copies import DEFINITION, NVRAM
from vmha.heartbeat.records.replicas import Image, Pairing, Replica
from vmha.heartbeat.records.trials import FAILED, PASSED, POSTPONED, UNCONFIRMED, Trial
from vmha.heartbeat.site import blocks, definition, store, variables
from vmha.heartbeat.site.owners import Owners
from vmha.heartbeat.storage.images import COPIED, pad

POLL_S = 1.0
YEAR_S = 365 * 86400


class Candidate(NamedTuple):
    """A replica to boot ``delay_s`` after the first; with a ``fault`` it cannot."""

    paired: Pairing
    replica: Replica
    delay_s: int = 0
    memory_mib: int = 0
    fault: str = ""

    @property
    def place(self) -> Path:
        """The replica's folder."""
        return self.paired.place(self.replica.uuid)


class Recovery(NamedTuple):
    """How one guest came back, in seconds since the drill began.

    ``lag_s`` was the age of the moment that it booted.
    """

    guest: str
    site: str
    outcome: str
    text: str
    moment: str = ""
    lag_s: float | None = None
    started_s: float | None = None
    answered_s: float | None = None

    @property
    def has_booted(self) -> bool:
        """Whether it has answered, or runs and cannot be asked."""
        return self.outcome in (PASSED, UNCONFIRMED)

    @property
    def took_s(self) -> float:
        """The recovery time; without an answer it is only known to be longer."""
        return self.answered_s or self.started_s or 0.0


def run(
    context: Context, candidates: Sequence[Candidate], sign: Sign
) -> list[Recovery]:
    """Boot the replicas in this order, and record the results; raises AgentError."""
    with locked(LOCK, "another drill boots guests on this node"):
        began_s = context.now_s()
        recoveries = _Drill(context, candidates, sign).recoveries()
    for candidate, recovery in zip(candidates, recoveries):
        if not candidate.replica.files:  # the result says nothing of a later replica
            continue
        guest, site, outcome, text, moment = recovery[:5]
        trial = Trial(guest, moment, began_s, os.uname().nodename, outcome, text)
        trial = trial._replace(cluster=site, uuid=candidate.replica.uuid)
        try:
            trials.add(candidate.place, trial._replace(took_s=recovery.took_s))
        except (AgentError, OSError) as error:
            context.notice(f"{guest}: the result cannot be recorded: {error}")
    return recoveries


class _Drill:
    """A thread waits for each guest, so that a silent one delays no other."""

    def __init__(
        self, context: Context, candidates: Sequence[Candidate], sign: Sign
    ) -> None:
        self._context = context
        self._candidates = candidates
        self._sign = sign
        self._clock = context.deadline(YEAR_S)  # each guest has its own limit
        self._enclosure = SharedEnclosure()
        self._engine = Trials(connect(SYSTEM, context.deadline()), self._enclosure)
        self._obstacle = ""

    def recoveries(self) -> list[Recovery]:
        waits: list[Future[Recovery]] = []
        with ThreadPoolExecutor(len(self._candidates)) as pool, ExitStack() as holds:
            try:
                self._engine.clear()
                self._enclosure.make()
                first_s = self._clock.elapsed_s()
                for candidate in self._candidates:
                    self._wait_until(first_s + candidate.delay_s)
                    waits.append(
                        pool.submit(self._life, *self._start(candidate, holds))
                    )
                self._context.progress("waiting for signs of life")
                while not (self._obstacle or all(wait.done() for wait in waits)):
                    self._wait_until(self._clock.elapsed_s() + POLL_S)
            finally:
                self._obstacle = self._obstacle or "the drill was interrupted"
                self._engine.clear()
        return [wait.result() for wait in waits]

    def _wait_until(self, elapsed_s: float) -> None:
        while not self._obstacle:
            self._clock.sleep(max(0, min(POLL_S, elapsed_s - self._clock.elapsed_s())))
            self._obstacle = self._engine.obstacle() or self._failover()
            if self._clock.elapsed_s() >= elapsed_s:
                return

    def _failover(self) -> str:
        guests = {candidate.replica.guest for candidate in self._candidates}
        for paired in {c.paired.site: c.paired for c in self._candidates}.values():
            with suppress(AgentError):  # the hold protects the replicas all the same
                for guest, record in Owners(self._context, paired).all().items():
                    if guest in guests and record.is_claimed:
                        return f"a failover of {guest} has begun"
        return ""

    def _start(
        self, candidate: Candidate, holds: ExitStack
    ) -> tuple[Recovery, Boot | None]:
        guest = candidate.replica.guest
        recovery = Recovery(guest, candidate.paired.site, POSTPONED, self._obstacle)
        try:
            if candidate.fault:
                raise CannotBoot(candidate.fault)
            if self._obstacle:
                return recovery, None
            self._context.progress(f"{guest}: booting its replica")
            replica = holds.enter_context(store.held(candidate.place))
            lag_s = replica.age_s() if math.isfinite(replica.age_s()) else None
            recovery = recovery._replace(moment=replica.moment, lag_s=lag_s)
            with tempfile.TemporaryDirectory(dir=os.path.dirname(LOCK)) as folder:
                original = _original(candidate.place, replica, Path(folder))
                boot = self._engine.start(original, lambda: self._obstacle)
        except CannotBoot as error:
            return recovery._replace(outcome=FAILED, text=str(error)), None
        except (AgentError, OSError) as error:
            return recovery._replace(text=str(error)), None
        return recovery._replace(started_s=round(self._clock.elapsed_s(), 1)), boot

    def _life(self, recovery: Recovery, boot: Boot | None) -> Recovery:
        if boot is None:
            return recovery
        try:
            result = boot.result(self._sign)
        except AgentError as error:
            result = Result(POSTPONED, str(error))
        if result.outcome == PASSED:
            recovery = recovery._replace(answered_s=round(self._clock.elapsed_s(), 1))
        elif self._obstacle:  # the drill itself has ended the guest
            result = Result(POSTPONED, self._obstacle)
        return recovery._replace(outcome=result.outcome, text=result.text)


def _original(place: Path, replica: Replica, folder: Path) -> Original:
    """Write the small files into a folder, and return what boots; raises CannotBoot."""
    try:
        files = store.files(place, replica)
        sent = files.get(DEFINITION, b"").decode(errors="replace")
        tops = {image.target: image.top for image in replica.images}
        xml = definition.localized(sent, tops, str(folder / NVRAM)).xml
        for name, content in files.items():
            (folder / name).parent.mkdir(0o700, parents=True, exist_ok=True)
            (folder / name).write_bytes(content)
        local = document.parse(xml, replica.guest)
        variables.require_self_contained(local, folder / NVRAM)
        disks = {image.target: _chain(image) for image in replica.images}
    except Refused as error:
        raise CannotBoot(str(error)) from error
    return Original(replica.guest, xml, disks, folder)


def _chain(image: Image) -> Chain:
    words = ["info", "-U", "--backing-chain", "--output=json", "-f", *image.top[::-1]]
    listed = json.loads(blocks.qemu_img(words, lambda: None))
    images = [(layer["filename"], layer["format"]) for layer in listed]
    for path, kind in images:
        if kind == COPIED:  # it has no checksum, and so needs no padded copy
            pad(path)
    return Chain(image.size_bytes, images)
