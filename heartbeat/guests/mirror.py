"""Which mirror belongs to a guest, for ``vmha add`` and ``remove``; raises Refused."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from vmha.agents.cib import Configuration
from vmha.agents.domainxml.document import Document, parse
from vmha.agents.mirror import coverage, resource
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.cluster.pair import Pair
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render.mirror import configured
from vmha.heartbeat.render.model import Guest
from vmha.heartbeat.storage import local_mirror


def of_definition(context: Context, xml: Document) -> str | None:
    """Return the mirror whose devices a definition names; it must be in sync."""
    devices = set(xml.attributes(".//source", "dev"))
    if not devices or context.is_saved:
        return None
    for name in resource.names():
        if devices & {volume.device for volume in resource.read(name).volumes}:
            _require_owner(name, xml)
            pair = Pair(context.nodes, name)
            inventories = pair.look()
            if any(all(p.is_unfinished for p in s.parts) for s in inventories.values()):
                raise Refused(f"the mirror {name} is unfinished: make the guest again")
            # Without mirrored guests, a mirror is up only where it was last in use.
            if all(inventory.state.is_up for inventory in inventories.values()):
                pair.in_sync(inventories)
            return name
    return None


def objections(guest: Guest, deadline: Deadline) -> list[Refusal]:
    """Return the objection to a mirrored guest that also writes to another disk."""
    if not guest.mirror or not guest.config:
        return []
    definition = parse(read_text(guest.config, deadline), guest.config)
    gap = coverage.gap(definition, guest.mirror, deadline)
    if not gap:
        return []
    text = (
        f"{guest.name} would not be protected, because {gap}: remove the disk from "
        "the definition, and add a mirrored one later with vmha resize"
    )
    return [Refusal("unmirrored-disk", text, "--force")]


def _require_owner(name: str, xml: Document) -> None:
    """An old definition may name devices that a newer guest has got."""
    if foreign := resource.read(name).foreign(xml.attributes(".//source", "dev")):
        device = foreign[0]
        raise Refused(f"{device} is not of the mirror {name}: correct the definition")
    if (path := Path(local_mirror.files(name)[0])).exists():
        owner = parse(path.read_text("utf-8"), str(path))
        if owner.text_at("uuid") != xml.text_at("uuid"):
            raise Refused(
                f"the definition names disks of the mirror {name}, which belongs to "
                f"the guest of {path}: that has another UUID"
            )


def of_guest(context: Context, cib: Configuration, guest: str) -> str:
    """Return a guest's mirror, or the one that a removed guest has left; or ""."""
    if local_mirror.link() is None or not resource.NAME.fullmatch(guest):
        return ""
    if guest in cib.primitives:
        return configured(cib.root).get(guest, "")
    inventories = Pair(context.nodes, guest).look().values()
    return (
        guest
        if any(inventory.parts or inventory.mirror for inventory in inventories)
        else ""
    )


def paths(context: Context, name: str, others: Iterable[KnownDefinition]) -> list[str]:
    """Return all that goes with a mirror; no other guest may need any of it."""
    inventories = Pair(context.nodes, name).look().values()
    own = {v.device for s in inventories if s.mirror for v in s.mirror.volumes}
    own.update(part.path for inventory in inventories for part in inventory.parts)
    own.update(path for inventory in inventories for path in inventory.files)
    for other in others:
        named = (other.xml.attributes(".//source", key) for key in ("dev", "file"))
        if shared := own & set().union(*named):
            path = min(shared)
            user = other.resource or other.name
            raise Refused(f"the mirror {name} must stay, because {user} uses {path}")
    return sorted(own)
