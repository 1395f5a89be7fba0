"""Turning lockstep on or off, which replaces a guest's agent. Pure.

Neither agent can stop what the other has started, so the guest must be stopped before,
and stays so. No option overrules that.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from lxml import etree

from vmha.agents.cib import GUEST_AGENTS, LOCKSTEP, Configuration, membership, stopped
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply.existing import referrer
from vmha.heartbeat.apply.pairs import Pairs
from vmha.heartbeat.render import cib as writing
from vmha.heartbeat.render.configuration import Primitive

_META, _ROLE = "meta_attributes", "target-role"


def check_schema(cib: etree._Element) -> None:
    """Raise Refused if a CIB's schema does not know the roles of a lockstep guest."""
    schema = str(cib.get("validate-with"))
    if re.fullmatch(r"pacemaker-([012]\.\d+|3\.[0-6])", schema):
        raise Refused(
            f"lockstep needs the schema {writing.ROLES_SCHEMA}, and the cluster has "
            f"{schema}: run cibadmin --upgrade --force"
        )


def reshape(root: etree._Element, guest: etree._Element, wanted: Primitive) -> str:
    """Put a guest into its clone, or take it out; return what prevents that, or ""."""
    parent = next(guest.iterancestors())
    is_cloned = parent.tag == "clone" and parent.get("id") == wanted.clone_id
    if not is_cloned and parent.tag != "resources":
        return f"it is in the {parent.tag} {parent.get('id')}"
    if is_cloned != bool(wanted.clone):
        if other := referrer(root, parent if is_cloned else guest):
            return f"{other} names it"
        if not is_cloned and root.xpath(".//*[@id=$name]", name=wanted.clone_id):
            return f"the id {wanted.clone_id} is already used"
        etree.strip_elements(guest, "operations")
    if wanted.clone:
        if not is_cloned:
            guest.addprevious(parent := etree.Element("clone", id=wanted.clone_id))
            parent.append(guest)
        own = writing.set_id("clone", wanted.id, _META)
        Pairs(parent, _META, own, may_take=True).become(wanted.clone)
    elif is_cloned:
        path = f"{_META}/nvpair[@name='{_ROLE}']"
        pairs = guest.find(_META)
        if pairs is not None and guest.find(path) is None:
            pairs.extend(parent.findall(path))
        next(parent.iterancestors()).replace(parent, guest)
    return ""


def unstopped(live: Configuration, then: Configuration) -> Iterator[tuple[str, str]]:
    """Yield each guest whose agent must not be replaced now, with the sentence."""
    if not any(cib.of_agents((LOCKSTEP,)) for cib in (live, then)):
        return
    by_config = {_config(then, name): name for name in then.of_agents(GUEST_AGENTS)}
    for name in live.of_agents(GUEST_AGENTS):
        heirs = {name, by_config.get(_config(live, name), name)} & {*then.primitives}
        if all(then.is_lockstep(heir) == live.is_lockstep(name) for heir in heirs):
            continue
        unproven = stopped.unproven_hosts(live, name)
        is_to_run = live.meta(name).get(_ROLE, "").lower() != "stopped"
        if is_to_run or {stopped.ACTIVE, stopped.BUSY}.intersection(unproven.values()):
            turned = "off" if live.is_lockstep(name) else "on"
            why = f"lockstep can only be turned {turned} while {name} is stopped"
            yield name, f"{why}: run vmha stop {name} first"
        elif unproven and membership.states(live):  # not a bare configuration
            host = min(unproven)
            yield name, f"it is unknown whether {name} runs on {host}: {unproven[host]}"


def _config(cib: Configuration, guest: str) -> str:
    return (cib.parameters(guest) or {}).get("config") or guest
