"""Lets the cluster go on without nodes that do not come back, once they are off.

Called by ``vmha unblock``, for two cases. After a power cut of all nodes Corosync waits
until it has seen each of them (``wait_for_all``, which two nodes always have). Or more
than half of the nodes are lost. Corosync then needs a person's word, and this is what
that person must know: whether the others are off. Their fence devices are asked first;
a person has to look only if they do not answer, or their address is not proven.

Nothing here makes Pacemaker take a node for off that may run. It still fences each
absent member before it starts a guest, except those that a person has seen off. A
remote host is confirmed as off also if its proven device has just said so.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration, membership, stopped
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import fence_agent
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.corosync import running
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.nodes import held_starts
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage import redundancy
from vmha.heartbeat.storage.interface import Stranded

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence

ASKS_S = 60.0
DEVICE_S = 20.0
STEP_S = 60.0
FENCES_S = 300.0
PAUSE_S = 1.0
ON, OFF, UNKNOWN = "on", "off", "unknown"
STATUS_IS_ON, STATUS_IS_OFF = 0, 2
"""Exit codes of a fence agent's status (Fence Agent API)."""
WAITS = "runtime.votequorum.wait_for_all_status"
CANCEL = ("-s", "quorum.cancel_wait_for_all", "u8", "1")
QUORUMTOOL, ADMIN = "/usr/sbin/corosync-quorumtool", "/usr/sbin/stonith_admin"


class Absent(NamedTuple):
    """A node that is not in the cluster: its power, and what its devices answered.

    ``lacks_proof``: they say "off", but perhaps of another server.
    """

    name: str
    power: str
    said: str = ""
    lacks_proof: bool = False


class Blocked(NamedTuple):
    """A cluster without quorum: the nodes that are there, and the absent ones.

    ``waits``: Corosync waits only because it has not yet seen all nodes. With
    quorum, as after a killed unblock, only the nodes not proven off are ``absent``.
    """

    has_quorum: bool
    waits: bool
    present: tuple[str, ...]
    absent: tuple[Absent, ...]
    stranded: tuple[Stranded, ...] = ()


def look(context: Context) -> Blocked:
    """Ask Corosync who is there, and the fence devices for the power of the others."""
    deadline = context.deadline(ASKS_S)
    settings = running.settings(deadline)
    seen = context.state(deadline)
    if seen.has_quorum:  # perhaps from a node that has joined just now
        settings = running.settings(deadline)
    present = members(settings)
    away = sorted(set(running.names(settings).values()) - set(present))
    found: tuple[Absent, ...] = ()
    if seen.has_quorum:
        unproven = unproven_hosts(context, seen)
        away = [name for name in away if name in unproven]
        # Members first: a healthy remote host is unclean for as long as its member is.
        away = away or [name for name in unproven if seen.nodes[name].is_remote]
    if away:
        cib = Configuration(context.cluster.read(deadline))
        if cib.remote_hosts and away[0] in cib.members:
            context.notice("if a remote host stays away, run vmha unblock again")
        for warning in redundancy.warnings_without_nodes(cib):
            context.notice(warning)
        found = tuple(_power(cib, name, deadline) for name in away)
        if fencing.has_watchdog(cib):
            context.notice(
                f"warning: keep {', '.join(away)} without power until the network to "
                "this node works. With a quorum of their own, nodes that return would "
                "count this one as reset by its watchdog, and start its guests again."
            )
    return Blocked(seen.has_quorum, settings.get(WAITS) == "1", present, found)


def unproven_hosts(context: Context, seen: Observed) -> list[str]:
    """Return the unclean hosts, and the offline ones that were never proven off.

    Those are forgotten remote hosts, and lost members of a cluster without fencing.
    """
    cib = Configuration(context.cluster.read(context.deadline(ASKS_S)))
    gone = set(stopped.forgotten_hosts(cib, cib.of_agents(GUEST_AGENTS)))
    states = membership.states(cib)
    gone.update(host for host in cib.hosts if host not in states)
    gone.update(n for n in states.keys() & cib.members if membership.is_lost(states[n]))
    return [
        name
        for name, node in seen.nodes.items()
        if node.is_unclean or (name in gone and not node.is_online)
    ]


def members(settings: Mapping[str, str]) -> tuple[str, ...]:
    """Return the nodes that Corosync has in its membership, by its keys and values."""
    return tuple(
        sorted(
            name
            for ident, name in running.names(settings).items()
            if settings.get(f"runtime.members.{ident}.status") == "joined"
        )
    )


def _power(cib: Configuration, node: str, deadline: Deadline) -> Absent:
    """Ask the fence devices of a node for its power."""
    ways = fencing.own_ways(cib, node)
    names = list(dict.fromkeys(name for way in ways for name in way))
    limit = deadline.part(DEVICE_S)
    questions = {
        name: lambda name=name: fence_agent.switch(
            cib, name, node, fence_agent.STATUS, limit
        )
        for name in names
    }
    answers = together(questions, limit) if questions else {}
    powers = {}
    said = []
    for name, answer in answers.items():
        if isinstance(answer, AgentError):
            powers[name] = UNKNOWN
            said.append(f"{name}: {answer}")
        else:
            powers[name] = power(answer.exit_code)
            if powers[name] == UNKNOWN:
                said.append(f"{name}: {answer.said}")
    proven = [way for way in ways if proof.is_proven(cib, node, way)]
    said += [
        f"{name} says {state}, but vmha has no proof that its address is {node}'s"
        for name, state in powers.items()
        if state != UNKNOWN and not any(name in way for way in proven)
    ]
    text = "; ".join(said) if ways else "no own fence device"
    found = judged(proven, powers)
    return Absent(node, found, text, found != judged(ways, powers))


