"""Whether its mirror protects a guest: the one judgement that every command shows.

It rests on what ``ocf:vmha:Mirror`` publishes. A mirror is in sync only if two nodes of
the cluster both say so, and it protects only a guest that has no disk outside it. A
cluster without mirrors is asked nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.cib import Configuration, is_false
from vmha.agents.mirror import coverage, published
from vmha.agents.mirror.published import Condition, Report
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

IN_SYNC, RESYNC, DEGRADED, UNKNOWN = "in-sync", "resync", "degraded", "unknown"
SPLIT_BRAIN, FROZEN, NO_DATA = "split-brain", "frozen", "no-current-copy"
DISK_FAILED, DIFFERS, UNFENCED = "disk-failed", "differs", "no-fencing"
UNMIRRORED = "unmirrored-disk"
EQUAL = (IN_SYNC, UNFENCED, UNMIRRORED)
URGENT = (SPLIT_BRAIN, FROZEN, NO_DATA, DISK_FAILED, DIFFERS)
STATES = (IN_SYNC, RESYNC, DEGRADED, *URGENT, UNFENCED, UNMIRRORED, UNKNOWN)
ANSWERS_S = 10.0
WITHOUT_PEER = (
    "warning: unless a mirrored guest was running without the missing node, it stays "
    "down until you accept this node's copy with vmha mirror keep"
)

_AHEAD = {Condition.SYNC_SOURCE, Condition.ALONE, Condition.PEER_DISKLESS}
_BEHIND = {Condition.OUTDATED, Condition.UNCONFIRMED, Condition.INCONSISTENT}
_REASONS = {
    IN_SYNC: "the mirror is in sync",
    RESYNC: "the mirror is being resynchronized{progress}",
    DEGRADED: "the mirror is not connected ({sides})",
    SPLIT_BRAIN: "the mirror has a split brain, so each node has writes that the other "
    "lacks",
    FROZEN: "all writes wait until the other node answers or is fenced ({sides})",
    NO_DATA: "no node has a copy that is known to be up to date ({sides}). Bring the "
    "other node back if you can",
    DISK_FAILED: "a disk under the mirror has failed ({sides})",
    DIFFERS: "a verification has found that the copies differ",
    UNFENCED: "fencing is off, so its mirror stops all writes if either node fails",
    UNMIRRORED: "{gap}",
    UNKNOWN: "the state of the mirror is unknown ({sides})",
}
_REMEDIES = {
    DEGRADED: ". Bring both nodes into service, or repair the link",
    UNFENCED: ". Set stonith-enabled=true",
    UNMIRRORED: ". vmha check says what to do",
    UNKNOWN: ". Check that Pacemaker runs vmha-mirror on both nodes",
    **dict.fromkeys(
        (SPLIT_BRAIN, NO_DATA, DISK_FAILED, DIFFERS), ". vmha mirror shows the way out"
    ),
}


class GuestMirror(NamedTuple):
    """A guest's mirror; ``reports`` has None for a node that is away or silent.

    ``gap`` says which of the guest's disks the mirror lacks, "" for none.
    """

    guest: str
    name: str
    reports: Mapping[str, Report | None]
    has_fencing: bool = True
    gap: str = ""

    def nodes(self, *conditions: Condition) -> list[str]:
        """Return the nodes that report one of these conditions."""
        return [n for n, r in self.reports.items() if r and r.condition in conditions]

    @property
    def state(self) -> str:
        """The first of STATES that applies, the gravest first."""
        seen = {report.condition for report in self.reports.values() if report}
        is_equal = len(self.nodes(Condition.IN_SYNC)) == 2
        ranked = (
            (Condition.SPLIT_BRAIN in seen, SPLIT_BRAIN),
            (Condition.FROZEN in seen, FROZEN),
            (seen & {Condition.DISKLESS, Condition.PEER_DISKLESS}, DISK_FAILED),
            (Condition.DIFFERS in seen, DIFFERS),
            (Condition.ALONE in seen, DEGRADED),
            (seen & {Condition.SYNC_SOURCE, Condition.SYNC_TARGET}, RESYNC),
            (is_equal and not self.has_fencing, UNFENCED),
            (is_equal and self.gap, UNMIRRORED),
            (is_equal, IN_SYNC),
            (seen & _BEHIND and Condition.IN_SYNC not in seen, NO_DATA),
        )
        return next((state for applies, state in ranked if applies), UNKNOWN)

    @property
    def is_in_sync(self) -> bool:
        """Whether either node has every confirmed write."""
        return self.state in EQUAL

    @property
    def is_protected(self) -> bool:
        """Whether either node may fail."""
        return self.state == IN_SYNC

    def needs(self, node: str) -> bool:
        """Return whether the only good copy may be on this node."""
        ahead = self.nodes(*_AHEAD) if self.state not in (SPLIT_BRAIN, FROZEN) else []
        is_spare = self.is_in_sync or (bool(ahead) and node not in ahead)
        return node in self.reports and not is_spare

    def survives(self, node: str) -> bool:
        """Return whether the guest has all its data after this node has failed."""
        return self.has_fencing and not self.gap and not self.needs(node)

    @property
    def resync(self) -> Report | None:
        """The more cautious report of a resync's progress."""
        timed = [r for r in self.reports.values() if r and r.percent is not None]
        slowest = max(timed, key=lambda r: r.remaining_s or 0, default=None)
        return slowest if self.state == RESYNC else None

    @property
    def sides(self) -> dict[str, str]:
        """Each node's condition."""
        return {n: r.condition.value if r else UNKNOWN for n, r in self.reports.items()}

    @property
    def reason(self) -> str:
        """The state, and for how long it lasts."""
        progress = "; the remaining time is not known yet"
        if resync := self.resync:
            progress = (
                f" for about {duration(max(1, resync.remaining_s or 0))} more "
                f"({resync.percent}% done, {size(resync.out_of_sync_kib * 1024)} left)"
            )
        sides = ", ".join(f"{node}: {word}" for node, word in self.sides.items())
        return _REASONS[self.state].format(progress=progress, sides=sides, gap=self.gap)

    @property
    def why(self) -> str:
        """The reason, and what to do."""
        return self.reason + _REMEDIES.get(self.state, "")

    @property
    def verdict(self) -> str:
        """The judgement as a sentence without its full stop."""
        word = "protected" if self.is_protected else "not protected"
        return f"{self.guest} is {word}: {self.reason}"

    @property
    def text(self) -> str:
        """The verdict, and what to do."""
        return self.verdict + _REMEDIES.get(self.state, "")

    def as_json(self) -> dict[str, object]:
        """Return it for programs; docs/reference/mirrors.md describes it."""
        resync = self.resync
        label = self.state.replace("-", " ")
        if resync:
            label += f", {duration(max(1, resync.remaining_s or 0))} left"
        return {
            "guest": self.guest,
            "state": self.state,
            "protected": self.is_protected,
            "sides": self.sides,
            "percent": resync and resync.percent,
            "remaining_s": resync and resync.remaining_s,
            "label": label,
            "text": f"{self.text}.",
        }


