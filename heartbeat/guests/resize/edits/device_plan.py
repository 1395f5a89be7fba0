"""The edits of devices that a guest has, or had, and what speaks against them. Pure.

A running guest gives a disk up first, and gets one last. So whenever it can write to a
disk, every definition has that disk, and a failover loses nothing.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import NamedTuple

from vmha.agents.network import vlan
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain.hardware import DiskReport
from vmha.heartbeat.guests.resize import change
from vmha.heartbeat.guests.resize.change import EVERY_CARD, DeviceRequest
from vmha.heartbeat.guests.resize.edits import devices
from vmha.heartbeat.guests.resize.edits import edit as kinds
from vmha.heartbeat.guests.resize.edits.edit import Devices, Edit, EditReply
from vmha.heartbeat.guests.resize.edits.plan import distinct
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage.images import is_on_network
from vmha.heartbeat.text.record import SAME_VERSION

HOT_BUSES = ("virtio", "scsi", "usb", "xen")  # QEMU unplugs neither IDE nor SATA
_DISKS = ("disk", "lun")
_DEFAULT_BUSES = {"vd": "virtio", "sd": "scsi", "hd": "ide", "xv": "xen"}


class _Place(NamedTuple):
    """A node's definition, or with ``is_live`` the guest that runs there."""

    node: str
    has: Devices
    is_live: bool = False


