"""What an apply would change, what Pacemaker would then do, and the objections.

Called by diff, apply and undo. Changes nothing: it compares the live CIB with the
planned one, and forecasts both.
"""

from __future__ import annotations

from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, membership
from vmha.heartbeat.apply import (
    defaults,
    existing,
    guards,
    host_groups,
    lockstep,
    objections,
    storages,
)
from vmha.heartbeat.apply.difference import Change, changes
from vmha.heartbeat.apply.target import Conflict, Target, target
from vmha.heartbeat.cluster import options
from vmha.heartbeat.cluster.live import raised, version
from vmha.heartbeat.corosync import quorum
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.forecast import state
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.fencing import targets
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.render import guest_nodes, mirror
from vmha.heartbeat.render.marks import is_marked, is_own

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.forecast.scheduler import Action
    from vmha.heartbeat.render.model import ClusterFile

    Progress = Callable[[str], None]
    WhenReady = Callable[[etree._Element], etree._Element]
    """Returns a CIB as it will be once a new guest's storage can be used."""

PRESENCE = ("in_ccm", "crmd", "join", "expected", "node_fenced")


def _silent(_: str) -> None:
    """Show nobody how far the work is."""


def as_it_is(cib: etree._Element) -> etree._Element:
    """Return the CIB for a change that makes no storage."""
    return cib


def _presence(cib: etree._Element) -> tuple[object, set[str]]:
    """Return all that the status says of which hosts are in the cluster."""
    configuration = Configuration(cib)
    states = {
        name: [state.get(word) for word in PRESENCE]
        for name, state in membership.states(configuration).items()
    }
    return states, membership.connected(configuration)


class Proposal(NamedTuple):
    """A change of the cluster, before it is made.

    ``conflicts`` need an option or another file, ``reasons`` are against it and can be
    overruled by --force. ``actions`` are what Pacemaker would do with guests.
    ``warnings`` name the nodes that could not be asked. ``file_changes`` is a unified
    diff of the cluster's file, and ``reverts`` are the settings that a private copy has
    missed.
    """

    before: etree._Element
    after: etree._Element
    changes: tuple[Change, ...]
    conflicts: tuple[Conflict, ...]
    kept: tuple[str, ...]
    actions: tuple[Action, ...]
    reasons: tuple[str, ...]
    warnings: tuple[str, ...] = ()
    file_changes: tuple[str, ...] = ()
    reverts: tuple[str, ...] = ()

    @property
    def version(self) -> str:
        """The version of the CIB that this was made for."""
        return version(self.before)

    def is_same(self, other: Proposal) -> bool:
        """Return whether both are for one configuration, and show the same.

        No host may have come or gone: one that has left is not probed for a new guest.
        """
        if self.version.rpartition(".")[0] != other.version.rpartition(".")[0]:
            return False
        if _presence(self.before) != _presence(other.before):
            return False
        return {**self.as_json(), "version": ""} == {**other.as_json(), "version": ""}

    def as_json(self) -> dict[str, object]:
        """Return the answer for programs."""
        return {
            "version": self.version,
            "changes": [
                {"kind": c.kind, "subject": c.subject, "details": list(c.details)}
                for c in self.changes
            ],
            "actions": [
                {
                    "kind": a.kind,
                    "guest": a.resource,
                    "from": a.source or None,
                    "to": a.target or None,
                    "reason": a.reason,
                }
                for a in self.actions
            ],
            "kept": list(self.kept),
            "conflicts": [
                {"subject": c.subject, "text": c.sentence, "option": c.option or None}
                for c in self.conflicts
            ],
            "objections": list(self.reasons),
            "against": list(self.reasons),  # the former name
            "warnings": list(self.warnings),
            "file_changes": list(self.file_changes),
            "reverts": list(self.reverts),
        }


def applied(
    live: etree._Element,
    file: ClusterFile,
    deadline: Deadline,
    adopt: bool = False,
    remove: bool = False,
    completes: bool = False,
) -> Target:
    """Return the CIB with the file worked in, without any forecast.

    If it ``completes`` them, existing guests get the defaults that they lack. Otherwise
    that lack is no difference between the cluster and its file.
    """
    cib = Configuration(live)
    wanted = guards.rendered(cib, file, completes)
    wanted, waiting = defaults.fitted(cib, wanted, file, completes)
    wanted = options.spelt(wanted, options.known(deadline))
    wanted, left_out = existing.fitted(live, wanted)
    to_be = target(live, wanted, adopt, remove)
    return to_be._replace(kept=(*left_out, *waiting, *to_be.kept))


