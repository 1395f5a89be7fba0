"""Reads a guest of Proxmox VE from its configuration, and finds its volumes.

It has run on QEMU, so it keeps its devices and needs no conversion. Keys and defaults
follow qemu-server's PVE/QemuServer.pm. Each setting is taken out of the configuration
when it is carried over; the plan lists the rest.
"""

from __future__ import annotations

import base64
import re
import struct
from collections.abc import Mapping
from pathlib import Path
from urllib.parse import unquote
from uuid import UUID

from vmha.agents.network.vlan import tag_of
from vmha.agents.protocol import vfs
from vmha.heartbeat.guests.create.machine import PC, Q35, SECURE_BOOT, UEFI, Card
from vmha.heartbeat.guests.foreign import files, images
from vmha.heartbeat.guests.foreign.guest import (
    LEAVE_OUT,
    BadValue,
    ForeignGuest,
    boot_rank,
    checked_uuid,
    count,
    natural,
    printable,
)
from vmha.heartbeat.text import sizes

SCSI_MODELS = {
    "lsi": "lsilogic",
    "lsi53c810": "lsilogic",
    "megasas": "lsisas1078",
    "pvscsi": "vmpvscsi",
    "virtio-scsi-pci": "virtio-scsi",
    "virtio-scsi-single": "virtio-scsi",
}
SMBIOS_STRINGS = ("manufacturer", "product", "version", "serial", "sku", "family")
UEFI_VARIABLES_BYTES = 540_672  # of OVMF's 4 MiB build; a volume is padded
TPM_VOLUME_BYTES = 4 * sizes.MIB
# A variable's vendor and name follow each other. With this one, Secure Boot is on.
_PLATFORM_KEY = UUID("8be4df61-93ca-11d2-aa0d-00e098032b8c").bytes_le + b"P\0K\0\0\0"
# Proxmox's own bookkeeping, and what each guest here has anyway.
_WITHOUT_EFFECT = ("name", "meta", "digest", "parent", "agent", "tablet", "hotplug")
_DRIVE = re.compile(r"(ide|sata|scsi|virtio)\d+")
_VOLUME = re.compile(rf"{_DRIVE.pattern}|efidisk0|tpmstate0")
_MODEL = re.compile(
    r"virtio|e1000(e|-82540em|-82544gc|-82545em)?|rtl8139|vmxnet3|pcnet|ne2k_(pci|isa)"
    r"|i8255(1|7b|9er)"
)
_SERIAL = re.compile(r"[A-Za-z0-9_.+ -]*")  # libvirt starts no guest with another one
_ON = ("1", "on", "yes", "true")

Settings = dict[str, str]


def read(path: Path, finder: files.Finder) -> ForeignGuest:
    """Return the guest; --map has files for drives, and folders for storages."""
    config, sections = _parsed(files.text(path))
    _require_usable(config)
    drives = {
        key: _properties(config.pop(key), "file")
        for key in sorted(filter(_VOLUME.fullmatch, config), key=natural)
    }
    storages = [drive.get("file", "").rpartition(":")[0] for drive in drives.values()]
    finder.expect({*drives, *filter(None, storages)})
    guest = _guest(config)
    volumes = _Volumes(path, finder)
    for key, drive in list(drives.items()):
        volume = drive.get("file", "")
        if re.search(r"vm-\d+-cloudinit", volume):
            guest.remarks.append(
                "the cloud-init drive stays behind: disable cloud-init first"
            )
        elif drive.get("media") != "cdrom" and finder.mapped.get(key) != LEAVE_OUT:
            continue
        if volume != "none":
            guest.left_behind.append(f"{key} ({volume})")
        del drives[key]
    _add_disks(guest, config, drives, volumes)
    if config.pop("bios", "seabios") == "ovmf":
        _add_uefi(guest, drives.get("efidisk0", {}), volumes)
    if "tpmstate0" in drives:
        _add_tpm(guest, drives["tpmstate0"], volumes)
    for key in sorted((k for k in config if re.fullmatch(r"net\d+", k)), key=natural):
        _add_card(guest, key, _properties(config.pop(key), "model"))
    if config.pop("onboot", "0") in _ON:
        guest.remarks.append("Proxmox starts the original at each boot: turn that off")
    guest.left_behind.append(f"the processor model {config.pop('cpu', 'kvm64')}")
    # Only the keys: a value may be a password.
    guest.left_behind += [key for key in config if key not in _WITHOUT_EFFECT]
    guest.left_behind += [
        "the pending changes" if name.upper() == "PENDING" else f"the snapshot {name}"
        for name in sections
        if not name.startswith("special:")
    ]
    return guest