class DevicePlanner:
    """Collects ``edits`` and ``refusals``; the arguments are those of ``Planner``.

    Raises Refused for a node whose vmha would misread these edits.
    """

    def __init__(
        self, guest: str, nodes: Mapping[str, EditReply], home: str, is_live: bool
    ) -> None:
        self._guest = guest
        self._nodes = nodes
        self._own = nodes[home]
        self._defined: list[_Place] = []
        for node, reply in nodes.items():
            if reply.devices is None:
                raise Refused(f"vmha on {node} is too old for this: {SAME_VERSION}")
            self._defined.append(_Place(node, reply.devices))
        self._live: list[_Place] = []
        if is_live:
            if self._own.running_devices is None:
                raise Refused(f"{guest} has just left {home}: try again")
            self._live.append(_Place(home, self._own.running_devices, True))
        self.edits: list[Edit] = []
        self.refusals: list[Refusal] = []

    def plan(
        self,
        asked: DeviceRequest,
        removed_cards: Collection[str],
        user_of: Callable[[str], str],
    ) -> None:
        """Plan a request; ``user_of`` says who else has a path, "" for nobody."""
        connected = [mac for mac in asked.connected if mac != EVERY_CARD]
        if EVERY_CARD in asked.connected:
            connected += self._other_cards({*asked.disconnected, *removed_cards})
        for mac in dict.fromkeys(connected):
            self._set_card(kinds.LINK, mac, kinds.UP)
        for mac in asked.disconnected:
            self._set_card(kinds.LINK, mac, kinds.DOWN)
        for mac, tag in asked.vlans.items():
            self._tag(mac, tag)
        order: tuple[str, ...] = ()
        if asked.boot:
            order = self._boot(asked.boot, asked.removed_disks, removed_cards)
        for name in asked.removed_disks:
            self._remove(name, asked.removed_disks, order)
        for name in asked.attached_disks:
            self._attach(name, user_of)
        if asked.description is not None:
            self._describe(asked.description)

    def _describe(self, text: str) -> None:
        places = [*self._live, *self._defined]
        if old := [node for node, has, _ in places if has.description is None]:
            raise Refused(f"vmha on {old[0]} is too old for this: {SAME_VERSION}")
        self._set(places, kinds.DESCRIPTION, "", text)

    def _refuse(self, code: str, text: str, override: str = "") -> None:
        refusal = Refusal(code, text, override)
        if refusal not in self.refusals:
            self.refusals.append(refusal)

    def _set(self, places: Sequence[_Place], kind: str, name: str, after: str) -> None:
        """Add an edit for each place that needs one."""
        part = f"the {kind} of {name or self._guest}"
        for node, has, is_live in places:
            before = devices.state(has, kind, name)
            if before is not None and before != after:
                self.edits.append(Edit(node, kind, name, before, after, part, is_live))

    # Network cards

    def _other_cards(self, excepted: Collection[str]) -> list[str]:
        """Return the cards that are disconnected anywhere."""
        places = [*self._live, *self._defined]
        cards = [card for place in places for card in place.has.interfaces]
        if not cards:
            remedy = f"vmha resize {self._guest} --add-card bridge=NAME"
            self._refuse("no-card", f"{self._guest} has no network card: {remedy}")
        return [c.mac for c in cards if not c.is_connected and c.mac not in excepted]

    def _tag(self, mac: str, tag: int) -> None:
        """Move a card to the bridge of another VLAN; 0 is the untagged bridge."""
        parents = set()
        for _, has, _ in (*self._live, *self._defined):
            if any(card.mac == mac for card in has.interfaces):
                bridge = has.bridges.get(mac, "")
                tagged = vlan.of_bridge(bridge)
                parents.add(tagged.parent if tagged else bridge)
        if "" in parents or len(parents) > 1:
            self._refuse(
                "no-vlan",
                f"{mac} is not directly on one Linux bridge: remove it, and add a card "
                "with --add-card bridge=NAME,vlan=TAG",
            )
            return
        parent = min(parents, default="")
        try:
            after = vlan.on(parent, tag).bridge if parent and tag else parent
        except ValueError as error:
            self._refuse("no-vlan", str(error))
        else:
            self._set_card(kinds.BRIDGE, mac, after)

    def _set_card(self, kind: str, mac: str, after: str) -> None:
        places = [*self._live, *self._defined]
        known = {card.mac for place in places for card in place.has.interfaces}
        if mac not in known:
            text = f"{self._guest} has no network card {mac}"
            self._refuse("no-card", f"{text} (known: {listed(known - {''})})")
            return
        for place in self._defined:
            macs = [card.mac for card in place.has.interfaces]
            if "" in macs and not (mac and mac in macs):
                self._refuse_unnamed_card()
        self._set(places, kind, mac, after)

    def _refuse_unnamed_card(self) -> None:
        self._refuse(
            "card-unknown",
            f"the definition of {self._guest} has a network card without an address: "
            "add <mac address='…'/> to it, so that vmha can identify it",
        )

    # The boot order

    def _boot(
        self,
        wanted: Sequence[str],
        removed_disks: Collection[str],
        removed_cards: Collection[str],
    ) -> tuple[str, ...]:
        """Plan the order, and return it with devices in the place of kinds."""
        guest = self._guest
        gone = {*removed_disks, *removed_cards}
        names = _bootable(self._defined[0].has, gone)
        order = tuple(dict.fromkeys(names.get(word, word) for word in wanted))
        for _, has, _ in self._defined:
            known = _bootable(has, gone)
            before = {*has.boot_order}
            if not has.firmware or before & {"kernel", "hostdev", "redirdev"}:
                text = f"{guest} boots from a kernel or a device of its node"
                self._refuse("no-boot-order", f"{text}: vmha sets no boot order for it")
            elif before & {*removed_cards}:
                text = f"{guest} boots from a card that is to be removed"
                self._refuse("boot-card", f"{text}: use --boot alone first")
            elif "network" in {*before, *wanted} and not all(
                card.mac for card in has.interfaces
            ):
                self._refuse_unnamed_card()
            elif unknown := [name for name in order if name not in known]:
                text = f"{guest} has no {unknown[0]} to boot from"
                self._refuse("no-boot-device", f"{text} (known: {listed(known)})")
        self._set(self._defined, kinds.BOOT, "", " ".join(order))
        return order

    # Disks

    def _remove(self, name: str, gone: Collection[str], order: Sequence[str]) -> None:
        guest = self._guest
        places = [*self._live, *self._defined]
        every = [disk for place in places for disk in place.has.disks]
        own = [disk for disk in every if disk.target == name]
        disks = [disk for disk in every if disk.device in _DISKS]
        if not own:
            known = listed({disk.target for disk in disks})
            self._refuse("no-disk", f"{guest} has no disk {name} (known: {known})")
        elif any(disk.device not in _DISKS or not disk.source for disk in own):
            text = f"{name} of {guest} is no disk; --eject empties a CD drive"
            self._refuse("no-disk", text)
        elif len(sources := {disk.source for disk in own}) > 1:
            self._refuse_different(name, sources)
        elif all(disk.target in gone or disk.is_read_only for disk in disks):
            text = f"{guest} would have no disk left; to remove the guest"
            self._refuse("last-disk", f"{text}: vmha remove {guest}")
        else:
            self._check_unneeded(name, order)
            self._set(places, kinds.ATTACHMENT, name, "")

    def _check_unneeded(self, name: str, order: Sequence[str]) -> None:
        guest = self._guest
        booted = [_boot_disk(p.has, order or p.has.boot_order) for p in self._defined]
        booted += [_boot_disk(p.has, p.has.boot_order) for p in self._live]
        if name in booted:
            remedy = "name another disk with --boot"
            if self._live:
                remedy += ", and add --next-start"
            self._refuse("boot-disk", f"{guest} boots from {name}: {remedy}", "--force")
        for place in self._live:
            disk = _disk(place.has, name)
            if disk and disk.bus not in HOT_BUSES:
                text = f"a running guest cannot give up a disk on {disk.bus.upper()}"
                self._refuse("disk-needs-restart", f"{text}. {change.later(guest)}")
            elif folder := self._own.mounted.get(name):
                text = f"{guest} has mounted {name} at {folder}: unmount it there first"
                self._refuse("disk-mounted", text)

    def _attach(self, name: str, user_of: Callable[[str], str]) -> None:
        guest = self._guest
        sources = set()
        for node, has, _ in self._defined:
            disk = _disk(has, name)
            removed = self._nodes[node].removed
            sources.add(disk.source if disk else removed.get(name, ""))
        if not any(sources):
            text = f"{guest} has no removed disk {name}"
            self._refuse("no-disk", f"{text} (known: {listed(self._own.removed)})")
            return
        for place in self._live:
            sources |= {d.source for d in place.has.disks if d.target == name}
        if len(sources) > 1:
            self._refuse_different(name, sources)
            return
        (source,) = sources
        if not (source.startswith("/") or is_on_network(source)):
            text = f"vmha cannot check that {source} exists and that no guest uses it"
            self._refuse("disk-unknown", text, "--force")
        elif user := user_of(source):
            self._refuse("in-use", f"{source} belongs to {user} now")
        self._set([*self._defined, *self._live], kinds.ATTACHMENT, name, source)

    def _refuse_different(self, name: str, sources: Collection[str]) -> None:
        named = listed(source or "none" for source in sources)
        self._refuse(
            "definitions-differ",
            f"{name} is not the same disk in {self._guest} and all its definitions "
            f"({named}): make them equal first",
        )


