"""Restarts a guest in place: its operating system restarts, its emulator runs on.

Called by ``command.reboot``. Pacemaker notices nothing, so nothing counts as a failure.
The restart is over when libvirt has reported it and, if an agent in the guest answered
before, when that answers again. It is written down as a planned outage.

``question``, ``read``, ``reasons`` and ``order`` are pure.
"""

from __future__ import annotations

import re
import shlex
import time
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document
from vmha.agents.protocol import events
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import observed, site
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.operation import claim
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.records import event

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.cluster.remote import Nodes

QEMU = "qemu:///system"
KEEPS = ("", "restart", "rename-restart")  # libvirt's domain XML, on_reboot
ASKS_S = 30.0
MARGIN_S = 10.0

ASK = """\
virsh="timeout 5 virsh --quiet --connect "{uri}
guest=$(listed {domain}) || exit 1
uuid=${{guest%% *}}
! has_job "$uuid" || echo busy=yes
$virsh qemu-agent-command --timeout 2 "$uuid" '{{"execute":"guest-ping"}}' \\
    >/dev/null 2>&1 && echo answers=yes
echo definition=
$virsh dumpxml "$uuid"
"""
BEGAN = 'echo "began=$(date +%s.%N)"\n'
# libvirt says that a guest has restarted only to those who listen already.
ORDER = """\
virsh="virsh --quiet --connect "{uri}
timeout {limit_s} $virsh event {domain} --event reboot --timeout {limit_s} \\
    >/dev/null 2>&1 &
seen=$!
sleep 1
timeout 30 $virsh reboot {domain}{mode} >&2 || {{ kill $seen; exit 1; }}
wait $seen || exit 0
"""
RESET = """\
virsh="virsh --quiet --connect "{uri}
timeout 30 $virsh reset {domain} >&2 || exit 1
"""
BOOT = """\
echo "restarted=$(date +%s.%N)"
[ {answers} = yes ] || exit 0
i=0
until $virsh qemu-agent-command --timeout 2 {domain} '{{"execute":"guest-ping"}}' \\
    >/dev/null 2>&1
do
    sleep 0.5
    i=$((i+1))
    [ $i -lt {tries} ] || exit 0
done
echo "answers=$(date +%s.%N)"
"""
_TIME = re.compile(r"^(restarted|answers)=(\d+\.\d+)$", re.MULTILINE)


class Guest(NamedTuple):
    """A guest that is to restart; ``domain`` is its UUID, as virsh needs it.

    ``answers``: an agent in it answers. ``on_reboot`` is libvirt's setting, and
    ``mode`` the method that its resource prefers. ``watched_by`` is the parameter
    by which its monitor may fail during a boot.
    """

    name: str
    node: str
    domain: str
    uri: str = QEMU
    mode: str = ""
    answers: bool = False
    is_busy: bool = False
    on_reboot: str = ""
    watched_by: str = ""


class Restart(NamedTuple):
    """How a restart went: after how many seconds it had restarted, and answered.

    None is for what has not happened within the limit, or cannot be known.
    """

    restarted_s: float | None = None
    answered_s: float | None = None


def question(parameters: Mapping[str, str], domain: str) -> str:
    """Return the script that asks the guest's node."""
    uri = parameters.get("hypervisor") or QEMU
    ask = ASK.format(uri=shlex.quote(uri), domain=shlex.quote(domain))
    return site.HAS_JOB + site.LISTED + ask


def read(name: str, node: str, parameters: Mapping[str, str], text: str) -> Guest:
    """Read a node's answer; raises AgentError for a definition that is none."""
    said, _, definition = text.partition("definition=\n")
    parsed = document.parse(definition, f"the definition of {name}")
    modes = parameters.get("shutdown_mode", "").replace(",", " ").split()
    known = [mode for mode in modes if mode in ("acpi", "agent", "initctl", "signal")]
    return Guest(
        name,
        node,
        parsed.child("uuid"),
        parameters.get("hypervisor") or QEMU,
        ",".join(known),
        "answers=yes" in said,
        "busy=yes" in said,
        parsed.child("on_reboot").strip(),
        _watched_by(parameters),
    )


def _watched_by(parameters: Mapping[str, str]) -> str:
    if parameters.get("monitor_scripts", "").strip():
        return "monitor_scripts"
    is_required = parameters.get("guest_agent", "").strip().lower() == "required"
    return "guest_agent=required" if is_required else ""


