"""Whether every node has a fence device that the cluster would use."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.agents.cib import is_true
from vmha.heartbeat.clusterfile.controllers import switches
from vmha.heartbeat.doctor import devices
from vmha.heartbeat.doctor.check import (
    CIB,
    STATUS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.cib import Cib, Resource
from vmha.heartbeat.doctor.evidence import Evidence
from vmha.heartbeat.render import hostmap, owners
from vmha.heartbeat.render.fencing import HOST_LIST, OWN_AGENTS


@check(
    "fencing-disabled",
    "Fencing is off",
    Severity.ERROR,
    "Without fencing Pacemaker starts the guests of a lost node elsewhere, even if "
    "the node still runs them. Then two copies write to one disk.",
    "Give every node the key fencing with vmha edit, or run vmha apply if all have it. "
    "Without a cluster file, configure a device for every node, then run "
    "pcs property set stonith-enabled=true.",
    (CIB,),
)
def fencing_disabled(evidence: Evidence) -> Iterator[Finding]:
    """Look for the option under both of its spellings; it is on by default."""
    value = evidence.cib.option(*devices.ENABLED)
    if value is not None and not is_true(value):
        text = (
            f"{devices.ENABLED[1]} is {value}: a lost node counts as dead without proof"
        )
        yield Finding("the cluster", text)


@check(
    "fence-device-owner",
    "Controller not assigned to one node",
    Severity.ERROR,
    "A server's controller belongs to one node. If pcmk_host_list does not name it, "
    "Pacemaker asks the device, and agents such as fence_ipmilan accept every node: "
    "fencing one node then powers off another one and counts as success. The agents "
    "fence_vmha_* refuse, and nothing is fenced.",
    "pcs stonith update DEVICE pcmk_host_list=NODE, with the one node whose power "
    "the controller switches, and without pcmk_host_check.",
    (CIB,),
)
def fence_device_owner(evidence: Evidence) -> Iterator[Finding]:
    """Look at the devices that have one switch: each must name its one node."""
    cib = evidence.cib
    if len(cib.nodes) < 2:
        return
    for device in cib.devices:
        if devices.is_stopped(device) or not _is_one_switch(device):
            continue
        named = devices.targets(device)
        if named is None:
            yield _unnamed(cib, device)
        elif len(_members(cib, named)) > 1:
            listed = " and ".join(_members(cib, named))
            text = (
                f"it belongs to one node, but {listed} are listed: it may power off "
                "the wrong one"
            )
            yield Finding(f"fence device {device.id}", text)


def _is_one_switch(device: Resource) -> bool:
    """Return whether a device has the same switch for every node that it is given.

    A plug from pcmk_host_map replaces none that is set as a parameter.
    """
    has_map = bool(device.parameters.get(hostmap.NAME))
    by_plug = device.parameters.get("port_as_ip") and has_map
    found = switches(devices.kind(device), device.parameters)
    return bool(found) and not by_plug


def _members(cib: Cib, named: frozenset[str]) -> list[str]:
    known = {name.lower() for name in named}
    return [node for node in cib.nodes if node.lower() in known]


def _unnamed(cib: Cib, device: Resource) -> Finding:
    """Say what follows, and which list is missing, as far as rules tell it."""
    away = set(cib.nodes) - cib.allowed(device.id)
    node = owners.owner(device.parameters, cib.nodes, away)
    check = device.parameters.get("pcmk_host_check", "")
    why = f"pcmk_host_check={check}" if check else f"it has no {HOST_LIST}"
    remedy = f"; set {HOST_LIST}={node or 'NODE'}"
    remedy += " and remove pcmk_host_check" if check else ""
    is_asked = check != "none" and devices.kind(device) in OWN_AGENTS
    grave = None
    if is_asked:
        text = f"{why}, so it fences no node"
    elif len(cib.nodes) == 2 and len(away) == 1 and node:
        text = (
            f"{why}: only location rules prevent Pacemaker from using it for both nodes"
        )
        grave = Severity.WARNING
    else:
        text = f"{why}, so Pacemaker uses it for every node"
    return Finding(f"fence device {device.id}", text + remedy, grave)


@check(
    "fence-device-missing",
    "Node without a fence device",
    Severity.ERROR,
    "Pacemaker restarts the guests of a lost node only after the node is proven "
    "off. Without a fence device that takes until somebody confirms it by hand.",
    "Give the node the key fencing with vmha edit. Without a cluster file: "
    "pcs stonith create fence-NODE fence_vmha_ipmi … pcmk_host_list=NODE.",
    (CIB,),
)
def fence_device_missing(evidence: Evidence) -> Iterator[CheckResult]:
    """Look for each node among what the devices are said to fence, then ask fencers."""
    cib = evidence.cib
    telling = [d.id for d in cib.devices if devices.targets(d) is None]
    for node in cib.nodes:
        absent = devices.absent(cib, node)
        if absent:
            text = f"its levels name {', '.join(absent)}, but there is no such device"
            yield Finding(f"node {node}", text)
        if devices.fencing(cib, node) or devices.resets_itself(cib, node):
            continue
        able = _answered(evidence, node)
        if able or (able is None and telling):
            if not able:
                reason = (
                    f"only {', '.join(telling)} can answer whether it fences this node"
                )
                yield Unknown(f"node {node}", reason)
            continue
        text = "it has no fence device: if it fails, its guests do not start elsewhere"
        yield Finding(f"node {node}", text)


def _answered(evidence: Evidence, node: str) -> list[str] | None:
    """Return the devices that some node's fencer would use, None if nobody tells."""
    said = [fencing.part("can_fence") for _, fencing in evidence.parts("fencing")]
    answers = [part.texts(node) for part in said if part and node in part.raw]
    return [device for found in answers for device in found] if answers else None


