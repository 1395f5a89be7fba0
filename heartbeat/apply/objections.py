"""What speaks against a change of the cluster: guests down, fencing, too few losses.

Called by ``proposal``, with forecasts of the cluster as it would be and as it is. Each
objection is a sentence, and --force overrules all but those of ``replicated_twins``
and ``renamed_twins``.
"""

from __future__ import annotations

from contextlib import suppress

from vmha.agents.cib import GUEST_AGENTS
from vmha.agents.cib.stopped import forgotten_hosts
from vmha.agents.cib.storages import WITH_VOLUMES
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.apply import storages
from vmha.heartbeat.cluster import connections, ownership, sleepers
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.records import renames, storage_moves
from vmha.heartbeat.render import backup, mirror
from vmha.heartbeat.render.marks import EXCHANGE, MAINTENANCE, why_restoring

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.forecast.failures import Forecast, Progress


def stopped(live: Configuration, then: Forecast) -> Iterator[str]:
    """Yield the guests that run now, or are new, and would not run.

    One that is meant to be stopped or is not managed is none of these; nor is one that
    the change itself removes.
    """
    why = {one.guest: f": {one.text}" for one in then.outcome(then.now).unplaced}
    reasons = {one.resource: one.reason for one in then.now.actions}
    for name in sorted(then.cib.primitives.keys() - live.primitives.keys()):
        if ownership.is_away(then.cib, name):
            held = ownership.why_held(then.cib, name)
            yield f"guest {name} would not be started: {held}"
    for name, guest in then.guests.items():
        if name in then.now.after or not guest.is_managed:
            continue
        if name in then.now.before:
            cause = f" ({reasons[name]})" if reasons.get(name) else ""
            yield f"guest {name} runs now and would be stopped{cause}"
        elif name not in live.primitives:
            yield f"guest {name} would not be started{why.get(name, '')}".rstrip(".")


def replicated_twins(
    live: Configuration, then: Configuration, deadline: Deadline
) -> Iterator[tuple[str, str]]:
    """Yield each resource that would get a replicated guest of another name, and why.

    No ticket would hold that resource. If its definition cannot be read here, the agent
    still refuses the start.
    """
    records = {
        g: r for g in ownership.guests(live) if (r := ownership.readable(live, g))
    }
    if not records:
        return
    for name in then.of_agents(GUEST_AGENTS):
        source = _source(then, name)
        uuid = ""
        if not source or source == _source(live, name):
            continue
        with suppress(AgentError, ImportError):  # a workstation has no agents
            from vmha.agents.vm.presence import identity

            uuid = identity.of_source(source, "", deadline).uuid
        for guest, record in records.items():
            is_same = source == _source(live, guest) or (uuid and uuid == record.uuid)
            if is_same and guest != name:
                why = (
                    f"{name} is the same guest as {guest}, which site {record.site} "
                    f"owns, and could run at both sites: keep the name {guest}, or end "
                    f"its replication first (vmha site forget {guest})"
                )
                yield name, why


def reserved(cib: Configuration, names: Collection[str]) -> str:
    """Say which unfinished rename needs one of these names, "" if none does."""
    for guest in cib.of_agents(GUEST_AGENTS):
        journal = renames.unfinished(cib.meta(guest))
        if journal and (journal.old in names or journal.new in names):
            return (
                f"{journal.old} is being renamed to {journal.new}; if that command was "
                f"killed, run vmha {journal.command}"
            )
    return ""


def renamed_twins(
    live: Configuration, then: Configuration
) -> Iterator[tuple[str, str]]:
    """Yield each resource by which an old file or an undo would go behind a rename."""
    added = then.primitives.keys() - live.primitives.keys()
    if added and (why := reserved(live, added)):
        yield min(added), why
    for guest in live.of_agents(GUEST_AGENTS):
        for name in renames.former(live.meta(guest)).names:
            is_replaced = name in added and guest not in then.primitives
            is_twin = name in then.primitives and any(
                then.every_value(name, key) & live.every_value(guest, key)
                for key in ("config", mirror.PARAMETER, *WITH_VOLUMES)
            )
            if is_replaced or is_twin:
                why = (
                    f"{name} was renamed to {guest}, which has its disks: use that "
                    f"name, or run vmha rename {guest} {name}"
                )
                yield name, why


