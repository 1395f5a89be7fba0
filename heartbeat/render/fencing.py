"""The cluster file's fence devices as resources and levels, with their race rule.

Pure. Called by ``rendering``. docs/explanation/fencing.md says why the parameters are
as they are.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.heartbeat.render import hostmap, tiebreak, timeouts, watchdog
from vmha.heartbeat.render.configuration import FencingLevel, Operation, Primitive

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.render.model import ClusterFile, Device, Node

PREFIX = "vmha-fence-"
OWN_AGENTS = ("fence_vmha_ipmi", "fence_vmha_redfish")
CIB_SECRET = "lrm://"  # noqa: S105 - says that the secret is elsewhere

HOST_LIST = "pcmk_host_list"

Key = tuple[str, tuple[tuple[str, str], ...], bool, int]
Plugs = dict[str, str]  # of each node, "" where the device knows it by its name


class Fencing(NamedTuple):
    """All about fencing: devices and levels sorted by id, and cluster properties."""

    devices: tuple[Primitive, ...]
    levels: tuple[FencingLevel, ...]
    properties: Mapping[str, str]


def of(file: ClusterFile) -> Fencing:
    """Return the devices, one for all the nodes whose entries are the same.

    Every node with devices gets levels, since for a node without any Pacemaker takes a
    single device that names it as proof.
    """
    users = _users(file)
    names = _names(users)
    retry_s = tiebreak.RETRY_S if tiebreak.is_needed(file) else timeouts.DEVICE_RETRY_S
    devices = [_device(names[key], key, plugs, retry_s) for key, plugs in users.items()]
    properties: dict[str, str] = {}
    devices = sorted(devices, key=lambda device: device.id)
    if tiebreak.is_needed(file):
        properties = tiebreak.option(file)
        devices = tiebreak.with_priorities(devices)
    if file.watchdog_s:
        properties.update(watchdog.properties(file.watchdog_s))
    return Fencing(
        tuple(devices),
        tuple(sorted(_levels(file, names), key=lambda level: level.id)),
        properties,
    )


def _key(device: Device, slot: int) -> Key:
    options = tuple(sorted(device.options.items()))
    return device.agent, options, device.cib_secret, slot


def _slot(device: Device, node: Node) -> int:
    """Return which of a node's plugs in one device this is.

    A server with two power supplies in one strip needs two devices of Pacemaker's: one
    switches one plug of a node.
    """
    key = _key(device, 0)
    own = [one for level in node.fencing for one in level if _key(one, 0) == key]
    return sorted({one.plug for one in own}).index(device.plug)


def _users(file: ClusterFile) -> dict[Key, Plugs]:
    """Return the nodes of each distinct device, both in sorted order."""
    users: dict[Key, Plugs] = {}
    for node in sorted(file.nodes, key=lambda n: n.name):
        for level in node.fencing:
            for device in level:
                key = _key(device, _slot(device, node))
                users.setdefault(key, {})[node.name] = device.plug
    return users


def _names(users: Mapping[Key, Plugs]) -> dict[Key, str]:
    """Name a node's own device for the node, a shared one for its agent."""
    names: dict[Key, str] = {}
    taken: set[str] = set()
    for key, plugs in users.items():
        is_own = len(plugs) == 1
        stem = next(iter(plugs)) if is_own else key[0].removeprefix("fence_")
        name = f"{PREFIX}{stem}"
        number = 1
        while name in taken:
            number += 1
            name = f"{PREFIX}{stem}-{number}"
        taken.add(name)
        names[key] = name
    return names


def _device(name: str, key: Key, plugs: Plugs, retry_s: int) -> Primitive:
    agent, options, is_cib_secret, _ = key
    parameters = dict(options)
    if any(plugs.values()):
        pairs = {node: plug or node for node, plug in plugs.items()}
        parameters[hostmap.NAME] = hostmap.written(pairs)
    else:
        parameters[HOST_LIST] = " ".join(plugs)
    if is_cib_secret:
        parameters["password"] = CIB_SECRET
    if agent in OWN_AGENTS:
        # An agent that reads does not disturb one that fences.
        parameters.setdefault("pcmk_action_limit", "-1")
    monitor = Operation("monitor", timeouts.DEVICE_MONITOR_INTERVAL_S)
    # Without it, one failed start bans the device from that node for ever.
    meta = {"failure-timeout": f"{retry_s}s"}
    return Primitive(
        name, f"stonith:{agent}", parameters, meta=meta, operations=(monitor,)
    )


def _levels(file: ClusterFile, names: Mapping[Key, str]) -> list[FencingLevel]:
    """The watchdog comes last. Without levels the fencer uses it by itself."""
    levels = []
    for node in file.nodes:
        ways = [
            tuple(names[_key(device, _slot(device, node))] for device in level)
            for level in node.fencing
        ]
        if ways and file.watchdog_s:
            ways.append((watchdog.DEVICE,))
        levels += [
            FencingLevel(f"vmha-level-{node.name}-{index}", node.name, index, way)
            for index, way in enumerate(ways, 1)
        ]
    return levels
