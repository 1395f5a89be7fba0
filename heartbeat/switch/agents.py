"""Resources get another agent while they run; called by ``vmha switch``.

Pacemaker is in maintenance mode meanwhile: it starts and stops nothing. Every command
may fail at any moment; then the former agents are put back, and Pacemaker stays in
maintenance mode where even that fails.
"""

from __future__ import annotations

import os
import time
from collections.abc import Mapping
from typing import NamedTuple
from xml.etree import ElementTree

from vmha.heartbeat.text.record import Record

COMMAND_S = 60
WHERE_S = 20
HOST_LIST = "pcmk_host_list"


class Journal(NamedTuple):
    """Maintenance mode before a switch, and each resource's agent and nodes."""

    maintenance: str
    agents: Mapping[str, str]
    nodes: Mapping[str, tuple[str, ...]]


OWN_TRUE = "yes"
"""Tells our maintenance mode from a later one of an administrator, who writes true."""
PROPERTY = "vmha-switch"
FORMAT = Record(
    "switch", Journal, remedy="check the agents by hand, then end maintenance mode"
)


class Unfit(Exception):
    """The resource cannot be switched; nothing was changed. The text says why."""


class Failure(Exception):
    """A command failed, or the new agent did not find what it should."""


class Afterwards(Exception):
    """All were switched, but after maintenance mode one does not run properly."""


class Resource:
    """A resource as the CIB has it: id, type, parameters."""

    def __init__(self, primitive: ElementTree.Element) -> None:
        keys = ("class", "provider", "type")
        words = [primitive.get(key, "") for key in keys]
        self.name = primitive.get("id", "")
        self.agent = ":".join(word for word in words if word)
        pairs = primitive.iterfind("instance_attributes/nvpair")
        self.given = {p.get("name", ""): p.get("value", "") for p in pairs}
        pairs = primitive.iterfind("meta_attributes/nvpair")
        self.meta = {p.get("name", ""): p.get("value", "") for p in pairs}
        self.template = primitive.get("template", "")
        self.has_rules = primitive.find(".//instance_attributes/rule") is not None
        self.node = ""  # of a fence device: what its pcmk_host_list is to become

    def __str__(self) -> str:
        """Return it for the result, with what else is set."""
        return self.name + (f" ({HOST_LIST}={self.node})" if self.node else "")


def carry_out(wanted: list[tuple[Resource, str]]) -> None:
    """Switch in maintenance mode, and put that back as it was; raises Failure.

    Maintenance mode stays on only where a type could not be put back: Pacemaker must
    not act then with an agent that was not seen to find the guest.
    """
    if not wanted:
        return
    before = {resource.name: whereabouts(resource) for resource, _ in wanted}
    former = option("maintenance-mode")
    agents = {resource.name: resource.agent for resource, _ in wanted}
    journal = Journal(former, agents, {n: tuple(sorted(before[n])) for n in agents})
    tool("crm_attribute", f"--name={PROPERTY}", f"--update={FORMAT.text(journal)}")
    tool("crm_attribute", "--name=maintenance-mode", f"--update={OWN_TRUE}")
    changed: list[Resource] = []
    try:
        tool("crm_resource", "--wait", f"--timeout={COMMAND_S}")
        for resource, agent in wanted:
            changed.append(resource)
            if resource.node:  # right for the former agent, too, so it stays
                words = ("--set-parameter", HOST_LIST, "--parameter-value")
                tool("crm_resource", "--resource", resource.name, *words, resource.node)
            retype(resource, agent)
            confirm(resource, agent, before[resource.name])
    except BaseException as error:
        put_back(changed, before, str(error))
        leave_maintenance(former)
        raise
    leave_maintenance(former)
    try:
        tool("crm_resource", "--wait", f"--timeout={COMMAND_S}")
        for resource, agent in wanted:
            confirm(resource, agent, before[resource.name], may_move=True)
    except Failure as failure:
        raise Afterwards(str(failure)) from failure


def interrupted() -> Journal | None:
    """Return the journal of a switch that has left maintenance mode on."""
    text = option(PROPERTY)
    is_open = text and option("maintenance-mode") == OWN_TRUE
    return FORMAT.read(text, f"the property {PROPERTY}") if is_open else None


def undo(journal: Journal) -> None:
    """Put the agents and maintenance mode back; raises Failure."""
    primitives = query().iterfind("configuration/resources//primitive")
    resources = [Resource(p) for p in primitives if p.get("id") in journal.agents]
    for resource in resources:
        resource.agent = journal.agents[resource.name]
    before = {name: set(nodes) for name, nodes in journal.nodes.items()}
    put_back(resources, before, "the switch was interrupted")
    leave_maintenance(journal.maintenance)


def put_back(changed: list[Resource], before: dict[str, set[str]], why: str) -> None:
    """Give the resources their former types; raises Failure where that fails.

    It also fails if the former agent does not find the running guest: after maintenance
    mode Pacemaker would start a second copy.
    """
    for resource in changed:
        try:
            retype(resource, resource.agent)
            confirm(resource, resource.agent, before[resource.name])
        except Failure as failure:
            raise Failure(
                f"{why}; {resource.name} could not be switched back to "
                f"{resource.agent}: {failure}; maintenance-mode is still on: correct "
                "the type, refresh the resource, then set maintenance-mode=false"
            ) from failure


def leave_maintenance(former: str) -> None:
    """Set maintenance-mode as it was, or remove it where it was not set."""
    value = f"--update={former}" if former else "--delete"
    tool("crm_attribute", "--name=maintenance-mode", value)
    tool("crm_attribute", f"--name={PROPERTY}", "--delete")