def power(exit_code: int) -> str:
    """Return what the exit code of a fence agent's status says."""
    return {STATUS_IS_ON: ON, STATUS_IS_OFF: OFF}.get(exit_code, UNKNOWN)


def judged(ways: Sequence[Sequence[str]], powers: Mapping[str, str]) -> str:
    """Return a node's power: off if all devices of one way say so, and none says on."""
    if ON in powers.values():
        return ON
    if any(way and all(powers.get(name) == OFF for name in way) for way in ways):
        return OFF
    return UNKNOWN


def refusals(blocked: Blocked, seen_off: Collection[str]) -> list[Refusal]:
    """Return the gravest reason why the cluster must not go on yet, if there is one.

    ``seen_off`` are the nodes that a person has seen without power.
    """
    if blocked.has_quorum and not blocked.absent:
        text = "the cluster has quorum: nothing keeps it from starting guests"
        if blocked.stranded:
            text = "the cluster has quorum already, but guests' disks need a decision"
        return [Refusal("has-quorum", text)]
    absent = [node.name for node in blocked.absent]
    if strange := sorted(set(seen_off) - set(absent)):
        text = f"{strange[0]} is not one of the absent nodes ({', '.join(absent)})"
        return [Refusal("not-absent", text, facts={"node": strange[0]})]
    for node in blocked.absent:
        if node.power == ON:
            text = (
                f"{node.name} is on. Wait until it has booted and joins the cluster. "
                "If it does not, switch it off at its power button or its controller, "
                "and run vmha unblock again. If it has no power for certain, correct "
                "the address of its fence device first (pcs stonith update)"
            )
            return [Refusal("node-on", text, facts={"node": node.name})]
    return [
        Refusal(
            "power-unknown", _how_to_confirm(node, seen_off), facts={"node": node.name}
        )
        for node in blocked.absent
        if node.power == UNKNOWN and node.name not in seen_off
    ][:1]


def _how_to_confirm(node: Absent, seen_off: Collection[str]) -> str:
    options = " ".join(f"--off {name}" for name in (*seen_off, node.name))
    look = "Go there and pull all its power cables; a dark screen proves nothing"
    later = ""
    if node.lacks_proof:
        look = (
            f"Make sure that this device switches {node.name} and no other server, or "
            "go there and pull all its power cables"
        )
        later = f". When it is back, vmha drill power {node.name} proves the address"
    return (
        f"it is unknown if {node.name} is off ({node.said}). {look}. Then run vmha "
        f"unblock {options}{later}"
    )


def execute(context: Context, blocked: Blocked) -> bool:
    """Let the cluster go on; return whether every absent node is proven off then.

    Raises Refused and Unreachable.
    """
    deadline = context.begin_wait("the cluster has quorum", STEP_S)
    if not blocked.has_quorum:
        lower = [QUORUMTOOL, "-e", str(len(blocked.present))]
        _run([running.CMAPCTL, *CANCEL] if blocked.waits else lower, deadline)
    if not deadline.until(lambda: context.state(deadline).has_quorum, PAUSE_S):
        raise Refused("Corosync does not give this node quorum")
    nodes = context.state(deadline).nodes
    remote = {name for name, node in nodes.items() if node.is_remote}
    cib = Configuration(context.cluster.read(deadline))
    for node in blocked.absent:
        # Pacemaker fences a member again by itself, but not a host that it forgot.
        is_fenced_anyway = node.name not in remote and membership.must_fence(cib)
        if node.power == UNKNOWN or not is_fenced_anyway:
            _run([ADMIN, "--confirm", node.name], deadline)

    def is_fenced_or_back() -> bool:
        state = context.state(context.deadline(ASKS_S))
        unproven = set(unproven_hosts(context, state))
        return bool(state.dc) and unproven.isdisjoint(n.name for n in blocked.absent)

    fencing_limit = context.begin_wait("the absent nodes count as off", FENCES_S)
    if not fencing_limit.until(is_fenced_or_back, PAUSE_S):
        return False
    if remote.intersection(node.name for node in blocked.absent):
        _repeat_starts(context)
    return True


def _repeat_starts(context: Context) -> None:
    """If Pacemaker stays busy, the timer on the DC does this later."""
    if context.settle(FENCES_S, "Pacemaker has ended its starts"):
        cib = Configuration(context.cluster.read(context.deadline(ASKS_S)))
        held_starts.release(context, cib)


def _run(words: Sequence[str], deadline: Deadline) -> None:
    result = process.run([*words], deadline)
    if result.exit_code != 0:
        said = " ".join((result.stderr or result.stdout).split())
        raise Refused(f"{' '.join(words)} failed: {said or result.exit_code}")
