"""Building the guest: Debian's cloud kernel and a small initramfs around busybox.

Called by guest.py. Downloads with apt-get as the machine is configured, unpacks in a
temporary directory, writes the cpio archive itself, and renames the finished pair into
the cache; a broken build leaves nothing behind. Installs nothing.
"""

from __future__ import annotations

import hashlib
import lzma
import os
import re
import stat
import struct
import subprocess
from dataclasses import dataclass, replace
from pathlib import Path
from subprocess import PIPE
from typing import TYPE_CHECKING

from lab.commands import run
from lab.errors import CannotHost, CommandFailed

from .cache import scratch

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Mapping

KERNEL = "linux-image-cloud-amd64"
BUSYBOX = "busybox-static"
LZ4_LEGACY = b"\x02\x21\x4c\x18"
# Loaded in this order when the kernel has them as modules.
MODULES = ("evdev", "button")
APPLETS = ("acpid", "dd", "insmod", "mkdir", "mkfifo", "mount", "poweroff", "sh")

# `read -t` on a FIFO that nobody writes is a pause without a process: ten ticks a
# second stay cheap under emulation. The kernel's own boot id is random from the first
# instant; /dev/urandom would cost a fresh guest a second.
# What is written over and over for vmha.dirty must not be zeros: QEMU sends those for
# next to nothing.
INIT = r"""#!/bin/sh
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t devtmpfs dev /dev
read -r arguments < /proc/cmdline
for module in /modules/*.ko; do insmod "$module"; done
case " $arguments " in
*" vmha.deaf "*) ;;
*) acpid -c /etc/acpi -l /dev/null -p /dev/null ;;
esac
read -r boot < /proc/sys/kernel/random/boot_id
boot=${boot%%-*}${boot##*-}
mkfifo /pause
exec 3<>/pause
for word in $arguments; do
    case $word in vmha.dirty=*)
        mount -t tmpfs -o size=90% dirty /mnt
        mib=0
        while [ $mib -lt "${word#*=}" ]; do
            dd if=/bin/busybox of=/mnt/from bs=1M count=1 seek=$mib 2>/dev/null
            mib=$((mib + 1))
        done
        while :; do
            dd if=/mnt/from of=/mnt/to bs=1M conv=notrunc 2>/dev/null
            read -r -t 0.2 nothing <&3
        done &
        ;;
    esac
done
n=0
while :; do
    n=$((n + 1))
    echo "tick $boot $n $n"
    read -r -t 0.1 nothing <&3
done
"""
# Of a guest with a disk: it counts there, five times a second.
DISK_MODULES = (
    "virtio_ring",
    "virtio",
    "virtio_pci_legacy_dev",
    "virtio_pci_modern_dev",
    "virtio_pci",
    "virtio_blk",
    "virtio_console",
)
# The same number in two places, one after the other: a disk of one moment has the same
# in both, or one more in the first. A new boot goes on with what the disk has, and says
# so: "disk N".
WRITES = r"""
dd if=/dev/vda of=/count bs=512 count=1 2>/dev/null
read -r word m rest < /count
[ "$word" = count ] || m=0
echo "disk $m"
while :; do
    until [ ! -e /frozen ]; do read -r -t 0.1 nothing <&3; done
    m=$((m + 1))
    echo "count $m ." > /count
    for place in 0 1024; do
        dd if=/count of=/dev/vda bs=512 seek=$place conv=notrunc,fsync 2>/dev/null
    done
    read -r -t 0.2 nothing <&3
done &
"""
# Its agent, where libvirt gives it a channel, can do no more than freeze the counting.
# With the kernel argument freeze_s=SECONDS it answers nothing for so long in a freeze.
AGENT = r"""
for word in 1 2 3 4 5 6 7 8 9; do
    [ -e /dev/vport0p1 ] || [ -e /dev/vport1p1 ] || read -r -t 0.1 nothing <&3
done
for port in /dev/vport[01]p1; do
    [ -e "$port" ] || continue
    exec 5<>"$port"
    while :; do
        read -r line <&5 || { read -r -t 0.2 nothing <&3; continue; }
        id=${line##*'"id":'}
        case $line in
        *guest-sync*) printf '{"return":%s}\n' "${id%%'}'*}" >&5 ;;
        *freeze-freeze*)
            : > /frozen
            dd if=/dev/vda of=/at bs=512 count=1 2>/dev/null
            read -r word at rest < /at
            [ "$word" = count ] || at=0
            echo "frozen at $at"
            [ -z "$freeze_s" ] || read -r -t "$freeze_s" nothing <&3
            echo '{"return":1}' >&5 ;;
        *freeze-thaw*) rm -f /frozen; echo thawed; echo '{"return":1}' >&5 ;;
        *) echo '{"return":{}}' >&5 ;;
        esac
    done &
done
"""
# Of a guest with a network card: it talks to a neighbour, and says when that answers.
NETWORK_MODULES = ("failover", "net_failover", "virtio_net")
TALKS = r"""
ip address add {own}/24 dev eth0
ip link set eth0 up
while :; do
    ping -c 1 -W 1 {neighbour} >/dev/null 2>&1 && echo "neighbour"
    read -r -t 0.2 nothing <&3
done &
"""
REAL_AGENT = r"""
mkdir -p /run
(
    until set -- /dev/vport*p1; [ -e "$1" ]; do sleep 0.1; done
    exec /usr/sbin/qemu-ga -m virtio-serial -p "$1" -t /run -f /run/agent
) &
"""
# Of a guest with an administrator: its address is in a file that is kept on its disk,
# as that of a distribution, and the real agent changes it. busybox's shell would prefer
# its own ip(8), which knows no lifetimes.
ADMINISTERED = r"""
rm /bin/sh
cp /usr/bin/dash /bin/sh
mkdir /etc/network /run
file=/etc/network/interfaces
dd if=/dev/vda bs=4096 skip=1 count=1 2>/dev/null | tr -d '\0' > $file
[ -s $file ] || printf 'iface eth0 inet static\n  address %s\n' {own}/24 > $file
ip address add "$(sed -n 's/^ *address //p' $file)" dev eth0
ip link set eth0 up
for port in /dev/vport[01]p1; do
    [ ! -e "$port" ] || qemu-ga -m virtio-serial -p "$port" -t /run -f /run/agent &
done
while :; do
    dd if=$file of=/dev/vda bs=4096 seek=1 conv=notrunc,sync,fsync 2>/dev/null
    read -r -t 0.5 nothing <&3
done &
"""
# Linux reports a sixteenth of its free memory each two seconds (mm/page_reporting.c).
FREES = r"""
mount -t tmpfs -o size=90% used /mnt
dd if=/dev/urandom of=/noise bs=1M count=1 2>/dev/null
noise() { while cat /noise /noise /noise /noise; do :; done; } 2>/dev/null
noise | dd of=/mnt/freed bs=1M count="$freed_mib" iflag=fullblock 2>/dev/null
noise > /mnt/kept
rm /mnt/freed
read -r -t 40 nothing <&3
"""
POWER_BUTTON = r"""#!/bin/sh
echo power button
read -r arguments < /proc/cmdline
for word in $arguments; do
    case $word in vmha.slow=*) read -r -t "${word#*=}" nothing <>/pause ;; esac
done
poweroff -f
"""
PLACES = {
    "/init": INIT,
    "/etc/acpi/PWRF/00000080": POWER_BUTTON,
}