def check(guest: Guest) -> None:
    """Raise Refused if a restart in place is not possible now."""
    if guest.is_busy:
        raise Refused(f"{guest.name} {site.BUSY}")
    if guest.watched_by:
        raise Refused(
            f"{guest.name} has {guest.watched_by}, so its monitor may fail while it "
            "boots, and Pacemaker would then stop it: use crm_resource --restart "
            f"--resource {guest.name}"
        )
    if guest.on_reboot not in KEEPS:
        raise Refused(
            f"{guest.name} would end instead of restarting, because its definition has "
            f"<on_reboot>{guest.on_reboot}</on_reboot>: use crm_resource --restart "
            f"--resource {guest.name}"
        )


def order(guest: Guest, limit_s: int, how: str = ORDER) -> str:
    """Return the script that restarts a guest, by ORDER or RESET, and waits for it."""
    return (BEGAN + how + BOOT).format(
        uri=shlex.quote(guest.uri),
        domain=shlex.quote(guest.domain),
        mode=f" --mode {guest.mode}" if guest.mode else "",
        limit_s=limit_s,
        answers="yes" if guest.answers else "no",
        tries=limit_s,
    )


def find(name: str, nodes: Nodes) -> Guest:
    """Ask the cluster and the guest's node; raises AgentError if it does not run."""
    deadline = Deadline(ASKS_S)
    cib = Configuration(Cluster({}).read(deadline))
    guests = cib.of_agents(AGENTS)
    if name not in guests:
        raise unknown("guest", name, guests)
    node = observed.look(deadline, {}).where(name)
    if node is None:
        raise Refused(f"{name} does not run: vmha explain {name} says why")
    given = cib.parameters(name) or {}
    domain = site.read(nodes.run(node, site.question(given, ""), deadline)).domain
    if not domain:
        raise Refused(f"libvirt on {node} does not say what {name} is called there")
    text = nodes.run(node, question(given, domain), deadline)
    return read(name, node, given, text)


def confirm(guest: Guest, nodes: Nodes) -> None:
    """Raise Refused if the cluster is busy, or the guest is no longer as it was found.

    Called with the claim: a person may have taken any time to agree.
    """
    if not Cluster({}).settle(Deadline(ASKS_S)):
        raise Refused("Pacemaker has an operation under way: try again later")
    now = find(guest.name, nodes)
    if now._replace(answers=guest.answers) != guest:
        raise Refused(f"{guest.name} has moved, changed or become busy: try again")


def conduct(guest: Guest, nodes: Nodes, limit_s: int, is_forced: bool) -> Restart:
    """Restart a guest and wait for it; raises Refused if libvirt declines.

    The reset is an order of its own, because a script on another node outlives Ctrl-C.
    """
    longest_s = 2.0 * limit_s + MARGIN_S

    def ordered(how: str) -> tuple[float, Restart]:
        confirm(guest, nodes)
        script, deadline = order(guest, limit_s, how), Deadline(longest_s)
        began_s, waited = time.time(), Deadline(limit_s)
        found = timed(nodes.run(guest.node, script, deadline))
        if found.restarted_s is None and not waited.expired():
            raise Refused(
                f"{guest.name} was asked to restart, but libvirt on {guest.node} has "
                "stopped reporting on it: look at its console"
            )
        return began_s, found

    with claim.held("reboot", nodes, 2 * longest_s):
        began_s, found = ordered(ORDER)
        if is_forced and found.restarted_s is None:
            began_s, found = ordered(RESET)
        took_s = found.answered_s or found.restarted_s
        if took_s is not None:
            events.add(
                event.REBOOT,
                guest.name,
                node=guest.node,
                at_s=round(began_s + took_s, 3),
                took_s=took_s,
                text=event.ANSWERED if found.answered_s else "",
            )
    return found


def timed(text: str) -> Restart:
    """Read the times in the answer to ``order``, by the clock of the guest's node."""
    began = re.search(r"^began=(\d+\.\d+)$", text, re.MULTILINE)
    at_s = {name: float(value) for name, value in _TIME.findall(text)}
    if began is None:
        return Restart()
    after_s = {name: round(s - float(began[1]), 1) for name, s in at_s.items()}
    return Restart(after_s.get("restarted"), after_s.get("answers"))
