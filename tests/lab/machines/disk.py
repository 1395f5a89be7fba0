"""The machines' system disk: Debian as it installs itself, with vmha's packages.

The root and the layer with the packages come from ``images.root``. This module adds
names, addresses and SSH keys, and makes an ext4 image of it. libvirt's
configuration and AppArmor's profiles stay as they are packaged.
"""

from __future__ import annotations

import hashlib
import os
from pathlib import Path
from typing import TYPE_CHECKING

from lab.commands import run
from lab.images import root
from lab.images.cache import CACHE, hold, remove_tree, scratch

if TYPE_CHECKING:
    from collections.abc import Sequence

    from lab.progress import Progress

SUITE = "bookworm"
PACKAGES = (
    # the machine
    *("apparmor", "dbus", "iproute2", "kmod", "linux-image-amd64", "openssh-server"),
    *("procps", "psmisc", "systemd-sysv", "tiny-initramfs", "udev"),
    # the cluster and the hypervisors
    *("corosync", "pacemaker", "pacemaker-cli-utils", "pcs", "resource-agents", "sbd"),
    *("libvirt-clients", "libvirt-daemon-system", "qemu-system-x86", "qemu-utils"),
    *("libvirt-daemon-driver-xen", "xen-system-amd64"),
    # what vmha's packages depend on
    *("python3-jsonschema", "python3-libvirt", "python3-lxml", "python3-pyghmi"),
    *("python3-libnbd", "python3-rich", "python3-yaml"),
    # the recipes of docs/reference/storage-recipes.md, and their servers
    *("dlm-controld", "drbd-utils", "gfs2-utils", "lvm2", "lvm2-lockd"),
    *("multipath-tools", "nfs-common", "nfs-kernel-server", "open-iscsi", "tgt"),
)
# Debian 13's user-mode kernel starts a process in less than half the time of 12's.
KERNEL_SUITE = "trixie"
# What vmha setup would install on machines with that kernel: a room has no archive.
USER_MODE = [
    *("bridge-utils", "corosync-qdevice", "corosync-qnetd"),
    *("ipmitool", "iputils-ping", "nftables", "ovmf", "systemd-timesyncd", "xorriso"),
    *("ceph-common", "qemu-block-extra", "swtpm", "swtpm-tools"),
]
# One disk serves as every kind of machine: a test starts what its machine is for.
STARTED_BY_TESTS = (
    *("corosync", "pacemaker", "pcsd", "pcsd-ruby", "sbd", "dlm", "lvmlockd"),
    *("lvmlocks", "multipathd", "nfs-server", "nfs-blkmap", "open-iscsi", "tgt"),
    *("corosync-qdevice", "corosync-qnetd", "ipmievd", "systemd-timesyncd"),
    *("firewalld", "NetworkManager"),
)
# libvirt-guests: as docs/tutorial/by-hand.md says. The others only take processor time.
MASKED = (
    *("libvirt-guests", "xendomains", "getty.target", "apt-daily.timer"),
    *("apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_reap"),
    *("e2scrub_all.timer", "fstrim.timer", "logrotate.timer", "modprobe@drm.service"),
)
NUMBERS = {"node1": 1, "node2": 2, "node3": 3, "nas": 50}  # as in the documentation
NETWORK = "192.0.2"
BUILD_S = 600.0
KEPT = 3
BUILD = r"""
cd "$3"
mkdir upper work root disk
mount -t overlay overlay -o "lowerdir=$3/own:$2:$1,upperdir=upper,workdir=work" root
mount -t proc proc root/proc
kernel=$(ls root/lib/modules)
chroot root sh -euc "
    systemctl -q enable systemd-networkd
    for unit in $4; do systemctl -q disable \$unit 2>/dev/null || :; done
    systemctl -q mask $5
    mktirfs -o /boot/initrd -m no -M no \
        --include-modules=virtio_pci,virtio_blk,crc32c_generic,ext4 $kernel"
cd root
rm -f etc/ssh/ssh_host_* etc/hostname usr/sbin/policy-rc.d var/lib/dbus/machine-id
rm -f etc/iscsi/initiatorname.iscsi
# The same profiles, compiled in half the time: that is most of a guest's start here.
echo Optimize=no-expr-simplify >>etc/apparmor/parser.conf
mkdir -p -m 700 root/.ssh
ssh-keygen -q -t ed25519 -N '' -C lab -f etc/ssh/ssh_host_ed25519_key
ssh-keygen -q -t ed25519 -N '' -C lab -f root/.ssh/id_ed25519
cp root/.ssh/id_ed25519.pub root/.ssh/authorized_keys
echo "* $(cat etc/ssh/ssh_host_ed25519_key.pub)" >root/.ssh/known_hosts
cp root/.ssh/id_ed25519 root/.ssh/known_hosts boot/initrd ../disk
cp "boot/vmlinuz-$kernel" ../disk/vmlinuz
zcat boot/xen-*-amd64.gz >../disk/xen
if [ "$6" ]; then
    ln -s "$6" ../disk/user-mode
    own=$(ls "$6/usr/lib/uml/modules")
    cp -a "$6/usr/lib/uml/modules/$own" usr/lib/modules
    chroot . depmod "$own"
    echo 'none /mnt hostfs nofail 0 0' >>etc/fstab
fi
cd ..
umount root/proc
mkfs.ext4 -q -d root disk/system.raw 12G
"""


