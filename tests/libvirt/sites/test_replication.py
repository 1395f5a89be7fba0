"""``vmha site send`` with a real libvirtd and QEMU; qemu-img judges each replica."""

import json
import random
import shutil
import subprocess

import pytest
from lab.hosts import guests
from lab.hosts.backups import STORE, back_up, has_job
from lab.hosts.command import CIB, vmha, words
from lab.hosts.host import PATH
from lab.hosts.replicas import MIB, SIZE, Replicated, run
from lab.waiting import until

from vmha.agents.domainxml import document
from vmha.agents.hypervisor import virsh
from vmha.heartbeat.guests.resize.calls import REQUEST, Request
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.copies import DEFINITION, NVRAM
from vmha.heartbeat.site import store
from vmha.heartbeat.site.owners import Owners

long = pytest.mark.long
BLOCK = 4096
DIES_BEFORE = "connection.SiteConnection.commit = lambda *_: os._exit(9)"
DIES_AFTER = (
    "commit = connection.SiteConnection.commit\n"
    "connection.SiteConnection.commit = lambda *w: (commit(*w), os._exit(9))"
)
SAMPLES_HALF = """\
from vmha.heartbeat.site import sender
sender.VERIFIES_S = 600
"""


@pytest.fixture
def new(alpha, agent, fresh, tmp_path, monkeypatch):
    alpha.run("mkdir", "-p", STORE)
    yield Replicated(alpha, agent, fresh(), tmp_path, monkeypatch)
    alpha.run("rm", "-rf", STORE)


@pytest.fixture
def db(new):
    """It runs, and has a replica."""
    new.call("start")
    new.write("-P 1 0 2M")
    assert new.send("--due")["compared"] == ["vda"]
    return new


def increment(sent):
    assert sent["compared"] == []
    return sent["changed_bytes"]


def test_only_changes_travel_also_after_a_lost_confirmation(db):
    db.write("-P 2 4k 4k")
    assert db.report(db.begin(prelude=DIES_AFTER)) == {}
    db.write("-P 3 8M 4k", "-z 1M 4k")
    assert increment(db.send()) == 2 * BLOCK
    assert not has_job(db.host, db.guest)


def test_a_disk_that_is_plugged_in_for_one_run_travels_with_its_definition(new):
    host, name, more = new.host, new.guest.name, new.folder / "more.raw"
    more.write_bytes(b"\1" * MIB)
    new.call("start")
    host.virsh("define", guests.config_path(new.guest))
    try:
        host.virsh("attach-disk", name, str(more), "vdb")
        new.send()
    finally:
        host.virsh("undefine", "--checkpoints-metadata", name)
    sent = store.files(new.place, new.replica())[DEFINITION].decode()
    targets = document.parse(sent, name).attributes("devices/disk/target", "dev")
    assert targets == [image.target for image in new.replica().images] == ["vda", "vdb"]


@long
def test_cycles_that_were_never_committed_lose_nothing_and_leave_no_bitmaps(db):
    files = db.replica().files
    for number in range(3):
        db.write(f"-P 2 {number}M 4k")
        assert db.report(db.begin(prelude=DIES_BEFORE)) == {}
    assert increment(db.send()) == 3 * BLOCK
    assert db.replica().files == files
    db.call("stop")
    assert db.host.output("qemu-img", "info", str(db.image)).count("vmha-replica") == 2


@long
@pytest.mark.parametrize("has_crashed", [False, True])
def test_one_percent_of_scattered_writes_costs_at_most_three(new, has_crashed):
    noise = random.Random(1)
    new.model.write_bytes(noise.randbytes(SIZE))
    run("qemu-img", "convert", "-n", "-f", "raw", "-O", "qcow2", new.model, new.image)
    new.call("start")
    new.send()
    places = range(0, SIZE, 100 * BLOCK)
    for at in places:
        (new.folder / str(at)).write_bytes(noise.randbytes(BLOCK))
        (new.folder / str(at)).chmod(0o644)
    new.write(*(f"-s {new.folder}/{at} {at} 4k" for at in places))
    if has_crashed:
        guests.crash(new.host, new.guest)
        new.call("stop", "start")
    sent = new.send()
    print(f"{sent['sent_bytes'] / SIZE:.2%} of the disk has travelled")
    assert bool(sent["compared"]) == has_crashed
    assert 0.01 < sent["sent_bytes"] / SIZE < 0.03


