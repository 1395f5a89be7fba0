"""Whether a replica could run at this site, and its resource in the cluster.

The resource is like one made with pcs: ``vmha apply`` leaves it alone, and a failover
needs no cluster file. It stays after a failback, stopped by its ticket.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from lxml import etree

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.api.guest_operation import FORCE, FORECAST_S
from vmha.heartbeat.apply import host_groups, single
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.domain import prerequisites as needs
from vmha.heartbeat.domain.hosts import Hosts
from vmha.heartbeat.forecast import effects
from vmha.heartbeat.forecast.guests import CPU, MEMORY
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.lifecycle import why_down
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.render import marks, rendering, replica, scores, start_order
from vmha.heartbeat.render.model import Replication
from vmha.heartbeat.render.placement import STICKINESS
from vmha.heartbeat.site import arrival, identities
from vmha.heartbeat.site.arrival import Arrival
from vmha.heartbeat.site.entry import Entry
from vmha.heartbeat.site.takeover import Proof

FACTS = """\
set -e
file=$(mktemp /run/vmha-replica.XXXXXX)
trap 'rm -f "$file"' EXIT
cat > "$file"
vmha node-facts --config "$file"
"""


@dataclass
class Incoming:
    """A guest that is to start here. If it ``is_ours``, it was taken before."""

    guest: str
    entry: Entry = field(default_factory=Entry)
    arrival: Arrival | None = None
    proof: Proof | None = None
    is_ours: bool = False
    delay_s: int = 0
    node: str | None = None
    problems: list[Refusal] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)

    def refuse(self, code: str, why: object, override: str = "") -> None:
        """Add a reason why this guest stays down."""
        facts = {"guest": self.guest}
        self.problems.append(Refusal(code, f"{self.guest}: {why}", override, facts))


def ask_hosts(context: Context, hosts: Hosts, incoming: Incoming, xml: str) -> None:
    """Add what the guest would miss; one host that has everything is enough."""
    deadline = context.deadline()
    lacks = {}
    asked = {n: partial(hosts.nodes.run, n, FACTS, deadline, xml) for n in hosts.online}
    for node, answer in together(asked, deadline).items():
        if isinstance(answer, AgentError):
            lacks[node] = [str(answer)]
            continue
        # These matter only when the guest changes its host.
        losses = needs.FORMAT.read(answer, node).missing.get("firmware", [])
        if len(hosts.names) > 1:
            incoming.warnings += losses
        lacks[node] = [lack for lack in needs.lacks(answer) if lack not in losses]
    texts = [f"{node}: {lack}" for node in lacks for lack in lacks[node]]
    if not lacks:
        incoming.refuse("cannot-run", "no host is online: see vmha status", FORCE)
    elif all(lacks.values()):
        incoming.refuse("cannot-run", "; ".join(texts), FORCE)
    else:
        incoming.warnings += texts


def guest_cluster(cib: Configuration, guest: str) -> tuple[str, list[str]]:
    """Return the guest cluster that a guest has at this site, and its other guests."""
    for name, members in guest_clusters.groups(cib).items():
        if guest in members:
            return name, [member for member in members if member != guest]
    return "", []


def split(name: str, elsewhere: Collection[str]) -> list[str]:
    """Return the warning for a guest whose partners will be at the other site."""
    if not elsewhere:
        return []
    return [
        f"this splits the guest cluster {name}: it and {', '.join(sorted(elsewhere))} "
        "will be at different sites, and cannot fence each other"
    ]


def keyless(name: str, site: str) -> str:
    """Return the warning for a guest that leaves the site of its guest cluster."""
    return (
        f"it arrives at {site} without the guest cluster {name} and its key, so no "
        "guest can fence it there"
    )


def warn_of_guest_clusters(
    cib: Configuration, paired: Pairing, arriving: Sequence[Incoming]
) -> None:
    """Add what guest clusters lose. At home, a guest's own resource names its group."""
    here = {g for g, record in ownership.read(cib).items() if record.is_ours}
    here |= {*cib.primitives} - {*ownership.guests(cib)}
    here |= {incoming.guest for incoming in arriving}
    for incoming in arriving:
        name, partners = guest_cluster(cib, incoming.guest)
        if not name and incoming.entry.guest_cluster:
            name = incoming.entry.guest_cluster
            partners = [*incoming.entry.partners]
            incoming.warnings.append(keyless(name, paired.own))
        incoming.warnings += split(name, {*partners} - here)


