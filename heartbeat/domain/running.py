"""A running guest as libvirt on its node has it. Nothing is changed here."""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.domainxml import document
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import site
from vmha.heartbeat.cluster.mirrors import FROZEN
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render import guest_nodes

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from vmha.heartbeat.operation.context import Context

KEEPS = ("", "restart", "rename-restart")  # libvirt's domain XML, on_reboot


class ActiveGuest(NamedTuple):
    """A running guest; ``domain`` is its UUID, as virsh needs it.

    ``answers``: an agent in it answers. ``on_reboot`` is libvirt's setting, and
    ``mode`` the method that its resource prefers. ``watched_by`` is the parameter
    by which its monitor may fail during a boot.
    """

    name: str
    node: str
    domain: str
    uri: str = SYSTEM
    mode: str = ""
    answers: bool = False
    is_busy: bool = False
    on_reboot: str = ""
    watched_by: str = ""
    frozen: str = ""  # why its mirror holds back all writes
    is_node: bool = False  # Pacemaker has a connection into it


def find(context: Context, name: str) -> ActiveGuest:
    """Ask the cluster and the guest's node; raises AgentError if it does not run."""
    view = context.view()
    known = Guest.of(view.cib, name)
    known.require(Feature.CONTROL)
    node = view.node_of(name)
    parameters = known.parameters
    script = site.question(parameters, "")
    domain = site.read(context.nodes.run(node, script, view.deadline)).domain
    if not domain:
        raise Refused(f"libvirt on {node} does not say what {name} is called there")
    script = virsh.describe(known.uri, domain)
    guest = read(name, node, parameters, context.nodes.run(node, script, view.deadline))
    frozen = {m.guest: m.text for m in context.mirrors(view.cib) if m.state == FROZEN}
    is_node = name in guest_nodes.by_guest(view.cib)
    return guest._replace(frozen=frozen.get(name, ""), is_node=is_node)


def require_unchanged(context: Context, guest: ActiveGuest) -> None:
    """Raise Refused if Pacemaker is busy, or the guest is no longer as it was found."""
    if not context.settle():
        raise Refused("Pacemaker has an operation under way: try again later")
    if find(context, guest.name)._replace(answers=guest.answers) != guest:
        raise Refused(f"{guest.name} has moved, changed or become busy: try again")


def read(name: str, node: str, parameters: Mapping[str, str], text: str) -> ActiveGuest:
    """Read a node's answer; raises AgentError for a definition that is none."""
    answers, is_busy, definition = virsh.description(text)
    parsed = document.parse(definition, f"the definition of {name}")
    modes = parameters.get("shutdown_mode", "").replace(",", " ").split()
    known = [mode for mode in modes if mode in ("acpi", "agent", "initctl", "signal")]
    return ActiveGuest(
        name,
        node,
        parsed.child("uuid"),
        parameters.get("hypervisor") or SYSTEM,
        ",".join(known),
        answers,
        is_busy,
        parsed.child("on_reboot").strip(),
        _watched_by(parameters),
    )


def _watched_by(parameters: Mapping[str, str]) -> str:
    if parameters.get("monitor_scripts", "").strip():
        return "monitor_scripts"
    is_required = parameters.get("guest_agent", "").strip().lower() == "required"
    return "guest_agent=required" if is_required else ""


def against_reboot(guest: ActiveGuest) -> Iterator[Refusal]:
    """Yield why a guest cannot restart in place now."""
    remedy = f"use vmha restart {guest.name}"
    if guest.is_busy:
        yield Refusal("guest-busy", f"{guest.name} {site.BUSY}")
    if guest.frozen:  # it could not shut down, and --force would reset it
        yield Refusal("mirror", guest.frozen)
    if guest.is_node:
        text = (
            f"{guest.name} is a guest node, so Pacemaker would lose its connection, "
            f"and stop it as failed: {remedy}"
        )
        yield Refusal("guest-node", text)
    if guest.watched_by:
        text = (
            f"{guest.name} has {guest.watched_by}, so its monitor may fail while it "
            f"boots, and Pacemaker would then stop it: {remedy}"
        )
        yield Refusal("monitored", text, facts={"parameter": guest.watched_by})
    if guest.on_reboot not in KEEPS:
        text = (
            f"{guest.name} would end instead of restarting, because its definition has "
            f"<on_reboot>{guest.on_reboot}</on_reboot>: {remedy}"
        )
        yield Refusal("on-reboot", text, facts={"on_reboot": guest.on_reboot})
