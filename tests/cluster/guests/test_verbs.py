"""The daily commands on a guest, each given on a node where the guest does not run."""

from __future__ import annotations

import json
import os
import pty
import re
import select
import signal
import socket
import subprocess
from contextlib import contextmanager

import pytest
from cluster.containers.test_containers import NAME as BOX
from cluster.containers.test_containers import box
from cluster.doctor.test_doctor import connect
from lab.waiting import ENDLESS_S, until

__all__ = ["box"]
DEAF, DESK, WEB = "deaf", "desk", "web1"
WAITS_S = 180.0
CONSOLES = "<serial type='pty'/><graphics type='vnc'><listen type='none'/></graphics>"


@pytest.fixture(autouse=True)
def connected(lab):
    connect(lab)


@pytest.fixture
def desk(lab):
    """A VirtualDomain in a group, made with pcs, with a console and a screen."""
    lab.guest(DESK)
    edit(lab, "<serial.*</serial>", CONSOLES)
    edit(lab, "<vcpu>", "<title>Front desk</title>\n<vcpu>")
    lab.cluster.add_guest(DESK, lab.guest_file(DESK), peers=True)
    lab.cluster.pcs("resource", "group", "add", "office", DESK)
    lab.cluster.wait_running(DESK)
    lab.wait_idle()
    yield
    lab.cluster.pcs("resource", "delete", "office", timeout_s=WAITS_S)


def edit(lab, old, new, guest=DESK):
    for node in lab.nodes:
        file = node.path(lab.guest_file(guest))
        file.write_text(re.sub(old, new, file.read_text(), flags=re.DOTALL))


def away(lab, guest):
    places = lab.cluster.where(guest)
    return next(node for node in lab.nodes if node.name not in places)


def vmha(lab, verb, guest, *words, code=0):
    line = ["vmha", verb, guest, *words, "--json"]
    said = away(lab, guest).run(line, WAITS_S, check=False)
    assert said.code == code, said.stdout + said.stderr
    return json.loads(said.stdout)


def constraints(lab):
    return lab.cluster.run(["cibadmin", "--query", "--scope=constraints"]).stdout