def forecast(
    context: Context, paired: Pairing, guests: Sequence[Incoming]
) -> list[Refusal]:
    """Find each guest's node; return what speaks against all of them."""
    view = context.view(FORECAST_S)
    refusals = [r for r in view.refusals("", is_idle=True) if r.code != "not-whole"]
    cib = view.document
    owned = Holding(Ownership(paired.own, 1, paired.site), True)
    for incoming in guests:
        try:
            cib = registered(_without_move(cib, incoming.guest), paired, incoming)
        except AgentError as error:
            incoming.refuse("resource", error)
        else:
            cib = lifecycle.without_failures(cib, incoming.guest)
            cib = ownership.changed(cib, {incoming.guest: owned})
    if refusals or not guests:
        return refusals
    then = view.forecast.of(cib)
    for incoming in guests:
        incoming.node = then.now.where(incoming.guest)
        is_down = not (incoming.node or incoming.problems)
        if is_down and not lifecycle.is_disabled(then.cib, incoming.guest):
            why = f"Pacemaker would not start it: {why_down(then, incoming.guest)}"
            incoming.refuse("cannot-start", why, FORCE)
    for name, effect in effects.of(view.forecast, [then]).items():
        if effect.action in (effects.STOP, effects.RESTART):
            text = f"Pacemaker would {effect.action} {name} to make room"
            refusals.append(Refusal(f"{effect.action}s-others", text, FORCE))
    return refusals


def _without_move(live: etree._Element, guest: str) -> etree._Element:
    """The guest may have been taken away while a killed move held it stopped."""
    cib = lifecycle.released(live, guest)
    known = Configuration(cib)
    if guest in known.primitives and marks.is_moving(known.meta(guest)):
        for pairs in known.primitives[guest].iterfind("meta_attributes"):
            held = (marks.EXCHANGE, marks.BEFORE, lifecycle.ROLE)
            pairs[:] = [pair for pair in pairs if pair.get("name") not in held]
    return cib


def registered(
    live: etree._Element, paired: Pairing, incoming: Incoming
) -> etree._Element:
    """Return the CIB in which the guest lacks only its ticket; raises AgentError."""
    name, entry, planned = incoming.guest, incoming.entry, incoming.arrival
    if planned is None:
        raise Refused("it has no replica here")
    if name not in Configuration(live).primitives:
        live = _added(live, paired, incoming, planned)
    if not planned.replica.files:  # it is as it was here
        return live
    role = lifecycle.STOPPED if entry.is_stopped else lifecycle.STARTED
    cib = lifecycle.with_role(live, name, role)
    if arrival.is_visitor(paired, planned.parameters):
        cpu, memory_mib = _size(entry, planned)
        amounts = {CPU: cpu, **dict.fromkeys(MEMORY, memory_mib)}
        for pair in Configuration(cib).primitives[name].iterfind("utilization/nvpair"):
            if (key := str(pair.get("name"))) in amounts:
                pair.set("value", str(amounts[key]))
    return cib


def _size(entry: Entry, planned: Arrival) -> tuple[int, int]:
    if entry.cpu > 0 and entry.memory_mib > 0:
        return entry.cpu, entry.memory_mib
    try:
        size = sizes.of_xml(planned.xml, "its definition")
    except sizes.NoSize as error:
        raise Refused(str(error)) from error
    return size.cpu, size.memory_mib


def _added(
    live: etree._Element, paired: Pairing, incoming: Incoming, planned: Arrival
) -> etree._Element:
    name = incoming.guest
    entry = incoming.entry
    cib = Configuration(live)
    identities.require_free_id(name, identities.used_ids(cib))
    sent = entry.guest(name)
    config = planned.parameters["config"]
    guest = replace(
        sent,
        memory_mib=_size(entry, planned)[1],
        config=config,
        after=needs.storage(cib, [config]),
        host_group=host_groups.chosen(cib, None),
        options={**rendering.FIXED_SIZE, **sent.options},
    )
    meta = {
        STICKINESS: str(scores.STICKINESS),
        **start_order.meta_of(sent, sent.after),
        **replica.attributes(Replication(paired.site, entry.every_s, entry.rpo_s)),
    }
    return single.added(live, single.routed(cib, guest), meta, incoming.delay_s)
