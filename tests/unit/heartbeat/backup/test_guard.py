"""The guard of a backup, when systemd ends the service: the guest is thawed."""

from __future__ import annotations

import configparser
import fcntl
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from lab.checkout.source import ROOT

from vmha.heartbeat.backup import guard
from vmha.heartbeat.backup.safeguard import START

UUID, SOCKET = "11111111-1111-4111-8111-111111111111", "/run/nbd.sock"
LONG_S = 120.0


def begun(folder: Path, *constants: str) -> subprocess.Popen[bytes]:
    """Start the guard with a virsh that writes down what it is asked."""
    virsh = folder / "virsh"
    virsh.write_text(f'#!/bin/sh\necho "$4" >> {folder}/asked\necho {SOCKET}\n')
    virsh.chmod(0o755)
    text = (ROOT / "heartbeat/backup/guard.py").read_text(encoding="utf-8")
    own = "\n".join((f'VIRSH = "{virsh}"', *constants))
    (folder / "guard.py").write_text(f"{text}\n{own}\n")
    words = [sys.executable, "-I", "-c", START, str(folder), "qemu:///system"]
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        words += [UUID, SOCKET, str(lock.fileno())]
        child = subprocess.Popen(
            words,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=[lock.fileno()],
        )
    assert child.stdout is not None
    with child.stdout:
        assert child.stdout.readline() == b"ready\n"
    return child


def say(child: subprocess.Popen[bytes], word: str) -> None:
    assert child.stdin is not None
    child.stdin.write(f"{word}\n".encode())
    child.stdin.flush()


def asked(folder: Path) -> list[str]:
    path = folder / "asked"
    return path.read_text().split() if path.exists() else []


@pytest.mark.parametrize(
    ("words", "commands"),
    [
        (["frozen"], ["domfsthaw", "backup-dumpxml", "domjobabort"]),
        (["frozen", "thawed"], ["backup-dumpxml", "domjobabort"]),
        (["frozen", "done"], ["domfsthaw", "backup-dumpxml", "domjobabort"]),
        (["frozen", "thawed", "done"], []),
        (["frozen", "late", "done"], ["domfsthaw"]),
        ([], []),
    ],
)
def test_when_all_processes_of_the_service_are_ended_the_guard_finishes_its_work(
    tmp_path: Path, words: list[str], commands: list[str]
) -> None:
    child = begun(tmp_path)
    for word in words:
        say(child, word)
    child.send_signal(signal.SIGTERM)
    assert child.stdin is not None
    child.stdin.close()  # the backup itself has ended
    assert child.wait(LONG_S) == 0
    assert asked(tmp_path) == commands


def test_a_backup_that_hangs_leaves_no_frozen_guest(tmp_path: Path) -> None:
    child = begun(tmp_path, "FROZEN_S = 0.5")
    say(child, "frozen")
    assert child.wait(LONG_S) == 0
    assert child.stdin is not None
    child.stdin.close()
    assert asked(tmp_path)[0] == "domfsthaw"


def test_systemd_waits_for_the_guard() -> None:
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(ROOT / "packaging/systemd/vmha-backup.service")
    longest_s = 2 * (guard.TRIES_S + guard.ANSWERS_S) + guard.ANSWERS_S
    assert float(unit["Service"]["TimeoutStopSec"]) > longest_s
    assert unit["Service"]["KillMode"] == "control-group"


@pytest.mark.parametrize(("last", "locked_s"), [("thawed", 999), ("", 0.2)])
def test_a_migration_waits_only_for_the_thaw_and_not_for_ever(
    tmp_path: Path, last: str, locked_s: float
) -> None:
    with begun(tmp_path, "FROZEN_S = 999", f"LOCKED_S = {locked_s}") as child:
        say(child, f"frozen\n{last}")
        subprocess.run(["flock", "-w", "60", tmp_path / "lock", "true"], check=True)
        assert child.poll() is None
