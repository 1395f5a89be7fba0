"""The hardware of a guest that runs on this node: read, and changed.

Used by ``node``. libvirt agrees at once, but the guest takes its time, or refuses: each
change is read back until the guest has it.
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.hypervisor import domains, resizing, suitability, volumes
from vmha.agents.hypervisor.backups import Backups
from vmha.agents.network import node as network
from vmha.agents.network import vlan
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import checkpoints
from vmha.heartbeat.domain import removed_disks
from vmha.heartbeat.domain.definition import MEDIA, Definition
from vmha.heartbeat.guests.resize import cards, definition, limits, slots
from vmha.heartbeat.guests.resize.change import Running, RunningDisk
from vmha.heartbeat.guests.resize.definition import KIB, Hardware, module
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

    from vmha.agents.hypervisor.connection import Connection
    from vmha.agents.protocol.deadline import Deadline

POLL_S = 0.5
# QEMU cannot take a request to unplug back.
PENDING = "it may still give the card up later, and then lacks it until its next start"
STILL_S = 20.0  # a guest that has changed nothing for so long has refused
# Linux may keep its own records of new memory in that memory.
LEAST_SEEN = 0.9
ONLINE = (
    "Linux uses new memory only after "
    "echo online > /sys/devices/system/memory/auto_online_blocks"
)


class Live:
    """A running guest; ``who`` names it in messages."""

    def __init__(
        self, connection: Connection, deadline: Deadline, domain: Any, who: str
    ) -> None:
        self._host = (connection, deadline)
        self._guest = (connection, deadline, domain)
        self._who = who

    def root(self) -> etree._Element:
        """Return its XML as it runs."""
        xml = domains.running_definition(*self._guest)
        return definition.parse(xml, self._who)

    def _hardware(self, root: etree._Element) -> Hardware:
        """Return what it has; its control group knows the limits of processors."""
        found = definition.hardware(root, self._who)
        limited = {p: one for p, one in found.limits.items() if p != limits.CPU}
        if found.is_container:  # libvirt limits its cards only at the start
            path = f"metadata/{{{resizing.NOTES}}}cpu[@id='{root.get('id')}']"
            noted = root.findtext(path)
            found = found._replace(cpu=int(noted or found.cpu))
            limited = {}
        shares = resizing.processor_shares(*self._guest)
        if shares is not None:
            limited[limits.CPU] = limits.scheduled(*shares)
        plain = tuple(map(cards.as_defined, found.cards))
        return found._replace(cards=plain, limits=limited)

    def _report(self, root: etree._Element) -> resizing.MemoryReport:
        stats = root.find("devices/memballoon/stats")
        period_s = int(stats.get("period", 0)) if stats is not None else 0
        return resizing.memory_report(*self._guest, period_s)

    def look(self) -> Running:
        """Return what it has, and what it could have."""
        root = self.root()
        now = self._hardware(root)
        if now.is_container:
            used_kib = resizing.used_kib(*self._guest) or now.memory_kib
            free_kib = suitability.free_kib(*self._host)
            return Running(now, 1, False, {}, free_kib, now.memory_kib - used_kib)
        listed = root.findall("vcpus/vcpu")
        kept = [one for one in listed if one.get("hotpluggable") == "no"]
        return Running(
            now,
            len(kept) if listed else now.cpu,
            _has_balloon(root),
            {name: self._disk(name, one) for name, one in disks(root).items()},
            suitability.free_kib(*self._host),
            self._report(root).spare_kib,
            slots.free(root),
        )

    def _disk(self, name: str, element: etree._Element) -> RunningDisk:
        size_bytes, device_bytes = resizing.disk_sizes(*self._guest, name)
        driver = element.find("driver")
        is_raw = driver is not None and driver.get("type") == "raw"
        is_medium = element.get("device") in MEDIA
        is_kept = any(element.find(n) is not None for n in ("readonly", "shareable"))
        is_device = is_raw and element.get("type") == "block"
        return RunningDisk(
            size_bytes, device_bytes if is_device else 0, is_medium or is_kept
        )

    def change(self, before: Hardware, after: Hardware) -> None:
        """Change it, and wait until it has taken the change; raises Refused."""
        root = self.root()
        now = self._hardware(root).beside(before, after)
        # The balloon may still be on its way from one size to the other.
        if not now._replace(memory_kib=after.memory_kib).is_between(before, after):
            text = f"somebody else has changed the hardware of {self._who}"
            raise Refused(f"{text}: left as it is")
        if now.is_container:
            if now.memory_kib != after.memory_kib:
                resizing.limit_memory(*self._guest, after.memory_kib)
            if now.cpu != after.cpu:
                resizing.note_processors(*self._guest, after.cpu)
        elif now.cpu < after.cpu:
            resizing.set_processors(*self._guest, after.cpu)
        elif now.cpu > after.cpu:
            resizing.remove_processors(*self._guest, after.cpu)
        for kib in _without(after.modules, now.modules):
            self._add_module(root, kib)
        self._plug(now, after)
        self._limit(now.limits, after.limits)
        # Also if the memory is so already: the balloon may have another order.
        if before.memory_kib != after.memory_kib and _has_balloon(root):
            resizing.set_balloon(*self._guest, after.memory_kib)
        self._await(before, after)

    def _add_module(self, root: etree._Element, kib: int) -> None:
        """Add memory, and wait until a guest that reports its memory uses it.

        libvirt counts a module also if the guest has rejected it, or left it offline.
        """
        had_kib = self._report(root).total_kib
        resizing.attach(*self._guest, module(kib))
        if had_kib < 0:
            return
        seen_kib = 0
        still = self._host[1].part(STILL_S)
        while seen_kib < kib * LEAST_SEEN:
            if still.expired():
                raise Refused(
                    f"{self._who} uses only {of_mib(seen_kib // KIB)} of the new "
                    f"{of_mib(kib // KIB)} of memory: see its kernel's log. {ONLINE}"
                )
            still.sleep(POLL_S)
            more_kib = self._report(root).total_kib - had_kib
            if more_kib > seen_kib:
                seen_kib = more_kib
                still = self._host[1].part(STILL_S)

    def _plug(self, now: Hardware, after: Hardware) -> None:
        """Add and remove network cards, and remove memory modules."""
        added = [card.xml for card in after.cards if card.mac not in now.macs]
        removed = [module(kib) for kib in _without(now.modules, after.modules)]
        removed += [card.xml for card in now.cards if card.mac not in after.macs]
        for xml in added:
            self.provide_vlan(cards.bridge_of(etree.fromstring(xml)))
            resizing.attach(*self._guest, xml)
        for xml in removed:
            resizing.detach(*self._guest, xml)

    def _limit(self, now: limits.Limits, after: limits.Limits) -> None:
        for place, values in after.items():
            has = now.get(place, {})
            if has == values:
                continue
            kind, _, name = place.partition(" ")
            every = {**dict.fromkeys(has, 0), **values}
            if kind == limits.CPU:
                quota = values.get(limits.QUOTA, -1)
                numbers = (values[limits.SHARES], quota, limits.PERIOD_US)
                resizing.limit_processors(*self._guest, *numbers)
            elif kind == limits.DISK:
                resizing.limit_disk(*self._guest, name, every)
            else:
                resizing.limit_card(*self._guest, name, every)

    def _await(self, before: Hardware, wanted: Hardware) -> None:
        """Wait for the guest: it gives things back in its own time."""
        deadline = self._host[1]
        last = wanted
        still = deadline.part(STILL_S)
        while True:
            now = self._hardware(self.root()).beside(before, wanted)
            if now.changeable == wanted.changeable:
                return
            if now != last:
                last = now
                still = deadline.part(STILL_S)
            if still.expired():
                text = f"{self._who} does not take the change"
                text = f"{text}: it has {_words(now)}, not {_words(wanted)}"
                is_asked = any(mac not in wanted.macs for mac in now.macs)
                raise Refused(f"{text}; {PENDING}" if is_asked else text)
            still.sleep(POLL_S)

    def plug(self, xml: str, is_wanted: bool) -> None:
        """Add a device, or ask for it back; the caller reads the result."""
        (resizing.attach if is_wanted else resizing.detach)(*self._guest, xml)

    def load(self, xml: str) -> None:
        """Give a CD drive the medium in its XML."""
        resizing.set_medium(*self._guest, xml)

    def update_card(self, xml: str) -> None:
        """Give a network card the link and the bridge in its XML."""
        resizing.update_card(*self._guest, xml)

    def provide_vlan(self, bridge: str) -> None:
        """Make a bridge on this node if it is that of a VLAN."""
        network.provide(vlan.among([bridge]), self._host[1])

    def note_removed(self, defined: etree._Element) -> None:
        """Copy a definition's removed disks, for vmha show and save_config_on_stop."""
        for notes in defined.iterfind(f"metadata/{removed_disks.LIST}"):
            xml = etree.tostring(notes, encoding="unicode", with_tail=False)
            resizing.note(*self._guest, xml, removed_disks.NAMESPACE)

    def describe(self, text: str) -> None:
        """Give it another description."""
        resizing.describe(*self._guest, text)

    def mounted(self) -> dict[str, str]:
        """Return the mount points of its disks, as far as its agent reports them."""
        try:
            return resizing.mounted_disks(*self._guest)
        except Refused:  # the plan asks for an unused disk in any case
            return {}

    def require_no_backup(self) -> None:
        """Raise Refused while a backup reads its disks."""
        connection, _, domain = self._guest
        if Backups(connection, domain).job():
            raise Refused(f"{self._who} is being backed up: try again after that")

    def grow(self, disk: str, before_bytes: int, after_bytes: int) -> None:
        """Make a disk larger, and read its size back; raises Refused."""
        now_bytes, _ = resizing.disk_sizes(*self._guest, disk)
        if now_bytes == after_bytes:
            return
        if now_bytes != before_bytes or after_bytes < now_bytes:
            raise Refused(f"somebody else has changed the size of {disk}")
        try:
            resizing.set_disk(*self._guest, disk, after_bytes)
        except Refused:  # perhaps for a bitmap that a killed QEMU has left
            connection, _, domain = self._guest
            path = self._qcow2(disk)
            backups = Backups(connection, domain)
            if not (path and checkpoints.remove_broken(backups, disk, path)):
                raise
            resizing.set_disk(*self._guest, disk, after_bytes)
        found_bytes, _ = resizing.disk_sizes(*self._guest, disk)
        if found_bytes != after_bytes:
            raise Refused(f"{disk} has {found_bytes} bytes after the change")

    def _qcow2(self, disk: str) -> str:
        """Return the path of a disk's qcow2 image, "" if it has none on this node."""
        element = disks(self.root())[disk]
        source = element.find("source")
        if source is None or element.find("driver[@type='qcow2']") is None:
            return ""
        if source.get("pool"):
            names = str(source.get("pool")), str(source.get("volume"))
            place = volumes.place(*self._host, *names)
            return place.path if place else ""
        return str(source.get("file") or source.get("dev") or "")


def disks(root: etree._Element) -> Mapping[str, etree._Element]:
    """Return the disks that have a source, by their names in the guest."""
    found = {}
    for disk in Definition(root).disks:
        source = disk.element.find("source")
        if not disk.target or source is None:
            continue
        # libvirt shows an empty drive with <source index="3"/>, as after an eject.
        if set(source.keys()) - {"index", "startupPolicy"}:
            found[disk.target] = disk.element
    return found


def _has_balloon(root: etree._Element) -> bool:
    found = root.find("devices/memballoon")
    return found is not None and found.get("model") != "none"


def _without(some: tuple[int, ...], others: tuple[int, ...]) -> list[int]:
    """Return the modules that only the first of two guests has."""
    left = list(some)
    for one in others:
        if one in left:
            left.remove(one)
    return left


def _words(has: Hardware) -> str:
    """Return hardware for a message."""
    found = [f"{has.cpu} processors", of_mib(has.memory_kib // KIB)]
    found += [f"card {mac}" for mac in has.macs]
    set_limits = limits.effective(has.limits)
    found += [f"limits {set_limits}"] if set_limits else []
    return ", ".join(found)