@long
@pytest.mark.parametrize("is_saved", [False, True])
def test_a_whole_bitmap_is_not_trusted_after_an_offline_change(new, is_saved):
    new.call("start")
    new.write("-P 1 8M 4k")
    new.send()
    if is_saved:
        xml = new.host.virsh("dumpxml", "--inactive", new.guest.name)
        guests.put_config(new.host, new.guest, xml.replace("<backingStore/>", ""))
    new.call("stop")
    (below := new.folder / "below").write_bytes(bytes(4 * MIB) + b"\5" * BLOCK)
    run("qemu-img", "rebase", "-u", "-F", "raw", "-b", below, new.image)
    run("qemu-io", "-f", "raw", "-c", "write -P 5 4M 4k", new.model)
    new.call("start")
    assert new.send()["changed_bytes"]
    new.call("stop")
    assert new.send()["changed_bytes"] == 0


@long
def test_backups_and_replicas_stay_incremental_across_a_migration(db, alpha, beta):
    first = back_up(alpha, db.guest)
    for number, (source, target) in enumerate([(alpha, beta), (beta, alpha)]):
        db.write(f"-P 2 {number}M 4k")
        with db.stuck() as sending:
            assert db.resource.migrate_to(source, target).answer().code == 0
            assert db.resource.migrate_from(source, target).code == 0
            db.call("stop")
        assert db.report(sending)["failures"]
        for path in (CIB, guests.config_path(db.guest)):
            target.path(path).write_text(source.path(path).read_text())
        db.host = target
        assert increment(db.send()) == BLOCK
    assert back_up(alpha, db.guest)["parent"] == first["name"]
    assert increment(db.send()) == 0


def grow(db):
    where = {"source": guests.config_path(db.guest), "uri": "qemu:///system"}
    sizes = {"disk": "vda", "before": SIZE, "after": SIZE + MIB}
    step = {"step": "grow", "operation": db.guest.name, "timeout_s": 120}
    request = REQUEST.text(Request(**step, **where, **sizes))
    command = db.host.inside(words("node-hardware"))
    said = subprocess.check_output(command, input=request, text=True, timeout=150)
    assert json.loads(said) == {}
    run("truncate", "-s", SIZE + MIB, db.model)
    db.write(f"-P 7 {SIZE} 4k")


OTHER_WORK = {
    "backup": lambda db: back_up(db.host, db.guest),
    "snapshot": lambda db: vmha(db.host, "snapshot", "create", db.guest.name, "a"),
    "resize": grow,
    "restart": lambda db: db.call("stop", "start"),
}


@long
@pytest.mark.parametrize("work", OTHER_WORK)
def test_a_cycle_on_a_dead_line_gives_way(db, work):
    db.write("-P 2 0 4k")
    moment = db.replica().moment
    with db.stuck() as sending:
        OTHER_WORK[work](db)
    assert db.report(sending)["failures"]
    assert db.replica().moment == moment
    db.send()


@long
def test_an_optional_disk_that_is_lost_keeps_its_replica_and_is_missed_by_backups(new):
    raw = new.folder / "vdb.raw"
    raw.write_bytes(b"\1" * MIB)
    disk = guests.disk(str(raw)).replace("vda", "vdb")
    new.define(disk.replace("<source ", "<source startupPolicy='optional' "))
    new.call("start")
    new.send()
    moment = new.replica().moment
    new.call("stop")
    raw.unlink()
    new.call("start")
    assert "its replica would lack vdb" in json.dumps(new.report(new.begin()))
    assert new.replica().moment == moment
    assert back_up(new.host, new.guest)["left_out"].startswith("vdb (optional")


@long
def test_a_disk_grows_after_a_crash_has_broken_the_replicas_bitmap(db):
    db.call("stop", "start")
    guests.crash(db.host, db.guest)
    db.call("stop", "start")
    grow(db)
    db.send()


@long
def test_the_guest_writes_during_a_cycle_and_all_disks_show_its_beginning(new):
    raw = new.folder / "vdb.raw"
    raw.write_bytes(b"\1" * (MIB + 512))
    new.define(guests.disk(str(raw)).replace("vda", "vdb"))
    new.call("start")
    new.write("-P 1 0 8k")
    before = shutil.copy(new.model, new.folder / "before")
    with new.stuck() as sending:
        new.write("-P 2 0 4k")
        assert has_job(new.host, new.guest)
        assert "job=" not in new.host.output("sh", "-c", virsh.activity(new.guest.name))
    assert new.report(sending)["cycles"]
    assert new.is_equal(before)
    assert new.send()["compared"] == ["vdb"]
    assert new.is_equal(raw, 1)


@long
def test_a_killed_cycle_leaves_no_job(db):
    db.write("-P 2 0 4k")
    dies = "connection.SiteConnection.write = lambda *_: os._exit(9)"
    assert db.report(db.begin(prelude=dies)) == {}
    asks = ("domjobinfo", db.guest.name)  # fails while the job ends
    until(60, lambda: "None" in db.host.virsh(*asks, check=False), "the job stays")
    assert increment(db.send()) == BLOCK


