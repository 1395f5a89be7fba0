"""What VMX and OVF share: a VMware guest's identity, firmware and devices. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from uuid import UUID

from vmha.heartbeat.guests.create.machine import BIOS, PC, SECURE_BOOT, UEFI, Card
from vmha.heartbeat.guests.foreign.guest import BadValue, ForeignGuest, checked_uuid

SMBIOS_2_7_SINCE = 13  # VMware's hardware version
IDE_DRIVES = 4
# Keys of a VMX file or an OVF that mean nothing to a guest here: bookkeeping, the
# desktop's window, VMware Tools, power buttons, and the layout of the virtual board.
_IRRELEVANT = re.compile(
    r"(\.encoding|config|virtualhw|displayname|nvram|extendedconfigfile|uuid|vc|vm"
    r"|vmxstats|migrate|vmotion|cleanshutdown|softpoweroff|checkpoint|snapshot|sched"
    r"|numa\.autosize|monitor\.phys_bits_used|guestos|tools|toolscripts"
    r"|toolsinstallmanager|powertype|poweropinfo|gui|mks|unity|isolation|remotedisplay"
    r"|svga|log|logging|replay|cbtmotion|ctkenabled|vcpu\.hotadd"
    r"|mem\.hotadd|cpuhot(add|remove)enabled|memoryhotaddenabled|hpet0|vmci0"
    r"|pcibridge\d+|ehci|usb|usb_xhci|acpi|bios\.bootdelay|viv|filesearchpath"
    r"|guestinfo\.(detailed|vmtools|vmware|appinfo|driver|gc|toolsinstallerrcode)"
    r"|chipset\.motherboardlayout|hgfs|sharedfolder\.maxnum|msg|answer"
    r"|ft|ftcpt|hbr_filter|vmware\.tools|cpuid\.corespersocket\.cookie"
    r"|bootoptions\.(bootdelay|bootretry\w+|networkbootprotocol))([.:].*)?"
)
# Those of a disk, a controller or a card that are used, or mean nothing here.
_OF_DEVICE = re.compile(
    r"(ethernet|scsi|sata|nvme|ide)[\d:]+\."
    r"(present|filename|devicetype|virtualdev|pcislotnumber|redo|mode|sharing"
    r"|sharedbus|saswwid|subnqnuuid|ctkenabled|writethrough|startconnected"
    r"|allowguestconnection.*"
    r"|address(type)?|generatedaddress.*|networkname|vnet|connectiontype|pvnid|dvs\..*"
    r"|opaquenetwork\..*|externalid|displayname|bsdname|wakeonpcktrcv|uptcompatibility"
    r"|linkstatepropagation\..*|shares|features|checkmacaddress)"
)


def new_guest(
    bios_uuid: str, version: int, is_windows: bool, cpu: int, memory_mib: int
) -> ForeignGuest:
    """Return a guest that reads the same UUID and serial number as before.

    VMware puts the bytes into SMBIOS as they are written. Windows reads the first three
    fields as little-endian, and Linux does so since SMBIOS 2.6 (VMware KB 53609).
    """
    system = {}
    if uuid := checked_uuid(bios_uuid):
        raw = UUID(uuid).bytes
        system["serial"] = f"VMware-{raw[:8].hex(' ')}-{raw[8:].hex(' ')}"
        if is_windows or version >= SMBIOS_2_7_SINCE:
            uuid = str(UUID(bytes_le=raw))
    guest = ForeignGuest.of(uuid, cpu, memory_mib)
    guest.machine = guest.machine._replace(
        system=system, is_windows=is_windows, clock="localtime" if is_windows else "utc"
    )
    return guest


def set_firmware(
    guest: ForeignGuest, kind: str, is_secure: bool, has_tpm: bool
) -> None:
    """Give the guest its firmware; VMware stores its state in a format of its own."""
    firmware = {"bios": BIOS, "efi": SECURE_BOOT if is_secure else UEFI}.get(
        kind.lower()
    )
    if firmware is None:
        raise BadValue(f"has the unknown firmware {kind!r}")
    guest.machine = guest.machine._replace(firmware=firmware, has_tpm=has_tpm)
    if firmware != BIOS:
        guest.left_behind.append("the UEFI variables (boot entries, own keys)")
    if has_tpm:
        guest.left_behind.append("the TPM's content (BitLocker needs its recovery key)")


def add_cards(guest: ForeignGuest, cards: Sequence[Card]) -> None:
    """Add Intel cards. Those of different networks must not land on the usual one."""
    are_separate = len({card.network for card in cards}) > 1
    for number, card in enumerate(cards, 1):
        model = "e1000e" if card.model.lower() in ("e1000e", "vmxnet3") else "e1000"
        network = card.network if are_separate else ""
        guest.add_card(card._replace(model=model, network=network, former=card.network))
        guest.remarks.append(f"card {number} was on the network {card.network!r}")


def is_default(key: str, value: str) -> bool:
    """Return whether a setting changes nothing."""
    if key.lower() == "cpuid.corespersocket":
        return value == "1"
    return value.lower() in ("", "false")


def lost_features(settings: Mapping[str, str]) -> Iterator[str]:
    """Yield what matters among the keys that are otherwise irrelevant."""
    lines = "".join(f"{key.lower()}={value}\n" for key, value in settings.items())
    for pattern, what in (
        (r"filename=.*-\d{6}\.vmdk$", "the snapshots"),
        (r"^sched\.(cpu|mem)\.(min|max)=[1-9]", "reservations and limits"),
        (r"^sched\.cpu\.affinity=\d", "the pinning to processors"),
        (r"^usb.*\.autoconnect\.\w+=.", "USB devices of the host"),
        (r"\.mode=independent-nonpersistent", "the reset of nonpersistent disks"),
        (r"^sched\..*\.(throughput|bandwidth)cap=[1-9]", "the limits of disks"),
    ):
        if re.search(pattern, lines, re.MULTILINE):
            yield what


def leave_settings(guest: ForeignGuest, keys: Iterable[str]) -> None:
    """Name the keys that no reader has used. A value may be a password."""
    lost = [
        key
        for key in keys
        if not (_IRRELEVANT.fullmatch(key.lower()) or _OF_DEVICE.fullmatch(key.lower()))
    ]
    if lost:
        guest.left_behind.append(f"the settings {', '.join(lost)}")


def use_plain_buses(guest: ForeignGuest) -> None:
    """Put the disks on SATA, which needs no added driver; an IDE guest stays on IDE."""
    machine = guest.machine
    buses = {disk.bus for disk in machine.disks}
    if "nvme" in buses:
        guest.remarks.append("disks named /dev/nvme... get other names: mount by UUID")
    if (
        buses == {"ide"}
        and machine.firmware == BIOS
        and len(machine.disks) <= IDE_DRIVES
    ):
        guest.machine = machine._replace(chipset=PC)
    else:
        disks = tuple(disk._replace(bus="sata") for disk in machine.disks)
        guest.machine = machine._replace(disks=disks)
