"""``vmha switch``: running resources change their agent without a stop.

ocf:heartbeat:VirtualDomain becomes ocf:vmha:VirtualMachine and fence_ipmilan becomes
fence_vmha_ipmi; ``--back`` does the reverse. Every parameter is checked against the new
agent's declarations first. Pacemaker is put into maintenance mode, the resource's type
is changed, the new agent probes, and only if it finds the guest where it ran does the
type stay. Maintenance mode is put back as it was, whatever happens.
"""

from __future__ import annotations

import argparse
import signal
from xml.etree import ElementTree

from vmha.heartbeat.cluster.interruption import Terminated
from vmha.heartbeat.command.retyping import (
    Afterwards,
    Failure,
    Refusal,
    Resource,
    carry_out,
    query,
    tool,
)
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.protocol import parameters

DESCRIPTION = """\
Switch running resources to vmha's agents, without a stop: from VirtualDomain to
VirtualMachine, from fence_ipmilan to fence_vmha_ipmi. Install vmha on all nodes, then
run this command as root on one of them. It checks every parameter first. If the new
agent does not find the guest where it runs, the former agent is restored. A fence
device without pcmk_host_list gets one from its location constraints, its plug or its
address, or is refused.

Exit codes: 0 switched, or nothing to do; 1 the former agents are restored, or a
resource has a problem after the switch, which the message describes; 2 refused and
nothing changed."""
EXAMPLES = """\
  vmha switch --dry-run web fence-node1   # only checks
  vmha switch web fence-node1
  vmha switch --back web                  # back to the former agent"""
GUEST_AGENT = "ocf:vmha:VirtualMachine"
FENCE_AGENT = "stonith:fence_vmha_ipmi"
TYPES = {
    "ocf:heartbeat:VirtualDomain": GUEST_AGENT,
    "stonith:fence_ipmilan": FENCE_AGENT,
}
# What the predecessor did to the guest's disks; without it, other data is written to.
DISKS = ("backingfile", "stateless", "copyindirs")
# Read by Pacemaker's fencer, not by the agent.
FENCERS = ("pcmk_", "priority", "provides", "stonith-timeout")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "resource", nargs="+", metavar="RESOURCE", help="id of a guest or fence device"
    )
    parser.add_argument(
        "--back", action="store_true", help="switch back to the former agent"
    )
    parser.add_argument(
        "--dry-run", action="store_true", help="check only, change nothing"
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Switch the resources one after the other and return an exit code."""
    signal.signal(signal.SIGHUP, _hung_up)  # what was begun is put back
    try:
        wanted = planned(query(), arguments.resource, arguments.back)
        if not arguments.dry_run:
            carry_out(wanted)
    except Refusal as refusal:
        return answer(arguments, streams, 2, "refused", str(refusal))
    except Failure as failure:
        return answer(arguments, streams, 1, "put back", str(failure))
    except Afterwards as trouble:
        return answer(arguments, streams, 1, "switched", str(trouble))
    done = [f"{r}: {r.agent} -> {agent}" for r, agent in wanted]
    if any(agent.startswith("ocf:vmha:") for _, agent in wanted):
        done.append(
            "migrate a guest once before you change its parameters, or Pacemaker can "
            "restart it"
        )
    word = "would be switched" if arguments.dry_run else "switched"
    return answer(arguments, streams, 0, word, "; ".join(done) or "nothing to do")


def _hung_up(*_: object) -> None:
    raise Terminated


def answer(
    arguments: argparse.Namespace, streams: Streams, code: int, result: str, text: str
) -> int:
    """Print the result and return its exit code."""
    if arguments.json:
        streams.json({"result": result, "text": text, "exit_code": code})
    elif code:
        streams.say(f"{result}: {text}")
    else:
        streams.line(f"{result}: {text}")
    return code


def planned(
    cib: ElementTree.Element, names: list[str], back: bool
) -> list[tuple[Resource, str]]:
    """Return each resource with its new type; raises Refusal for the first problem."""
    from vmha.heartbeat.render import owners

    types = {new: old for old, new in TYPES.items()} if back else TYPES
    found = {
        p.get("id", ""): p for p in cib.iterfind("configuration/resources//primitive")
    }
    wanted = []
    for name in dict.fromkeys(names):
        if name not in found:
            raise Refusal(f"there is no resource {name}; there are {', '.join(found)}")
        resource = Resource(found[name])
        if resource.agent in types.values():
            continue
        if resource.agent not in types:
            accepted = " or ".join(types)
            raise Refusal(f"{name} is {resource.agent}; it must be {accepted}")
        new = types[resource.agent]
        problem = misfit(resource, new)
        if problem:
            raise Refusal(f"{name}: {problem}")
        if new == FENCE_AGENT:
            try:
                resource.node = owners.unlisted(
                    ElementTree.tostring(cib), name, resource.given
                )
            except owners.OwnerUnknown as unknown:
                raise Refusal(f"{name}: {unknown}") from unknown
        wanted.append((resource, new))
    return wanted


def misfit(resource: Resource, agent: str) -> str:
    """Return why a resource's parameters do not fit the new agent, "" if they do."""
    from vmha.agents.protocol.parameters import read

    if resource.template:
        return (
            f"its type comes from the template {resource.template}: switch that by hand"
        )
    if resource.has_rules:
        return "its parameters depend on rules, which cannot be checked here"
    given = {
        name: text
        for name, text in resource.given.items()
        if not (agent.startswith("stonith:") and name.startswith(FENCERS))
    }
    if agent not in TYPES.values():
        known = described(agent)
        strange = sorted(set(given) - known)
        return f"{agent} has no parameter {', '.join(strange)}" if strange else ""
    declared = _declared(agent)
    names = {n for p in declared for n in (p.name, *p.aliases)}
    strange = sorted(set(given) - names)
    if strange:
        return f"{agent} has no parameter {', '.join(strange)}"
    for parameter in declared:
        if parameter.name in DISKS and given.get(parameter.name):
            return f"{parameter.name} is not supported: {parameter.longdesc}"
    values = read(declared, given)
    for problem in values.problems():
        return str(problem)
    return unusable(values) if agent == FENCE_AGENT else ""


def _declared(agent: str) -> Sequence[parameters.Parameter]:
    """Return the parameters of one of vmha's agents; raises CannotDo without it."""
    if agent == GUEST_AGENT:
        from vmha.agents.vm.parameters import PARAMETERS

        return PARAMETERS
    from importlib.util import find_spec

    from vmha.fence.ipmi.main import AGENT

    if find_spec("vmha.fence.ipmi.power") is None:
        raise CannotDo("the fence agents are missing: install vmha-fence")
    return AGENT.parameters


def unusable(values: parameters.Values) -> str:
    """Return why the fence agent's validate-all would refuse these values."""
    from vmha.agents.protocol.errors import AgentError
    from vmha.fence.ipmi.main import AGENT
    from vmha.fence.protocol.budget import Budget
    from vmha.fence.protocol.secret import check_script

    try:
        AGENT.check(values)
        Budget("validate-all", values, under_fencer=True)
        if values.text("password_script"):
            check_script(values.text("password_script"))
    except AgentError as problem:
        return str(problem)
    return ""


def described(agent: str) -> set[str]:
    """Return the parameter names that an installed agent's metadata lists."""
    text = tool("crm_resource", "--show-metadata", agent)
    names = {p.get("name", "") for p in ElementTree.fromstring(text).iter("parameter")}  # noqa: S314
    return names - {""}
