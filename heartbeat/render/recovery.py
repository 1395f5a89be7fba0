"""How a guest recovers from a fault, as settings of its resource, and back. Pure.

These are the defaults of every guest, however it is made. ``apply.defaults`` decides
which of them a running cluster gets. The policy and the service are meta attributes,
and all parameters here are reloadable.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from vmha.agents.hypervisor.uri import SYSTEM, driver
from vmha.heartbeat.render.configuration import Operation, Primitive
from vmha.heartbeat.render.marks import PREFIX
from vmha.heartbeat.text.answers import TCP, parse

POLICY = f"{PREFIX}recovery"
ANSWERS = f"{PREFIX}answers"
AUTO, SERVICE, MANUAL = "auto", "service", "manual"
POLICIES = (AUTO, SERVICE, MANUAL)

TRANSPORT, SSH = "migration_transport", "ssh"
THRESHOLD, CRASHES = "migration-threshold", "3"
"""There is no failure-timeout: an expiry can restart a guest (docs/decisions/0030)."""
LEVEL, DEEPEST = "OCF_CHECK_LEVEL", "20"
"""Level 10 finds a hang too, but would leave out the monitor_scripts."""


def policy(meta: Mapping[str, str]) -> str:
    """Return the policy of a guest with these meta attributes.

    An unknown value counts as manual: whoever set it did not want the default.
    """
    given = meta.get(POLICY, "").lower() or AUTO
    return given if given in POLICIES else MANUAL


def attributes(chosen: str, answers: str | None = None) -> dict[str, str]:
    """Return the meta attributes that name a policy and a service."""
    meta = {} if chosen == AUTO else {POLICY: chosen}
    if answers:
        meta[ANSWERS] = answers
    return meta


def portable(answers: str | None) -> str | None:
    """Return a service that also holds for a copy of the guest: only a bare port does.

    An address or a command would ask the original, or come from another site.
    """
    try:
        probe = parse(answers or "")
    except ValueError:
        return None
    return answers if probe.kind == TCP and not probe.host else None


def parameters(chosen: str, hypervisor: str | None = None) -> dict[str, str]:
    """Return the parameters of a policy; only QEMU shows a hang or a panic."""
    if not _is_qemu(hypervisor):
        return {}
    if chosen == MANUAL:
        return {"panic_device": "add", "panic_policy": "degraded"}
    return {"panic_device": "add", "hang_policy": "fail"}


def route(given: Mapping[str, str], transport: str = SSH) -> dict[str, str]:
    """Return the transport for a guest whose parameters name no way to other nodes."""
    if TRANSPORT in given or given.get("remoteuri"):
        return {}
    return {TRANSPORT: transport}


def with_defaults(guest: Primitive) -> Primitive:
    """Return a guest's resource with the settings of its policy; its own ones stay."""
    chosen = policy(guest.meta)
    given = guest.parameters
    hypervisor = given.get("hypervisor")
    threshold = {} if chosen == MANUAL else {THRESHOLD: CRASHES}
    operations = guest.operations
    if _is_qemu(hypervisor):
        operations = _with_level(operations)
    return replace(
        guest,
        parameters={**parameters(chosen, hypervisor), **route(given), **given},
        meta={**threshold, **guest.meta},
        operations=operations,
    )


def without_defaults(given: Mapping[str, str], chosen: str) -> dict[str, str]:
    """Return the parameters that a cluster file has to name."""
    defaults = parameters(chosen, given.get("hypervisor"))
    if not given.get("remoteuri"):
        defaults[TRANSPORT] = SSH
    return {name: text for name, text in given.items() if defaults.get(name) != text}


def _is_qemu(hypervisor: str | None) -> bool:
    return driver(hypervisor or SYSTEM) == driver(SYSTEM)


def _with_level(operations: tuple[Operation, ...]) -> tuple[Operation, ...]:
    """Let the slowest monitor look inside the guest, unless one has a level."""
    monitors = [op for op in operations if op.name == "monitor" and op.interval_s]
    if not monitors or any(LEVEL in op.parameters for op in monitors):
        return operations
    slowest = max(monitors, key=lambda op: op.interval_s)
    deep = replace(slowest, parameters={**slowest.parameters, LEVEL: DEEPEST})
    return tuple(deep if op is slowest else op for op in operations)
