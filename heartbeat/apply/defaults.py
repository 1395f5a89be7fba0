"""Which defaults of ``render.recovery`` the guests of a running cluster get.

Called by ``proposal``. The rules:

1. A default never replaces what an administrator has set with pcs or crm.
2. A default never restarts or moves a guest. It waits for a later ``vmha apply``.
3. A guest keeps its transport. Without one it migrates by TLS, which may well work.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace

from lxml import etree

from vmha.agents.cib import Configuration as Cib
from vmha.agents.cib import number
from vmha.agents.cib.times import seconds
from vmha.heartbeat.cluster import conventions
from vmha.heartbeat.render import recovery, rendering
from vmha.heartbeat.render.configuration import Configuration, Primitive
from vmha.heartbeat.render.marks import is_own
from vmha.heartbeat.render.model import ClusterFile, GuestEntry
from vmha.heartbeat.render.recovery import CRASHES, THRESHOLD, TRANSPORT

_PENDING, _NOT_RUNNING = "-1", "7"  # an op-status, and an rc-code


def fitted(
    cib: Cib, wanted: Configuration, file: ClusterFile, completes: bool
) -> tuple[Configuration, list[str]]:
    """Return the configuration by these rules, and which defaults have to wait.

    Unless it ``completes`` them, existing guests get no default that they lack.
    """
    entries = {guest.name: guest for guest in file.guests}
    usual = conventions.transport(cib)
    obstacles = dict(disturbed(cib)) if completes else {}
    resources = []
    waiting = []
    for resource in wanted.resources:
        name = resource.id
        if resource.agent != rendering.AGENT:
            resources.append(resource)
            continue
        entry = entries[name]
        if name not in cib.primitives:
            routed = _routed(resource, entry, usual)
            resources.append(conventions.with_threshold(cib, routed))
            continue
        guest = _with_own_values(cib, resource, entry)
        if (name in obstacles or not completes) and _keeps_policy(cib, entry):
            bare = _without_lacking(cib, guest, entry)
            if completes and bare != guest:
                waiting.append(
                    f"resource {name}: the defaults for recovery wait, because "
                    f"{obstacles[name]}"
                )
            guest = bare
        resources.append(guest)
    return replace(wanted, resources=tuple(resources)), waiting


def _routed(guest: Primitive, entry: GuestEntry, name: str | None) -> Primitive:
    """Replace the default transport by another one, or by none."""
    if not recovery.route(entry.options):
        return guest
    parameters = _without(guest.parameters, TRANSPORT)
    if name:
        parameters[TRANSPORT] = name
    return replace(guest, parameters=parameters)


def _with_own_values(cib: Cib, guest: Primitive, entry: GuestEntry) -> Primitive:
    """Let an existing guest keep its transport, and what others have set."""
    element = cib.primitives[guest.id]
    present = cib.meta(guest.id)
    written = _written(element, "instance_attributes")
    given = cib.parameters(guest.id) or written
    guest = _routed(guest, entry, given.get(TRANSPORT))
    parameters, meta = dict(guest.parameters), dict(guest.meta)
    for name in _defaults(guest, entry):
        others = cib.every_value(guest.id, name) - {"", parameters[name]}
        if others and name not in written:
            del parameters[name]
    # No key of the file sets the threshold, and pcs changes vmha's pair in place.
    written = _written(element, "meta_attributes")
    if written.get(THRESHOLD, CRASHES) != CRASHES:
        meta[THRESHOLD] = written[THRESHOLD]
    elif present.get(THRESHOLD, CRASHES) != CRASHES or _is_inherited(cib, guest.id):
        meta.pop(THRESHOLD, None)
    guest = replace(guest, parameters=parameters, meta=meta)
    is_unnamed = recovery.POLICY not in (*written, *meta)
    if is_unnamed and recovery.policy(present) == recovery.MANUAL:
        return _without_lacking(cib, guest, entry)
    return guest


def _is_inherited(cib: Cib, name: str) -> bool:
    """Return whether a guest's threshold is that of the cluster, or of its group."""
    own = cib.pairs(cib.primitives[name], "meta_attributes")
    return THRESHOLD not in own and THRESHOLD in cib.meta(name)