def _parsed(text: str) -> tuple[Settings, list[str]]:
    """Return the current settings, and the names of the sections after them."""
    current, *rest = re.split(r"(?m)^\[(.*)\]\s*$", text)
    config = {}
    notes = []
    for number, line in enumerate(map(str.strip, current.split("\n")), 1):
        if match := re.fullmatch(r"([a-z][\w.-]{0,60}):\s*(.*)", line):
            config[match[1]] = match[2]
        elif line and not line.startswith("#"):
            raise BadValue(
                f"is no Proxmox configuration: line {number} is not KEY: VALUE"
            )
        elif line and not line.startswith(("#qmdump#", "#vzdump#")):
            notes.append(line[1:])
    config.setdefault("description", "\n".join(notes))
    return config, rest[::2]


def _properties(text: str, first: str) -> Settings:
    """Return those of "a,b=c"; ``first`` is the key that may be left out."""
    pairs = (part.partition("=") for part in text.split(",") if part)
    named = {(k if equals else first): (v if equals else k) for k, equals, v in pairs}
    return {("file" if key == "volume" else key): v for key, v in named.items()}


def _require_usable(config: Settings) -> None:
    if "rootfs" in config:
        raise BadValue("describes a container, and --from takes only virtual machines")
    if (arch := config.pop("arch", "x86_64")) != "x86_64":
        raise BadValue(f"describes a guest for {arch}, and only x86 is supported")
    if "vmstate" in config:
        raise BadValue("describes a hibernated guest: resume it, and shut it down")
    if "lock" in config:
        raise BadValue(
            f"is locked by Proxmox ({config['lock']}): wait for that to end, and shut "
            "the guest down"
        )


def _guest(config: Settings) -> ForeignGuest:
    smbios = _properties(config.pop("smbios1", ""), "uuid")
    sockets = count(config.pop("sockets", config.pop("smp", "1")), "sockets")
    cores = sockets * count(config.pop("cores", "1"), "cores")
    memory = _properties(config.pop("memory", ""), "current").get("current", "512")
    guest = ForeignGuest.of(
        checked_uuid(smbios.get("uuid", "")),
        count(config.pop("vcpus", str(cores)), "vcpus"),
        count(memory, "memory"),
    )
    is_windows = config.pop("ostype", "other").startswith("w")
    is_local = config.pop("localtime", str(int(is_windows))) in _ON
    if (controller := config.pop("scsihw", "lsi")) not in SCSI_MODELS:
        raise BadValue(f"has the unknown SCSI controller {controller!r}")
    genid, machine = config.pop("vmgenid", "0"), config.pop("machine", PC)
    if machine not in (PC, Q35):
        guest.left_behind.append(f"the machine version {machine}")
    if config.get("numa") == "0":
        del config["numa"]
    system = {key: _string(smbios, key) for key in SMBIOS_STRINGS if key in smbios}
    for key in [key for key in system if not system[key].isprintable()]:
        guest.left_behind.append(f"the {key} {system.pop(key)[:60]!r} of smbios1")
    guest.machine = guest.machine._replace(
        chipset=Q35 if Q35 in machine else PC,
        is_windows=is_windows,
        clock="localtime" if is_local else "utc",
        scsi_model=SCSI_MODELS[controller],
        genid="" if genid in ("0", "1") else checked_uuid(genid),
        system=system,
        description=printable(unquote(config.pop("description"))),
    )
    return guest


def _string(smbios: Settings, key: str) -> str:
    if smbios.get("base64") not in _ON:
        return smbios[key]
    try:
        return base64.b64decode(f"{smbios[key]}==").decode()
    except ValueError:
        raise BadValue(f"has a {key} in smbios1 that is no text in base64") from None


class _Volumes:
    """Finds the file of a drive: by --map, or beside the configuration."""

    def __init__(self, config: Path, finder: files.Finder) -> None:
        self._config = config
        self._finder = finder

    def image(self, key: str, drive: Settings) -> images.Image:
        volume = drive.pop("file", "")
        mapped = self._finder.mapped
        stated = drive.get("format") or images.FORMATS.get(Path(volume).suffix, "raw")
        if key in mapped:
            return images.checked(Path(mapped[key]), self._finder, stated=stated)
        storage, _, name = ("" if volume.startswith("/") else volume).partition(":")
        folder = Path(mapped.get(storage, self._config.parent))
        # A linked clone's name begins with that of its template.
        own = "/".join(name.split("/")[-2:])
        base = name.rpartition("/")[2]
        names = {f"images/{own}", own, base, f"{base}.raw", f"{base}.qcow2"}
        names |= {f"disk-drive-{key}.raw", f"disk-drive-{key}-backup.raw"}  # of a VMA
        existing = [name for name in names if vfs.is_file(folder / name)]
        if len(existing) != 1:
            raise BadValue(
                f"needs the volume {volume!r}, and {folder} has "
                f"{'several files' if existing else 'no file'} for it: name it with "
                f"--map {key}=PATH"
            )
        path = self._finder.file(existing[0], folder / self._config.name, folder, key)
        return images.checked(path, self._finder, folder, stated)


