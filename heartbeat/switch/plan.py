"""Which agent each resource gets; every parameter is checked against it first."""

from __future__ import annotations

from collections.abc import Sequence
from xml.etree import ElementTree

from vmha.agents.protocol import parameters
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.switch.agents import Resource, Unfit, tool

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


def planned(
    cib: ElementTree.Element, names: list[str], back: bool
) -> list[tuple[Resource, str]]:
    """Return each resource with its new type; raises Unfit for the first problem."""
    from vmha.heartbeat.render import marks, owners

    types = {new: old for old, new in TYPES.items()} if back else TYPES
    found = {
        p.get("id", ""): p for p in cib.iterfind("configuration/resources//primitive")
    }
    wanted = []
    for name in dict.fromkeys(names):
        if name not in found:
            raise Unfit(f"there is no resource {name}; there are {', '.join(found)}")
        resource = Resource(found[name])
        if resource.agent in types.values():
            continue
        if resource.agent not in types:
            accepted = " or ".join(types)
            raise Unfit(f"{name} is {resource.agent}; it must be {accepted}")
        new = types[resource.agent]
        if back and (why := marks.why_restoring(resource.meta)):
            raise Unfit(f"{name}: {why}")
        problem = misfit(resource, new)
        if problem:
            raise Unfit(f"{name}: {problem}")
        if new == FENCE_AGENT:
            try:
                resource.node = owners.unlisted(
                    ElementTree.tostring(cib), name, resource.given
                )
            except owners.OwnerUnknown as unknown:
                raise Unfit(f"{name}: {unknown}") from unknown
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
    if problems := values.problems():
        return str(problems[0])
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
