"""One cycle: a guest's disks and small files of one moment become its replica.

The receiver names the moment that it has, and the changes since that one travel. The
sender keeps no record of it, so a lost confirmation costs nothing. ``running`` and
``stopped`` give the moment; the commit follows only after they found it undisturbed.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from typing import Callable, NamedTuple

from vmha.agents.domainxml.document import Document
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.job import CheckedWatch
from vmha.heartbeat.records.replicas import Age
from vmha.heartbeat.site.checksums import Part
from vmha.heartbeat.site.connection import Cycle, SiteConnection, State
from vmha.heartbeat.site.differences import COARSE, Differences
from vmha.heartbeat.site.nbd import ServedDisk
from vmha.heartbeat.storage.progress import Say
from vmha.heartbeat.storage.work import Work

RESUMED_SHARE = 0.02
"""If unfinished cycles have brought more of the disks, comparing beats repeating."""
WHOLE = 10**9
"""A moment is NAME.POSITION: the next sample begins there, in these parts of a disk."""


class Moment(NamedTuple):
    """A guest at one moment.

    For the ``recorded`` disks, ``changes`` returns all parts that may have changed
    since the receiver's moment. ``check`` raises GaveWay if the cycle must end.
    """

    name: str
    age: Age
    disks: Mapping[str, ServedDisk]
    files: Mapping[str, bytes]
    recorded: Sequence[str]
    changes: Callable[[Work, str], Sequence[Part]]
    check: Callable[[], None]


Source = Callable[[str], AbstractContextManager[Moment]]
"""Gets the name of the receiver's moment, "" for none."""


class Order(NamedTuple):
    """What to send. ``sample`` is the share of each disk that is compared in any case.

    ``proves``: no record of changes is trusted, and all that is sent is compared again.
    """

    guest: str
    uuid: str
    epoch: int
    entry: Mapping[str, object]
    sample: float = 0.0
    proves: bool = False


class Sent(NamedTuple):
    """A committed cycle. ``sent_bytes`` crossed the line, in both directions.

    The ``compared`` disks were read whole. The ``repaired`` ones had differed from the
    replica where no change was recorded.
    """

    guest: str
    moment: str
    changed_bytes: int
    sent_bytes: int
    compared: tuple[str, ...]
    repaired: tuple[str, ...]
    is_verified: bool


def send(
    order: Order,
    source: Source,
    connection: SiteConnection,
    say: Say,
    check: Callable[[], None],
    pace: Callable[[], None],
) -> Sent:
    """Run a cycle, which ``check`` may end; raises AgentError or OSError.

    ``pace`` is called as the data flow, and may hang with a storage.
    """
    state = connection.state(order.uuid)
    with source(state.moment.partition(".")[0]) as moment:
        transfer = _Transfer(order, moment, state, connection, pace)

        def check_both() -> None:
            check()
            moment.check()

        Work(transfer.run).wait(CheckedWatch(order.guest, say, check_both))
    connection.watch = pace
    connection.commit(moment.files, order.entry, moment.age)
    return transfer.result()


def require_whole(left_out: Sequence[str]) -> None:
    """Raise Refused if a replica would lack something."""
    if left_out:
        raise Refused(f"its replica would lack {', '.join(left_out)}")


def require_plain(definition: Document) -> None:
    """Raise Refused if a replica would show what libvirt encrypts."""
    if any(disk.is_encrypted for disk in Definition.of(definition).disks):
        raise Refused("libvirt encrypts its disk, and a replica would be plain")


class _Transfer:
    """Runs in a thread of its own: neither storage nor line can delay the job's end."""

    def __init__(
        self,
        order: Order,
        moment: Moment,
        state: State,
        connection: SiteConnection,
        pace: Callable[[], None],
    ) -> None:
        self._order = order
        self._moment = moment
        self._connection = connection
        self._pace = pace
        sizes = {target: disk.size_bytes for target, disk in moment.disks.items()}
        is_resumed = state.staged_bytes > RESUMED_SHARE * sum(sizes.values())
        recorded = () if order.proves or is_resumed else moment.recorded
        compared = tuple(
            target
            for target, size_bytes in sizes.items()
            if target not in recorded or state.sizes.get(target) != size_bytes
        )
        position = state.moment.partition(".")[2]
        start = int(position) % WHOLE if position.isdecimal() else 0
        self._sampled = start, min(WHOLE, start + math.ceil(order.sample * WHOLE))
        name = f"{moment.name}.{self._sampled[1]}"
        who = (order.uuid, order.guest, order.epoch)
        self._cycle = Cycle(*who, name, state.moment, sizes, compared)
        self._changed_bytes = 0
        self._repaired: tuple[str, ...] = ()

    def run(self, work: Work) -> None:
        def advance(done_bytes: int = 0) -> None:
            work.advance(done_bytes)
            self._pace()

        self._connection.watch = advance  # the line has its own limit for silence
        self._connection.begin(self._cycle)
        for target, disk in self._moment.disks.items():
            differences = Differences(target, disk, self._connection, advance)
            if target not in self._cycle.compared:
                parts = self._moment.changes(work, target)
                work.begin(f"sending {target}", sum(length for _, length in parts))
                differences.send_within(parts)
                if not differences.are_equal([self._sample(disk.size_bytes)]):
                    self._repaired += (target,)
            if target in (*self._cycle.compared, *self._repaired):
                work.begin(f"comparing {target}", disk.size_bytes)
                differences.send_all(self._order.proves)
            self._changed_bytes += differences.changed_bytes

    def result(self) -> Sent:
        return Sent(
            self._order.guest,
            self._cycle.moment,
            self._changed_bytes,
            self._connection.counted_bytes,
            (*self._cycle.compared, *self._repaired),
            self._repaired,
            self._order.proves,
        )

    def _sample(self, size_bytes: int) -> Part:
        start, end = (
            min(size_bytes, math.ceil(position / WHOLE * size_bytes / COARSE) * COARSE)
            for position in self._sampled
        )
        return start, end - start
