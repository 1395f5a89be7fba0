"""What a container cannot get of a request. Pure; called by ``plan``."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from vmha.heartbeat.guests.resize.change import (
    DefinedHardware,
    HardwareRequest,
    Running,
    running_after,
)
from vmha.heartbeat.guests.resize.definition import KIB
from vmha.heartbeat.guests.resize.limits import CPU
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.text.record import SAME_VERSION
from vmha.heartbeat.text.sizes import of_mib


def obstacles(
    guest: str,
    asked: HardwareRequest,
    now: Running,
    nodes: Mapping[str, DefinedHardware],
) -> Iterator[Refusal]:
    """Yield what speaks against the change."""
    has = now.hardware
    if asked._replace(cpu=None, memory_mib=None, limits=None) != HardwareRequest():
        text = f"{guest} is a container: only processors and memory can be changed"
        yield Refusal("container", text)
    if (asked.cpu or asked.limits) and CPU not in has.limits:
        text = f"{guest} has no control group for processors: libvirt cannot limit them"
        yield Refusal("no-control-group", text)
    for node, (defined, *_) in sorted(nodes.items()):
        if not defined.is_container:
            text = f"vmha on {node} cannot change containers: {SAME_VERSION}"
            yield Refusal("definition-differs", text)
        elif not asked.limits and defined.size != has.size:
            yield Refusal(
                "definition-differs",
                f"{guest} runs with another size than its definition on {node} has: "
                "restart it first",
            )
    less_kib = has.memory_kib - running_after(asked, has).memory_kib
    if less_kib > max(0, now.spare_kib):
        used = of_mib((has.memory_kib - max(0, now.spare_kib)) // KIB)
        text = (
            f"{guest} uses up to {used} of memory, with its file cache; with less the "
            "kernel may end its processes"
        )
        yield Refusal("memory-in-use", text, "--force")


def unmet(guest: str, asked: HardwareRequest, now: Running) -> Iterator[str]:
    """Yield the limits of its class that the running container does not get."""
    if not (asked.limits and now.hardware.is_container):
        return
    if asked.limits.disk_mib_s or asked.limits.disk_iops:
        yield f"{guest} is a container: its folders get no disk limit"
    if asked.limits.network_mbit_s:
        yield f"{guest} is a container: a new network limit holds from its next start"
