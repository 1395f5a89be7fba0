"""vmha load with the real rrdtool, on two hosts whose /proc and clock are made up."""

import json
import os
import uuid
from types import SimpleNamespace

import pytest
from lab.clusters.events import checked
from lab.operations.lifecycle import Scheduled, own_guest

from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.presence import record
from vmha.heartbeat.cluster.observed import NodeState
from vmha.heartbeat.cluster.remote import TooOld
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.load import archive, counters, node, rates
from vmha.heartbeat.text.durations import DAY

UUID = str(uuid.UUID(int=1))
START_S = 1_800_000_000  # a step of each period begins here
DEVICES = """<disk><source file='/srv/a.raw'/></disk>
<disk device='cdrom'><source file='/srv/gluster/a.iso'/></disk>
<interface type='bridge'><target dev='vnet0'/></interface>"""
STATUS = """<domstatus pid='7' {state}><domain><uuid>{uuid}</uuid><vcpu>2</vcpu>
<memory>4096</memory><devices>{devices}</devices></domain></domstatus>"""


class Host:
    """It has booted an hour before the test, and is half busy."""

    def __init__(self, root, context):
        self.root = root
        self.context = context
        self.born_s = self.percent = self.clock_step_s = 0
        self.file = root / f"var/lib/vmha/load/{UUID}.rrd"
        self.put("proc/meminfo", "MemTotal: 800 kB\nMemAvailable: 600 kB\n")
        self.put("proc/self/mounts", "a / ext4 rw\nb /srv/gluster fuse.glusterfs rw\n")
        self.put("proc/7/status", "Name: q\nVmRSS:\t 24 kB\nHugetlbPages: 1000 kB\n")
        self.put("sys/block/sda/device", "")
        self.put("sys/class/net/lan/device", "")
        (root / "run").mkdir()
        self.count()

    @property
    def up_s(self):
        return int(self.context.time_s - START_S + 3600)

    def put(self, path, text):
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def start(self, percent, devices=DEVICES, state="", driver="qemu"):
        self.born_s, self.percent = self.up_s, percent
        status = STATUS.format(uuid=UUID, devices=devices, state=state)
        self.put(f"run/libvirt/{driver}/a.xml", status)
        self.count()

    def claim(self, folder=record.FOLDER):
        store = record.RecordStore(f"{self.root}{folder}")
        store.write("a", record.Record("a", UUID, "qemu", "", ""))
        return store

    def stop(self):
        (self.root / "run/libvirt/qemu/a.xml").unlink()

    def count(self):
        up, age = self.up_s, self.up_s - self.born_s
        self.put("proc/uptime", f"{up} 0")
        self.put("proc/stat", f"cpu {60 * up} 0 {40 * up} {up} {up} 0 0 0\ncpu0\ncpu1")
        ticks = f"{age * self.percent} " * 2
        stat = f"7 (a) b) S {'0 ' * 10}{ticks}{'0 ' * 6}{100 * self.born_s}"
        self.put("proc/7/stat", stat)
        io = f"\nread_bytes: {age}\nwrite_bytes: {2 * age}\ncancelled_write_bytes: {up}"
        self.put("proc/7/io", io)
        times = {"vnet0": age, "lan": up, "br0": up}
        links = [f"{n}: {4 * s} {'0 ' * 7}{3 * s}" for n, s in times.items()]
        self.put("proc/net/dev", "\n".join(["", "", *links]))
        for disk in ("sda", "dm-0"):
            self.put(f"sys/block/{disk}/stat", f"0 0 {up} 0 0 0 {2 * up}")

    def recorder(self):
        return node.Recorder(self.context.deadline(), str(self.root))

    def record(self):
        return self.recorder().record(self.context.time_s + self.clock_step_s)


class Cluster(Scheduled):
    """The guest a runs on n1. The command runs elsewhere, so each answer is JSON."""

    own = "desk"

    def __init__(self, monkeypatch, folder):
        super().__init__(monkeypatch, own_guest("a"), a="n1")
        self.details = guest_details.GuestDetails(uuid=UUID)
        self.context.time_s, self.context.sleep = START_S, self.wait
        self.errors = {}
        self.n1 = Host(folder / "n1", self.context)
        self.n2 = Host(folder / "n2", self.context)

    def describe(self, context, by_node, *_):
        return super().describe(context, by_node)

    def call(self, name, _argv, _deadline, text):
        if name in self.errors:
            raise self.errors[name]
        query = node.REQUEST.read(text, "")
        recorder = getattr(self, name).recorder()
        answer = recorder.past(query) if query.key else recorder.present()
        return SimpleNamespace(stdout=node.ANSWER.text(answer))

    def wait(self, seconds):
        if seconds:
            self.context.time_s += seconds
            self.n1.count()
            self.n2.count()

    def rounds(self, *pauses_s):
        for pause_s in pauses_s:
            self.wait(pause_s)
            assert (self.n1.record(), self.n2.record()) == ("", "")

    def load(self, *words, code=0):
        ended, out, err = self.context.vmha("load", *words, "--json")
        assert ended == code, out + err
        return json.loads(out)


