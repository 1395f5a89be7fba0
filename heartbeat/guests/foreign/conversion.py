"""Runs virt-v2v, which gives a guest the drivers for KVM in copies of its disks.

It gets the checked images, never the foreign description: it would follow any path in
that. It writes to overlays, not to these images. Of its own definition only the
choice of devices is used (virt-v2v(1), -i libvirtxml and -o local).
"""

from __future__ import annotations

import re
import shutil
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from lxml import etree

from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.process import PATH
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.guests.create.machine import BIOS, PC, Q35, Files, Machine
from vmha.heartbeat.guests.foreign.guest import printable
from vmha.heartbeat.guests.foreign.images import Image
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.progress import Say, Watch
from vmha.heartbeat.storage.work import KILLED_S, LOOKS_S, flush
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import size

STALLS_S = 3 * 3600.0  # relabelling for SELinux says and writes nothing for long
LOCAL = "/var/tmp"  # noqa: S108 (for private folders in it)
OTHERWISE = "--no-convert copies the disks as they are"
# Its NBD servers and its QEMU end with the namespace, even if we are killed.
_CONTAINED = (
    "setpriv",
    "--pdeathsig=KILL",
    "unshare",
    "-pf",
    "--kill-child",
    "--mount-proc",
)
_SETTINGS = ("LIBGUESTFS_", "SUPERMIN_", "VIRTIO_WIN", "VIRT_TOOLS_", "VIRT_V2V_")


def require_installed() -> None:
    """Refuse a node without the programs; Debian 12's virt-v2v brings none of them."""
    for program in ("virt-v2v", "nbdkit", "nbdcopy"):
        if not shutil.which(program, path=PATH):
            raise CannotDo(
                f"{program} is missing on this node: install virt-v2v (on Debian also "
                f"nbdkit and libnbd-bin); {OTHERWISE}"
            )


def convert(
    machine: Machine,
    images: Sequence[Image],
    files: Files,
    environ: Mapping[str, str],
    say: Say,
) -> tuple[Machine, list[str]]:
    """Write the disks; return the machine that they now fit, and the warnings."""
    with tempfile.TemporaryDirectory(dir=files.folder) as work:
        folder = Path(work)
        (folder / "source.xml").write_bytes(_source(machine, images))
        log = _run(folder, environ, say)
        result = etree.parse(str(folder / "guest.xml")).getroot()
        disks = sorted(
            vfs.glob(folder, "guest-sd*"), key=lambda p: (len(p.name), p.name)
        )
        if len(disks) != len(images):
            raise CannotDo(f"virt-v2v wrote {len(disks)} of {len(images)} disks")
        for number, disk in enumerate(disks):
            with disk.open("rb") as file:
                flush(file.fileno())
            disk.chmod(0o600)
            disk.rename(files.disk(number))
    return fitted(machine, result), _messages(log, "warning")


def fitted(machine: Machine, result: etree._Element) -> Machine:
    """Return the machine with the devices of virt-v2v's definition."""
    converted = Definition(result)
    is_virtio = any(disk.bus == "virtio" for disk in converted.disks)
    # On the old chipset, virtio also serves drivers from before virtio 1.0.
    is_old = machine.firmware == BIOS and bool(
        result.xpath(
            "os/type[not(@machine='q35')] | .//*[@model='virtio-transitional']"
        )
    )
    bus = "virtio" if is_virtio else "ide" if is_old else "sata"
    models = [card.model for card in converted.interfaces if card.model]
    model = models[0].split("-")[0] if models else ""
    if result.xpath("metadata//@id[contains(., '//microsoft.com/')]"):
        machine = machine._replace(is_windows=True, clock="localtime")
    return machine._replace(
        chipset=PC if is_old else Q35,
        disks=tuple(disk._replace(bus=bus) for disk in machine.disks),
        cards=tuple(card._replace(model=model) for card in machine.cards),
    )


def _source(machine: Machine, images: Sequence[Image]) -> bytes:
    add = etree.SubElement
    root = etree.Element("domain", type="vmware")
    add(root, "name").text = "guest"
    add(root, "os", firmware="bios" if machine.firmware == BIOS else "efi")
    devices = add(root, "devices")
    for disk, image in zip(machine.disks, images):
        element = add(devices, "disk", type="file", device="disk")
        add(element, "driver", type=image.format)
        add(element, "source", file=str(image.path))
        add(element, "target", bus=disk.bus)
    for card in machine.cards:
        element = add(devices, "interface", type="bridge")
        add(element, "source", bridge="unused")
        add(element, "mac", address=card.mac)
    return etree.tostring(root)


def _run(folder: Path, environ: Mapping[str, str], say: Say) -> str:
    words = [
        "virt-v2v",
        "-i",
        "libvirtxml",
        str(folder / "source.xml"),
        "--root=single",
    ]
    words += ["-o", "local", "-os", str(folder), "-of", "qcow2"]
    log = folder / "log"
    # Sockets need a short, local path. "direct" keeps its QEMU out of libvirt.
    with (
        tempfile.TemporaryDirectory(prefix="vmha-", dir=LOCAL) as local,
        log.open("wb") as output,
    ):
        settings = {"LIBGUESTFS_BACKEND": "direct", "LIBGUESTFS_CACHEDIR": LOCAL}
        settings.update(PATH=PATH, LC_ALL="C", TMPDIR=local, VIRT_V2V_TMPDIR=local)
        settings.update({k: v for k, v in environ.items() if k.startswith(_SETTINGS)})
        child = subprocess.Popen(
            [*_CONTAINED, *words],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            env=settings,
            start_new_session=True,
        )
        try:
            _follow(child, log, say)
        finally:
            child.kill()
            with suppress(subprocess.TimeoutExpired):
                child.wait(KILLED_S)
    text = log.read_text(errors="replace")
    if child.returncode:
        last = printable(text).rpartition("\n")[2] or f"exit code {child.returncode}"
        reason = [*_messages(text, "error"), last][0].rstrip(".")
        raise CannotDo(f"virt-v2v cannot convert the guest ({reason}); {OTHERWISE}")
    return text


def _follow(child: subprocess.Popen[bytes], log: Path, say: Say) -> None:
    require_room = Watch("", lambda _: None, str(log.parent))
    last = ("", 0)
    deadline = Deadline(STALLS_S)
    while child.returncode is None:
        require_room(0.0)
        steps = re.findall(
            r"(?m)^\[ *[\d.]+\] ([^:\n]*)", log.read_text(errors="replace")
        )
        with suppress(FileNotFoundError):  # it deletes its disks when it fails
            written = sum(
                disk.stat().st_size for disk in vfs.glob(log.parent, "guest-sd*")
            )
            if steps and (steps[-1], written) != last:
                last, deadline = (steps[-1], written), Deadline(STALLS_S)
                amount = f", {size(written)}" if written else ""
                say(f"virt-v2v: {printable(steps[-1])}{amount}")
        if deadline.expired():
            raise CannotDo(f"virt-v2v made no progress for {duration(STALLS_S)}")
        with suppress(subprocess.TimeoutExpired):
            child.wait(LOOKS_S)


def _messages(log: str, kind: str) -> list[str]:
    """Return the first paragraph of each warning or error."""
    pattern = rf"(?ms)^virt-v2v: {kind}: (.*?)(?=^$|^To see full|^\[|^virt-v2v:|\Z)"
    return [printable(" ".join(text.split())) for text in re.findall(pattern, log)]
