"""A Debian that boots from its own disk, as a cloud image and as an installer.

No image can be downloaded here, so these are made of Debian's packages. Like Debian's
cloud images they have GRUB, cloud-init and sshd, and no guest agent. cloud-init reads
only a seed, and apt only an archive in the image, which has the agent: neither asks the
network.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING

from lab.commands import run

from . import root
from .cache import CACHE, hold, scratch

if TYPE_CHECKING:
    from pathlib import Path

    from lab.progress import Progress

PACKAGES = (
    *("linux-image-amd64", "initramfs-tools", "busybox", "zstd", "grub-pc"),
    *("systemd-sysv", "udev", "dbus", "ifupdown", "cloud-init", "cloud-guest-utils"),
    *("openssh-server", "sudo", "fdisk", "xorriso"),
)
BUILD_S = 900.0
# The first stage of GRUB expects the second one in the next sector. The root is mounted
# rw at once: on a busy host systemd gives up on its generators after 90 s, and would
# then never remount it.
BUILD = r"""
cd "$2"
mkdir upper work root made
mount -t overlay overlay -o "lowerdir=$1,upperdir=upper,workdir=work" root
mount -t proc proc root/proc
cd root
kernel=$(ls lib/modules) uuid=5b0e1c52-7a55-4f0c-9d57-0d6a1f3c2e11
quick='console=ttyS0 quiet mitigations=off cryptomgr.notests no_timer_check'
echo DefaultTimeoutStartSec=20min >>etc/systemd/system.conf
echo DefaultDeviceTimeoutSec=20min >>etc/systemd/system.conf
echo RESUME=none >etc/initramfs-tools/conf.d/resume
echo MODULES=list >etc/initramfs-tools/conf.d/lab
printf '%s\n' virtio_pci virtio_blk virtio_scsi ahci ata_piix sd_mod sr_mod isofs \
    crc32c_generic ext4 >>etc/initramfs-tools/modules
echo "UUID=$uuid / ext4 defaults 0 0" >etc/fstab
# Given one source alone, cloud-init runs without a seed too. It would then replace the
# host key of a first boot that was too slow for systemd's generators.
echo 'datasource_list: [ NoCloud, ConfigDrive ]' >etc/cloud/cloud.cfg.d/99-lab.cfg
echo 'ssh_genkeytypes: [ ed25519 ]' >>etc/cloud/cloud.cfg.d/99-lab.cfg
echo 'cloud_config_modules: [ runcmd ]' >>etc/cloud/cloud.cfg.d/99-lab.cfg
echo debian >etc/hostname
cat >etc/systemd/system/plain.service <<END
[Unit]
Description=Without a seed: DHCP and a host key, as after an installation
ConditionPathExists=!/run/cloud-init/enabled
Wants=systemd-networkd.service
Before=ssh.service systemd-networkd.service
DefaultDependencies=no
After=systemd-remount-fs.service
[Service]
Type=oneshot
ExecStart=cp /etc/plain.network /etc/systemd/network/
ExecStart=-ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
ExecStart=sync
[Install]
WantedBy=multi-user.target
END
# cloud-init does not flush the host key, and a drill may follow within seconds.
mkdir etc/systemd/system/ssh.service.d
printf '[Service]\nExecStartPre=sync\n' >etc/systemd/system/ssh.service.d/sync.conf
printf '[Match]\nType=ether\n[Network]\nDHCP=ipv4\n[DHCPv4]\nClientIdentifier=mac\n' \
    >etc/plain.network
