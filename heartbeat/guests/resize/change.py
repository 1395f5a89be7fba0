"""The hardware that a request leads to, and what speaks against it. Pure.

What needs a restart is found here, before anything is tried.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.guests.resize import cards, limits
from vmha.heartbeat.guests.resize.cards import Card
from vmha.heartbeat.guests.resize.definition import KIB, Hardware
from vmha.heartbeat.guests.resize.limits import CPU, PERIOD_US, QUOTA, set_only
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render.model import Limits
from vmha.heartbeat.text.sizes import of_mib

MODULE_KIB = 128 * KIB
"""Linux takes memory in blocks of 128 MiB (memory-hotplug.rst in its documentation)."""
LARGE_MODULE_KIB = 2 * KIB**2
LARGE_GUEST_KIB = 62 * KIB**2
"""If its memory at boot ends at 64 GiB or above, the blocks have up to 2 GiB (x86,
probe_memory_block_size). QEMU leaves up to 2 GiB of the addresses below that free."""


EVERY_CARD = "all"


class DeviceRequest(NamedTuple):
    """What is asked for devices that a guest has or had; cards go by their addresses.

    ``connected`` may have EVERY_CARD. ``boot`` may have kinds, such as cdrom.
    ``vlans`` are the new tags, 0 for none. The guest's ``description`` is edited like
    a device; "" removes it.
    """

    removed_disks: tuple[str, ...] = ()
    attached_disks: tuple[str, ...] = ()
    connected: tuple[str, ...] = ()
    disconnected: tuple[str, ...] = ()
    boot: tuple[str, ...] = ()
    vlans: Mapping[str, int] = {}
    description: str | None = None

    @property
    def is_empty(self) -> bool:
        """Whether nothing is asked for."""
        return self.description is None and not any(self)


class HardwareRequest(NamedTuple):
    """What is asked for: processors, memory in MiB, disks in bytes; None: as it is.

    ``added`` are new network cards, ``removed`` the addresses of others. ``limits`` are
    those of the guest's class. The sizes of the ``relative`` disks are additions.
    ``new_disks`` are bytes; an empty ``iso`` ejects. ``is_later``: for the next start.
    """

    cpu: int | None = None
    memory_mib: int | None = None
    disks: Mapping[str, int] = {}
    added: tuple[Card, ...] = ()
    removed: tuple[str, ...] = ()
    limits: Limits | None = None
    relative: tuple[str, ...] = ()
    new_disks: tuple[int, ...] = ()
    iso: str | None = None
    is_later: bool = False
    devices: DeviceRequest = DeviceRequest()

    @property
    def needs_edits(self) -> bool:
        """Whether it is for drives, other devices, or the next start."""
        has_drives = bool(self.new_disks) or self.iso is not None
        return has_drives or self.is_later or not self.devices.is_empty

    @property
    def is_only_boot(self) -> bool:
        """Whether it asks for a boot order, and for nothing else."""
        boot = self.devices.boot
        return bool(boot) and self == HardwareRequest(devices=DeviceRequest(boot=boot))

    def absolute(self, has: Mapping[str, RunningDisk]) -> HardwareRequest:
        """Return it with the whole size of each disk."""
        whole = {
            n: has[n].size_bytes + self.disks[n] for n in self.relative if n in has
        }
        return self._replace(disks={**self.disks, **whole}, relative=())

    def others(self, has: Hardware) -> Hardware:
        """Return hardware with the cards and limits that are asked for."""
        if self.added or self.removed:
            gone = {f"{limits.CARD} {mac}" for mac in self.removed}
            kept = {p: one for p, one in has.limits.items() if p not in gone}
            new: dict[str, Mapping[str, int]]
            new = {f"{limits.CARD} {card.mac}": {} for card in self.added}
            after = cards.after(has.cards, self.added, self.removed)
            has = has._replace(cards=after, limits={**new, **kept})
        if self.limits is not None:
            has = has._replace(limits=limits.wanted(self.limits, has.limits))
        return has


class RunningDisk(NamedTuple):
    """A disk of the running guest.

    ``device_bytes`` is the size of the block device that holds its raw data, 0 for any
    other disk. ``is_fixed``: a medium, read-only, or shared with another guest.
    """

    size_bytes: int
    device_bytes: int = 0
    is_fixed: bool = False


class Running(NamedTuple):
    """The running guest, and the memory that its node has left.

    At least ``least_cpu`` processors stay until the next restart. ``spare_kib`` is what
    the guest could give away, -1 if it does not say. ``slots`` can take another device.
    """

    hardware: Hardware
    least_cpu: int
    has_balloon: bool
    disks: Mapping[str, RunningDisk]
    free_kib: int
    spare_kib: int = -1
    slots: tuple[str, ...] = ()


class DefinedHardware(NamedTuple):
    """A guest's definition on a node; ``devices`` are the sizes of its block devices.

    They are in bytes, by the name of the disk. ``slots`` are those that it names.
    """

    hardware: Hardware
    devices: Mapping[str, int] = {}
    slots: tuple[str, ...] = ()


class Presence(NamedTuple):
    """What a node has of a guest: None for what is not there."""

    definition: DefinedHardware | None
    running: Running | None


def running_after(asked: HardwareRequest, now: Hardware) -> Hardware:
    """Return the hardware of the running guest afterwards."""
    if now.is_container:
        return _container_after(asked, now)
    now = asked.others(now)
    after = now if asked.cpu is None else now._replace(cpu=asked.cpu)
    if asked.memory_mib is None:
        return after
    memory_kib = asked.memory_mib * KIB
    if memory_kib > now.total_kib:
        more_kib = memory_kib - now.total_kib
        after = after.with_modules((*now.modules, more_kib))
    return after._replace(memory_kib=memory_kib)


def defined_after(asked: HardwareRequest, has: Hardware, running: Hardware) -> Hardware:
    """Return the hardware in a definition afterwards.

    The processors and the memory that are asked for are as in the running guest.
    """
    if has.is_container:
        return _container_after(asked, has)
    has = asked.others(has)
    after = has if asked.cpu is None else has._replace(cpu=running.cpu)
    if asked.memory_mib is None:
        return after
    return after.with_modules(running.modules)._replace(memory_kib=running.memory_kib)


def _container_after(asked: HardwareRequest, has: Hardware) -> Hardware:
    """Return the hardware afterwards, of the running container or of a definition.

    libvirt's lxc driver ignores <vcpu>, and its <quota> holds for the whole container
    (lxc_cgroup.c). So its processors are a quota: the time of so many of the node's.
    """
    cpu = asked.cpu or has.cpu
    has = asked.others(has)
    if CPU in has.limits and (asked.cpu or asked.limits):
        each_us = has.limits[CPU].get(QUOTA, 0)
        if not asked.limits:
            each_us = each_us // has.cpu or PERIOD_US
        scheduled = set_only({**has.limits[CPU], QUOTA: each_us * cpu})
        has = has._replace(cpu=cpu, limits={**has.limits, CPU: scheduled})
    if asked.memory_mib is None:
        return has
    memory_kib = asked.memory_mib * KIB
    return has._replace(memory_kib=memory_kib, total_kib=memory_kib)


def obstacles(guest: str, asked: HardwareRequest, now: Running) -> Iterator[Refusal]:
    """Yield what the running guest cannot do."""
    if asked.cpu is not None:
        yield from _of_cpu(guest, asked.cpu, now)
    if asked.limits is not None and limits.CPU not in now.hardware.limits:
        text = f"{guest} has no control group for processors: libvirt cannot limit them"
        yield Refusal("no-control-group", text)
    if asked.memory_mib is not None:
        yield from _of_memory(guest, asked.memory_mib * KIB, now)
    for name, wanted_bytes in asked.disks.items():
        yield from of_disk(guest, name, wanted_bytes, now.disks)


def later(guest: str, is_smaller: bool = False) -> str:
    """Return the remedy for what a running guest cannot take."""
    if is_smaller:
        return f"Run vmha stop {guest}, this command again, and vmha start {guest}"
    return f"Add --next-start, then run vmha restart {guest}"


def _of_cpu(guest: str, cpu: int, now: Running) -> Iterator[Refusal]:
    most = now.hardware.most_cpu
    least = now.least_cpu
    if cpu > most:
        yield Refusal(
            "cpu-needs-restart",
            f"{cpu} processors need a restart: {guest} was started with at most "
            f"{most}. {later(guest)}",
        )
    elif cpu < least and cpu != now.hardware.cpu:
        yield Refusal(
            "cpu-needs-restart",
            f"fewer processors need a restart: {guest} was started with {least}, and "
            "only those that were added later can be removed. "
            + later(guest, is_smaller=True),
        )


def _of_memory(guest: str, wanted_kib: int, now: Running) -> Iterator[Refusal]:
    has = now.hardware
    if wanted_kib == has.memory_kib:
        return
    more_kib = wanted_kib - has.total_kib
    text = (
        f"{of_mib(wanted_kib // KIB)} of memory need a restart: {guest} was started "
        "with"
    )
    if more_kib > 0 and (len(has.modules) >= has.slots):
        yield Refusal(
            "memory-needs-restart",
            f"{text} {of_mib(has.total_kib // KIB)}, and no slot for more is free. "
            + later(guest),
        )
    elif wanted_kib > max(has.total_kib, has.largest_kib):
        most_mib = has.largest_kib // KIB
        yield Refusal(
            "memory-needs-restart",
            f"{text} at most {of_mib(most_mib)}. {later(guest)}",
        )
    elif more_kib > 0 and (misfit := _of_module(guest, more_kib, has)):
        yield misfit
    elif not now.has_balloon and (more_kib <= 0 or has.memory_kib != has.total_kib):
        yield Refusal(
            "memory-needs-restart",
            f"{text}out a memory balloon (<memballoon model='virtio'/>). "
            + later(guest, more_kib < 0),
        )
    less_kib = has.memory_kib - wanted_kib
    if 0 <= now.spare_kib < less_kib:
        yield Refusal(
            "memory-in-use",
            f"{guest} uses its memory: it can give away "
            f"{of_mib(now.spare_kib // KIB)}, not {of_mib(less_kib // KIB)}",
        )
    elif now.has_balloon and now.spare_kib < 0 and less_kib > wanted_kib:
        half_mib = -(-has.memory_kib // (2 * KIB))
        yield Refusal(
            "memory-unknown",
            f"{guest} does not report how much memory it uses, so at most half is "
            f"taken at once: ask for {of_mib(half_mib)} or more",
        )


def _of_module(guest: str, more_kib: int, has: Hardware) -> Refusal | None:
    """Return why Linux would reject a module: it must begin and end with a block.

    QEMU puts the first module at the beginning of a block, and each other behind it.
    """
    modules_kib = sum(has.modules)
    is_large = has.total_kib - modules_kib >= LARGE_GUEST_KIB
    step_kib = LARGE_MODULE_KIB if is_large else MODULE_KIB
    if modules_kib % step_kib:
        return Refusal(
            "memory-needs-restart",
            f"more memory needs a restart: the memory modules of {guest} do not add "
            f"up to a multiple of {of_mib(step_kib // KIB)}. {later(guest)}",
        )
    if more_kib % step_kib:
        low_kib = has.total_kib + more_kib // step_kib * step_kib
        return Refusal(
            "memory-step",
            f"memory is added to {guest} in steps of {of_mib(step_kib // KIB)}: ask "
            f"for {of_mib(low_kib // KIB)} or {of_mib((low_kib + step_kib) // KIB)}",
        )
    return None


def of_disk(
    guest: str, name: str, wanted_bytes: int, disks: Mapping[str, RunningDisk]
) -> Iterator[Refusal]:
    """Yield why a disk cannot get a size."""
    disk = disks.get(name)
    if disk is None:
        known = ", ".join(sorted(disks)) or "none"
        yield Refusal("no-disk", f"{guest} has no disk {name} (known: {known})")
    elif disk.is_fixed:
        text = f"{name} of {guest} is a medium, read-only or shared: it stays as it is"
        yield Refusal("disk-fixed", text)
    elif wanted_bytes < disk.size_bytes:
        yield Refusal(
            "disk-shrinks",
            f"{name} of {guest} has {disk.size_bytes} bytes and cannot become smaller: "
            "the data at its end would be lost",
        )


def differences(
    guest: str,
    asked: HardwareRequest,
    running: Hardware,
    nodes: Mapping[str, DefinedHardware],
) -> Iterator[Refusal]:
    """Yield why the nodes' definitions cannot all become the same and as it runs.

    ``running`` is the size afterwards.
    """
    after = {
        node: defined_after(asked, one.hardware, running) for node, one in nodes.items()
    }
    for node, has in after.items():
        if asked.cpu is not None and has.cpu > has.most_cpu:
            yield Refusal(
                "definition-differs",
                f"the definition of {guest} on {node} allows {has.most_cpu} "
                "processors at most: it was changed after the start of the guest",
            )
        if asked.memory_mib is not None and has.total_kib != running.total_kib:
            had_mib = nodes[node].hardware.total_kib // KIB
            yield Refusal(
                "definition-differs",
                f"the definition of {guest} on {node} has {of_mib(had_mib)} of "
                "memory, and the guest was started with another size: run "
                f"vmha restart {guest} first, or add --next-start",
            )
    if len({(has.size, has.total_kib) for has in after.values()}) > 1:
        said = "; ".join(
            f"{node}: {has.cpu} processors, {of_mib(has.memory_kib // KIB)}"
            for node, (has, *_) in sorted(nodes.items())
        )
        yield Refusal(
            "definitions-differ",
            f"the nodes have different definitions of {guest} ({said}): give both "
            "--cpu and --memory to make them equal",
        )
    is_plugged = asked.added or asked.removed
    if is_plugged and len({has.macs for has in after.values()}) > 1:
        said = "; ".join(f"{n}: {listed(h.macs)}" for n, h in sorted(after.items()))
        yield Refusal(
            "definitions-differ",
            f"the nodes would have different network cards for {guest} ({said}): make "
            "its definitions equal first",
        )


def small_devices(
    guest: str,
    asked: HardwareRequest,
    now: Mapping[str, RunningDisk],
    nodes: Mapping[str, DefinedHardware],
) -> Iterator[Refusal]:
    """Yield the nodes on which a disk's block device is too small.

    Only if the device itself holds the data as they are (raw).
    """
    for name, wanted_bytes in asked.disks.items():
        is_raw = name in now and now[name].device_bytes
        sizes = {n: one.devices.get(name, 0) for n, one in nodes.items()}
        small = [n for n, size in sizes.items() if 0 < size < wanted_bytes]
        if is_raw and small:
            yield Refusal(
                "device-too-small",
                f"the block device of {name} is smaller than that on "
                f"{', '.join(sorted(small))}: grow it first, and have each node read "
                "its size again",
                facts={"disk": name},
            )
