"""A guest counts in its TPM, whose state is on a volume: real swtpm, libvirt and QEMU.

Each host has its own loop device for the volume, and so its own page cache.
"""

import json
import os
import signal
import socketserver
import subprocess
import threading
from dataclasses import replace
from pathlib import Path

import pytest
from lab.checkout.ocf_root import CHECKOUT
from lab.hosts import backups, command, guests
from lab.images import tpm_counter
from lab.storage import Storage
from lab.waiting import until
from lxml import etree

from vmha.agents.domainxml.firmware import TPM_FOLDER, set_tpm_volume
from vmha.agents.tpm import volume
from vmha.heartbeat.storage import tpm

TPM = "<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm></devices>"
DEVICE = "/run/guests/tpm"
WORKS_S = 120
SSH = """#!/usr/bin/python3 -I
import json, socket, sys
line = socket.socket(socket.AF_UNIX)
line.connect({path!r})
line.sendall(sys.argv[-1].encode() + b"\\n")
code, out, err = json.load(line.makefile())
print(out, end="")
sys.exit(err if code else 0)
"""


class Counter:
    """The guest, its resource, and the file behind its volume."""

    def __init__(self, guest, resource, file):
        self.guest = guest
        self.resource = resource
        self.file = file

    def do(self, host, action):
        answer = self.resource.call(host, action, WORKS_S)
        assert answer.code == 0, answer

    def counts(self, host):
        return tpm_counter.counts(host.virsh(*tpm_counter.question(self.guest.name)))

    def advanced(self, host):
        before = self.counts(host).confirmed
        until(WORKS_S, lambda: self.counts(host).confirmed > before, "no count")
        return self.counts(host)

    def started(self, host):
        self.do(host, "start")
        return self.advanced(host)

    def pids(self, host, word):
        lines = {pid: " ".join(argv) for pid, argv in host.processes()}
        return [
            p for p, line in lines.items() if word in line and self.guest.uuid in line
        ]

    def saver(self, host):
        (pid,) = self.pids(host, "tpm.saver")
        return pid

    def stalled(self, host):
        """Let the next write never end; return the last count that is confirmed."""
        os.kill(self.saver(host), signal.SIGSTOP)
        (swtpm,) = self.pids(host, "--tpmstate")
        status = Path(f"/proc/{swtpm}/status")
        until(WORKS_S, lambda: "(stopped)" in status.read_text(), "swtpm goes on")
        return self.counts(host).confirmed

    def die(self, host):
        """End all at once, as with its node; return the last confirmed count."""
        confirmed = self.stalled(host)
        os.kill(self.saver(host), signal.SIGKILL)
        guests.crash(host, self.guest)
        return confirmed

    def migrate(self, source, target):
        answer = self.resource.migrate_to(source, target).answer()
        assert answer.code == 0, answer
        assert self.resource.migrate_from(source, target).code == 0
        self.do(source, "stop")

    def facts(self, host):
        words = command.words("node-facts", "--config", guests.config_path(self.guest))
        return json.loads(host.run(*words, timeout_s=WORKS_S).stdout)


@pytest.fixture(scope="module")
def new_state(pair):
    return tpm.manufactured("counter", "0" * 32)


@pytest.fixture
def counter(alpha, beta, agent, fresh, tmp_path, new_state):
    disk = tmp_path / "disk"
    disk.write_bytes(tpm_counter.image())
    disk.chmod(0o666)
    guest = replace(fresh(), disk=str(disk))
    root = etree.fromstring(guest.xml().replace("</devices>", TPM))
    etree.strip_elements(root, "kernel", "initrd", "cmdline")
    etree.SubElement(
        root.find("devices/disk/source"), "seclabel", model="dac", relabel="no"
    )
    set_tpm_volume(root, DEVICE)
    file = tmp_path / "volume"
    file.write_bytes(bytes(volume.SIZE_BYTES))
    loops = {}
    for host in (alpha, beta):
        loops[host] = host.output("losetup", "--find", "--show", str(file)).strip()
        host.run("ln", "-sf", loops[host], DEVICE)
        guests.put_config(host, guest, etree.tostring(root, encoding="unicode"))
    tpm.fill(loops[alpha], guest.uuid, new_state)
    resource = guests.resource(
        agent, guest, migration_transport="tcp", migrate_options="--unsafe"
    )
    # A device keeps its page cache while it is open.
    with open(loops[alpha], "rb") as first, open(loops[beta], "rb") as second:
        assert first.read() == second.read()
        yield Counter(guest, resource, file)
    for host, loop in loops.items():
        resource.but(force_stop="yes").call(host, "stop")
        subprocess.run(["blockdev", "--setrw", loop], check=True)
        subprocess.run(["losetup", "--detach", loop], check=True)


