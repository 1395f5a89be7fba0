"""Replication between two clusters, through the real commands.

A site dies like this: the line goes silent, and every process of its nodes is killed.
Its storage keeps all that was written, also what was not flushed.
"""

import json
import random
import subprocess
import time
from collections import Counter
from contextlib import contextmanager, nullcontext
from uuid import uuid5

import pytest
from cluster.sites.fixtures import sites as sites  # noqa: PLC0414
from cluster.usual import add_loop_devices
from lab.commands import environment
from lab.embedded.sites import GUESTS, REPLICAS, STEP_S
from lab.images import numbered
from lab.images.guest import NAMESPACE
from lab.waiting import until

from vmha.agents.hypervisor.virsh import REPLICA_JOBS
from vmha.heartbeat.site import store

pytestmark = [pytest.mark.long, pytest.mark.timeout(3000)]

MIB = 1 << 20
PHASES = ("connection", "job", "transfer", "commit", "merge")
SCRIPT, GATE = "/shared/is-well", "/shared/gate"
IS_WELL = f"""#!/bin/sh
cp /var/lib/vmha/trials/$VMHA_UUID/console0.log /shared/$VMHA_GUEST
grep -q tick /shared/$VMHA_GUEST && ! test -e {GATE}
"""


@pytest.fixture(scope="module")
def paired(sites):
    sites.pair()
    sites.south.outside(SCRIPT).write_text(IS_WELL)
    sites.south.outside(SCRIPT).chmod(0o755)
    sites.north.outside("/shared/backup").mkdir()
    more = {"backup": {"folder": "/shared/backup"}, "start": {"order": 1}}
    sites.replicate(db1={**sites.north.add_guest("db1"), **more})
    return sites


@pytest.fixture
def watch(paired):
    restore(paired)
    send(paired)
    with paired.watch() as witness:
        yield witness
    for guest in witness.guests():
        assert witness.most_copies(guest) <= 1, witness.evidence(guest)
    assert witness.copies("db1")


def restore(sites):
    """Bring the line and north back, and do what its timer would."""
    sites.heal()
    sites.north.power_on()
    sites.north.vmha("site", "resume", "--automatic")


def send(sites, guest="db1"):
    sites.north.wait_writing(guest)
    sites.north.wait_idle()
    said = sites.north.vmha("site", "send", guest, "--json").stdout
    return json.loads(said)["cycles"][0]


@contextmanager
def beside(node, *words):
    """Run vmha in the background; yield its process."""
    argv = node.command(["timeout", str(STEP_S), "vmha", *words])
    with subprocess.Popen(argv, stdout=subprocess.PIPE, env=environment()) as command:
        yield command
        command.wait()


def place(sites, guest="db1"):
    return sites.south.outside(f"{REPLICAS}/north/{uuid5(NAMESPACE, guest)}")


def disks(sites, guest="db1"):
    with store.held(place(sites, guest)) as replica:
        return [sites.south.content(image.top[0]) for image in replica.images]


def drilling(south):
    """Prepare south for a drill, and return the words of one."""
    if not south.nodes[0].path("/dev/loop-control").exists():
        add_loop_devices(south.nodes[0])
    for console in south.outside("/shared").glob("vmha-trial-*"):
        console.unlink()
    return "site", "drill", "--script", SCRIPT, "--timeout", "240"


def found_in_drill(south, guest="db1"):
    console = south.outside(f"/shared/vmha-trial-{guest}")
    text = console.read_text("latin-1") if console.exists() else ""
    return [*map(int, numbered.FOUND.findall(text))]


def promised(sites, site, watch, since_s=0.0):
    """Return the last block that the replica must have if the lag shown is true.

    The command takes seconds without a line. The record's age leaves no such slack.
    """
    asked_s, recorded_s = time.monotonic(), store.load(place(sites)).age_s()
    (shown,) = site.json("site", "status", "db1")["replicas"]
    seen, lag_s = watch.sightings("db1", since_s), min(shown["lag_s"], recorded_s)
    older = [s.tick.count for s in seen if s.time_s < asked_s - lag_s]
    return max(older, default=0)


def overwrite(north, guest, offsets, length, chance):
    """Write incompressible data to vdb, through the guest's QEMU."""
    device, lines = "/machine/peripheral/virtio-disk1/virtio-backend", []
    for number, offset in enumerate(offsets):
        file = f"/shared/noise-{number}"
        north.outside(file).write_bytes(chance.randbytes(length))
        write = f'qemu-io -d {device} "write -q -s {file} {offset} {length}"'
        lines.append(f"qemu-monitor-command {guest} --hmp '{write}'")
    lines.append(f"qemu-monitor-command {guest} --hmp 'qemu-io -d {device} flush'")
    said = north.home(guest).run(["virsh", ";".join(lines)], STEP_S)
    assert not (said.stdout + said.stderr).strip()