@dataclass(frozen=True)
class Recipe:
    """What goes into an initramfs: kernel modules, busybox's applets, files.

    ``copies`` are files of this machine; a program brings its libraries along.
    """

    modules: tuple[str, ...]
    applets: tuple[str, ...]
    places: Mapping[str, str]
    copies: tuple[str, ...] = ()
    kernel: str = KERNEL


def writing() -> Recipe:
    """The same guest, which writes to its disk."""
    begins = "\nn=0\n"
    init = INIT.replace(begins, WRITES + AGENT + begins)
    modules = (*MODULES, *DISK_MODULES)
    return Recipe(modules, (*APPLETS, "rm"), {**PLACES, "/init": init})


def confirming() -> Recipe:
    """The guest that writes, and says "confirmed N" when its disk has confirmed N."""
    recipe, written = writing(), "conv=notrunc,fsync 2>/dev/null\n    done\n"
    said = 'conv=notrunc,fsync 2>/dev/null || exit\n    done\n    echo "confirmed $m"\n'
    init = recipe.places["/init"].replace(written, said)
    return replace(recipe, places={**recipe.places, "/init": init})


def talking(own: str, neighbour: str) -> Recipe:
    """The guest that writes to its disk, with an address, which talks to another."""
    begins, words = "\nn=0\n", TALKS.format(own=own, neighbour=neighbour)
    recipe = writing()
    init = recipe.places["/init"].replace(begins, words + begins)
    return replace(
        recipe,
        modules=(*recipe.modules, *NETWORK_MODULES),
        applets=(*recipe.applets, "ip", "ping"),
        places={**recipe.places, "/init": init},
    )


