"""Whether guests come back without a person: their settings, guards, the timers.

A missing default is a hint, so that an upgrade changes no exit code. A value that
somebody has set is a choice, and no finding.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator

from vmha.agents.cib import is_true
from vmha.heartbeat.cluster import failcounts
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.cib import Cib, Resource, seconds
from vmha.heartbeat.doctor.evidence import Evidence, Reading
from vmha.heartbeat.records.outlook import STORAGE
from vmha.heartbeat.render import health, recovery
from vmha.heartbeat.render.marks import is_marked

AGENT = "ocf:vmha:VirtualMachine"
APPLY = "vmha apply"
PANIC_DEVICE, HANG_POLICY = "panic_device", "hang_policy"
TIMERS = {
    "vmha-recover": "failed starts are not tried again while this node is the DC",
    "vmha-ledger": "it records no outage, and announces no storage that fills",
    "vmha-clock": "a step of its clock would put the history out of order",
}

Lack = tuple[str, str]
"""What a guest lacks, and the command that adds it, "" if there is none."""


@check(
    "guest-defaults",
    "Guest without the settings for recovery",
    Severity.INFO,
    "A new guest migrates over ssh, is restarted after a panic or a hang, and leaves a "
    "node on which it keeps crashing. An upgrade adds nothing of that to older guests.",
    "Run the command for each guest, once all nodes are upgraded. A panic device "
    "appears at the guest's next start. The commands restart no guest, unless vmha "
    "check says so on the running cluster. That is the case after a refresh or vmha "
    "switch, until the guest has moved (vmha move GUEST) or started again.",
    (CIB,),
    names_all=True,
)
def guest_defaults(evidence: Evidence) -> Iterator[Finding]:
    """Compare each guest with what its policy gives a new one."""
    cib = evidence.cib
    definitions = {
        guest: facts
        for guest, _, facts in evidence.hosted()
        if "has_panic" in facts.raw
    }
    with_tls = {
        node
        for node, outlook in evidence.outlooks()
        if any(c.name.endswith("/clientcert.pem") for c in outlook.certificates)
    }
    for guest in _own_guests(cib):
        lacks = [
            *_panic(cib, guest, definitions.get(guest.id, Reading({}))),
            *_hang(cib, guest),
            *_threshold(cib, guest),
        ]
        if not with_tls.issuperset(cib.nodes):
            lacks += _transport(cib, guest)
        obstacle = evidence.disturbed.get(guest.id)
        for lack, command in lacks:
            text = lack
            if command and obstacle:
                text += f". New settings have to wait: {obstacle}. Only then: {command}"
            elif command:
                text += f". Run: {command}"
            yield Finding(f"guest {guest.id}", text)


def _own_guests(cib: Cib) -> list[Resource]:
    return [guest for guest in cib.guests if guest.agent == AGENT]


def _policy(cib: Cib, guest: Resource) -> str:
    return recovery.policy(cib.configuration.meta(guest.id))


def _defaults(cib: Cib, guest: Resource) -> dict[str, str]:
    return recovery.parameters(_policy(cib, guest), guest.parameters.get("hypervisor"))


def _is_in_file(cib: Cib, guest: Resource) -> bool:
    return is_marked(cib.configuration.primitives[guest.id])


def _setting(name: str, value: str) -> str:
    return f"crm_resource -r GUEST -p {name} -v {value}"


def _command(cib: Cib, guest: Resource, by_hand: list[str]) -> str:
    return APPLY if _is_in_file(cib, guest) else "; ".join(by_hand)


def _transport(cib: Cib, guest: Resource) -> Iterator[Lack]:
    is_live = is_true(cib.configuration.meta(guest.id).get("allow-migrate"))
    if not is_live or not recovery.route(guest.parameters):
        return
    command = _setting(recovery.TRANSPORT, recovery.SSH)
    if _is_in_file(cib, guest):  # apply does not add it, because TLS may work
        command = "vmha edit, and add migration_transport: ssh to its options"
    yield (
        "it has no migration_transport, so a move restarts it unless libvirt has TLS "
        "certificates",
        command,
    )


def _panic(cib: Cib, guest: Resource, definition: Reading) -> Iterator[Lack]:
    defaults = _defaults(cib, guest)
    given = guest.parameters.get(PANIC_DEVICE)
    if not defaults or definition.flag("has_panic") or given == "defined":
        return
    if obstacle := definition.text("panic_obstacle"):
        yield (
            f"it has no panic device, and vmha adds none, because {obstacle}. A panic "
            "can only be noticed as a hang",
            "",
        )
    elif not given:
        lacking = sorted(defaults.keys() - guest.parameters.keys() - {HANG_POLICY})
        command = _command(cib, guest, [_setting(n, defaults[n]) for n in lacking])
        doubt = "" if definition.raw else ", unless its definition has one"
        yield f"it has no panic device{doubt}", command


def _hang(cib: Cib, guest: Resource) -> Iterator[Lack]:
    wanted = _defaults(cib, guest).get(HANG_POLICY)
    if not wanted or guest.parameters.get(HANG_POLICY, wanted) != wanted:
        return
    commands = []
    if HANG_POLICY not in guest.parameters:
        commands.append(_setting(HANG_POLICY, wanted))
    level = f".//nvpair[@name='{recovery.LEVEL}']"
    sources = cib.configuration.sources(guest.id)
    if not any(source is not None and source.findall(level) for source in sources):
        commands += _deeper_monitor(guest)
    if commands:
        yield "it is not restarted if it hangs", _command(cib, guest, commands)


def _deeper_monitor(guest: Resource) -> list[str]:
    """Return the commands that give the slowest monitor a level, and keep the rest."""
    monitors = guest.named("monitor")
    recurring = [op for op in monitors if seconds(op.get("interval", "0"))]
    usual = {"interval": "60s", "timeout": "30s"}
    slowest = max(recurring, key=lambda op: seconds(op["interval"]), default=usual)
    pairs = {**slowest, recovery.LEVEL: recovery.DEEPEST}
    words = shlex.join(f"{n}={v}" for n, v in pairs.items() if n not in ("id", "name"))
    if len(monitors) == len(recurring) <= 1:
        return [f"pcs resource update GUEST op monitor {words}"]
    # pcs would update the first monitor, whichever that is.
    removals = [f"pcs resource op remove {slowest['id']}"] if recurring else []
    return [*removals, f"pcs resource op add GUEST monitor {words}"]


def _threshold(cib: Cib, guest: Resource) -> Iterator[Lack]:
    if recovery.THRESHOLD in cib.configuration.meta(guest.id):
        return
    if not failcounts.is_manual(cib.configuration, guest.id):
        setting = f"{_setting(recovery.THRESHOLD, recovery.CRASHES)} --meta"
        command = _command(cib, guest, [setting])
        yield "it stays on a node on which it keeps crashing", command


@check(
    "storage-unguarded",
    "Shared storage without StorageGuard",
    Severity.INFO,
    "A node that has lost its storage keeps its guests. They hang, and Pacemaker shows "
    "them as running. ocf:vmha:StorageGuard moves them to a node that has the storage.",
    "Run the command once. If the cluster mounts or activates the storage, start the "
    "guard after it, as in docs/reference/storage-recipes.md.",
    (CIB, FACTS + "outlook", FACTS + "guests"),
    names_all=True,
)
def storage_unguarded(evidence: Evidence) -> Iterator[CheckResult]:
    """Look for a guard on each shared file system and volume group with guests."""
    cib = evidence.cib
    guests = {g.id: g for g in _own_guests(cib) if _policy(cib, g) != recovery.MANUAL}
    guarded = {
        os.path.normpath(resource.parameters[name])
        for resource in cib.resources
        for name in ("directory", "volume_group")
        if resource.agent == health.GUARD and name in resource.parameters
    }
    for name, storage in _shared_storage(evidence):
        is_guarded = any(f"{place}/".startswith(f"{storage}/") for place in guarded)
        if name in guests and not is_guarded:
            command = _guard_command(storage, _is_in_file(cib, guests[name]))
            yield Finding(f"guest {name}", f"{storage} has no guard. Run: {command}")
    for node, outlook in evidence.outlooks():
        for reason in outlook.unknown.get(STORAGE, ()):
            yield Unknown(f"node {node}", reason)


def _shared_storage(evidence: Evidence) -> Iterator[tuple[str, str]]:
    """Yield each guest with a mount point, or with a volume group of all nodes."""
    for _, outlook in evidence.outlooks():
        for space in outlook.spaces:
            if space.is_shared:
                yield from ((guest, space.name) for guest in space.guests)
    groups = [
        resource.parameters.get("vgname", "")
        for resource in evidence.cib.resources
        if resource.agent.endswith(":LVM-activate") and resource.is_clone
    ]
    for guest, _, facts in evidence.hosted():
        folders = {os.path.dirname(path) for path in facts.texts("written_disks")}
        yield from ((guest, group) for group in groups if f"/dev/{group}" in folders)


def _guard_command(storage: str, is_in_file: bool) -> str:
    parameter = "directory" if storage.startswith("/") else "volume_group"
    if is_in_file:
        return f"vmha edit, and add {storage} to the list storage"
    name = "".join(c if c.isascii() and c.isalnum() else "-" for c in storage)
    return (
        f"pcs resource create guard-{name.strip('-')} {health.GUARD} "
        f"{parameter}={shlex.quote(storage)} op stop timeout=20s on-fail=ignore meta "
        "failure-timeout=60s clone interleave=true resource-stickiness=INFINITY "
        "allow-unhealthy-nodes=true"
    )


@check(
    "timer-stopped",
    "Timer of vmha that does not run",
    Severity.WARNING,
    "vmha-recover.timer tries failed starts again. vmha-ledger.timer records outages "
    "and warns of storage that fills. vmha-clock.timer records steps of the clock. "
    "They start with Pacemaker on each member.",
    "On the node: systemctl unmask TIMER; systemctl start TIMER.",
    (FACTS + "units",),
)
def timer_stopped(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at the nodes on which systemd runs Pacemaker."""
    for node, units in evidence.parts("units"):
        states = {name: unit.text("active") for name, unit in units.members("units")}
        if states.get("pacemaker") != "active":
            continue
        for timer, effect in TIMERS.items():
            if timer not in states:
                yield Unknown(f"node {node}", "its vmha is too old to report timers")
            elif states[timer] != "active":
                yield Finding(f"node {node}", f"{timer}.timer does not run: {effect}")
