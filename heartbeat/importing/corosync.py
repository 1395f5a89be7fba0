"""What of a corosync.conf a cluster file would not bring back, as sentences.

Pure. Called by ``importing``. What was read is compared with what would be rendered of
the imported file, so that what a file can say is declared in one place.
"""

from __future__ import annotations

from vmha.heartbeat.corosync import conf as writing
from vmha.heartbeat.corosync import reading, timing
from vmha.heartbeat.render.model import QDevice

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from vmha.heartbeat.render.model import ClusterFile

ALGORITHMS = ("ffsplit", "lms")
_OWN = ("logging", "nodelist")
"""Logging does nothing to guests; nodes are entries, and their ids are Corosync's."""

_TIMERS = ("totem.token", "totem.token_coefficient", "totem.consensus")
_ROUNDING_MS = 1


def addresses(
    conf: reading.Section, ids: Mapping[str, str], left_out: list[str]
) -> dict[str, tuple[str, ...]]:
    """Return the addresses of the CIB's nodes; ``ids`` has their names by their id."""
    found = reading.addresses(conf, ids)
    left_out += [
        f"corosync.conf: node {name} ({', '.join(rings)}) is not a node of the CIB"
        for name, rings in found.items()
        if name not in ids.values()
    ]
    return found


def two_node(conf: reading.Section, nodes: int, left_out: list[str]) -> bool:
    """Return whether one of two nodes goes on alone; a qdevice takes precedence."""
    if not conf.inner:
        return nodes == reading.TWO
    if reading.has_two_node(conf) and qdevice(conf) is not None:
        left_out.append(
            "corosync.conf: two_node is left out and the qdevice is kept, because "
            "Corosync does not start with both"
        )
        return False
    return reading.has_two_node(conf)


def qdevice(conf: reading.Section) -> QDevice | None:
    """Return the arbiter with its algorithm, None without one."""
    host = reading.qdevice_host(conf)
    if host is None:
        return None
    given = conf.first("quorum", "device", "net").words.get("algorithm", "")
    return QDevice(host, given) if given in ALGORITHMS else QDevice(host)


def detection_ms(conf: reading.Section) -> int | None:
    """Return the detection time as it is; Corosync's defaults are not ours."""
    return timing.configured(conf).detection_ms if conf.inner else None


def not_rendered(conf: reading.Section, file: ClusterFile) -> list[str]:
    """Return the settings of a file that was read which a rendered one would lack."""
    if not conf.inner:
        automatic = (
            "corosync.conf was not given, so quorum.two_node stays automatic: on "
            "for two nodes without a qdevice"
        )
        return [automatic] if file.two_node else []
    rendered = reading.parse(writing.text(file))
    ours = set(_settings(rendered, ""))
    if file.qdevice is not None:
        ours.add(("quorum.two_node", "1"))  # ``two_node`` has said why
    if _is_as_fast(conf, rendered):
        ours |= {one for one in _settings(conf, "") if one[0] in _TIMERS}
    return [
        f"corosync.conf: {name} is {value}, which vmha render would not write"
        for name, value in _settings(conf, "")
        if (name, value) not in ours
    ]


def _is_as_fast(conf: reading.Section, rendered: reading.Section) -> bool:
    """Tell whether the timers are the same, though written in another way."""
    pairs = zip(timing.configured(conf), timing.configured(rendered))
    return all(abs(one - other) <= _ROUNDING_MS for one, other in pairs)


def _settings(section: reading.Section, path: str) -> Iterator[tuple[str, str]]:
    for name, value in sorted(section.words.items()):
        yield path + name, value
    for name, inner in sorted(section.inner.items()):
        if path or name not in _OWN:
            for one in inner:
                yield from _settings(one, f"{path}{name}.")
