"""Finds the values that vmha's own agents would refuse.

Called by ``reading``. The agents' own declarations and checks decide, as in their
validate-all. No device and no hypervisor is contacted.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from vmha.agents.protocol.errors import BadParameter, MissingParameter
from vmha.agents.protocol.parameters import Values, read
from vmha.agents.vm.declared import combinations
from vmha.agents.vm.parameters import PARAMETERS
from vmha.fence.ipmi.main import AGENT as IPMI
from vmha.fence.protocol import options
from vmha.fence.protocol.agent import FenceAgent
from vmha.fence.protocol.budget import Budget
from vmha.fence.redfish.main import AGENT as REDFISH
from vmha.heartbeat.clusterfile import addresses, secrets
from vmha.heartbeat.clusterfile.document import Path, Section, line_of, path_text
from vmha.heartbeat.clusterfile.entries import DEVICE_KEYS
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.clusterfile.exclusions import (
    IDENTITY,
    agent_of,
    devices,
    written_options,
)
from vmha.heartbeat.render.fencing import CIB_SECRET
from vmha.heartbeat.text import answers

_AGENTS = {agent.name: agent for agent in (IPMI, REDFISH)}

Given = Mapping[Path, str]
"""The parameters of one resource, by their places in the file."""


def problems(root: Section) -> Iterator[Problem]:
    """Yield each refused value at its line."""
    for name, guest in root.section("guests").sections():
        yield from _of_guest(root, ("guests", name), guest)
        if isinstance(service := guest.get("answers"), str):
            try:
                answers.parse(service)
            except ValueError as error:
                yield root.problem(("guests", name, "answers"), str(error))
    for path, refusal in _of_devices(root):
        if not isinstance(refusal, MissingParameter):
            yield root.problem(path, _sentence(refusal))


def warnings(root: Section) -> list[str]:
    """Name devices that lack a parameter; a file for planning need not have it yet."""
    return sorted(
        f"{path_text(path)} cannot fence: {refusal}."
        for path, refusal in _of_devices(root)
    )


def _of_guest(root: Section, path: Path, guest: Section) -> Iterator[Problem]:
    given = _given(guest, path, IDENTITY)
    places = {str(place[-1]): place for place in given}
    _, known = agent_of(guest)
    declared = [parameter for parameter in known if parameter.name in places]
    texts = {name: given[place] for name, place in places.items()}
    refusals = read(declared, texts).problems()
    for refusal in refusals:
        yield root.problem(places[refusal.name], _sentence(refusal))
    if refusals or "options" not in guest or known is not PARAMETERS:
        return
    try:
        combinations.check(read(PARAMETERS, texts))
    except BadParameter as refusal:
        # A problem of the whole guest: import must not just leave this option out.
        line = line_of(root, places.get(refusal.name, (*path, "options")))
        yield Problem(line, path_text(path), f"{refusal.name}: {_sentence(refusal)}")


def _of_devices(root: Section) -> Iterator[tuple[Path, BadParameter]]:
    for path, device in devices(root):
        agent = _AGENTS.get(str(device.get("agent")))
        if agent is None:
            continue
        given = _given(device, path, (*DEVICE_KEYS, "plug"))
        # Pacemaker passes the plug or the node's name, and replaces its secrets.
        argument = device.section("options").get("pcmk_host_argument", "port")
        lines = [f"{argument}={device.get('plug', path[1])}"]
        lines += [
            f"{at[-1]}={text}" for at, text in given.items() if text != CIB_SECRET
        ]
        values = options.from_stdin(agent.parameters, "\n".join(lines)).values
        for refusal in values.problems() or _refusals(agent, values):
            place = _place(agent, refusal.name, given) or path
            if given.get(place) != CIB_SECRET:
                yield place, refusal


def _refusals(agent: FenceAgent, values: Values) -> Iterator[BadParameter]:
    """Yield what is wrong with values that their declarations accept."""
    hosts = [("hosts", host) for host in agent.hosts_of(values).values()]
    hosts += [(n, values.text(n)) for n in ("ip", "fallback_ip") if n in values]
    for name, text in hosts:
        has_port = agent is REDFISH and text.count(":") == 1
        host = addresses.without_port(text) if has_port or text[-1:] == "]" else text
        if text and (advice := addresses.accepted(host)):
            yield BadParameter(name, text, advice)
            return
    try:
        Budget("validate-all", values, True, agent.paths(values))
        agent.check(values)
    except BadParameter as refusal:
        yield refusal


def _given(entry: Section, path: Path, keys: tuple[str, ...]) -> Given:
    further = written_options(entry.section("options"))
    given = {(*path, "options", key): text for key, text in further.items()}
    own = {(*path, k): text for k, text in written_options(entry).items() if k in keys}
    return {**given, **own}


def _place(agent: FenceAgent, name: str, given: Given) -> Path:
    """Return where a parameter stands, under any of its names; () if nowhere."""
    places = {str(place[-1]).replace("-", "_"): place for place in given}
    aliases = next(p.aliases for p in agent.parameters if p.name == name)
    return next((places[n] for n in (name, *aliases) if n in places), ())


def _sentence(refusal: BadParameter) -> str:
    is_secret = secrets.is_secret(refusal.name) or "@" in refusal.value
    shown = "this value" if is_secret else repr(refusal.value)
    return f"{shown} is not accepted: {refusal.accepted}"
