"""Reads a VMware guest from its .vmx file and the disks beside it.

VMware does not specify the format. Keys and defaults follow libvirt's src/vmx/vmx.c and
virt-v2v's input/parse_domain_from_vmx.ml.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from uuid import UUID

from vmha.heartbeat.guests.create.machine import Card
from vmha.heartbeat.guests.foreign import files, images, vmware
from vmha.heartbeat.guests.foreign.guest import (
    LEAVE_OUT,
    BadValue,
    ForeignGuest,
    boot_rank,
    count,
    natural,
    printable,
)

BUSES = ("scsi", "sata", "nvme", "ide")
# Devices that are carried over, or of which each guest here has its own.
_REPLACED = re.compile(
    r"(scsi|sata|nvme|ide|ethernet|pcibridge|vmci|hpet|svga|vtpm|ehci|usb(_xhci)?)[\d:]*"
)
# The keys that ``read`` uses, beside those of devices.
_READ = re.compile(
    r"numvcpus|memsize|annotation|firmware|uefi\.secureboot\.enabled|bios\.hddorder"
    r"|encryption\..*|vtpm\..*"
)


def read(path: Path, finder: files.Finder) -> ForeignGuest:
    """Return the guest; --map has paths for disks such as scsi0:1."""
    vmx = dict(_settings(files.text(path)))
    _require_usable(vmx)
    version = count(vmx.get("virtualhw.version", "4"), "virtualHW.version")
    guest = vmware.new_guest(
        vmx.get("uuid.bios", ""),
        version if _is_on(vmx, "acpi.smbiosversion2.7", True) else 0,
        vmx.get("guestos", "").lower().startswith(("win", "longhorn")),
        count(vmx.get("numvcpus", "1"), "numvcpus"),
        count(vmx.get("memsize", "32"), "memSize"),
    )
    guest.machine = guest.machine._replace(
        genid=_genid(vmx), description=printable(vmx.get("annotation", ""))
    )
    present = [key for key in vmx if key.endswith(".present") and _is_on(vmx, key)]
    devices = sorted((key.removesuffix(".present") for key in present), key=natural)
    is_secure = _is_on(vmx, "uefi.secureboot.enabled")
    vmware.set_firmware(
        guest, vmx.get("firmware", "bios"), is_secure, "vtpm" in devices
    )
    cards = [_card(vmx, name) for name in devices if re.fullmatch(r"ethernet\d+", name)]
    vmware.add_cards(guest, cards)
    drives = [d for bus in BUSES for d in devices if re.fullmatch(rf"{bus}\d+:\d+", d)]
    finder.expect(drives)
    listed = map(str.strip, vmx.get("bios.hddorder", "").lower().split(","))
    order = [drive for drive in listed if drive in drives]
    disks = []
    for drive in drives:
        name = vmx.get(f"{drive}.filename", "")
        if finder.mapped.get(drive) == LEAVE_OUT or not name.lower().endswith(".vmdk"):
            guest.left_behind.append(f"{drive} ({name or 'empty'})")
            continue
        if _is_shared(vmx, drive):
            guest.left_behind.append(f"the sharing of {drive} with other guests")
        file = Path(finder.mapped.get(drive) or finder.file(name, path, drive=drive))
        image = images.checked(file, finder, stated="vmdk")
        guest.add_disk(image, natural(drive)[0], boot_rank(drive, order))
        disks.append(drive)
    vmware.use_plain_buses(guest)
    guest.left_behind += [name for name in devices if not _REPLACED.fullmatch(name)]
    guest.left_behind += vmware.lost_features(vmx)
    vmware.leave_settings(guest, _unused_keys(vmx, devices, disks))
    return guest


def _settings(text: str) -> Iterator[tuple[str, str]]:
    for number, line in enumerate(map(str.strip, text.split("\n")), 1):
        if not line or line.startswith("#"):
            continue
        match = re.fullmatch(
            r'([^\s=]{1,200})\s*=\s*(?:"(.*)"|([^"#]*?))\s*(#.*)?', line
        )
        if not match:
            raise BadValue(f'is damaged: line {number} is not KEY = "VALUE"')
        value = match[2] or match[3] or ""
        value = re.sub(r"\|([0-9A-Fa-f]{2})", lambda code: chr(int(code[1], 16)), value)
        yield match[1].lower(), value


def _is_on(vmx: Mapping[str, str], key: str, default: bool = False) -> bool:
    return vmx.get(key, str(default)).lower() in ("true", "yes", "1")


def _require_usable(vmx: Mapping[str, str]) -> None:
    if "encryption.data" in vmx and "memsize" not in vmx:
        raise BadValue("is encrypted: remove the encryption in VMware first")
    if vmx.get("guestos", "").startswith("arm"):
        raise BadValue("describes an ARM guest, and only x86 is supported")
    if vmx.get("checkpoint.vmstate"):
        raise BadValue("describes a suspended guest: resume it, and shut it down")
    if not _is_on(vmx, "cleanshutdown", True):
        raise BadValue(
            "describes a guest that runs or has crashed (cleanShutdown is FALSE): shut "
            "it down in VMware first"
        )


def _genid(vmx: Mapping[str, str]) -> str:
    """The two numbers are the halves that the guest finds in its memory."""
    halves = [vmx.get(key, "") for key in ("vm.genid", "vm.genidx")]
    if not all(re.fullmatch(r"-?[0-9]{1,20}", half) for half in halves):
        return ""
    raw = b"".join((int(half) % 2**64).to_bytes(8, "little") for half in halves)
    return str(UUID(bytes_le=raw))


def _card(vmx: Mapping[str, str], name: str) -> Card:
    def first(*keys: str) -> str:
        return next(filter(None, (vmx.get(f"{name}.{key}") for key in keys)), "")

    static = first("address") if first("addresstype").lower() == "static" else ""
    kind = first("connectiontype").lower()
    network = first("opaquenetwork.id", "dvs.portgroupid", "networkname")
    if kind == "pvn":  # a LAN segment of Workstation
        network = f"pvn {first('pvnid') or name}"
    elif not network and kind in ("nat", "hostonly"):  # vnet is left from an older type
        network = kind
    elif not network:
        network = first("vnet", "connectiontype") or "bridged"
    return Card(
        static or first("generatedaddress", "address"),
        first("virtualdev"),
        network,
        _is_on(vmx, f"{name}.startconnected", True),
    )


def _is_shared(vmx: Mapping[str, str], drive: str) -> bool:
    controller = drive.partition(":")[0]
    if vmx.get(f"{controller}.sharedbus", "none").lower() != "none":
        return True
    return vmx.get(f"{drive}.sharing", "").lower() == "multi-writer"


def _unused_keys(
    vmx: Mapping[str, str], devices: Sequence[str], disks: Sequence[str]
) -> Iterator[str]:
    """Yield those that are set, except of devices that are absent or named already."""
    for key, value in vmx.items():
        device = key.partition(".")[0]
        if vmware.is_default(key, value) or _READ.fullmatch(key):
            continue
        is_card_or_controller = re.fullmatch(r"(ethernet|scsi|sata|nvme)\d+", device)
        is_used = device in disks or (is_card_or_controller and device in devices)
        is_device = device in devices or re.fullmatch(r"[a-z]+\d+(:\d+)?", device)
        if is_used or not is_device:
            yield key