@pytest.fixture
def cluster(monkeypatch, tmp_path):
    return Cluster(monkeypatch, tmp_path)


@pytest.fixture
def moved(cluster):
    """It runs on n1 until 80 s, on n2 until 180 s, and on n1 from 240 to 300 s."""
    cluster.n1.start(90)
    cluster.rounds(70)
    cluster.wait(10)
    cluster.n1.stop()
    cluster.n2.start(40)
    cluster.rounds(20, 80)
    cluster.n2.stop()
    cluster.wait(60)
    cluster.n1.start(0)
    cluster.rounds(60)
    return cluster


def test_the_graphs_follow_a_guest_and_a_stop_is_a_gap(moved):
    hour = moved.load("a")
    assert hour["series"]["cpu_percent"] == [*[None] * 55, 90, 50, 40, None, 0]
    assert hour["nodes"][-5:] == ["n1", "n2", "n2", None, "n1"]
    assert hour["start_s"] == START_S - 55 * 60
    assert hour["moves"] == [
        {"at_s": START_S + 60, "source": "n1", "target": "n2"},
        {"at_s": START_S + 240, "source": "n2", "target": "n1"},
    ]
    assert moved.load("--node", "n2")["series"]["cpu_percent"][-5:] == [None, *[50] * 4]
    out = moved.context.vmha("load", "a")[1]
    assert f"\ncpu{' ' * 62}█▅▄ ▁\n" in out
    assert f"\nmoves{' ' * 61}^  ^\n" in out
    checked(*moved.context.vmha("load", "a", "--json-lines")[:2])

    average = round((70 * 90 + 100 * 40) / 230, 1)
    assert moved.load("a", "--period=day")["series"]["cpu_percent"][-1] == average
    moved.n1.stop()
    moved.rounds(7000)
    month = moved.load("a", "--period=month")["series"]["cpu_percent"]
    assert month == [*[None] * 359, average]


def test_a_namesake_inherits_nothing_and_a_silent_node_is_a_named_gap(moved):
    moved.errors["n2"] = TooOld("upgrade it")
    hour = moved.load("a", code=1)
    assert hour["unknown"] == {"n2": "upgrade it"}
    assert hour["series"]["cpu_percent"][-5:] == [90, 90, None, None, 0]
    assert "n2" in moved.context.vmha("load", "a")[2]
    moved.details = guest_details.GuestDetails(uuid=str(uuid.UUID(int=2)))
    assert not any(moved.load("a", code=1)["nodes"])
    moved.wait(200)
    assert moved.load("a", code=1)["unknown"]["n1"] == node.NOT_RECORDING


@pytest.mark.parametrize("is_own_agent", [True, False])
def test_the_present_needs_no_timer_and_an_offline_node_is_unknown(
    cluster, is_own_agent
):
    state = cluster.look(None)
    state.nodes["n2"] = NodeState("n2", False)
    cluster.context.state = lambda _: state
    cluster.n1.start(30)
    if is_own_agent:
        cluster.n1.claim()
        cluster.details = None
    cluster.wait(999)
    now = cluster.load(code=1)
    guest, host = ([*own.values()] for own in (now["guests"]["a"], now["nodes"]["n1"]))
    assert " ".join(now["guests"]["a"]) == (
        "node uptime_s cpus cpu_percent memory_bytes memory_total_bytes "
        "read_bytes_s written_bytes_s received_bytes_s sent_bytes_s"
    )
    assert guest == ["n1", 1000, 2, 30, 2**20, 2**22, 1, 2, 3, 4]
    assert host == ["n1", 4600, 2, 50, 200 * 1024, 800 * 1024, 512, 1024, 4, 3]
    assert {*now["nodes"]["n2"].values()} == {"n2", None}
    assert list(now["unknown"]) == ["n2"]
    shown = " ".join(cluster.context.vmha("load")[1].split())
    assert "n1 50 % 25 % of 800 KiB" in shown
    assert "a n1 30 % 1 MiB 3 B/s 7 B/s" in shown


def test_what_the_kernel_does_not_count_is_unknown(cluster):
    expected = {
        "<disk type='network'><source protocol='rbd'/></disk>": (None, 0),
        "<disk><source file='/srv/gluster/a/b'/></disk>": (None, 0),
        "<disk><source file='/srv/gluster2/b'/></disk>": (1, 0),
        f"{DEVICES}<interface type='user'/>": (1, None),
        "<interface><actual type='direct'/><target dev='vnet0'/></interface>": (1, 4),
    }
    for devices, pair in expected.items():
        cluster.n1.start(30, devices)
        own = cluster.n1.recorder().present().present[UUID].rates
        assert (own.read_bytes_s, own.received_bytes_s) == pair, devices


