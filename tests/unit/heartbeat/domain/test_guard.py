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

from vmha.heartbeat.domain import guard
from vmha.heartbeat.domain.freeze import START

UUID, SOCKET = "11111111-1111-4111-8111-111111111111", "/run/nbd.sock"
LONG_S = 120.0
THAW = [
    "guest-agent-timeout--timeout=8",
    "domfsthaw",
    "guest-agent-timeout--timeout=-2",
]
END = ["backup-dumpxml", "domjobabort"]


def begun(folder: Path, *constants: str) -> subprocess.Popen[bytes]:
    """Start the guard with programs that write down what they are asked.

    virsh fails while the folder has a file "deaf".
    """
    virsh, attributes = folder / "virsh", folder / "attrd_updater"
    virsh.write_text(
        f'#!/bin/sh\necho "$4$6" >> {folder}/asked\necho {SOCKET}\n'
        f"[ ! -e {folder}/deaf ]\n"
    )
    attributes.write_text(f'#!/bin/sh\necho "$@" > {folder}/attribute\n')
    for program in (virsh, attributes):
        program.chmod(0o755)
    (folder / "mark").touch()
    text = (ROOT / "heartbeat/domain/guard.py").read_text(encoding="utf-8")
    programs = f'VIRSH = "{virsh}"\nATTRIBUTES = SETTER = "{attributes}"'
    own = "\n".join((programs, *constants))
    (folder / "guard.py").write_text(f"{text}\n{own}\n")
    words = [sys.executable, "-I", "-c", START, str(folder), "qemu:///system"]
    words += [UUID, SOCKET, str(folder / "mark"), "vmha-frozen-db1"]
    with (
        (folder / "lock").open("w") as moves,
        (folder / "freezes").open("w") as freezes,
    ):
        locks = [moves.fileno(), freezes.fileno()]
        for lock in locks:
            fcntl.flock(lock, fcntl.LOCK_EX)
        child = subprocess.Popen(
            [*words, *map(str, locks)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=locks,
        )
    assert child.stdout.readline() == b"ready\n"
    return child


def is_locked(path):
    return subprocess.run(["flock", "-n", path, "true"], check=False).returncode != 0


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
        (["freezing"], [*THAW, *END]),
        (["freezing", "frozen"], [*THAW, *END]),
        (["freezing", "frozen", "thawed"], END),
        (["freezing", "frozen", "done"], [*THAW, *END]),
        (["freezing", "frozen", "thawed", "done"], []),
        (["freezing", "frozen", "late", "done"], THAW),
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
    child.stdout.close()
    assert asked(tmp_path) == commands


@pytest.mark.parametrize(
    ("words", "limit"), [("freezing", "FREEZES_S"), ("freezing\nfrozen", "FROZEN_S")]
)
def test_a_backup_that_hangs_leaves_no_frozen_guest(tmp_path, words, limit):
    with begun(tmp_path, "FREEZES_S = FROZEN_S = 999", f"{limit} = 0.1") as child:
        say(child, words)
        assert child.wait(LONG_S) == 0
    assert asked(tmp_path)[:3] == THAW
    assert not (tmp_path / "mark").exists()


@pytest.mark.parametrize(
    ("has_left", "said"), [(0, f"--lifetime=reboot --update {UUID}"), (1, "--delete")]
)
def test_a_guest_that_cannot_be_thawed_is_reported_unless_it_has_left(
    tmp_path, has_left, said
):
    with begun(tmp_path, "THAWS_S = 0") as child:
        (tmp_path / "deaf").touch()
        if has_left:
            (tmp_path / "mark").unlink()
        say(child, "freezing\nfrozen\nlate\ndone")
    assert (tmp_path / "attribute").read_text() == f"--name vmha-frozen-db1 {said}\n"


@pytest.mark.parametrize(
    ("script", "constant"),
    [
        # systemd signals all processes again when the main one has ended.
        ("kill -TERM $$", ""),
        ('[ "$6" != --timeout=8 ] || exec sleep 999', "ANSWERS_S = 3"),
    ],
)
def test_the_job_ends_although_virsh_gets_sigterm_or_hangs(tmp_path, script, constant):
    with begun(tmp_path, "THAWS_S = 0", constant) as child:
        virsh = tmp_path / "virsh"
        virsh.write_text(virsh.read_text().replace("\n", f"\n{script}\n", 1))
        say(child, "freezing")
    assert asked(tmp_path)[-2:] == END


def test_systemd_waits_for_the_guard() -> None:
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(ROOT / "packaging/systemd/vmha-backup.service")
    longest_s = guard.THAWS_S + guard.ENDS_S + 7 * guard.ANSWERS_S
    assert float(unit["Service"]["TimeoutStopSec"]) > longest_s
    assert unit["Service"]["KillMode"] == "control-group"


@pytest.mark.parametrize(("last", "locked_s"), [("thawed", 999), ("", 0.2)])
def test_a_migration_waits_only_for_the_thaw_and_not_for_ever(
    tmp_path: Path, last: str, locked_s: float
) -> None:
    limits = "FROZEN_S = FREEZING_LOCKED_S = 999", f"FROZEN_LOCKED_S = {locked_s}"
    with begun(tmp_path, *limits) as child:
        say(child, f"freezing\nfrozen\n{last}")
        subprocess.run(["flock", "-w", "60", tmp_path / "lock", "true"], check=True)
        assert child.poll() is None


@pytest.mark.parametrize(("moves", "answer"), [(True, b"lost\n"), (False, b"held\n")])
def test_a_slow_freeze_gives_way_to_a_migration_but_not_to_another_freeze(
    tmp_path, moves, answer
):
    limits = "FROZEN_S = FROZEN_LOCKED_S = 999", "FREEZING_LOCKED_S = 0.1"
    with begun(tmp_path, *limits) as child, (tmp_path / "lock").open() as migration:
        say(child, "freezing")
        fcntl.flock(migration, fcntl.LOCK_EX)
        assert is_locked(tmp_path / "freezes")
        if not moves:
            fcntl.flock(migration, fcntl.LOCK_UN)
        say(child, "frozen")
        assert child.stdout.readline() == answer
        assert is_locked(tmp_path / "lock")
