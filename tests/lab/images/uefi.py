"""The guest that users have: q35, UEFI, a TPM, a network card, the guest agent.

OVMF boots systemd-boot from the ESP of a GPT disk. That starts the tiny guest's kernel,
and its root is the second partition. It ticks as the tiny guest does. ``disk()`` builds
the image once; ``remember`` and ``remembered`` work inside the running guest.
"""

from __future__ import annotations

import base64
import hashlib
import shutil
import stat
import struct
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from lab.commands import run

from . import initramfs
from .agent import CHANNEL
from .cache import CACHE, scratch
from .guest import FAST_START
from .initramfs import BUSYBOX, KERNEL, Recipe

if TYPE_CHECKING:
    from collections.abc import Callable

    Shell = Callable[[str], str]

# What a node needs for it.
PACKAGES = ("ovmf", "swtpm", "swtpm-tools")
ADDRESS = "192.0.2.5"
MEMORY_MIB = 256
ESP_MIB, ROOT_MIB = 24, 48
DISK_MIB = 1 + ESP_MIB + ROOT_MIB + 1
TABLE = f"label: gpt\nstart=1MiB,size={ESP_MIB}MiB,type=U\nsize={ROOT_MIB}MiB,type=L\n"
ENTRY = f"""\
linux /vmlinuz
initrd /initrd.img
options console=ttyS0 quiet loglevel=1 panic=-1 tsc=unstable {" ".join(FAST_START)}
"""
EARLY = r"""#!/bin/sh
mount -t devtmpfs dev /dev
for module in /modules/*.ko; do insmod "$module"; done
until mount -t ext4 /dev/vda2 /mnt; do sleep 0.1; done
exec switch_root /mnt /init
"""
SYSTEM = r"""
mount -t tmpfs run /run
mount -t efivarfs efi /sys/firmware/efi/efivars
/usr/sbin/ip address add "$(sed -n 's/^ *address //p' /etc/network/interfaces)" dev eth0
/usr/sbin/ip link set eth0 up
"""
# qemu-ga calls it.
SHUTDOWN = """#!/bin/sh
case " $* " in *" -r "*) reboot -f ;; *) poweroff -f ;; esac
"""
BEGINS = "\nn=0\n"
INIT = (
    initramfs.INIT.replace("#!/bin/sh", "#!/bin/busybox sh")
    .replace("mkfifo /pause", "[ -p /pause ] || mkfifo /pause")
    .replace(BEGINS, SYSTEM + initramfs.REAL_AGENT + BEGINS)
)
INITRD = Recipe(
    initramfs.DISK_MODULES,
    ("insmod", "mount", "sh", "sleep", "switch_root"),
    {"/init": EARLY},
)
ROOT = Recipe(
    (*initramfs.MODULES, *initramfs.NETWORK_MODULES, "efivarfs"),
    (
        *initramfs.APPLETS,
        *("base64", "cat", "cp", "grep", "mv", "ping", "printf", "reboot", "rm", "sed"),
        *("sleep", "sync", "tail", "tr"),
    ),
    {
        **initramfs.PLACES,
        "/init": INIT,
        "/sbin/shutdown": SHUTDOWN,
        "/etc/network/interfaces": f"iface eth0 inet static\n  address {ADDRESS}/24\n",
        "/run/.keep": "",
    },
    ("/usr/bin/chattr", "/usr/bin/dash", "/usr/sbin/ip", "/usr/sbin/qemu-ga"),
)
# It has no balloon, so that it survives a migration without KVM: see ``emulator``.
DOMAIN = f"""\
<domain type='qemu'>
  <name>{{name}}</name>
  <uuid>{{uuid}}</uuid>
  <maxMemory slots='2' unit='MiB'>1024</maxMemory>
  <memory unit='MiB'>{MEMORY_MIB}</memory>
  <vcpu current='1'>2</vcpu>
  <os>
    <type arch='x86_64' machine='q35'>hvm</type>
    <loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader>
    <nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'>{{folder}}/{{name}}.fd</nvram>
  </os>
  <features><acpi/><apic/></features>
  <cpu><numa><cell id='0' cpus='0-1' memory='{MEMORY_MIB}' unit='MiB'/></numa></cpu>
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2' cache='none'/>
      <source file='{{folder}}/{{name}}.qcow2'/>
      <target dev='vda' bus='virtio'/>
      <boot order='1'/>
    </disk>
    <controller type='usb' model='none'/>
    <controller type='pci' model='pcie-root'/>
    {"<controller type='pci' model='pcie-root-port'/>" * 5}
    <interface type='bridge'>
      <mac address='52:54:00:00:07:01'/>
      <source bridge='{{bridge}}'/>
      <model type='virtio'/>
      <rom enabled='no'/>
    </interface>
    <serial type='file'><source path='{{serial}}' append='on'/></serial>
    {CHANNEL}
    <tpm model='tpm-crb'>
      <backend type='emulator' version='2.0' persistent_state='yes'/>
    </tpm>
    <memballoon model='none'/>
  </devices>
</domain>
"""

VARIABLE = "/sys/firmware/efi/efivars/Mark-6f1dbd4b-3f0a-4a53-9a0e-766d68610000"
MARK_BYTES = 8
# TPM 2.0 Library, parts 2 and 3: the commands, and an index that the owner may use.
NV_DEFINE, NV_WRITE, NV_READ = 0x12A, 0x137, 0x14E
OWNER, INDEX, SHA256, OWNER_READS_AND_WRITES = 0x40000001, 0x01500000, 0xB, 0x20002
EMPTY_PASSWORD = struct.pack(">IIHBH", 9, 0x40000009, 0, 0, 0)
WITH_SESSIONS = 0x8002


