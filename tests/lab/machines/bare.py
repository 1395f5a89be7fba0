"""Freshly installed user-mode machines, and the administrator's desk.

They have the packages and nothing else: no names, no keys for each other, and host keys
of their own. For speed, alerts and all timers but vmha-recover are masked, logins open
no session, unused units are deleted, libvirtd stays up, and pcs is patient and spares
systemd some work.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab.commands import Result, run
from lab.embedded.plan import BMC_OPERATOR, BMC_PASSWORD
from lab.images.cache import CACHE, scratch
from lab.progress import Progress

from . import disk
from .machine import Machine
from .room import Room, bmc_address, opened

SETUP_S = 3000
SPARE = "192M"
# What a guest says on its serial port goes to a file of the host.
CONSOLE_HOOK = """\
#!/bin/sh
[ "$2" = started ] || exit 0
pty=$(grep -om1 '/dev/pts/[0-9]*' | head -n 1)
[ -n "$pty" ] || exit 0
setsid cat "$pty" </dev/null >>"/mnt/$1.console" 2>/dev/null &
"""
STRIP = r"""
cp -a --sparse=always "$1"/. "$2"
cd "$2"
mkdir root
mount -o loop system.raw root
cd root
rm root/.ssh/id_ed25519* root/.ssh/known_hosts etc/ssh/ssh_host_*
cp etc/hosts ../hosts
echo '127.0.0.1 localhost' >etc/hosts
mkdir -p etc/systemd/system/ssh.service.d etc/libvirt/hooks
printf '[Service]\nExecStartPre=\nExecStartPre=/usr/local/sbin/first-boot\n' \
    >etc/systemd/system/ssh.service.d/first-boot.conf
cat >usr/local/sbin/first-boot <<'END'
#!/bin/sh
[ ! -s /etc/ssh/ssh_host_ed25519_key ] || exit 0
echo "127.0.1.1 $(uname -n)" >>/etc/hosts
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
sync
END
printf %s "$3" >etc/libvirt/hooks/qemu
chmod +x usr/local/sbin/first-boot etc/libvirt/hooks/qemu
for unit in lib/systemd/system/vmha-*.timer lib/systemd/system/vmha-alerts.*; do
    ln -sf /dev/null "etc/systemd/system/${unit##*/}"
done
rm -f etc/systemd/system/vmha-recover.timer
sed -i -E '/_(systemd|motd)/d' etc/pam.d/common-session etc/pam.d/sshd
rm -f etc/init.d/*
echo LIBVIRTD_ARGS= >etc/default/libvirtd
echo PCSD_WORKER_COUNT=1 >>etc/default/pcsd
# pcs lists all units again and again, and each one costs systemd much time here.
(
    cd lib/systemd/system
    rm -rf apt-* *getty* dlm* dpkg-* drbd?*@* e2scrub* fstrim* initrd* *iscsi* tgt* \
        logrotate* lvmlock* multipath* *nfs* *rpc* portmap* runlevel* *crypt* *verity* \
        *integrity* *hibernate* *suspend* *sleep* *quota* *fsck* *pcrphase* *rfkill* \
        system-update* *ask-password* *import* *portable* *locale* *nspawn* *binfmt* \
        *kexec* *utmp* *firstboot* *repart* *sysext* *pstore* sys-* rc* \
        *.wants/*utmp* *.wants/*pcrphase* *.wants/*setup.target *.wants/sys-*
    find ../system-generators -type f ! -name '*fstab*' ! -name '*debug*' -delete
)
# pcs cluster setup gives each request a minute, and has no option for more.
cat >>usr/lib/python3/dist-packages/pcs/settings.py <<'END'
default_request_timeout = 600
systemctl_binary = systemctl_exec = "/usr/local/sbin/quick-systemctl"
END
cat >usr/local/sbin/quick-systemctl <<'END'
#!/bin/sh
case $1 in
list-unit-files) set -- "$@" 'booth*' 'corosync*' 'pacemaker*' 'pcsd*' 'sbd*' ;;
disable) set -- --no-reload "$@" ;;
esac
exec /bin/systemctl "$@"
END
chmod +x usr/local/sbin/quick-systemctl
cd ..
umount root
"""
DESK = """
cd {folder}
mkdir -p desk upper/root/.ssh upper/etc work
cp {disk}/id_ed25519 upper/root/.ssh
cp {disk}/hosts upper/etc
mount -t overlay overlay -o lowerdir=programs,upperdir=upper,workdir=work desk
mount --bind /dev desk/dev
mount -t proc proc desk/proc
umask 077
printf '%s\\n' {controllers} >desk/root/controllers
"""
# The tests' own logins: these machines make their host keys at the first boot.
ANY_HOST_KEY = """\
UserKnownHostsFile /dev/null
StrictHostKeyChecking no
LogLevel ERROR
ServerAliveInterval 20
"""


@contextmanager
def opened_bare(system: Path, progress: Progress) -> Iterator[Room]:
    """An empty room with a desk, whose machines boot from a bare copy of a disk."""
    with scratch(CACHE) as copy:
        words = ["unshare", "-m", "sh", "-euc", STRIP, "sh", str(system), str(copy)]
        run([*words, CONSOLE_HOOK], disk.BUILD_S)
        with opened(copy, progress) as room:
            config = room.folder / "ssh_config"
            config.write_text(ANY_HOST_KEY + config.read_text())
            lines = shlex.join(
                f"{name} {bmc_address(name)} {BMC_OPERATOR} {BMC_PASSWORD}"
                for name in ("node1", "node2")
            )
            room.shell(DESK.format(folder=room.folder, disk=copy, controllers=lines))
            yield room


def at_desk(room: Room, line: str) -> Result:
    """Run a command on the administrator's machine."""
    room.progress.life(f"desk# {line}")
    words = ["chroot", f"{room.folder}/desk", "env", "HOME=/root", "sh", "-c"]
    done = run(room.inside(*words, f"cd; {line}"), SETUP_S, False)
    with (room.folder / "commands.log").open("a") as log:
        log.write(f"desk# {line}\n{done.stdout}{done.stderr}(exit {done.code})\n")
    return done


def greet(room: Room, machine: Machine) -> None:
    """Wait for a new machine, and accept its host key at the desk."""
    machine.wait_booted()
    login = f"ssh -o StrictHostKeyChecking=accept-new root@{machine.name} true"
    done = at_desk(room, f"ssh-keygen -R {machine.name}; {login}")
    assert done.ok, done


def reinstall(room: Room, machine: Machine) -> None:
    """Give a machine that is off a new system and an empty disk, and start it."""
    assert not machine.is_on()
    room.shell(f"""
        cd {machine.folder}/memory
        rm system.cow spare.raw
        truncate -s {SPARE} spare.raw""")
    repair(machine)
    greet(room, machine)


def break_down(machine: Machine) -> None:
    """End a machine for good: its BMC still answers, but cannot switch it on."""
    (machine.folder / "broken").touch()
    machine.cut_power()


def repair(machine: Machine) -> None:
    """Start a machine that has broken down."""
    (machine.folder / "broken").unlink()
    machine.switch_on()
