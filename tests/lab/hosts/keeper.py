"""PID 1 of a host; run as a program by ``host``, inside fresh namespaces.

``keeper.py NAME FOLDER CACHE`` covers what two hosts must not share, says "ready" and
reaps orphans (libvirt waits for ever on a QEMU zombie). It ends when its standard input
closes, which is when the test run ends, however that ends; everything in the host dies
with it.
"""

from __future__ import annotations

import os
import random
import select
import signal
import socket
import subprocess
import sys

COVERED = (
    "/run",
    "/var/cache/libvirt",
    "/var/lib/libvirt",
    "/var/lib/vmha",
    "/var/log/libvirt",
)
# The agents would call an installed vmha's alert agent, and start its modules.
INSTALLED = "/usr/lib/vmha"
LAST_PID = "/proc/sys/kernel/ns_last_pid"  # User-mode Linux lacks it
BOUND = {"libvirt": "/etc/libvirt", "hosts": "/etc/hosts"}
SEGFAULTED = "/run/segfaulted"  # a file for each such orphan, named by its process id
MADE = (
    SEGFAULTED,
    "/run/lock",
    "/run/libvirt",
    "/run/guests",
    "/run/serial",
    "/run/containers",
    "/run/pki",
    "/run/resource-agents",
)


def main() -> None:
    """Set the host up and keep it until the test run lets go."""
    name, folder, cache = sys.argv[1:]
    socket.sethostname(name)
    for place in COVERED:
        _cover(place)
    if os.path.exists(INSTALLED):
        _cover(INSTALLED)
    os.makedirs(cache, exist_ok=True)
    _run("mount", "--bind", "-o", "ro", cache, cache)
    for source, place in BOUND.items():
        _run("mount", "--bind", f"{folder}/{source}", place)
    for place in MADE:
        os.makedirs(place)
    _hide_kvm()
    _run("ip", "link", "set", "lo", "up")
    # libvirt's lxc driver wants version 1 alone, where a machine has both.
    subprocess.run(
        ["umount", "/sys/fs/cgroup/unified"], check=False, capture_output=True
    )
    # It names a container's cgroup by process id and name, and hosts share cgroups.
    if os.path.exists(LAST_PID):
        with open(LAST_PID, "w", encoding="ascii") as last:
            last.write(str(random.randrange(1_000, 25_000)))
    # As systemd does: later mounts reach each QEMU's namespace, but not the machine.
    _run("mount", "--make-rshared", "/")
    print("ready", flush=True)
    _keep()


def _cover(place: str) -> None:
    """Give the host an empty folder; libvirt's has the packages' folders in it."""
    os.makedirs(place, exist_ok=True)
    entries = os.scandir(place) if place.endswith("/libvirt") else ()
    packaged = {one.path: one.stat() for one in entries if one.is_dir()}
    _run("mount", "-t", "tmpfs", "-o", "mode=755", "vmha-test", place)
    for path, status in packaged.items():
        os.mkdir(path, status.st_mode)
        os.chown(path, status.st_uid, status.st_gid)


def _hide_kvm() -> None:
    """libvirt examines QEMU anew at each call if only root may open /dev/kvm."""
    if os.path.exists("/dev/kvm"):
        os.close(os.open("/run/no-kvm", os.O_CREAT, 0o600))
        _run("mount", "--bind", "/run/no-kvm", "/dev/kvm")


def _keep() -> None:
    woken, wake = socket.socketpair()
    wake.setblocking(False)
    signal.set_wakeup_fd(wake.fileno(), warn_on_full_buffer=False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    while True:
        readable, _, _ = select.select([0, woken.fileno()], [], [])
        if 0 in readable and not os.read(0, 1):
            return
        if woken.fileno() in readable:
            woken.recv(4096)
        _reap()


def _reap() -> None:
    try:
        while (ended := os.waitpid(-1, os.WNOHANG))[0]:
            pid, status = ended
            if os.waitstatus_to_exitcode(status) == -signal.SIGSEGV:
                os.close(os.open(f"{SEGFAULTED}/{pid}", os.O_CREAT, 0o600))
    except ChildProcessError:
        return


def _run(*argv: str) -> None:
    subprocess.run(argv, check=True, timeout=30)


if __name__ == "__main__":
    main()