class Marks(NamedTuple):
    """The word that the guest finds in each place; "" for none."""

    disk: str
    variable: str
    tpm: str


def remember(shell: Shell, word: str) -> None:
    """Write a word to the guest's disk, to a UEFI variable and into its TPM."""
    mark = word.ljust(MARK_BYTES)
    # The variable's first four bytes are its attributes: it is kept, and can be read.
    shell(
        f"printf '{mark}' > /mark; sync\n"
        f"[ ! -e {VARIABLE} ] || /usr/bin/chattr -i {VARIABLE}\n"
        f"printf '\\007\\000\\000\\000{mark}' > /run/mark\n"
        f"dd if=/run/mark of={VARIABLE}"
    )
    public = struct.pack(">IHIHH", INDEX, SHA256, OWNER_READS_AND_WRITES, 0, MARK_BYTES)
    _tpm(shell, NV_DEFINE, (OWNER,), _sized(b"") + _sized(public))  # it may exist
    written = _tpm(shell, NV_WRITE, (OWNER, INDEX), _sized(mark.encode()) + b"\0\0")
    assert written, "the TPM refuses the write"


def remembered(shell: Shell) -> Marks:
    """Return what the guest finds of ``remember``."""
    on_disk = shell("[ ! -e /mark ] || cat /mark")
    variable = shell(f"[ ! -e {VARIABLE} ] || tail -c {MARK_BYTES} {VARIABLE}")
    answer = _tpm(shell, NV_READ, (OWNER, INDEX), struct.pack(">HH", MARK_BYTES, 0))
    in_tpm = answer[6 : 6 + MARK_BYTES].decode()
    return Marks(on_disk.strip(), variable.strip(), in_tpm.strip())


def _sized(content: bytes) -> bytes:
    return struct.pack(">H", len(content)) + content


def _tpm(shell: Shell, code: int, handles: tuple[int, ...], parameters: bytes) -> bytes:
    """Send the TPM a command; return its answer without the head, b"" for an error."""
    body = struct.pack(f">{len(handles)}I", *handles) + EMPTY_PASSWORD + parameters
    command = struct.pack(">HII", WITH_SESSIONS, 10 + len(body), code) + body
    said = shell(
        f"echo {base64.b64encode(command).decode()} | base64 -d > /run/command\n"
        "exec 4<>/dev/tpm0; dd if=/run/command >&4; dd bs=4096 count=1 <&4 | base64"
    )
    answer = base64.b64decode(said)
    return answer[10:] if answer[6:10] == bytes(4) else b""


def disk(cache: Path = CACHE) -> Path:
    """Return the guest's raw disk, built when it is missing."""
    recipe = repr((INITRD, ROOT, TABLE, ENTRY)).encode()
    place = cache / f"uefi-{hashlib.sha256(recipe).hexdigest()[:12]}.raw"
    if not place.exists():
        with scratch(cache) as work:
            _build(work).rename(place)
    return place


def _build(work: Path) -> Path:
    packages, image = work / "packages", work / "disk.raw"
    for package in (initramfs.kernel_package(KERNEL), BUSYBOX, "systemd-boot-efi"):
        initramfs.unpack(package, work, packages)
    run(["truncate", f"--size={DISK_MIB}M", str(image)], 20)
    run(["sfdisk", "--quiet", "--no-tell-kernel", str(image)], 60, stdin=TABLE)
    esp = ("-i", f"{image}@@1M")
    run(["mformat", *esp, "-T", str(ESP_MIB * 2048), "::"], 60)
    files = map(str, _boot_files(packages, work / "esp").iterdir())
    run(["mcopy", "-s", *esp, *files, "::"], 60)
    tree, where = _root(packages, work / "root"), f"offset={(1 + ESP_MIB) * 2**20}"
    make = ["mke2fs", "-qFt", "ext4", "-E", where, "-d", str(tree)]
    run([*make, str(image), f"{ROOT_MIB}M"], 120)
    return image


def _boot_files(packages: Path, esp: Path) -> Path:
    for folder in ("EFI/BOOT", "loader/entries"):
        (esp / folder).mkdir(parents=True)
    loader = packages / "usr/lib/systemd/boot/efi/systemd-bootx64.efi"
    shutil.copy(loader, esp / "EFI/BOOT/BOOTX64.EFI")
    shutil.copy(next(packages.glob("boot/vmlinuz-*")), esp / "vmlinuz")
    initrd = initramfs.cpio(initramfs.files(packages, INITRD))
    (esp / "initrd.img").write_bytes(b"".join(initrd))
    (esp / "loader/entries/linux.conf").write_text(ENTRY)
    return esp


def _root(packages: Path, tree: Path) -> Path:
    for name, mode, content in initramfs.files(packages, ROOT):
        path = tree / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if stat.S_ISDIR(mode):
            path.mkdir(exist_ok=True)
        elif stat.S_ISLNK(mode):
            path.symlink_to(content.decode())
        else:
            path.write_bytes(content)
            path.chmod(stat.S_IMODE(mode))
    # busybox's shell would prefer its own ip(8), which knows no lifetimes.
    (tree / "bin/sh").unlink()
    (tree / "bin/sh").symlink_to("/usr/bin/dash")
    return tree
