"""Watches over a backup from outside: thaws the guest and ends the job if it dies.

A program of its own, started by ``safeguard``. It reads what the backup does from
standard input: "frozen", "thawed", "done"; until the first word nothing has begun. If
the input ends before "done", or the guest stays frozen for too long, it asks libvirt
itself, until that has worked or a minute is over. A frozen guest looks alive and serves
nobody. "late" in the place of "thawed" asks for the thaw alone, and the backup goes on.
"""

import fcntl
import os
import select
import signal
import subprocess
import syslog
import threading
import time

FROZEN_S = 20.0
LOCKED_S = 30.0  # a migration that waits too long fails, and the guest is restarted
TRIES_S = 60.0
ANSWERS_S = 15
VIRSH = "/usr/bin/virsh"


def main(uri: str, uuid: str, mark: str, lock: str) -> None:
    """Follow one backup of a guest; its job is the one with this mark in its XML.

    ``lock`` is the descriptor of a lock that keeps the frozen guest on this node.
    """
    for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT):
        signal.signal(number, signal.SIG_IGN)  # systemd ends a service's processes
    syslog.openlog("vmha-backup", 0, syslog.LOG_DAEMON)
    timer = threading.Timer(LOCKED_S, fcntl.flock, (int(lock), fcntl.LOCK_UN))
    timer.daemon = True
    timer.start()
    os.write(1, b"ready\n")
    said = _follow(uri, uuid, int(lock))
    is_frozen = "frozen" in said and "thawed" not in said
    if "frozen" not in said or ("done" in said and not is_frozen):
        return  # it had not begun, or has ended
    syslog.syslog(f"the backup of {uuid} has died or hangs: it is ended")
    if is_frozen:
        _insist(uri, "domfsthaw", uuid)
    if mark in _virsh(uri, "backup-dumpxml", uuid)[1]:
        _insist(uri, "domjobabort", uuid)


def _follow(uri: str, uuid: str, lock: int) -> str:
    """Return what the backup has said, when it is over or too long frozen."""
    said, frozen_at = "", 0.0
    while True:
        is_frozen = "frozen" in said and "thawed" not in said
        left_s = frozen_at + FROZEN_S - time.monotonic() if is_frozen else None
        wait_s = None if left_s is None else max(0.0, left_s)
        if not select.select([0], [], [], wait_s)[0]:
            return said
        word = os.read(0, 100).decode()
        if not word:
            return said
        if "frozen" in word:
            frozen_at = time.monotonic()
        if "late" in word:
            _insist(uri, "domfsthaw", uuid)
            word += "thawed"
        if "thawed" in word:
            fcntl.flock(lock, fcntl.LOCK_UN)
        said += word


def _insist(uri: str, command: str, uuid: str) -> None:
    until = time.monotonic() + TRIES_S
    while time.monotonic() < until:
        code, text = _virsh(uri, command, uuid)
        if code == 0:
            return
        time.sleep(1)
    syslog.syslog(syslog.LOG_ERR, f"virsh {command} {uuid} fails: {text}")


def _virsh(uri: str, command: str, uuid: str) -> "tuple[int, str]":
    words = ["timeout", str(ANSWERS_S), VIRSH, "-q", "-c", uri, command, uuid]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    return done.returncode, " ".join((done.stdout or done.stderr).split())