@long
def test_damage_of_the_replica_is_found_in_turn_or_by_verify(db):
    damage = ("qemu-io", "-c", "write -P 9 30M 512", db.replica().images[0].path)
    run(*damage)
    (first_half,) = db.report(db.begin(prelude=SAMPLES_HALF))["cycles"]
    assert first_half["repaired"] == []
    assert db.send(prelude=SAMPLES_HALF)["repaired"] == ["vda"]
    run(*damage)
    loses = "connection.SiteConnection.write = lambda *_: None"
    assert db.report(db.begin("--verify", prelude=loses))["failures"]
    assert db.send("--verify")["is_verified"]


@long
def test_a_stopped_guest_is_read_again_only_after_a_change(db):
    db.write("-P 2 0 4k")
    db.call("stop")
    assert db.send()["changed_bytes"] == BLOCK
    assert increment(db.send()) == 0
    for image in (db.image, db.model):
        run("qemu-io", "-c", "write -P 3 1M 4k", image)
    assert db.send()["changed_bytes"] == BLOCK


@long
def test_a_start_during_the_cycle_of_a_stopped_guest_works_and_ends_it(db):
    db.call("stop")
    moment = db.replica().moment
    with db.stuck() as sending:
        db.call("start")
        db.write("-P 2 0 4k")
        db.call("stop")
    assert db.report(sending)["failures"]
    assert db.replica().moment == moment


@long
def test_the_timer_gives_way_to_a_move_and_then_waits_for_the_interval(new):
    new.call("start")
    with new.stuck("--due") as sending:
        new.send("--verify")
    assert new.report(sending)["failures"]
    assert sending.returncode == 0
    assert new.report(new.begin("--due"))["cycles"] == []


@long
def test_a_cycle_leaves_the_job_of_a_backup_alone(db):
    slow = """
from vmha.heartbeat.domain import export
def copy(*words, real=export.copy):
    print(flush=True)
    sys.stdin.read()
    return real(*words)
export.copy = copy
raise SystemExit"""
    backup = words("backup", "create", db.guest.name)
    backup = db.host.inside([word.replace("raise SystemExit", slow) for word in backup])
    environ = {"CIB_file": CIB, "PATH": PATH}
    with subprocess.Popen(
        backup, env=environ, stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as copying:
        copying.stdout.readline()
        assert "job=" in db.host.output("sh", "-c", virsh.activity(db.guest.name))
        assert db.report(db.begin())["failures"]
        copying.communicate()
    assert copying.returncode == 0
    assert increment(db.send()) == 0


@long
def test_the_uefi_variables_travel(new):
    code, variables = new.folder / "code.fd", new.folder / "vars.fd"
    code.write_bytes(b"\xf4" * MIB)  # hlt
    variables.write_bytes(b"\1" * 16 * BLOCK)
    flash = f"<loader readonly='yes' type='pflash'>{code}</loader><nvram>{variables}"
    xml = new.host.path(guests.config_path(new.guest)).read_text()
    guests.put_config(
        new.host, new.guest, xml.replace("</os>", f"{flash}</nvram></os>")
    )
    for action, byte in (("start", b"\1"), ("stop", b"\2")):
        new.call(action)
        variables.write_bytes(byte * 16 * BLOCK)
        new.send()
        assert store.files(new.place, new.replica())[NVRAM] == byte * 16 * BLOCK


@long
def test_a_backing_file_that_the_guest_does_not_see_is_not_sent(new):
    run("qemu-img", "rebase", "-u", "-F", "raw", "-b", new.model, new.image)
    xml = new.host.path(guests.config_path(new.guest)).read_text()
    guests.put_config(
        new.host, new.guest, xml.replace("</disk>", "<backingStore/></disk>")
    )
    assert "vda" in new.report(new.begin())["failures"][new.guest.name]


@long
def test_a_guest_that_was_given_up_is_not_sent(db):
    context = Context({"CIB_file": str(shutil.copy(db.host.path(CIB), db.folder))})
    Owners(context, db.sites.north._replace(is_single=False)).give_up(db.guest.name)
    shutil.copy(context.environ["CIB_file"], db.host.path(CIB))
    moment = db.replica().moment
    assert not db.report(sending := db.begin(db.guest.name)).get("cycles")
    assert sending.returncode
    assert db.replica().moment == moment


@long
def test_a_guest_with_a_shared_disk_is_refused(new):
    (shared := new.folder / "shared").write_bytes(bytes(MIB))
    disk = guests.disk(str(shared)).replace("vda", "vdb")
    new.define(disk.replace("</disk>", "<shareable/></disk>"))
    for action in ("start", "stop"):
        new.call(action)
        assert "vdb" in new.report(new.begin())["failures"][new.guest.name]
