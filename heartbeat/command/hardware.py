"""What ``vmha resize`` and ``vmha limit`` share: a change is shown, and made."""

from __future__ import annotations

import signal
from typing import NoReturn

from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB, of_mib, size

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.guests.resize.asking import Nodes
    from vmha.heartbeat.guests.resize.journal import Change
    from vmha.heartbeat.guests.resize.situation import Known

    Failed = Callable[[str, list[str]], None]

ASKS_S = 120.0
_WORDS: Mapping[str, tuple[str, float]] = {
    "quota": ("{:g} % of a processor each", 1000),
    "shares": ("weight {:g}", 1),
    "total_bytes_sec": ("{:g} MiB/s", MIB),
    "total_iops_sec": ("{:g} requests/s", 1),
    "inbound.average": ("{:g} Mbit/s in", 125),
    "outbound.average": ("{:g} Mbit/s out", 125),
}
"""A limit by libvirt's name, in words, and how many of its units are one of ours."""


def nodes_of(streams: Streams) -> Nodes:
    """Return the nodes of this cluster."""
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.guests.resize.asking import Nodes

    own = pacemaker.Cluster({}).node_name(Deadline(ASKS_S))
    return Nodes(own, streams.environ)


def refuse_unfinished() -> None:
    """Raise CannotDo if an earlier change has not ended."""
    from vmha.heartbeat.guests.resize.conduct import Pacemaker

    left = Pacemaker().kept()
    if left is not None:
        again = f"vmha resize {left.guest} --undo"
        raise CannotDo(f"a change of {left.guest} has not ended: {again}", "GUEST")


def lines(change: Change) -> Iterator[str]:
    """Yield what changes, one line each, and how long it takes."""

    before, after = change.running
    if after.cpu != before.cpu:
        yield f"processors: {before.cpu} → {after.cpu}"
    if after.memory_kib != before.memory_kib:
        yield (
            f"memory: {of_mib(before.memory_kib // 1024)} → "
            f"{of_mib(after.memory_kib // 1024)}"
        )
        if after.total_kib == before.total_kib:
            yield (
                f"(Pacemaker still counts {of_mib(after.total_kib // 1024)}: the "
                "guest may get it back without a restart)"
            )
    yield from (f"network card {mac}: new" for mac in after.macs)
    yield from (f"network card {mac}: removed" for mac in before.macs)
    for place, values in after.limits.items():
        if values != before.limits.get(place, {}):
            yield f"limit of {place}: {limits_in_words(values)}"
    for name, (old, new) in change.disks.items():
        yield (
            f"disk {name}: {size(old, exact=True)} → {size(new, exact=True)}, which "
            "cannot be undone"
        )
    differing = [n for n, one in change.definitions.items() if one.differs]
    if differing:
        yield f"its definition on {', '.join(differing)}"
    if not change.is_empty:
        yield f"takes about {duration(change.takes_s)}"


def limits_in_words(values: Mapping[str, int]) -> str:
    """Return the limits of one place for people; other people's by libvirt's names."""
    found = []
    for name, value in values.items():
        words, unit = _WORDS.get(name, (f"{name} {{:g}}", 1))
        found.append(words.format(value / unit))
    return ", ".join(found) or "none"


def as_json(change: Change) -> dict[str, object]:
    """Return a change for ``--json``."""
    found = {
        name: {"cpu": has.cpu, "memory_mib": has.memory_kib // 1024}
        for name, has in change.running._asdict().items()
    }
    before, after = change.running
    cards = {"added": after.macs, "removed": before.macs}
    disks = {name: {"before": a, "after": b} for name, (a, b) in change.disks.items()}
    others = {"disks": disks, "cards": cards, "limits": after.limits}
    head = {"guest": change.guest, "node": change.node, "takes_s": change.takes_s}
    return {**head, **found, **others}


def conduct(
    known: Known, nodes: Nodes, streams: Streams, failed: Failed, command: str
) -> bool:
    """Make a change; return whether it is done.

    ``failed`` gets the reason, and what could not be undone, also after Ctrl-C.
    ``command`` is the subcommand's name, for the history.
    """
    from vmha.agents.protocol import events
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.errors import AgentError
    from vmha.heartbeat.cluster import unchanged
    from vmha.heartbeat.guests.resize.conduct import Pacemaker, Resize, held
    from vmha.heartbeat.records.event import COMMAND

    # A closed terminal ends the change like Ctrl-C, unless nohup(1) forbids it.
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, _hang_up)
    resize = Resize(known.change, nodes, Pacemaker(), streams.progress)
    with held(known.change.guest, nodes.own, streams.environ):
        unchanged.check(known.configured, known.seen, Deadline(ASKS_S))
        try:
            resize.conduct()
        except AgentError as error:
            failed(str(error), resize.left)
            return False
        except KeyboardInterrupt:
            failed("it was interrupted", resize.left)
            raise
    events.add(COMMAND, known.change.guest, text=command)
    return True


def _hang_up(*_: object) -> NoReturn:
    raise Terminated


def say_left(guest: str, left: list[str], streams: Streams) -> None:
    """Say what could not be undone."""
    for one in left:
        streams.say(f"not undone: {one}")
    if not left:
        streams.say(f"{guest} is as it was before")