apt-config dump --format '%F "%v";%n' Acquire >etc/apt/apt.conf.d/00machine
cp /etc/resolv.conf /etc/hosts etc/
chroot . sh -euc '
    apt="apt-get -qq -o APT::Sandbox::User=root --no-install-recommends"
    $apt update; $apt install --download-only qemu-guest-agent
    mkdir /archive; cd /archive; mv /var/cache/apt/archives/*.deb .
    for deb in *.deb; do
        name=${deb%%_*}.deb; mv $deb $name; dpkg-deb -f $name
        echo "Filename: ./$name"; echo "Size: $(stat -c %s $name)"
        echo "SHA256: $(sha256sum <$name | cut -c-64)"; echo
    done >Packages
    $apt clean'
rm -r etc/resolv.conf etc/apt/apt.conf.d/00machine var/lib/apt/lists/*
echo 127.0.0.1 localhost >etc/hosts
echo 'deb [trusted=yes] file:/archive ./' >etc/apt/sources.list
echo 'apt: {preserve_sources_list: true}' >>etc/cloud/cloud.cfg.d/99-lab.cfg
rm -f etc/ssh/ssh_host_* usr/sbin/policy-rc.d var/lib/dbus/machine-id
rm -rf usr/share/doc usr/share/locale usr/share/man
(cd lib/modules/$kernel/kernel; rm -rf sound drivers/gpu drivers/media \
    drivers/net/wireless drivers/infiniband drivers/staging drivers/iio)
mkdir -p boot/grub
cat >boot/grub/grub.cfg <<END
set timeout=0
menuentry Debian {
    linux /boot/vmlinuz-$kernel root=UUID=$uuid rw $quick
    initrd /boot/initrd.img-$kernel
}
END
chroot . sh -euc "
    depmod $kernel; update-initramfs -u
    systemctl -q enable plain
    systemctl -q mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap \
        systemd-networkd-wait-online ldconfig systemd-journal-catalog-update
    cp -r /usr/lib/grub/i386-pc /boot/grub/
    grub-mkimage -O i386-pc -o /boot/grub/i386-pc/core.img -p '(,msdos1)/boot/grub' \
        biosdisk part_msdos ext2 normal linux"
umount proc
cd ..
truncate -s 1G raw
mkfs.ext4 -q -U $uuid -E offset=1048576 -d root raw 1023M
dd if=root/boot/grub/i386-pc/boot.img of=raw bs=440 count=1 conv=notrunc
dd if=root/boot/grub/i386-pc/core.img of=raw bs=512 seek=1 conv=notrunc
touch root/raw; mount --bind raw root/raw
echo '2048,,83,*' | chroot root sfdisk -q --wipe never --wipe-partitions never /raw
qemu-img convert -f raw -O qcow2 raw made/debian.qcow2

mkdir -p root/iso/boot/grub
cp --sparse=always raw root/iso/disk
cat >root/install <<END
#!/bin/sh -e
export PATH=/sbin:/usr/sbin:/bin:/usr/bin
mkdir -p /cd /dev /proc /sys
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
modprobe -a virtio_pci virtio_blk ahci sr_mod isofs
until mount -r -t iso9660 /dev/sr0 /cd; do sleep 1; done
dd if=cd/disk of=/dev/vda bs=4M
sync; echo installed; reboot -f
END
printf '%s\n' "linux /vmlinuz $quick rdinit=/install" \
    'initrd /install.cpio /initrd' boot >root/iso/boot/grub/grub.cfg
chroot root sh -euc "
    chmod +x install; echo install | cpio -o -H newc >iso/install.cpio
    cp boot/vmlinuz-$kernel iso/vmlinuz; cp boot/initrd.img-$kernel iso/initrd
    grub-mkimage -O i386-pc-eltorito -o iso/grub -p /boot/grub \
        biosdisk iso9660 normal linux
    xorriso -as mkisofs -quiet -R -V installer -b grub -no-emul-boot \
        -boot-load-size 4 -boot-info-table -o installer.iso iso"
cp --sparse=always root/installer.iso made/
"""


def image(progress: Progress) -> Path:
    """A qcow2 image of 1 GiB for a BIOS. Without a seed it uses DHCP, and runs sshd."""
    return _built(progress) / "debian.qcow2"


def installer(progress: Progress) -> Path:
    """An ISO that writes that image to the first virtio disk, and reboots."""
    return _built(progress) / "installer.iso"


def _built(progress: Progress) -> Path:
    base = root.base("bookworm", progress, wanted=PACKAGES)
    recipe = hashlib.sha256(f"{base.name}{BUILD}".encode()).hexdigest()
    place = CACHE / f"debian-{recipe[:12]}"
    with hold(CACHE / ".debian.lock", 2 * BUILD_S, progress.life):
        if not place.exists():
            with progress.step("making a Debian image"), scratch(CACHE) as work:
                script = ["sh", "-euc", BUILD, "sh", str(base), str(work)]
                run([*root.ALONE, *script], BUILD_S)
                (work / "made").rename(place)
    return place
