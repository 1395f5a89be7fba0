"""Processes that look like a guest and are not libvirt's, and guests that hardly do.

Anybody may start the first kind on a node; it must not make a stop fail, because the
node would be fenced. A guest of the second kind must be seen without libvirt.
"""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Callable

import pytest
from lab.hosts import guests
from lab.hosts.host import Host
from lab.images.guest import Guest
from lab.stock import USER
from lab.waiting import until

Fresh = Callable[..., Guest]
CGROUPS = Path("/sys/fs/cgroup")
HIERARCHY = CGROUPS / "systemd" if (CGROUPS / "systemd").exists() else CGROUPS
WWW_DATA, MAPPED, OWN_USER = 33, 100000, 4711
PERSON = 65534  # libvirt wants one that the host knows
# Joins a control group, becomes a user and takes a name. Half dead: its first thread
# ends, and with it its arguments, while another one waits for the test.
PRETENDER = """\
import ctypes, os, platform, sys, threading
name, group, uid, half = sys.argv[1:5]
if group:
    with open(group + "/cgroup.procs", "w") as file:
        file.write("0")
os.setgroups([])
os.setgid(int(uid))
os.setuid(int(uid))
libc = ctypes.CDLL(None)
libc.prctl(15, name.encode(), 0, 0, 0)
def wait():
    os.read(0, 1)
    os._exit(0)
thread = threading.Thread(target=wait)
thread.start()
print("ready", flush=True)
if half == "half":
    libc.syscall({"x86_64": 60}.get(platform.machine(), 93), 0)
thread.join()
"""


class Pretenders:
    """Processes on a host that look like QEMU; they end with the test."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.children: list[subprocess.Popen[bytes]] = []

    def add(
        self,
        uid: int,
        group: str = "",
        claim: str = "",
        apart: tuple[str, ...] = (),
    ) -> None:
        """Start one: half dead, or with the arguments of a ``claim`` to a UUID."""
        code = ("/usr/bin/python3", "-I", "-c", PRETENDER)
        words = ("qemu-system-x", group, str(uid), "" if claim else "half")
        claims = (
            ("-no-user-config", "-name", "guest=x", "-uuid", claim) if claim else ()
        )
        child = subprocess.Popen(
            self.host.inside([*apart, *code, *words, *claims]),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )
        self.children.append(child)
        assert child.stdout is not None
        assert child.stdout.readline() == b"ready\n"

    def end(self) -> None:
        """End them all."""
        for child in self.children:
            child.communicate(timeout=10)


@pytest.fixture
def pretenders(alpha: Host) -> Iterator[Pretenders]:
    made = Pretenders(alpha)
    yield made
    made.end()


@pytest.fixture
def service() -> Iterator[str]:
    """The control group of a service that is not libvirt's."""
    group = HIERARCHY / "system.slice/vmha-test.service"
    group.mkdir(parents=True, exist_ok=True)
    yield str(group)
    until(5, lambda: not (group / "cgroup.procs").read_text(), f"{group} is in use")
    group.rmdir()


def test_what_another_service_or_a_container_runs_fails_no_stop(
    alpha: Host, agent: Path, fresh: Fresh, service: str, pretenders: Pretenders
) -> None:
    guest = fresh()
    resource = guests.resource(agent, guest)
    pretenders.add(WWW_DATA, service)
    pretenders.add(WWW_DATA, service, claim=guest.uuid)
    pretenders.add(MAPPED, apart=("unshare", "--pid", "--fork", "--kill-child"))
    pretenders.add(0, apart=("unshare", "--pid", "--fork", "--kill-child"))

    assert resource.call(alpha, "monitor").code == 7
    assert resource.call(alpha, "stop").code == 0
    assert all(child.poll() is None for child in pretenders.children), "one was ended"


def test_a_half_dead_process_that_may_be_libvirts_is_no_proof_of_absence(
    alpha: Host, agent: Path, fresh: Fresh, pretenders: Pretenders
) -> None:
    """Nothing tells whose it is: a guest may have any user, and this host no groups."""
    resource = guests.resource(agent, fresh())
    pretenders.add(OWN_USER)
    assert resource.call(alpha, "monitor").code == 1
    assert resource.call(alpha, "stop", timeout_s=8).code == 1


def test_a_guest_with_a_user_of_its_own_is_seen_and_stopped_without_libvirt(
    alpha: Host, agent: Path, fresh: Fresh
) -> None:
    guest = fresh()
    label = (  # only this group may enter the packaged /var/lib/libvirt/qemu
        "<seclabel type='static' model='dac' relabel='no'>"
        f"<label>+{OWN_USER}:{USER}</label></seclabel></domain>"
    )
    guests.put_config(alpha, guest, guest.xml().replace("</domain>", label))
    resource = guests.resource(agent, guest, force_stop="yes")
    assert resource.call(alpha, "start").code == 0
    emulator = alpha.emulators(guest.uuid)[0]
    status = Path(f"/proc/{emulator}/status").read_text()
    assert f"Uid:\t{OWN_USER}" in status
    alpha.path(f"/run/vmha/guests/{guest.name}.guest").unlink()
    alpha.signal_libvirtd(signal.SIGKILL)

    assert resource.call(alpha, "monitor").code == 0
    assert resource.call(alpha, "stop", timeout_s=10).code == 0
    assert alpha.emulators(guest.uuid) == []


def test_a_persons_own_session_guest_is_never_touched(
    alpha: Host, agent: Path, fresh: Fresh
) -> None:
    """It may even have the name and the UUID of the cluster's guest."""
    guest = fresh()
    home = f"/run/home-{guest.name}"
    alpha.run("install", "-d", "-o", str(PERSON), "-g", str(PERSON), home)
    person = ("setpriv", f"--reuid={PERSON}", f"--regid={PERSON}", "--clear-groups")
    places = ("env", f"HOME={home}", f"XDG_RUNTIME_DIR={home}")
    xml = guest.xml().replace(guest.serial, f"{home}/serial.log")
    alpha.path(f"{home}/guest.xml").write_text(xml)
    virsh = (*person, *places, "virsh", "-q", "-c", "qemu:///session")
    alpha.run(*virsh, "create", f"{home}/guest.xml")
    emulator = alpha.emulators(guest.uuid)
    assert emulator
    resource = guests.resource(agent, guest, force_stop="yes")

    assert resource.call(alpha, "monitor").code == 7
    assert resource.call(alpha, "stop").code == 0

    assert alpha.emulators(guest.uuid) == emulator
    alpha.run(*virsh, "destroy", guest.name)
    own = [pid for pid in alpha.pids("/usr/sbin/libvirtd") if _uid(pid) == PERSON]
    assert own, "the person's own libvirtd"
    for pid in own:
        os.kill(pid, signal.SIGTERM)
    until(10, lambda: len(alpha.pids("/usr/sbin/libvirtd")) == 1, "it stays")


def _uid(pid: int) -> int:
    fields = Path(f"/proc/{pid}/status").read_text().splitlines()
    return int(next(line.split()[1] for line in fields if line.startswith("Uid:")))