def answering() -> Recipe:
    """The guest that answers pings; its kernel argument is ``address=ADDRESS/BITS``."""
    begins = "\nn=0\n"
    words = '\nip address add "$address" dev eth0\nip link set eth0 up'
    init = INIT.replace(begins, words + begins)
    modules = (*MODULES, *DISK_MODULES, *NETWORK_MODULES)
    return Recipe(modules, (*APPLETS, "ip"), {**PLACES, "/init": init})


def ballooned() -> Recipe:
    """The guest with the balloon's driver and the real agent, which runs commands."""
    begins = "\nn=0\n"
    return Recipe(
        (*MODULES, *DISK_MODULES, "virtio_balloon"),
        (*APPLETS, "sleep"),
        {**PLACES, "/init": INIT.replace(begins, REAL_AGENT + begins)},
        copies=("/usr/sbin/qemu-ga",),
    )


def half_freed() -> Recipe:
    """The guest that fills its memory, frees ``freed_mib`` of it, and then counts."""
    begins = "\nn=0\n"
    return Recipe(
        (*MODULES, *DISK_MODULES, "virtio_balloon"),
        (*APPLETS, "cat", "rm"),
        {**PLACES, "/init": INIT.replace(begins, FREES + begins)},
    )


def administered(own: str) -> Recipe:
    """The guest with an address that the agent of a distribution can change."""
    begins, words = "\nn=0\n", ADMINISTERED.replace("{own}", own)
    applets = ("cp", "grep", "mv", "ping", "printf", "rm", "sed", "sleep", "tr")
    return Recipe(
        (*MODULES, *DISK_MODULES, *NETWORK_MODULES),
        (*APPLETS, *applets),
        {**PLACES, "/init": INIT.replace(begins, words + begins)},
        copies=("/usr/bin/dash", "/usr/sbin/ip", "/usr/sbin/qemu-ga"),
    )


def cached(cache: Path, of: Recipe | None = None) -> Path:
    """The directory with ``vmlinuz`` and ``initrd.img``, built when it is missing."""
    what = of or Recipe(MODULES, APPLETS, PLACES)
    recipe = repr((what, BUSYBOX, "unpacked"))
    place = cache / f"guest-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}"
    if not (place / "initrd.img").exists():
        with scratch(cache) as work:
            finished = _build(work, what)
            try:
                finished.rename(place)
            except OSError:
                # Another run was faster; its files are as good.
                if not (place / "initrd.img").exists():
                    raise
    return place


def _build(work: Path, what: Recipe) -> Path:
    finished = work / "finished"
    finished.mkdir(mode=0o755)
    root = work / "root"
    for package in (kernel_package(what.kernel), BUSYBOX, "lz4"):
        unpack(package, work, root)
    kernel = next(root.glob("boot/vmlinuz-*"), None)
    if kernel is None:
        raise CannotHost(f"{what.kernel} of this machine's archive holds no kernel")
    unpacked = _unpacked(kernel.read_bytes(), root / "usr/bin/lz4")
    (finished / "vmlinuz").write_bytes(unpacked)
    (finished / "initrd.img").write_bytes(b"".join(cpio(files(root, what))))
    for file in finished.iterdir():
        file.chmod(0o644)
    return finished


def _unpacked(kernel: bytes, lz4: Path) -> bytes:
    """Return the kernel as QEMU starts it by PVH, or as it is if it is not packed so.

    A guest that unpacks its own kernel needs a sixth of its start for that. Where the
    packed part is: the kernel's Documentation/arch/x86/boot.rst, payload_offset.
    """
    sectors = kernel[0x1F1] + 1
    offset, length = struct.unpack_from("<II", kernel, 0x248)
    begins = sectors * 512 + offset
    packed = kernel[begins : begins + length - 4]  # its last word is the size unpacked
    if not packed.startswith(LZ4_LEGACY):
        return kernel
    argv = [str(lz4), "-dc"]
    return subprocess.run(
        argv, input=packed, stdout=PIPE, check=True, timeout=60
    ).stdout