def moved(live: Configuration, then: Configuration) -> Iterator[tuple[str, str]]:
    """Yield each resource that would go behind a move of disks, or forget one."""
    for guest in live.of_agents(GUEST_AGENTS):
        meta = live.meta(guest)
        configs = then.every_value(guest, "config") - live.every_value(guest, "config")
        if old := configs.intersection(storage_moves.former_paths(meta)):
            present = _source(live, guest)
            yield (
                guest,
                f"the disks of {guest} have moved: replace {min(old)} by {present}",
            )
        elif move := storage_moves.read(meta):
            named = {*move.old.volumes.values(), *move.new.volumes.values()}
            changed = {storage.name for storage in storages.changed(live, then)}
            is_needed = any(name.partition("/")[0] in changed for name in named)
            if configs or is_needed or storage_moves.read(then.meta(guest)) != move:
                yield guest, storage_moves.why_open(meta)


def _source(cib: Configuration, guest: str) -> str:
    parameters = cib.parameters(guest) or {}
    return parameters.get("config") or parameters.get("domain", "")


def abandoned(live: Configuration, then: Configuration) -> Iterator[str]:
    """Yield why a guest must keep its resource: nothing else would remember that."""
    dropped = [g for g in live.of_agents(GUEST_AGENTS) if g not in then.primitives]
    for host, guests in forgotten_hosts(live, dropped).items():
        yield (
            f"{', '.join(guests)} would be removed, but may still run on {host}: bring "
            "that host back, or run vmha unblock"
        )
    for guest in dropped:
        if command := live.meta(guest).get(EXCHANGE):
            yield (
                f"{guest} would be removed while its disks are partly exchanged: to "
                f"finish, run vmha {command}"
            )
        elif why := why_restoring(live.meta(guest)):
            yield f"{guest} would be removed, but {why}"
    yield from strayed_restores(live, then)


def strayed_restores(live: Configuration, then: Configuration) -> Iterator[str]:
    """Yield who must keep its backup folder: the record of its restore is there."""
    for guest in live.of_agents(GUEST_AGENTS):
        meta = live.meta(guest)
        if guest not in then.primitives or not meta.get(backup.FOLDER):
            continue
        is_open = meta.get(EXCHANGE) or why_restoring(meta)
        if is_open and then.meta(guest).get(backup.FOLDER) != meta[backup.FOLDER]:
            yield (
                f"{guest} needs its folder for backups until its restore, live restore "
                "or revert has ended"
            )


def unmirrored(live: Configuration, then: Configuration) -> Iterator[str]:
    """Yield the guests that stay, but lose their mirror: nothing would open it."""
    for guest, name in mirror.configured(live.root).items():
        if guest in then.primitives and name not in then.every_value(guest, "mirror"):
            yield f"guest {guest} has its disks on a mirror: keep mirror: {name}"


def unfinished(live: Configuration) -> Iterator[str]:
    """Yield the nodes that are being maintained: guests must not move for a change now.

    What vmha maintain has set stays as it is. A node that sleeps hinders nobody.
    """
    rests = sleepers.read(live)
    for node, element in live.hosts.items():
        is_marked = MAINTENANCE in live.pairs(element, "instance_attributes")
        if is_marked and rests[node].state not in sleepers.OFF_ON_PURPOSE:
            yield (
                f"node {node} is being maintained: end that first (vmha maintain and "
                "vmha power show how far it is)"
            )


def too_few(
    live: Forecast, then: Forecast, wanted: int, progress: Progress | None = None
) -> Iterator[str]:
    """Yield that fewer failures would be survived than the file asks for.

    Nothing where each guest that would stay down does so now: a cluster that has no
    margin can still be configured.
    """
    after = then.settled().plan(wanted, progress)
    if after.unknown or after.tolerates >= wanted:
        return
    before = live.plan(wanted, progress)
    down = {one.lost: set(one.down()) for one in before.failures}
    worse = [(o.lost, {*o.down()} - down.get(o.lost, set())) for o in after.failures]
    lost, names = next((one for one in worse if one[1]), ((), set()))
    if not names and after.tolerates >= before.tolerates:
        return
    said = (
        f"the cluster would survive {after.tolerates} failures, and the file asks for "
        f"{wanted} (policy.tolerate)"
    )
    if names:
        said += f": without {' and '.join(lost)}, these stay down: "
        said += ", ".join(sorted(names))
    yield said


def unfenced(cib: Configuration) -> Iterator[str]:
    """Yield which nodes no device can fence: their guests could not move."""
    if fencing.starts_nothing(cib):
        yield "there is no fence device, so Pacemaker starts no guest"
        return
    for name in connections.hosts(cib):
        if not fencing.can_fence(cib, name):
            yield (
                f"node {name} has no fence device: if it fails, its guests stay down"
            )


def overwriting(cib: Configuration) -> Iterator[str]:
    """Yield which resources would write other capacities over those of the file."""
    for name in cib.of_agents(("NodeCapacity", "NodeUtilization")):
        yield (
            f"resource {name} ({cib.agent(name)[2]}) overwrites the capacities in "
            "the file: remove it"
        )