def configured(cib: Configuration) -> dict[str, str]:
    """Return the name of each mirrored guest's mirror."""
    return coverage.configured(cib)


def has_fencing(cib: Configuration) -> bool:
    """Return whether Pacemaker fences; nothing else proves that a lost peer is off."""
    names = ("fencing-enabled", "stonith-enabled")
    return not any(is_false(cib.options.get(name)) for name in names)


def look(cib: Configuration, tools: Cluster | None) -> tuple[GuestMirror, ...]:
    """Judge all mirrors; without ``tools``, by what a saved CIB has recorded.

    The CIB of a running cluster is no substitute: it lags while guests move.
    """
    names = configured(cib)
    if not names:
        return ()
    values: dict[str, str] = {}
    if tools is None:
        values = {node: _recorded(cib, node) for node in cib.members}
    else:
        with suppress(AgentError):  # also if no node has the attribute
            values = tools.attribute_of_all(published.REPORTS, Deadline(ANSWERS_S))
    # What a node has published stays for a while after it is lost.
    known = {node: published.decode(values.get(node, "")) for node in _present(cib)}
    return tuple(
        GuestMirror(
            guest,
            name,
            {n: known.get(n, {}).get(name) for n in cib.members},
            has_fencing(cib),
            gap(cib, guest, name, is_live=tools is not None),
        )
        for guest, name in names.items()
    )


def gap(cib: Configuration, guest: str, name: str, is_live: bool) -> str:
    """Say which disks of a guest its mirror lacks on any node, "" for none.

    The nodes publish that within a minute. In a running cluster this node's definition
    is also read now, if this user may.
    """
    for node in _present(cib):
        if text := cib.attributes(node).get(published.UNMIRRORED + name):
            return f"on {node}, {text}"
    if is_live:
        limit = Deadline(coverage.ONE_GUEST_S)
        with suppress(AgentError):
            return coverage.gap(coverage.definition_of(cib, guest, limit), name, limit)
    return ""


def unprotected(mirrors: Iterable[GuestMirror]) -> list[GuestMirror]:
    """Return those that are not known to protect their guest."""
    return [mirror for mirror in mirrors if not mirror.is_protected]


def caveat(mirrors: Iterable[GuestMirror]) -> str:
    """Return why a forecast promises nothing, "" if all guests are protected."""
    exposed = unprotected(mirrors)
    if not all(mirror.has_fencing for mirror in exposed):
        return "mirrors need fencing, which is off"
    if partial := [mirror.guest for mirror in exposed if mirror.state == UNMIRRORED]:
        return f"the mirror of {partial[0]} may lack one of its disks"
    guests = [mirror.guest for mirror in exposed]
    more = f" and of {len(guests) - 1} more" if guests[1:] else ""
    return f"the mirror of {guests[0]}{more} is not in sync" if guests else ""


def loss(guest: str, node: str, peer: str, is_unconfirmed: bool) -> str:
    """Say what it costs to run a guest on a node's copy without the peer's.

    An unconfirmed copy was in sync until its node went down.
    """
    if is_unconfirmed:
        return (
            "Nothing is lost if both nodes went down together and in sync, as in a "
            f"power cut. If {guest} ran on {peer} while {node} was down or on standby, "
            "all that it wrote then is lost, confirmed writes too. vmha cannot tell "
            "which is the case."
        )
    return (
        f"All that {guest} has written on {peer} since {node} was last in sync is "
        "lost, confirmed writes too. The amount is unknown."
    )


def _present(cib: Configuration) -> list[str]:
    return [
        str(state.get("uname"))
        for state in cib.root.iterfind("status/node_state")
        if not is_false(state.get("in_ccm", "0"))
        and state.get("crmd", "0") not in ("offline", "0")
    ]


def _recorded(cib: Configuration, node: str) -> str:
    """Return a node's conditions in the CIB, in the form of its reports."""
    return ",".join(
        f"{name.removeprefix(published.CONDITION)}:{word}:0::"
        for name, word in cib.attributes(node).items()
        if name.startswith(published.CONDITION)
    )