def _disk(has: Devices, name: str) -> DiskReport | None:
    return next((disk for disk in has.disks if disk.target == name), None)


def _sorted_drives(has: Devices) -> list[DiskReport]:
    """libvirt keeps the order of the buses, and sorts each one's drives by name."""

    def bus(disk: DiskReport) -> str:
        return disk.bus or _DEFAULT_BUSES.get(disk.target[:2], "")

    drives = [disk for disk in has.disks if disk.device != "filesystem"]
    buses = [bus(disk) for disk in drives]
    return sorted(drives, key=lambda d: (buses.index(bus(d)), len(d.target), d.target))


def _bootable(has: Devices, gone: Collection[str]) -> dict[str, str]:
    """Return the device for each word of --boot; a kind means its first device."""
    pairs = [(disk.device, disk.target) for disk in _sorted_drives(has)]
    pairs += [("network", card.mac) for card in has.interfaces if card.mac]
    names = {}
    for kind, name in pairs:
        if name not in gone:
            names[name] = name
            names.setdefault(kind, name)
    return names


def _boot_disk(has: Devices, order: Sequence[str]) -> str:
    """Return the first disk in a boot order; if that names none, the guest's first."""
    disks = [disk.target for disk in _sorted_drives(has) if disk.device in _DISKS]
    return next((name for name in (*order, *disks) if name in disks), "")


def as_json(edits: Sequence[Edit]) -> dict[str, object]:
    """Return what these edits add to a change for ``--json``."""
    disks = distinct(edits, kinds.ATTACHMENT)
    links = distinct(edits, kinds.LINK)
    facts: dict[str, object] = {
        "removed_disks": {edit.name: edit.before for edit in disks if edit.before},
        "attached_disks": {edit.name: edit.after for edit in disks if edit.after},
        "connected": [edit.name for edit in links if edit.after == kinds.UP],
        "disconnected": [edit.name for edit in links if edit.after == kinds.DOWN],
        "bridges": {
            edit.name: {"before": edit.before, "after": edit.after}
            for edit in distinct(edits, kinds.BRIDGE)
        },
        "boot": None,
    }
    for edit in distinct(edits, kinds.BOOT):
        facts["boot"] = {"before": edit.before.split(), "after": edit.after.split()}
    for edit in distinct(edits, kinds.DESCRIPTION):
        facts["new_description"] = edit.after
    return facts