def address(name: str) -> str:
    """A machine's address."""
    return f"{NETWORK}.{NUMBERS[name]}"


def mac(name: str) -> str:
    """The hardware address by which a machine knows its own network settings."""
    return f"52:54:00:aa:00:{NUMBERS[name]:02}"


def cached(
    debs: Sequence[Path],
    progress: Progress,
    is_user_mode: bool,
    suite: str = SUITE,
    more: Sequence[str] = (),
) -> Path:
    """The folder with system.raw, the kernels, initrd, id_ed25519 and known_hosts."""
    base = [root.base(suite, progress, wanted=PACKAGES)]
    kernel = ""
    if is_user_mode:
        kernel = str(root.base(KERNEL_SUITE, progress, wanted=["user-mode-linux"]))
        base.insert(
            0, root.extra_layer("tools", [*USER_MODE, *more], base[0], progress)
        )
    elif more:
        base.insert(0, root.extra_layer("tools", list(more), base[0], progress))
    layer = root.layer(base, debs, progress)
    recipe = layer.name.encode() + Path(__file__).read_bytes()
    place = CACHE / f"machine-{hashlib.sha256(recipe).hexdigest()[:12]}"
    with hold(CACHE / ".machines.lock", 2 * BUILD_S, progress.life):
        if not place.exists():
            _forget_old_disks()
            with progress.step("making the machines' disk"), scratch(CACHE) as work:
                _build(base, layer, work, kernel)
                (work / "disk").rename(place)
        os.utime(place)
    return place


def _build(base: Sequence[Path], layer: Path, work: Path, kernel: str) -> None:
    for path, text in _files().items():
        file = work / "own" / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    units = (" ".join(STARTED_BY_TESTS), " ".join(MASKED))
    places = (":".join(map(str, base)), str(layer), str(work))
    run([*root.ALONE, "sh", "-euc", BUILD, "sh", *places, *units, kernel], BUILD_S)


def _files() -> dict[str, str]:
    hosts = "".join(f"{address(name)} {name}\n" for name in NUMBERS)
    files = {"etc/hosts": f"127.0.0.1 localhost\n{hosts}"}
    for name in NUMBERS:
        files[f"etc/systemd/network/{name}.network"] = (
            f"[Match]\nMACAddress={mac(name)}\n"
            f"[Network]\nAddress={address(name)}/24\nLinkLocalAddressing=no\n"
        )
    return files


def _forget_old_disks() -> None:
    """Each takes two gigabytes, and every change of vmha makes a new one."""
    newest_first = sorted(CACHE.glob("machine-*"), key=os.path.getmtime, reverse=True)
    for old in newest_first[KEPT:]:
        remove_tree(old)