@pytest.mark.parametrize("of_the_disk", [0, 30])
def test_an_nvme_disk_with_paths_counts_once_in_any_kernel(cluster, of_the_disk):
    host = cluster.n1
    sectors = {"nvme0c0n1": 10, "nvme0c1n1": 20, "nvme0n1": of_the_disk, "nvme1n1": 5}
    for name, read in {**sectors, "sda": 0}.items():
        host.put(f"sys/block/{name}/device", "")
        host.put(f"sys/block/{name}/hidden", "1" if "c" in name else "0")
        host.put(f"sys/block/{name}/stat", f"0 0 {read} 0 0 0 0")
    own = counters.Kernel(str(host.root)).sample().counters[rates.NODE]
    assert own.read_bytes == 35 * 512


def test_a_guests_memory_is_what_its_balloon_leaves_it(cluster):
    host = cluster.n1
    host.start(30)
    status = host.root / "run/libvirt/qemu/a.xml"
    current = "</memory><currentMemory>1000</currentMemory>"
    status.write_text(status.read_text().replace("</memory>", current))
    own = counters.Kernel(str(host.root)).sample().counters[UUID]
    assert own.memory_bytes == own.memory_total_bytes == 1000 * 1024


def test_a_removed_device_makes_no_negative_load():
    before, after = (
        rates.Sample(up_s, {UUID: rates.Counters(1, 1, 1, sent_bytes=sent)})
        for up_s, sent in ((10, 500), (40, 20))
    )
    assert rates.between(before, after)[UUID].rates.sent_bytes_s is None


def test_neither_a_migrations_target_nor_a_secondary_is_the_guest(cluster):
    host = cluster.n1
    host.start(30, state="state='paused' reason='migration'")
    assert UUID not in host.recorder().present().present
    host.start(30)
    store = host.claim(record.LOCKSTEP)
    assert UUID not in host.recorder().present().present
    store.mark("a", "promoted")
    assert UUID in host.recorder().present().present


def test_a_container_is_its_control_group_of_version_2(cluster):
    host, group = cluster.n1, r"/machine.slice/machine-lxc\x2d7\x2da.scope"
    host.start(30, driver="lxc")
    host.put("proc/7/cgroup", f"0::{group}/libvirt\n")
    host.put(f"sys/fs/cgroup{group}/cpu.stat", "usage_usec 2500000\nuser_usec 9\n")
    host.put(f"sys/fs/cgroup{group}/memory.current", "77\n")
    io = "8:0 rbytes=5 wbytes=6 rios=1\n253:0 rbytes=5 wbytes=6 rios=1\n"
    host.put(f"sys/fs/cgroup{group}/io.stat", io)
    own = counters.Kernel(str(host.root)).sample().counters[UUID]
    assert (own.cpu_s, own.memory_bytes) == (2.5, 77)
    assert (own.read_bytes, own.written_bytes) == (5, 6)


@pytest.mark.parametrize(
    ("step_s", "is_damaged", "first"),
    [(0, True, None), (400 * DAY, False, None), (70, False, 30)],
)
def test_recording_recovers_from_damage_and_a_wrong_clock(
    cluster, step_s, is_damaged, first
):
    host = cluster.n1
    host.start(30)
    host.clock_step_s = step_s
    cluster.rounds(60)
    host.clock_step_s = 0
    if is_damaged:
        host.file.write_bytes(host.file.read_bytes()[:5000])
    cluster.wait(60)
    assert host.record()
    assert list(cluster.load("a", code=1)["unknown"]) == ["n1"]
    cluster.rounds(60)
    assert cluster.load("a")["series"]["cpu_percent"][-2:] == [first, 30]


def test_the_file_of_a_guest_that_is_gone_is_pruned(cluster):
    host = cluster.n1
    host.start(30)
    cluster.rounds(30)
    host.stop()
    cluster.rounds(DAY)
    os.utime(host.file, (START_S, START_S))
    cluster.rounds(30 * DAY)
    assert host.file.stat().st_mtime == START_S
    cluster.rounds(2 * DAY)
    assert not host.file.exists()


def test_without_rrdtool_only_the_graphs_are_missing(cluster, monkeypatch):
    monkeypatch.setattr(archive, "RRDTOOL", "/absent")
    assert "rrdtool" in cluster.n1.record()
    assert "rrdtool" in cluster.n2.record()
    cluster.rounds(30)  # it is logged once
    cluster.wait(5)
    assert cluster.load()["nodes"]["n1"]["cpu_percent"] == 50
    assert "rrdtool" in cluster.load("a", code=1)["unknown"]["n1"]


def test_bad_input_gets_one_sentence(cluster):
    cluster.details = guest_details.GuestDetails()  # without a UUID
    for word in ("a", "b", "", "n1", "--node=n9", "--period=day"):
        code, out, err = cluster.context.vmha("load", word)
        assert (code, out, err.count("\n")) == (2, "", 1), err
    with pytest.raises(Refused):
        cluster.n1.recorder().past(node.LoadQuery("../other"))