def _without_lacking(cib: Cib, guest: Primitive, entry: GuestEntry) -> Primitive:
    """Leave out the defaults that an existing guest does not have yet."""
    element = cib.primitives[guest.id]
    present = {pair.get("name") for pair in element.iter("nvpair")}
    lacking = {*_defaults(guest, entry), THRESHOLD} - present
    deep = element.iterfind(f"operations/op/*/nvpair[@name='{recovery.LEVEL}']/../..")
    intervals_s = {seconds(op.get("interval")) for op in deep}
    return replace(
        guest,
        parameters=_without(guest.parameters, *lacking),
        meta=_without(guest.meta, *lacking),
        operations=tuple(
            op if op.interval_s in intervals_s else replace(op, parameters={})
            for op in guest.operations
        ),
    )


def _keeps_policy(cib: Cib, entry: GuestEntry) -> bool:
    """Return whether policy and agent stay; a change of them takes effect in full."""
    is_same_agent = ":".join(cib.agent(entry.name)) == rendering.AGENT
    return is_same_agent and recovery.policy(cib.meta(entry.name)) == entry.recovery


def _defaults(guest: Primitive, entry: GuestEntry) -> set[str]:
    names = recovery.parameters(entry.recovery, guest.parameters.get("hypervisor"))
    return names.keys() - entry.options.keys()


def _written(element: etree._Element, tag: str) -> dict[str, str]:
    pairs = filter(is_own, element.iterfind(f"{tag}/nvpair"))
    return {str(pair.get("name")): str(pair.get("value")) for pair in pairs}


def _without(pairs: Mapping[str, str], *names: str) -> dict[str, str]:
    return {name: value for name, value in pairs.items() if name not in names}


def disturbed(cib: Cib) -> Iterator[tuple[str, str]]:
    """Yield the resources that new defaults would disturb now, with the reason."""
    for state in cib.root.iterfind("status/node_state"):
        node = str(state.get("uname"))
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            if why := _why_no_reload(cib, history):
                yield str(history.get("id")), why
        failures: dict[str, int] = {}
        for attribute, value in cib.attributes(node).items():
            if attribute.startswith("fail-count-"):
                name = attribute.removeprefix("fail-count-").partition("#")[0]
                failures[name] = failures.get(name, 0) + number(value)
        for name, count in failures.items():
            if count >= int(CRASHES):
                way = "apply again an hour after the last one"
                yield name, f"its failures would ban it from {node}; {way}"


def _why_no_reload(cib: Cib, history: etree._Element) -> str:
    """Say why Pacemaker would answer a new parameter with a restart, "" for a reload.

    A start, a probe and a migration all record a restart digest, if the controller had
    the agent's metadata. Sources: pcmk__check_action_config(), rsc_action_digest_cmp().
    """
    actions = history.findall("lrm_rsc_op[@interval='0']")
    if any(action.get("op-status") == _PENDING for action in actions):
        return "Pacemaker is working on it; apply again later"
    element = cib.primitives.get(str(history.get("id")))
    if not actions or element is None:
        return ""
    last = max(actions, key=lambda action: number(action.get("call-id", "0")))
    if last.get("operation") == "stop" or last.get("rc-code") == _NOT_RUNNING:
        return ""
    # A probe that found the guest has a second record, which lacks the digest.
    records = [a for a in actions if a.get("call-id") == last.get("call-id")]
    if not all(record.get("op-restart-digest") for record in records):
        return "Pacemaker would restart it for them; apply again after it has moved"
    extra = element.find("operations/op[@name='start']/instance_attributes/nvpair")
    if extra is not None:
        return "Pacemaker would restart it for them; apply again while it is stopped"
    return ""