def _add_disks(
    guest: ForeignGuest,
    config: Settings,
    drives: Mapping[str, Settings],
    volumes: _Volumes,
) -> None:
    keys = list(filter(_DRIVE.fullmatch, drives))
    boot = _properties(config.pop("boot", ""), "legacy")
    devices = boot.get("order", config.pop("bootdisk", "")).split(";")
    order = [key for key in devices if key in keys]
    before_disks = devices[: devices.index(order[0])] if order else devices
    is_legacy_network = "n" in boot.get("legacy", "").partition("c")[0]
    if is_legacy_network or any(key.startswith("net") for key in before_disks):
        guest.left_behind.append("the boot from the network")
    for key in keys:
        drive = drives[key]
        bus = natural(key)[0]
        image = volumes.image(key, drive)
        stated = drive.pop("size", "")
        is_size = re.fullmatch(r"[0-9]{1,20}[KMGT]?", stated)
        if is_size and image.size_bytes < sizes.read(stated, 1):
            raise BadValue(
                f"gives {key} {stated}, but {image.path} is smaller"
                f" as {image.format}: it is truncated, or the wrong file"
            )
        if bus == "ide" and guest.machine.chipset == Q35:
            bus = "sata"  # as on Proxmox: this chipset has no IDE
        # This serial number keeps a SCSI disk's name in /dev/disk/by-id.
        serial = unquote(drive.pop("serial", f"drive-{key}" if bus == "scsi" else ""))
        if not _SERIAL.fullmatch(serial):
            guest.left_behind.append(f"the serial number {serial[:60]!r} of {key}")
            serial = ""
        guest.add_disk(image, bus, boot_rank(key, order), serial)
        _leave(guest, key, drive, "format", "media", "discard")


def _add_uefi(guest: ForeignGuest, drive: Settings, volumes: _Volumes) -> None:
    guest.machine = guest.machine._replace(firmware=UEFI)
    if drive.get("efitype") != "4m":
        guest.left_behind.append("the UEFI variables (only those of efitype=4m fit)")
        return
    image = volumes.image("efidisk0", drive)
    variables = images.head(image, UEFI_VARIABLES_BYTES)
    # The signature of a firmware volume (UEFI PI specification, volume 3).
    if len(variables) < UEFI_VARIABLES_BYTES or variables[40:44] != b"_FVH":
        raise BadValue(f"needs UEFI variables as efidisk0, and {image.path} has none")
    guest.parts += image.parts
    guest.uefi_variables = variables
    # The option only chooses the first variables; the guest may have its own keys.
    if drive.get("pre-enrolled-keys") in _ON or _PLATFORM_KEY in variables:
        if guest.machine.chipset == Q35:
            guest.machine = guest.machine._replace(firmware=SECURE_BOOT)
        else:
            guest.left_behind.append("Secure Boot (it needs the machine type q35)")


def _add_tpm(guest: ForeignGuest, drive: Settings, volumes: _Volumes) -> None:
    """The first entry is the file that libvirt keeps (swtpm_nvstore_linear.h)."""
    if drive.get("version") != "v2.0":
        guest.left_behind.append("the TPM 1.2 (BitLocker needs its recovery key)")
        return
    guest.machine = guest.machine._replace(has_tpm=True)
    image = volumes.image("tpmstate0", drive)
    guest.parts += image.parts
    content = images.head(image, TPM_VOLUME_BYTES)
    if content and not content.strip(b"\0"):
        guest.remarks.append("the volume tpmstate0 is empty, so the TPM is a new one")
        return
    magic, version, start, length = struct.unpack_from("<8sB3xII", content.ljust(20))
    if (magic[::-1], version) != (b"swtpmlin", 1) or not 0 < length <= len(
        content
    ) - start:
        raise BadValue(f"needs a TPM's state as tpmstate0, and {image.path} has none")
    guest.tpm_state = content[start : start + length]


def _add_card(guest: ForeignGuest, key: str, card: Settings) -> None:
    model = card.pop("model", next(filter(_MODEL.fullmatch, card), ""))
    if not _MODEL.fullmatch(model):
        raise BadValue(f"has no known model for {key}")
    bridge, tag = card.pop("bridge", "nat"), card.pop("tag", "")
    try:
        number = tag_of(tag) if tag else 0
    except ValueError as error:
        raise BadValue(f"has {tag[:20]!r} for {key}, which is no VLAN tag") from error
    former = f"{bridge}v{tag}" if tag else bridge  # as Proxmox names a VLAN's bridge
    address = card.pop(model, card.pop("macaddr", ""))
    is_connected = card.pop("link_down", "0") not in _ON
    wanted = "" if bridge == "vmbr0" else bridge
    guest.add_card(
        Card(address, model, wanted, is_connected, former, former_vlan=number)
    )
    vlan = f" in VLAN {tag}" if tag else ""
    guest.remarks.append(
        f"card {len(guest.machine.cards)} ({key}) was on {bridge}{vlan}"
    )
    _leave(guest, key, card)


def _leave(guest: ForeignGuest, key: str, rest: Settings, *without_effect: str) -> None:
    lost = [f"{name}={rest[name]}" for name in rest if name not in without_effect]
    if lost:
        guest.left_behind.append(f"{','.join(lost)} of {key}")