@pytest.fixture
def ssh(alpha, beta, tmp_path):
    """Let alpha's ssh run its command on beta, with the vmha of this checkout."""

    class Login(socketserver.StreamRequestHandler):
        def handle(self):
            script = self.rfile.readline().decode().replace(" -I ", " ")
            environ = {"PYTHONPATH": str(CHECKOUT / "tests/path")}
            done = beta.run("sh", "-c", script, check=False, environ=environ)
            answer = [done.returncode, done.stdout, done.stderr]
            self.wfile.write(json.dumps(answer).encode())

    path = str(tmp_path / "login")
    (tmp_path / "ssh").write_text(SSH.format(path=path))
    (tmp_path / "ssh").chmod(0o755)
    alpha.run("mount", "--bind", str(tmp_path / "ssh"), "/usr/bin/ssh")
    with socketserver.UnixStreamServer(path, Login) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield
        server.shutdown()
    alpha.run("umount", "/usr/bin/ssh")


def test_a_count_survives_a_stop_a_migration_and_the_death_of_the_node(
    alpha, beta, counter, ssh
):
    first = counter.started(beta)
    counter.do(beta, "stop")
    assert not beta.path(f"{TPM_FOLDER}/{counter.guest.uuid}").exists()
    second = counter.started(alpha)
    assert first.found == 0 < first.confirmed <= second.found

    counter.migrate(alpha, beta)
    counter.advanced(beta)
    assert counter.advanced(beta).found == second.found
    assert counter.pids(alpha, "") == []

    confirmed = counter.die(beta)
    assert counter.started(alpha).found in (confirmed, confirmed + 1)


def test_a_guest_whose_state_is_lost_does_not_start(alpha, counter):
    blank = bytes(volume.SIZE_BYTES)
    counter.file.write_bytes(blank)
    answer = counter.resource.call(alpha, "start")
    assert (answer.code, counter.pids(alpha, "")) == (1, [])
    assert "vmha backup restore" in answer.reason
    assert counter.file.read_bytes() == blank


@pytest.mark.long
def test_a_tpm_ends_with_its_saver_and_that_is_reported(alpha, beta, counter, ssh):
    counter.started(alpha)
    deep = counter.resource.leveled(10)
    assert deep.call(alpha, "monitor", interval_s=10).code == 0
    assert not counter.facts(alpha)["tpm_unsaved"]
    os.kill(counter.saver(alpha), signal.SIGKILL)
    until(WORKS_S, lambda: not counter.pids(alpha, "--tpmstate"), "swtpm goes on")

    assert deep.call(alpha, "monitor", interval_s=10).code == 190
    assert counter.facts(alpha)["tpm_unsaved"]
    assert not counter.facts(beta)["tpm_unsaved"]
    confirmed = counter.counts(alpha).confirmed
    counter.do(alpha, "stop")
    assert counter.started(beta).found >= confirmed


@pytest.mark.long
def test_the_guest_waits_while_its_volume_fails(alpha, beta, counter):
    counter.started(alpha)
    alpha.run("blockdev", "--setro", DEVICE)
    calls = Path(f"/proc/{counter.saver(alpha)}/io")

    def writes():
        return int(calls.read_text().partition("syscw:")[2].split()[0])

    before = writes()
    until(WORKS_S, lambda: writes() > before + 3, "the saver does not try again")
    alpha.run("blockdev", "--setrw", DEVICE)
    counter.advanced(alpha)

    alpha.run("blockdev", "--setro", DEVICE)
    until(WORKS_S, lambda: not counter.pids(alpha, "--tpmstate"), "swtpm goes on")
    confirmed = counter.counts(alpha).confirmed
    counter.do(alpha, "stop")
    assert counter.started(beta).found == confirmed