@contextmanager
def begun(node, *words, **streams):
    """Yield a running vmha, and the way to send it a signal."""
    noting = ["sh", "-c", 'echo $$ >/run/verb.pid; exec vmha "$@"', "-", *words]
    streams = streams or {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    line = node.command(noting)
    with subprocess.Popen(line, start_new_session=True, **streams) as child:
        kill = "kill -{:d} $(cat /run/verb.pid)"
        try:
            yield child, lambda number: node.run(["sh", "-c", kill.format(number)])
        finally:
            if child.poll() is None:
                os.killpg(child.pid, signal.SIGKILL)


def heard(descriptor, pattern):
    text = b""
    while not (match := re.search(pattern, text)):
        assert select.select([descriptor], [], [], 60)[0], text
        more = os.read(descriptor, 4096)
        assert more, text
        text += more
    return match[0]


def greet(reads, writes, guest=DESK):
    """Be a viewer without a password, up to the name of the screen (RFC 6143, 7)."""
    os.write(writes, heard(reads, b"RFB 003.008\n"))
    for expected in (b"\1\1", b"\0\0\0\0"):
        heard(reads, expected)
        os.write(writes, b"\1")
    heard(reads, guest.encode())


def visit_console(node, guest, pattern):
    ours, theirs = pty.openpty()
    with begun(node, "console", guest, stdin=theirs, stdout=theirs) as (child, _):
        heard(ours, pattern)
        os.write(ours, b"\x1d")
        assert child.wait(60) == 0
    os.close(ours)
    os.close(theirs)


def test_a_guest_is_listed_moved_stopped_and_started(lab, watch):
    before, source = constraints(lab), lab.cluster.wait_running(WEB)
    (row,) = vmha(lab, "list", WEB)["guests"]
    assert (row["node"], row["kind"], row["memory_mib"]) == (source, "vm", 128)
    assert (row["addresses"], row["has_screen"]) == (None, False)

    target = vmha(lab, "move", WEB)["node"]
    assert lab.cluster.where(WEB) == [target] != [source]
    assert watch.breaks(WEB) == []
    assert constraints(lab) == before

    vmha(lab, "stop", WEB, "--yes")
    try:
        assert not any(WEB in node.guests() for node in lab.nodes)
        status = vmha(lab, "status", WEB, code=1)
        assert (status["state"], status["kind"]) == ("stopped", "vm")
    finally:
        node = lab.node(vmha(lab, "start", WEB)["node"])
    assert WEB in node.guests()
    history = node.run(["vmha", "history", WEB], WAITS_S, check=False).stdout
    history = re.sub(".* ran vmha .*", "", history)
    for words in ("(vmha move)", "(vmha stop)", "vmha start"):
        assert words in history, history


@pytest.fixture
def deaf(lab):
    """A guest that ignores the power button, and whose stop outlasts the test."""
    lab.guest(DEAF, deaf=True)
    options = ("op", "stop", f"timeout={ENDLESS_S}s")
    lab.cluster.add_guest(DEAF, lab.guest_file(DEAF), options=options)
    lab.cluster.wait_running(DEAF)
    lab.wait_idle()
    yield
    lab.cluster.run(
        ["crm_resource", "-r", DEAF, "-m", "-p", "target-role", "-v", "Stopped"]
    )
    for node in lab.nodes:
        if DEAF in node.guests():
            node.run(["virsh", "destroy", DEAF], check=False)
    lab.wait_idle()
    lab.cluster.pcs("resource", "delete", DEAF, timeout_s=WAITS_S)


def await_stopping(lab):
    def is_stopping():
        return vmha(lab, "list", DEAF)["guests"][0]["activity"] == "stopping"

    until(WAITS_S, is_stopping, "no stop begins")


@pytest.mark.long
def test_a_power_off_lets_a_restart_go_on_and_else_keeps_the_guest_off(lab, deaf):
    with begun(away(lab, DEAF), "restart", DEAF, "--yes") as (restart, _):
        await_stopping(lab)
        shown = vmha(lab, "show", DEAF)
        assert (shown["activity"], shown["hardware"]["firmware"]) == (
            "stopping",
            "bios",
        )
        assert vmha(lab, "power-off", DEAF, "--if-stopping", "--yes")["was_stopping"]
        assert restart.wait(WAITS_S) == 0
    assert DEAF in lab.node(lab.cluster.wait_running(DEAF)).guests()

    assert vmha(lab, "power-off", DEAF, "--yes")["node"] is None

    lab.wait_idle()
    assert not any(DEAF in node.guests() for node in lab.nodes)
    assert lab.cluster.status().findall("./failures/failure") == []


def test_all_nodes_measure_their_storage(lab):
    said = lab.cluster.run(["vmha", "storage", "--json"], WAITS_S)
    assert json.loads(said.stdout)["unknown"] == {}


@pytest.mark.long
def test_consoles_follow_a_guest_and_a_restart_reads_its_definition(lab, desk):
    home, other = lab.node(lab.cluster.wait_running(DESK)), away(lab, DESK)
    for node in (home, other):
        visit_console(node, DESK, rb"tick \w+ \d+")
    with begun(other, "console", DESK, "--vnc", "--stdio") as (child, _):
        greet(child.stdout.fileno(), child.stdin.fileno())
        vmha(lab, "move", DESK, other.name)
        assert child.wait(60) == 0
    with begun(other, "console", DESK, "--vnc") as (child, send):
        forward = heard(child.stdout.fileno(), rb"ssh .*\n").decode().strip()
        home.run(["bash", "-c", f"HOME=/run; {forward} >/dev/null 2>&1"])
        path = other.path(re.search(r"/run/\S+/vnc", forward)[0])
        assert path.parent.stat().st_mode & 0o077 == 0
        with socket.socket(socket.AF_UNIX) as viewer:
            viewer.connect(str(home.path(f"/run/{DESK}.vnc")))
            greet(viewer.fileno(), viewer.fileno())
            edit(lab, ">128<", ">96<")
            assert vmha(lab, "restart", DESK, "--yes")["node"] == other.name
            viewer.settimeout(60)
            assert viewer.recv(4096) == b""
        send(signal.SIGHUP)
        child.wait(60)
    assert not path.parent.exists()
    row = vmha(lab, "status", DESK)
    assert (row["memory_mib"], row["title"]) == (96, "Front desk")


@pytest.mark.long
@pytest.mark.parametrize("verb", ["move", "restart"])
def test_a_killed_command_leaves_a_running_guest_and_no_constraint(lab, watch, verb):
    before = constraints(lab)
    with begun(away(lab, WEB), verb, WEB, "--yes") as (child, send):
        until(WAITS_S, lambda: constraints(lab) != before, "it does not begin")
        send(signal.SIGKILL)
        assert child.wait(60) != 0
    until(WAITS_S, lambda: constraints(lab) == before, "its constraint stays")
    lab.wait_idle()
    assert WEB in lab.node(lab.cluster.wait_running(WEB)).guests()
    assert len(watch.copies(WEB)) == 2
    assert verb == "restart" or watch.breaks(WEB) == []


@pytest.mark.long
def test_a_failed_start_is_reported_and_tried_again(lab):
    edit(lab, "<on_crash>destroy", "<on_crash>sulk", WEB)
    try:
        assert vmha(lab, "restart", WEB, "--yes", code=1)["node"] is None
    finally:
        edit(lab, "sulk", "destroy", WEB)
    assert WEB in lab.node(vmha(lab, "start", WEB)["node"]).guests()


@pytest.mark.long
def test_a_container_has_a_console_and_moves_only_with_consent(lab, box):
    lab.cluster.wait_running(BOX)
    box.await_start(1, WAITS_S)
    init = box.home / "root/init"
    text = init.read_text().replace("sleep 0.2", "sleep 0.2; echo alive")
    init.unlink()
    init.write_text(text)
    init.chmod(0o755)
    target = away(lab, BOX).name
    (refusal,) = vmha(lab, "move", BOX, target, "--yes", code=1)["refusals"]
    assert refusal["code"] == "not-live"
    assert vmha(lab, "move", BOX, target, "--yes", "--allow-restart")["node"] == target
    box.await_start(2, WAITS_S)
    assert vmha(lab, "status", BOX)["kind"] == "container"
    visit_console(away(lab, BOX), BOX, b"alive")
    assert len(box.starts()) == 2