@check(
    "fence-device-stopped",
    "Fence device stopped",
    Severity.ERROR,
    "Pacemaker does not use a stopped device. If a node has no other one, its "
    "guests do not start elsewhere until somebody confirms by hand that the node is "
    "off. If all nodes of the device can be fenced in another way, this is a "
    "warning.",
    "pcs stonith enable DEVICE.",
    (CIB,),
)
def fence_device_stopped(evidence: Evidence) -> Iterator[Finding]:
    """Look for devices whose target-role is Stopped."""
    cib = evidence.cib
    for device in cib.devices:
        if devices.is_stopped(device):
            nodes = devices.targeted(cib, device)
            of = f" against {', '.join(nodes)}" if nodes else ""
            text = f"its target-role is Stopped: Pacemaker does not use it{of}"
            grave = devices.severity(cib, nodes)
            yield Finding(f"fence device {device.id}", text, grave)


@check(
    "fence-device-banned",
    "Fence device that no other node may use",
    Severity.ERROR,
    "A node uses only the fence devices that location rules allow there, and no "
    "node fences itself. So a device that is allowed on no node, or only on the "
    "node that it fences, is useless. If the node can be fenced in another way, "
    "this is a warning.",
    "Remove the rules (pcs constraint location; pcs constraint delete ID). Fence "
    "devices do not need any.",
    (CIB,),
)
def fence_device_banned(evidence: Evidence) -> Iterator[Finding]:
    """Look for each device's members that may use it against each of its nodes."""
    cib = evidence.cib
    for device in cib.devices:
        if devices.is_stopped(device):
            continue
        allowed = cib.allowed(device.id) - {*cib.remote_hosts}
        nodes = devices.targeted(cib, device)
        unable = [n for n in nodes if not devices.executors(cib, device, n)]
        if cib.nodes and not allowed:
            text = "location rules exclude it from every node: Pacemaker cannot use it"
        elif unable:
            text = (
                f"location rules allow it only on {', '.join(sorted(allowed))}, "
                "which cannot fence itself"
            )
        else:
            continue
        grave = devices.severity(cib, unable or nodes)
        yield Finding(f"fence device {device.id}", text, grave)


@check(
    "fence-level-refused",
    "Fencing level with a device for other nodes",
    Severity.ERROR,
    "A level works only with devices that fence this node, by pcmk_host_list or "
    "pcmk_host_map. With any other device the level fails. If another level works, "
    "this is a warning.",
    "Add the node to the device's pcmk_host_list or pcmk_host_map (pcs stonith "
    "update DEVICE pcmk_host_list=…), or use the right device in the level.",
    (CIB,),
)
def fence_level_refused(evidence: Evidence) -> Iterator[Finding]:
    """Compare the devices in each node's levels with their own lists."""
    cib = evidence.cib
    known = {device.id: device for device in cib.devices}
    for node in cib.nodes:
        levels = cib.levels.get(node, [])
        named = dict.fromkeys(name for level in levels for name in level)
        for name in named:
            device = known.get(name)
            if device is not None and devices.lacks(device, node):
                listed = ", ".join(sorted(devices.targets(device) or ()))
                text = (
                    f"its levels name {name}, which fences only {listed}: Pacemaker "
                    f"does not use it for {node}"
                )
                yield Finding(f"node {node}", text, devices.severity(cib, [node]))


WORKED = "0"


@check(
    "fence-device-untested",
    "Fence device never tested",
    Severity.WARNING,
    "A device that was never tested may fail when it is needed. A recurring monitor "
    "tests the login; only a real fencing shows that the power goes off.",
    "Add op monitor interval=60s. Then fence each node once: vmha drill power NODE, "
    "typed on another node, restarts its guests elsewhere. To test it without guests: "
    "pcs node standby NODE, pcs stonith fence NODE, pcs node unstandby NODE.",
    (STATUS,),
)
def fence_device_untested(evidence: Evidence) -> Iterator[Finding]:
    """Look for a monitor that succeeded, an answer to a node, or a fencing done."""
    used = _used(evidence)
    for device in evidence.cib.devices:
        if devices.is_stopped(device):
            continue  # found by fence-device-stopped
        text = _doubt(evidence.cib, device, device.id in used)
        if text:
            yield Finding(f"fence device {device.id}", text)


def _doubt(cib: Cib, device: Resource, was_used: bool) -> str:
    monitors = [
        op for _, op in cib.history(device.id) if op.get("operation") == "monitor"
    ]
    recurs = device.interval_s("monitor") is not None
    if not recurs:
        return "it has no recurring monitor: nobody notices if it fails"
    worked = any(op.get("rc-code") == WORKED for op in monitors)
    if worked or was_used:
        return ""
    return "no monitor of it has succeeded, and it has never fenced a node"


def _used(evidence: Evidence) -> set[str]:
    """Return the devices that answered a node, or have fenced one.

    The history names the node that was fenced and not the device: that is known where
    only one device fences the node.
    """
    found: set[str] = set()
    for _, fencing in evidence.parts("fencing"):
        found |= {n for n, one in fencing.members("devices") if one.text("is") == "ok"}
        for event in fencing.objects("history"):
            able = devices.fencing(evidence.cib, event.text("target"))
            if event.text("is") == "success" and len(able) == 1:
                found.add(able[0].id)
    return found