def propose(
    live: etree._Element,
    file: ClusterFile,
    deadline: Deadline,
    adopt: bool = False,
    remove: bool = False,
    when_ready: WhenReady = as_it_is,
    amended: Callable[[etree._Element], etree._Element] = as_it_is,
    progress: Progress = _silent,
    completes: bool = True,
) -> Proposal:
    """Return what applying the file to this CIB would do; tell progress how far it is.

    Raises NotInstalled, Refused or Unreachable when Pacemaker's tools do not answer.
    """
    if any(guest.lockstep for guest in file.guests):
        lockstep.check_schema(live)
    to_be = applied(live, file, deadline, adopt, remove, completes)
    to_be = to_be._replace(cib=amended(to_be.cib))
    found = changes(live, to_be.cib)
    kept = (*to_be.kept, *replaced_devices(to_be.cib))
    if not found:
        # What is true already needs no judgement: twice is no change.
        return Proposal(live, live, (), to_be.conflicts, kept, (), ())
    progress("asking Pacemaker's scheduler")

    def tell(done: int, count: int) -> None:
        progress(f"asking Pacemaker's scheduler: {done} of {count} failures")

    votes = quorum.of_file(file)
    now = Forecast(live, votes, deadline)
    expected = when_ready(to_be.cib)
    if not now.cib.of_agents((mirror.TYPE,)):  # so no mirror is published yet
        expected = state.in_sync(expected, mirror.configured(expected).values())
    then = Forecast(expected, votes, deadline)
    reasons = _objections(now, then)
    if file.policy.tolerate:
        reasons += objections.too_few(now, then, file.policy.tolerate, tell)
    return Proposal(
        live,
        raised(to_be.cib),
        found,
        (*to_be.conflicts, *_unsafe(now, then, deadline)),
        kept,
        _of_guests(now, then),
        tuple(reasons),
    )


def _objections(now: Forecast, then: Forecast) -> list[str]:
    return [
        *objections.unfinished(now.cib),
        *objections.stopped(now.cib, then),
        *objections.abandoned(now.cib, then.cib),
        *objections.unmirrored(now.cib, then.cib),
        *storages.objections(now.cib, then.cib),
        *objections.unfenced(then.cib),
        *objections.overwriting(then.cib),
    ]


def proposed(
    live: etree._Element,
    after: etree._Element,
    deadline: Deadline,
    progress: Progress = _silent,
    when_ready: WhenReady = as_it_is,
) -> Proposal:
    """Return what a CIB that was made otherwise (by undo) would do."""
    found = changes(live, after)
    if not found:
        return Proposal(live, live, (), (), (), (), ())
    progress("asking Pacemaker's scheduler")
    expected = when_ready(after)
    now, then = (Forecast(cib, Quorum(), deadline) for cib in (live, expected))
    unseen = tuple(_unsafe(now, then, deadline))
    reasons = tuple(objections.abandoned(now.cib, then.cib))
    guests = _of_guests(now, then)
    return Proposal(live, raised(after), found, unseen, (), guests, reasons)


def _unsafe(now: Forecast, then: Forecast, deadline: Deadline) -> list[Conflict]:
    """Return the changes after which a guest could run twice, or lose its disks."""
    unsafe = [
        *lockstep.unstopped(now.cib, then.cib),
        *objections.replicated_twins(now.cib, then.cib, deadline),
        *objections.renamed_twins(now.cib, then.cib),
        *objections.moved(now.cib, then.cib),
    ]
    return [
        *storages.conflicts(now.cib, then.cib),
        *host_groups.conflicts(now, then.cib),
        *(Conflict(f"resource {name}", sentence) for name, sentence in unsafe),
    ]


def replaced_devices(cib: etree._Element) -> list[str]:
    """Name others' fence devices whose nodes are covered by vmha's levels; pure.

    They keep logging in to the controllers, so somebody should remove them.
    """
    levels = cib.findall("configuration/fencing-topology/fencing-level")
    covered = {str(one.get("target")) for one in levels if is_own(one)}
    used = {name for one in levels for name in str(one.get("devices")).split(",")}
    nodes = {str(one.get("uname")) for one in cib.iterfind("configuration/nodes/node")}
    found = []
    for device in cib.iterfind("configuration/resources//primitive[@class='stonith']"):
        name = str(device.get("id"))
        pairs = device.iterfind("instance_attributes/nvpair")
        given = {str(pair.get("name")): str(pair.get("value")) for pair in pairs}
        fenced = targets(given)
        is_needed = not (nodes if fenced is None else fenced) <= covered
        if not (is_marked(device) or name in used or is_needed):
            found.append(name)
    if not found:
        return []
    return [
        f"fence devices that Pacemaker no longer uses: {', '.join(found)}; delete "
        "them (pcs stonith delete) once vmha status shows the new ones as reachable"
    ]


def _of_guests(now: Forecast, then: Forecast) -> tuple[Action, ...]:
    """Return what Pacemaker does with guests, also removed ones, and in guests."""
    names = {*now.cib.of_agents(AGENTS), *then.cib.of_agents(AGENTS)}
    inside = {node.name for node in guest_nodes.by_guest(now.cib).values()}
    return tuple(
        a for a in then.now.actions if a.resource in names or a.source in inside
    )