@pytest.mark.long
def test_a_guest_that_waits_for_its_volume_can_be_stopped(alpha, beta, counter):
    counter.started(alpha)
    confirmed = counter.stalled(alpha)
    answer = counter.resource.but(force_stop="yes").call(alpha, "stop", 60)
    assert (answer.code, counter.pids(alpha, "tpm.saver")) == (0, []), answer
    assert counter.started(beta).found >= confirmed


@pytest.mark.long
def test_a_migration_itself_writes_nothing_and_the_next_change_is_saved(
    alpha, beta, counter, ssh
):
    counter.started(alpha)
    alpha.virsh("suspend", counter.guest.name)
    counter.facts(alpha)  # a command that was under way ends meanwhile
    written = counter.file.stat().st_mtime_ns
    counter.migrate(alpha, beta)
    assert counter.file.stat().st_mtime_ns == written

    before = counter.counts(beta).confirmed
    beta.run("blockdev", "--setro", DEVICE)
    beta.virsh("resume", counter.guest.name)
    until(WORKS_S, lambda: not counter.pids(beta, "--tpmstate"), "swtpm goes on")
    confirmed = counter.counts(beta).confirmed
    counter.do(beta, "stop")
    assert counter.started(alpha).found == confirmed >= before


@pytest.mark.long
def test_a_target_that_cannot_be_prepared_does_not_get_the_guest(alpha, beta, counter):
    counter.started(alpha)
    answer = counter.resource.migrate_to(alpha, beta).answer()
    assert (answer.code, "ssh" in answer.reason) == (1, True)
    counter.advanced(alpha)


@pytest.mark.long
def test_the_tpm_of_a_guest_that_virsh_has_started_never_reaches_the_volume(
    alpha, beta, counter, ssh
):
    stored = counter.file.read_bytes()
    alpha.virsh("create", guests.config_path(counter.guest))
    counter.advanced(alpha)
    assert counter.facts(alpha)["tpm_unsaved"]
    assert "vmha restart" in counter.resource.migrate_to(alpha, beta).answer().reason
    counter.do(alpha, "stop")
    assert counter.file.read_bytes() == stored


@pytest.mark.long
def test_it_migrates_also_if_other_guests_share_libvirts_folder(
    alpha, beta, counter, ssh, tmp_path
):
    servers = {host: Storage(tmp_path / host.name) for host in (alpha, beta)}
    try:
        for host, server in servers.items():
            server.serve(tmp_path / "backing", TPM_FOLDER, host.pid)
        counter.started(alpha)
        counter.migrate(alpha, beta)
        counter.advanced(beta)
        confirmed = counter.die(beta)
        assert counter.started(alpha).found >= confirmed
        assert not list((tmp_path / "backing").rglob("*.permall"))
    finally:
        for host, server in servers.items():
            counter.do(host, "stop")
            host.run("umount", "--lazy", TPM_FOLDER, check=False)
            server.end()


@pytest.mark.long
def test_a_backup_has_the_state_of_its_moment(alpha, counter):
    before = counter.started(alpha).confirmed
    alpha.run("mkdir", "-p", backups.STORE)
    backups.configure(alpha, counter.guest)
    assert not backups.back_up(alpha, counter.guest)["left_out"]
    counter.advanced(alpha)
    after = counter.advanced(alpha).confirmed
    counter.do(alpha, "stop")

    (file,) = alpha.path(backups.STORE).glob(f"{counter.guest.name}/*/{tpm.IN_COPY}")
    tpm.fill(os.readlink(alpha.path(DEVICE)), counter.guest.uuid, file.read_bytes())
    alpha.run("rm", "-rf", backups.STORE)
    assert before <= counter.started(alpha).found < after


def test_a_new_tpm_is_made_where_ubuntu_allows_it_but_kept_in_run(pair, monkeypatch):
    script = f'stat -c "%n %d" "$1" >"$1/{tpm.swtpm.STATE}"'
    monkeypatch.setattr(tpm, "SETUP", ("sh", "-c", script))
    folder, device = tpm.manufactured("counter", "0" * 32).decode().split()
    assert Path(folder).parent == Path("/tmp")
    assert int(device) == os.stat("/run").st_dev
    assert not Path(folder).exists()
