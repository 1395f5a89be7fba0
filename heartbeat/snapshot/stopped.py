"""Makes and deletes snapshots of a stopped guest, behind a ``barrier``."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import disks, snapshot
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.lookup import OtherDisks
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.snapshot import barrier, running, stored
from vmha.heartbeat.snapshot.running import Container, NewSnapshot
from vmha.heartbeat.storage.progress import Say
from vmha.heartbeat.text.durations import duration


def opened(
    context: Context, guest: str, others: OtherDisks, is_node: bool
) -> StoppedGuest | Container:
    """Return a guest that is proven stopped; raises AgentError."""
    proof = StopProof(context, guest)
    if folders.is_container(proof.definition):
        return Container(guest, proof, proof.text, others)
    return StoppedGuest(context, proof, is_node)


class StoppedGuest:
    """A stopped virtual machine, with the methods of ``running.RunningGuest``."""

    def __init__(self, context: Context, proof: StopProof, is_node: bool) -> None:
        self._longest_pause_s = running.PATIENT_S if is_node else running.LONGEST_S
        self.guest = proof.guest.name
        self._context = context
        self._proof = proof
        self._disks, _ = disks.chosen(proof.definition)
        proof.require_reachable([disk.source for disk in self._disks])

    def snapshots(self) -> list[Snapshot]:
        """Return its snapshots, the newest first."""
        return stored.snapshots(self._disks)

    def check(self, name: str, parameters: Mapping[str, str], is_patient: bool) -> None:
        """Raise Refused if ``create`` would; nothing is changed."""
        guest = self.guest
        definition = self._proof.definition
        running.refuse_for(
            guest, snapshot.obstacles(definition, self._disks, parameters)
        )
        self._require_unused(name)
        total_bytes = 0
        for disk in self._disks:
            size_bytes = os.stat(stored.place(disk.source)).st_blocks * 512
            running.refuse_for(guest, running.image_obstacles(disk, size_bytes))
            total_bytes += size_bytes
        # It is likely to run again by the time that the snapshot expires.
        pause_s = snapshot.standstill_s(total_bytes)
        pause = (
            f"would be paused for about {duration(round(pause_s))} when the snapshot "
            "expires"
        )
        if pause_s > self._longest_pause_s:
            running.refuse_for(guest, [f"it {pause}"])
        if pause_s > running.PATIENT_S and not is_patient:
            raise Refused(f"{guest} {pause}: add --yes if it may")

    def create(
        self,
        name: str,
        ends_s: float,
        parameters: Mapping[str, str],
        is_patient: bool,
        _: Say,
    ) -> NewSnapshot:
        """Make a snapshot in all images, or in none; raises AgentError."""
        check = partial(self.check, name, parameters, is_patient)
        check()
        waiting = self._context.deadline()
        paths = [disk.source for disk in self._disks]
        with barrier.raised(self._context, self._proof, paths, check) as lock:
            made = Snapshot(name, time.time(), ends_s + int(waiting.elapsed_s()))
            try:
                for path in paths:
                    self._change(path, "-c", made, lock)
            except Refused:
                for path in paths:
                    with suppress(Refused):  # it has not got the snapshot
                        self._change(path, "-d", made, lock)
                raise
        return NewSnapshot(made, 0.0, is_frozen=False, was_stopped=True)

    def delete(self, wanted: Snapshot) -> None:
        """Delete a snapshot; raises AgentError."""
        paths = [d.source for d in self._disks if d.target not in wanted.missing]
        with barrier.raised(self._context, self._proof, paths) as lock:
            for path in paths:
                self._change(path, "-d", wanted, lock)

    def _change(self, path: str, option: str, which: Snapshot, lock: str) -> None:
        self._context.progress(f"{self.guest}: changing the snapshots in {path}")
        stored.change(path, option, which.tag, lock)

    def _require_unused(self, name: str) -> None:
        if any(known.name == name for known in self.snapshots()):
            raise Refused(f"{self.guest} has a snapshot {name} already")
