"""The load of real guests: what the kernel counts, held against libvirt's figures."""

import json
import os
import signal
import time
from dataclasses import replace

import pytest
from lab.hosts import command, guests
from lab.hosts.containers import URI, Container
from lab.waiting import until

from vmha.heartbeat.load import node, series
from vmha.heartbeat.text.sizes import MIB

CARD = """<interface type='ethernet'><target dev='load0'/><model type='virtio'/>
<driver name='qemu'/><rom enabled='no'/></interface></devices>"""
RECEIVED = "net.0.rx.bytes"
FRAME = """import socket
raw = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
raw.sendto(bytes(1000), ("load0", 0))"""


def record(host):
    """Return the counters of a round that begins now."""
    host.path(node.LAST_ROUND).unlink(missing_ok=True)
    assert host.run(*command.words("node-load", "--timer")).stderr == ""
    return node.ROUND.load(host.path(node.LAST_ROUND)).sample.counters


def ask(host, **request):
    piped = ("sh", "-c", 'echo "$0" | "$@"', json.dumps(request))
    return node.ANSWER.read(host.output(*piped, *command.words("node-load")), "")


def statistics(host, *words):
    lines = host.virsh("domstats", *words).split()
    return dict(line.split("=") for line in lines if "=" in line)


def test_a_guest_is_measured_while_libvirt_and_qemu_hang(alpha, agent, fresh, tmp_path):
    disk = tmp_path / "disk.raw"
    disk.write_bytes(b"x" * 16 * MIB)
    guest = replace(fresh(), disk=str(disk))
    guests.put_config(alpha, guest, guest.xml().replace("</devices>", CARD))
    assert guests.resource(agent, guest).call(alpha, "start").code == 0
    for request in ("write 0 8M", "read 0 16M"):
        line = f'qemu-io -d virtio-disk0/virtio-backend "{request}"'
        assert not alpha.virsh(
            "qemu-monitor-command", "--hmp", guest.name, line
        ).strip()
    alpha.run("python3", "-c", FRAME)
    until(30, lambda: int(statistics(alpha, guest.name)[RECEIVED]), "no frame arrives")
    before = statistics(alpha, guest.name)
    (pid,) = alpha.emulators(guest.uuid)

    alpha.signal_libvirtd(signal.SIGSTOP)
    os.kill(pid, signal.SIGSTOP)
    try:
        own = record(alpha)[guest.uuid]
        now = ask(alpha)
    finally:
        os.kill(pid, signal.SIGCONT)
        alpha.revive()

    after = statistics(alpha, guest.name)
    assert now.uuids[guest.name] == guest.uuid
    assert now.present[guest.uuid].rates.memory_total_bytes == 128 * MIB
    assert own.cpu_s
    assert own.memory_bytes > MIB
    assert (own.written_bytes // MIB, own.read_bytes >= 16 * MIB) == (8, True)
    received = [int(figures[RECEIVED]) for figures in (before, after)]
    assert 0 < received[0] <= own.received_bytes <= received[1]
    assert own.sent_bytes == 0


@pytest.mark.long
def test_a_container_is_measured_by_its_control_group(alpha, agent, request):
    container = Container(f"load-{os.getpid()}")
    container.put_on(alpha)
    request.addfinalizer(lambda: container.end(alpha))
    resource = container.resource(agent)
    assert resource.call(alpha, "start").code == 0
    container.await_tick(alpha)

    def counted():
        text = alpha.output("virsh", "-c", URI, "cpu-stats", "--total", container.name)
        return float(text.split()[2])

    before, own, after = counted(), record(alpha)[container.uuid], counted()
    assert sorted([after, own.cpu_s, before]) == [before, own.cpu_s, after]
    assert 0 < own.memory_bytes < own.memory_total_bytes == 64 * MIB
    assert resource.call(alpha, "stop").code == 0


@pytest.mark.long
def test_the_graph_continues_across_a_migration(alpha, beta, running):
    resource, guest = running(migration_transport="tcp")
    hour = series.PERIODS["hour"]

    def graph():
        time.sleep(10)
        now_s = time.time()
        start_s, end_s = series.window(hour, now_s)
        rows = {}
        for host in (alpha, beta):
            host.run(*command.words("node-load", "--timer"))
            answer = ask(host, key=guest.uuid, start_s=start_s, end_s=end_s)
            assert answer.problem == ""
            rows[host.name] = answer.rows
        return series.merged(rows, hour, now_s)

    until(200, lambda: "alpha" in graph().nodes, "alpha records nothing")
    assert resource.migrate_to(alpha, beta).answer().code == 0
    until(200, lambda: "beta" in graph().nodes, "beta records nothing")
    merged = graph()
    assert [move[1:] for move in merged.moves] == [("alpha", "beta")]
    assert None not in merged.values("cpu_percent")[merged.nodes.index("alpha") :]