def test_every_view_has_the_lag_at_both_sites(paired, watch):
    for site in (paired.north, paired.south):
        for node in site.nodes:
            site.vmha("metrics", "--write", on=node)
        shown = {lag["guest"]: lag for lag in site.json("status")["replicas"]}
        assert shown["db1"]["state"] == "current", shown
        assert shown["db1"]["is_here"] == (site is paired.south)
        assert 'state="current"} 1' in site.vmha("metrics").stdout
        facts = json.loads(site.vmha("node-facts").stdout)["replicas"]
        assert facts["lags"], facts
        assert not facts["faults"]


class Progress:
    """Tells the phase of db1's next cycle from the files of both sites."""

    def __init__(self, sites):
        self.home, self.place = sites.north.home("db1"), place(sites)
        self.base, self.left = store.load(self.place), store.staged(self.place)
        self.stale = self._job()

    def _job(self):
        try:
            files = (self.home.disk / REPLICA_JOBS[1:]).glob("db1-*")
            return {file.stat().st_ino for file in files}
        except FileNotFoundError:
            return set()

    def phase(self):
        """Return an index of PHASES, or their number after the end."""
        is_staged = store.staged(self.place).moment not in ("", self.left.moment)
        has_job, replica = bool(self._job() - self.stale), store.load(self.place)
        if replica.moment != self.base.moment:
            return 4 if any(image.deltas for image in replica.images) else 5
        return (2 if has_job else 3) if is_staged else int(has_job)

    def reach(self, phase, limit_s=STEP_S):
        """Wait for a phase or a later one; return the seconds."""
        began_s = time.monotonic()
        while self.phase() < phase and time.monotonic() < began_s + limit_s:
            time.sleep(0.002)
        return time.monotonic() - began_s


@contextmanager
def cycle(sites, chance):
    """Begin a cycle that has 16 MiB to send besides the guest's blocks."""
    sites.north.wait_writing("db1")
    sites.north.wait_idle()
    overwrite(sites.north, "db1", [numbered.USED_MIB * MIB], 16 * MIB, chance)
    progress = Progress(sites)
    with beside(progress.home, "site", "send", "db1") as progress.command:
        yield progress


def test_the_replica_survives_twenty_deaths_of_the_first_site(paired, watch, figures):
    north, south, chance = paired.north, paired.south, random.Random(1)
    with cycle(paired, chance) as progress:
        lasts_s = [progress.reach(phase + 1) for phase in range(len(PHASES))]
    hit, margins, since_s = Counter(), [], 0.0
    for number in range(20):
        lap, phase = divmod(number, len(PHASES))
        if lap != 1:  # there the cycle follows a crash, and compares checksums
            send(paired)
        # The job's phase is over before the line is cut, unless the receiver waits.
        busy = store.exclusive(place(paired)) if phase == 1 else nullcontext()
        with busy, cycle(paired, chance) as progress:
            progress.reach(phase)
            if hit[PHASES[phase]]:  # a short phase may end while the line is being cut
                progress.reach(phase + 1, chance.random() * lasts_s[phase])
            paired.cut()
            hit[(*PHASES, "end")[progress.phase()]] += 1
            if lap == 2:
                south.power_off()
            north.power_off()
        south.power_on()
        least = promised(paired, south, watch, since_s)
        booted = boot_for_good(paired) if lap == 3 else boot_in_drill(paired)
        print(f"death {number}: {dict(hit)}; promised {least}, booted {booted}")
        assert 0 < least <= booted <= north.written("db1") + 1
        margins.append(booted - least)
        restore(paired)
        if lap == 3:
            north.vmha("site", "send", "--due")
            south.vmha("site", "failback", "db1", "--yes")
            since_s = time.monotonic()  # the lost numbers were written again
    assert set(hit) >= set(PHASES)
    figures.append(f"deaths: {dict(hit)}; phases: {[round(s, 2) for s in lasts_s]} s")
    figures.append(f"blocks that the replica had beyond its lag: {margins}")


def boot_in_drill(sites):
    """Return the block from which the replica boots; it must have all before it."""
    (guest,) = sites.south.json(*drilling(sites.south), "db1")["guests"]
    assert guest["outcome"] == "passed", guest
    last = numbered.moment(*disks(sites))
    if guest["moment"] != store.load(place(sites)).moment:  # it was still committing
        return boot_in_drill(sites)
    assert found_in_drill(sites.south) == [last]
    return last


def boot_for_good(sites):
    """Do the same with a failover."""
    south, last = sites.south, numbered.moment(*disks(sites))
    south.vmha("site", "failover", "db1", "--confirm-off", "north", "--yes")
    south.wait_writing("db1")
    assert south.boots("db1")[-1] >= last
    return south.boots("db1")[-1]


def test_a_cut_line_holds_no_guest_up_and_the_lag_stays_true(paired, watch):
    north = paired.north
    with cycle(paired, random.Random(2)) as progress:
        progress.reach(PHASES.index("transfer"))
        paired.cut()
        north.wait_writing("db1")
        last = numbered.moment(*disks(paired))
        for site in (north, paired.south):
            assert promised(paired, site, watch) <= last
        (other,) = {*north.nodes} - {progress.home}
        north.vmha("move", "db1", other.name, "--yes")
    assert north.home("db1") is other
    assert watch.breaks("db1") == []
    other.power_off()
    watch.wait_tick("db1", time.monotonic(), STEP_S, not_on=other.name)
    assert promised(paired, north, watch) <= last == numbered.moment(*disks(paired))
    restore(paired)
    assert_caught_up(paired)
    assert north.json("site", "status", "db1")["well"]