def option(name: str) -> str:
    """Return a property of the cluster as it is set, "" where it is not."""
    pairs = query().iterfind(f"configuration/crm_config//nvpair[@name='{name}']")
    return next((str(pair.get("value")) for pair in pairs), "")


def whereabouts(resource: Resource) -> set[str]:
    """Return the nodes on which a resource runs well; raises Unfit if it does not."""
    entry = shown(resource)
    if entry is None:
        raise Unfit(f"crm_mon does not show {resource.name}")
    config = resource.given.get("config", "")
    if config and not os.access(config, os.R_OK):
        raise Unfit(
            f"{resource.name}: config {config} cannot be read on this node; every "
            "node must have it, otherwise a running guest may count as stopped"
        )
    flaws = [
        key for key in ("failed", "blocked", "orphaned") if entry.get(key) == "true"
    ]
    if flaws:
        raise Unfit(f"{resource.name} is {flaws[0]}: correct that first (crm_resource)")
    if entry.get("managed") == "false":
        raise Unfit(
            f"{resource.name} is unmanaged: its real state may differ from the one "
            "shown"
        )
    if failures(resource):
        raise Unfit(
            f"{resource.name} has failed actions: crm_resource --refresh "
            f"--resource {resource.name} first"
        )
    if entry.get("pending"):
        raise Unfit(
            f"{resource.name} is {entry.get('pending')}: wait until that has finished"
        )
    return {str(node.get("name")) for node in entry.iterfind("node")}


def retype(resource: Resource, agent: str) -> None:
    """Change the type in the CIB and let the agent probe on all nodes."""
    words = dict(zip(("class", "provider", "type"), agent.split(":")))
    if len(words) == 2:
        words["type"] = words.pop("provider")
    pairs = " ".join(f'{key}="{word}"' for key, word in words.items())
    xml = f'<primitive id="{resource.name}" {pairs}/>'
    tool("cibadmin", "--modify", "--scope=resources", "--xml-text", xml)
    if agent.startswith("ocf:"):
        tool("crm_resource", "--refresh", "--resource", resource.name)
    tool("crm_resource", "--wait", f"--timeout={COMMAND_S}")
    if agent.startswith("ocf:"):
        forget_discovery(resource)


def forget_discovery(resource: Resource) -> None:
    """Remove the record that a probe found the resource although none was expected.

    Pacemaker keeps it beside the probe itself, as if it were a failure, and without
    what tells a reloadable parameter from others: the next change of any parameter
    would restart the guest (seen with 2.1.5). The next election of a DC brings the
    record back, and Pacemaker 3.0 holds one at once. Only a migration helps for good.
    """
    record = f"lrm_rsc_op[@id='{resource.name}_last_failure_0'][@rc-code='0']"
    path = f"status//lrm_resource[@id='{resource.name}']/{record}"
    if query().find(path) is not None:
        tool("cibadmin", "--delete", f"--xpath=//{path}")


def confirm(
    resource: Resource, agent: str, before: set[str], may_move: bool = False
) -> None:
    """Wait until the new agent is seen where the old one was; raises Failure.

    With ``may_move`` it may run elsewhere, on as many nodes: Pacemaker is in charge
    again and may balance what it finds.
    """
    if not agent.startswith("ocf:"):
        return
    ends = time.monotonic() + WHERE_S
    while True:
        entry = shown(resource)
        nodes = set() if entry is None else entry.iterfind("node")
        now = {str(node.get("name")) for node in nodes}
        is_right = len(now) == len(before) if may_move else now == before
        has = "" if entry is None else entry.get("resource_agent")
        if has == agent and is_right:
            break
        if time.monotonic() > ends:
            if has and has != agent:
                raise Failure(
                    f"{resource.name} has the agent {has}, not {agent}: another "
                    "command changed the configuration at the same time"
                )
            was, found = (", ".join(sorted(n)) or "nowhere" for n in (before, now))
            raise Failure(
                f"{resource.name} ran on {was}, but {agent} finds it on {found}"
            )
        time.sleep(0.5)
    failed = failures(resource)
    if failed:
        raise Failure(f"{agent} fails for {resource.name}: {'; '.join(failed)}")


def shown(resource: Resource) -> ElementTree.Element | None:
    """Return crm_mon's entry of a resource."""
    return status().find(f"resources//resource[@id='{resource.name}']")


def failures(resource: Resource) -> list[str]:
    """Return the failed actions of a resource, each as a short sentence."""
    found = status().iterfind("failures/failure")
    own = [f for f in found if f.get("op_key", "").startswith(f"{resource.name}_")]
    return [
        f"{f.get('op_key')} on {f.get('node')}: "
        f"{f.get('exitreason') or f.get('exitstatus')}"
        for f in own
    ]


def status() -> ElementTree.Element:
    """Return what crm_mon shows."""
    words = ("--one-shot", "--output-as=xml", "--include=all", "--inactive")
    return ElementTree.fromstring(tool("crm_mon", *words))  # noqa: S314


def query() -> ElementTree.Element:
    """Return the CIB."""
    return ElementTree.fromstring(tool("cibadmin", "--query"))  # noqa: S314


def tool(*argv: str) -> str:
    """Run one of Pacemaker's commands and return its output; raises Failure."""
    from vmha.agents.protocol import process
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.errors import AgentError

    try:
        done = process.run(argv, Deadline(COMMAND_S * 2))
    except AgentError as error:
        raise Failure(str(error)) from error
    if done.exit_code:
        said = " ".join((done.stderr or done.stdout).split())
        raise Failure(
            f"{' '.join(argv[:2])} failed with exit code {done.exit_code}: {said}"
        )
    return done.stdout
