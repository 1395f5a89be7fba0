"""Reads what the kernel has counted for this host and its guests.

It reads only /proc, /sys and libvirt's records in /run. So it takes no job of a guest,
needs no daemon, and touches no storage. Sources: proc(5), and the kernel's
admin-guide/iostats and cgroup documentation.
"""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Iterable, Mapping
from glob import glob

from vmha.agents.domainxml import active
from vmha.heartbeat.load.rates import NODE, Counters, Sample
from vmha.heartbeat.text.sizes import KIB

SECTOR_BYTES = 512
UNCOUNTED = ("fuse", "ceph", "9p", "virtiofs", "tmpfs")
"""File systems that do not charge all their reads and writes to the process."""
_CONTAINER_GROUP = re.compile(r".*(\.libvirt-lxc|machine-lxc\\x2d[^/]*)")
_NVME_PATH = re.compile(r"(nvme\d+)c\d+(n\d+)")

Pair = tuple[int, int]


class Kernel:
    """The host below ``root``. What cannot be read is None, never 0."""

    def __init__(self, root: str = "") -> None:
        self._root = root
        self._ticks = os.sysconf("SC_CLK_TCK")

    def up_s(self) -> float:
        """Return the host's uptime, which no step of the clock changes."""
        return float(self._text("/proc/uptime").split()[0])

    def sample(self, secondaries: Collection[str] = ()) -> Sample:
        """Read all counters; ``secondaries`` are UUIDs."""
        machines = self._active("qemu")
        containers = self._active("lxc")
        mounts = self._mounts()
        up_s = self.up_s()
        links = self._links()
        counters = {NODE: self._host(links)}
        for guest in (*machines, *containers):
            if process := self._process(guest, links):
                is_passive = guest.is_arriving or guest.uuid in secondaries
                process = process._replace(is_passive=is_passive)
                if guest in containers:
                    counters[guest.uuid] = self._container(guest, process)
                else:
                    counters[guest.uuid] = self._machine(guest, process, mounts)
        return Sample(up_s, counters)

    def _active(self, driver: str) -> list[active.ActiveGuest]:
        folder = f"/run/libvirt/{driver}"
        names = [name for name in self._names(folder) if name.endswith(".xml")]
        records = (self._bytes(f"{folder}/{name}") for name in names)
        return [guest for guest in map(active.parse, records) if guest]

    def _host(self, links: Mapping[str, Pair]) -> Counters:
        every, *lines = self._text("/proc/stat").splitlines()
        # Neither idle nor iowait; the guests' time is part of user.
        user, nice, system, _, _, irq, softirq, steal = map(int, every.split()[1:9])
        memory = self._text("/proc/meminfo")
        total_bytes = _total(memory, "MemTotal:", KIB) or 0
        free_bytes = _total(memory, "MemAvailable:", KIB)
        # Bridges, bonds and VLANs would count the same frames again.
        cards = self._hardware("/sys/class/net") & links.keys()
        cards = cards or {name for name in links if name.startswith(("eth", "en"))}
        return Counters(
            0.0,
            sum(line.startswith("cpu") for line in lines),
            total_bytes,
            None if free_bytes is None else total_bytes - free_bytes,
            (user + nice + system + irq + softirq + steal) / self._ticks,
            *_sums(self._disks() or [None]),
            *_sums([links[card] for card in cards] or [None]),
        )

    def _disks(self) -> list[Pair | None]:
        pairs: list[Pair | None] = []
        names = self._hardware("/sys/block")
        # NVMe always counts on the paths of a disk (nvme0c1n1). The disk itself
        # (nvme0n1) has only zeros in older kernels, and the same again in newer ones.
        paths = filter(None, map(_NVME_PATH.fullmatch, names))
        for name in names - {path[1] + path[2] for path in paths}:
            if fields := self._text(f"/sys/block/{name}/stat").split():
                read, written = int(fields[2]), int(fields[6])
                pairs.append((read * SECTOR_BYTES, written * SECTOR_BYTES))
        return pairs

    def _process(
        self, guest: active.ActiveGuest, links: Mapping[str, Pair]
    ) -> Counters | None:
        stat = self._text(f"/proc/{guest.pid}/stat").rpartition(")")[2].split()
        if not stat or stat[0] in ("Z", "X"):
            return None
        received, sent = _sums(_traffic(port, links) for port in guest.ports)
        return Counters(
            born_s=int(stat[19]) / self._ticks,
            cpus=guest.cpus,
            memory_total_bytes=guest.memory_kib * KIB,
            cpu_s=(int(stat[11]) + int(stat[12])) / self._ticks,
            received_bytes=received,
            sent_bytes=sent,
        )

    def _machine(
        self, guest: active.ActiveGuest, process: Counters, mounts: Mapping[str, str]
    ) -> Counters:
        status = self._text(f"/proc/{guest.pid}/status")
        held_bytes = _total(status, r"\n(?:VmRSS|VmSwap|HugetlbPages):", KIB)
        if held_bytes and process.memory_total_bytes:  # the rest is QEMU's own
            held_bytes = min(held_bytes, process.memory_total_bytes)
        is_counted = all(_is_counted(path, mounts) for path in guest.disks)
        io = self._text(f"/proc/{guest.pid}/io") if is_counted else ""
        return process._replace(
            memory_bytes=held_bytes,
            read_bytes=_total(io, r"\nread_bytes:"),
            written_bytes=_total(io, r"\nwrite_bytes:"),
        )

    def _container(self, guest: active.ActiveGuest, process: Counters) -> Counters:
        """Its process is only the controller; the control group counts for all."""
        folders = {}
        for line in self._text(f"/proc/{guest.pid}/cgroup").splitlines():
            _, controllers, path = line.split(":", 2)
            if own := _CONTAINER_GROUP.match(path):
                for name in controllers.split(","):
                    folders[name] = f"/sys/fs/cgroup/{name}{own[0]}"

        def text(controller: str, file: str) -> str:
            folder = folders.get(controller)
            return self._text(f"{folder}/{file}") if folder else ""

        if "cpuacct" in folders:  # version 1
            cpu_ns = _total(text("cpuacct", "cpuacct.usage"), "^")
            memory_bytes = _total(text("memory", "memory.usage_in_bytes"), "^")
            io = text("blkio", "blkio.throttle.io_service_bytes")
        else:
            cpu_ns = _total(text("", "cpu.stat"), "^usage_usec", 1000)
            memory_bytes = _total(text("", "memory.current"), "^")
            io = text("", "io.stat")
        return process._replace(
            cpu_s=None if cpu_ns is None else cpu_ns / 1e9,
            memory_bytes=memory_bytes,
            # A request counts on a volume, and again on each device below it.
            read_bytes=max(_numbers(io, " (?:Read|rbytes=)"), default=None),
            written_bytes=max(_numbers(io, " (?:Write|wbytes=)"), default=None),
        )

    def _links(self) -> dict[str, Pair]:
        """Return the bytes that each network device has received and sent."""
        links = {}
        for line in self._text("/proc/net/dev").splitlines()[2:]:
            name, _, rest = line.partition(":")
            fields = rest.split()
            links[name.strip()] = (int(fields[0]), int(fields[8]))
        return links

    def _mounts(self) -> dict[str, str]:
        lines = self._text("/proc/self/mounts").split("\n")
        rows = [line.split(" ") for line in lines if line]
        return {row[1].replace("\\040", " "): row[2] for row in rows}

    def _hardware(self, folder: str) -> set[str]:
        return {path.split("/")[-2] for path in glob(f"{self._root}{folder}/*/device")}

    def _names(self, folder: str) -> list[str]:
        try:
            return os.listdir(self._root + folder)
        except FileNotFoundError:
            return []

    def _text(self, path: str) -> str:
        return self._bytes(path).decode(errors="replace")

    def _bytes(self, path: str) -> bytes:
        try:
            with open(self._root + path, "rb", buffering=0) as file:
                return file.read()
        except OSError:  # the guest has just ended, or this kernel does not count that
            return b""


def _numbers(text: str, label: str) -> list[int]:
    """Return each number that follows the regular expression ``label``."""
    return [int(number) for number in re.findall(rf"{label}\s*(\d+)", text)]


def _total(text: str, label: str, unit: int = 1) -> int | None:
    numbers = _numbers(text, label)
    return sum(numbers) * unit if numbers else None


def _sums(pairs: Iterable[Pair | None]) -> tuple[int | None, int | None]:
    """A sum that lacks a device is unknown."""
    first = second = 0
    for pair in pairs:
        if pair is None:
            return None, None
        first += pair[0]
        second += pair[1]
    return first, second


def _traffic(port: active.Port, links: Mapping[str, Pair]) -> Pair | None:
    pair = links.get(port.device)
    return (pair[1], pair[0]) if pair and port.is_reversed else pair


def _is_counted(path: str, mounts: Mapping[str, str]) -> bool:
    """Judge by the path's text alone: its storage may hang."""
    if not path.startswith("/"):
        return False
    while path and path not in mounts:
        path = path.rpartition("/")[0]
    return path == "/dev" or not mounts.get(path or "/", "").startswith(UNCOUNTED)