def kernel_package(kernel: str) -> str:
    """The package with the kernel itself, which the meta package depends on."""
    wanted = re.compile(r"Depends:\s*(linux-image-\d\S*-amd64)")
    for _ in range(2):
        said = run(["apt-cache", "depends", kernel], 60, check=False).stdout
        found = wanted.search(said)
        if found:
            return found[1]
        run(["apt-get", "update", "-q"], 300)
    raise CannotHost(f"{kernel} is not in this machine's package archive")


def unpack(package: str, work: Path, root: Path) -> None:
    """Download a Debian package to ``work`` and put its files below ``root``."""
    downloads = work / package
    downloads.mkdir()
    # apt-get download writes to its working directory, so a shell has to go there.
    fetch = 'cd "$1" && exec apt-get -q -o APT::Sandbox::User=root download "$2"'
    argv = ["sh", "-c", fetch, "sh", str(downloads), package]
    try:
        run(argv, 300)
    except CommandFailed:
        run(["apt-get", "update", "-q"], 300)
        run(argv, 300)
    run(["dpkg-deb", "-x", str(next(downloads.glob("*.deb"))), str(root)], 120)


def files(root: Path, what: Recipe) -> Iterator[tuple[str, int, bytes]]:
    """Everything in the initramfs: path, mode, content (a link: its target)."""
    for directory in ("bin", "dev", "mnt", "proc", "sys", "modules"):
        yield directory, stat.S_IFDIR | 0o755, b""
    for directory in ("etc", "etc/acpi", "etc/acpi/PWRF"):
        yield directory, stat.S_IFDIR | 0o755, b""
    places = (root / "bin/busybox", root / "usr/bin/busybox")
    busybox = next(place for place in places if place.exists())
    yield "bin/busybox", stat.S_IFREG | 0o755, busybox.read_bytes()
    for applet in what.applets:
        yield f"bin/{applet}", stat.S_IFLNK | 0o777, b"busybox"
    for number, name in enumerate(what.modules):
        for found in root.glob(f"**/kernel/**/{name}.ko*"):
            place = f"modules/{number:02}-{name}.ko"
            yield place, stat.S_IFREG | 0o644, _plain(found)
    for place, text in what.places.items():
        yield place[1:], stat.S_IFREG | 0o755, text.encode()
    yield from _copied(what.copies)


def _copied(paths: Iterable[str]) -> Iterator[tuple[str, int, bytes]]:
    """Files of this machine and the libraries that they need, with their folders."""
    found = {name for path in paths for name in (path, *_libraries(path))}
    folders = {str(one) for name in found for one in Path(name).parents}
    for folder in sorted(folders - {"/", "/bin", "/etc"}):
        yield folder[1:], stat.S_IFDIR | 0o755, b""
    for name in sorted(found):
        yield name[1:], stat.S_IFREG | 0o755, Path(name).read_bytes()


def _libraries(path: str) -> list[str]:
    said = run(["ldd", path], 20, check=False).stdout
    return [word for word in said.split() if word.startswith("/")]


def _plain(module: Path) -> bytes:
    content = module.read_bytes()
    return lzma.decompress(content) if module.suffix == ".xz" else content


def cpio(entries: Iterable[tuple[str, int, bytes]]) -> Iterator[bytes]:
    """A newc archive (kernel: Documentation/driver-api/early-userspace)."""
    number = 0
    for number, (name, mode, content) in enumerate(entries, 1):
        yield from _entry(number, name, mode, content)
    yield from _entry(number + 1, "TRAILER!!!", 0, b"")


def _entry(number: int, name: str, mode: int, content: bytes) -> Iterator[bytes]:
    path = os.fsencode(name) + b"\0"
    fields = (number, mode, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(path), 0)
    header = b"070701" + b"".join(b"%08X" % field for field in fields)
    yield _padded(header + path)
    yield _padded(content)


def _padded(content: bytes) -> bytes:
    return content + b"\0" * (-len(content) % 4)