def assert_caught_up(sites):
    least, sent = sites.north.written("db1"), send(sites)
    assert numbered.moment(*disks(sites)) >= least
    return sent


def test_migrations_and_backups_work_between_and_during_cycles(paired, watch):
    north, chance = paired.north, random.Random(3)

    def move():
        (other,) = {*north.nodes} - {north.home("db1")}
        north.vmha("move", "db1", other.name, "--yes")
        assert north.home("db1") is other

    def back_up():
        least = north.written("db1")
        (copy,) = north.json("backup", "create", "db1")["copies"]
        folder = f"/shared/backup/db1/{copy['name']}"
        images = (north.content(f"{folder}/{t}.qcow2") for t in numbered.TARGETS)
        assert numbered.moment(*images) >= least
        return copy

    for disturb in (back_up, move):
        disturb()
        assert assert_caught_up(paired)["compared"] == []
        with cycle(paired, chance) as progress:
            progress.reach(PHASES.index("transfer"))
            paired.cut()  # so the cycle cannot end first
            disturb()
            paired.heal()
        assert_caught_up(paired)
    assert back_up()["parent"]
    assert watch.breaks("db1") == []


@contextmanager
def held_drill(south, *guests):
    """Keep a drill's guests running; its report is in the yielded dict afterwards."""
    report = {}
    south.outside(GATE).touch()
    with beside(south.nodes[0], *drilling(south), *guests, "--json") as command:
        try:
            until(60, lambda: all(found_in_drill(south, g) for g in guests), "no boot")
            yield report
        finally:
            south.outside(GATE).unlink()
        report.update(json.load(command.stdout))


def test_a_drill_keeps_the_start_order_while_cycles_go_on(paired, watch, figures):
    north, south = paired.north, paired.south
    paired.replicate(app={**north.add_guest("app"), "start": {"order": 2}})
    send(paired, "app")
    with held_drill(south, "app", "db1") as report:
        for _ in range(3):
            assert_caught_up(paired)
    assert [guest["outcome"] for guest in report["guests"]] == ["passed"] * 2
    drilled = [guest for guest in watch.guests() if guest.startswith("vmha-trial")]
    drilled.sort(key=lambda guest: watch.copies(guest)[0].began_s)
    assert drilled == ["vmha-trial-db1", "vmha-trial-app"]
    assert found_in_drill(south, "app") == [numbered.moment(*disks(paired, "app"))]
    boot_in_drill(paired)  # from three deltas that are not merged yet
    assert_caught_up(paired)
    figures.append(south.vmha(*drilling(south), "app", "db1").stdout)
    for site in (north, south):
        shown = site.json("site", "status", "app", "db1")["replicas"]
        assert [replica["drill"] for replica in shown] == ["passed"] * 2
    assert watch.breaks("db1") == []


def test_a_drill_gives_way_to_a_move(paired, watch):
    north, south = paired.north, paired.south
    with held_drill(south, "db1") as report:
        north.vmha("site", "move", "db1", "--yes")
    assert (report["guests"][0]["outcome"], report["recovery_s"]) == ("postponed", None)
    south.wait_writing("db1")
    assert south.boots("db1")[-1] == north.written("db1")
    south.vmha("site", "send", "db1")
    north.outside(SCRIPT).write_text(IS_WELL)
    north.outside(SCRIPT).chmod(0o755)
    north.vmha(*drilling(north))  # on its own images
    south.vmha("site", "failback", "db1", "--yes")
    assert_caught_up(paired)


def test_one_percent_changed_sends_at_most_three(paired, watch, figures):
    north, chance, size = paired.north, random.Random(4), 200 * MIB
    before = chance.randbytes(size)
    paired.replicate(big=north.add_guest("big", (b"", before), is_idle=True))

    def share(what):
        counted = paired.line_bytes()
        sent = send(paired, "big")
        percent = 100 * (paired.line_bytes() - counted) / size
        figures.append(f"{what}: {percent:.2f} % travelled")
        return percent, "vdb" in sent["compared"]

    assert share("first copy")[0] > 100
    for fails_over in (False, True):
        for length in (MIB, 4096):
            offsets = chance.sample(range(0, size, length), size // 100 // length)
            overwrite(north, "big", offsets, length, chance)
            if fails_over:
                (home := north.home("big")).power_off()
                watch.wait_tick("big", time.monotonic(), STEP_S, not_on=home.name)
                restore(paired)
            percent, is_compared = share(f"pieces of {length}, failover {fails_over}")
            assert 1 < percent <= 3
            assert is_compared == fails_over
            now = north.content(f"{GUESTS}/big-vdb.qcow2")
            is_equal = before != now == disks(paired, "big")[1]
            assert is_equal
            before = now
