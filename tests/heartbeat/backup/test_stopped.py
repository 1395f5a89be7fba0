"""A stopped guest with a real image, on a fake cluster: proof, kills and templates."""

import json
import os
import subprocess

import pytest
from lab.backups.site import BLOCK, blocks, run
from lab.clusters.context import Killed, corosync_keys
from lab.operations.backup import NOW, UUID, Protected
from lab.storage import loop
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.process import Result
from vmha.heartbeat.backup.clone import newcomer
from vmha.heartbeat.backup.create import retention
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain import export, identity, removed_disks, snapshot
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.render.marks import EXCHANGE
from vmha.heartbeat.render.model import Backup
from vmha.heartbeat.snapshot import barrier, running, stored
from vmha.heartbeat.storage import images

CLONE = ("clone", "db1", "new1", "--force", "--yes")
THREE = ("clone", "db1", "new1", "new2", "new3", "--force", "--yes")
SNAPSHOT = ("snapshot", "create", "db1", "off")
RELEASE = ("snapshot", "release", "db1")
STOP = {"operation": "stop", "rc-code": "0"}
PENDING = {"operation": "start", "op-status": "-1"}
LOST = {"in_ccm": "false", "crmd": "offline", "join": "member", "expected": "member"}
FENCED = {**LOST, "join": "down", "expected": "down"}


class Template(Protected):
    """db1 is stopped, and has no backups. The attributes describe n2."""

    def __init__(self, *fixtures):
        super().__init__(*fixtures)
        self.meta = {"target-role": "Stopped"}
        self.operation, self.membership = {}, {}
        self.is_silent, self.has_emulator = False, False

    def _read(self, deadline):
        cib = super()._read(deadline)
        other = cib.find("status/node_state[@uname='n2']")
        other.attrib.update(self.membership)
        other.find(".//lrm_rsc_op").attrib.update(self.operation)
        return cib

    def _run(self, node, script, *more):
        if node == "n2" and self.is_silent:
            raise Refused("no route to host")
        if node == "n2" and self.has_emulator:
            return f"{UUID} db1"
        return super()._run(node, script, *more)

    def made(self):
        return sorted(path.name for path in self.folder.glob("*new*"))

    def edit(self, old, new):
        config = self.folder / "db1.xml"
        config.write_text(config.read_text().replace(old, new))

    def is_free(self):
        return EXCHANGE not in self.meta and blocks(self.image, "qcow2") == (NOW,)

    def has_snapshot(self):
        return any(":off:" in tag for tag in stored.tags(str(self.image)))


@pytest.fixture
def context(tmp_path, monkeypatch):
    monkeypatch.setattr(barrier, "LOCKS", str(tmp_path / "locks"))
    monkeypatch.setattr(running, "expire", lambda _: ({}, {}))
    monkeypatch.setattr(newcomer, "started", lambda _, new: dict.fromkeys(new, "n1"))
    return Template(tmp_path, monkeypatch)


def after(monkeypatch, owner, name, event):
    real = getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *a, **k: (real(*a, **k), event())[0])


UNPROVEN = {
    "has not ended there": {"operation": PENDING},
    "not proven off": {"membership": LOST},
    "unknown whether": {"is_silent": True},
    "runs on n2": {"has_emulator": True},
    "vmha backup restore": {
        "meta": {"target-role": "Stopped", EXCHANGE: "backup restore db1"}
    },
}


@pytest.mark.parametrize("reason", UNPROVEN)
def test_nothing_is_copied_or_written_without_proof(context, reason):
    vars(context).update(UNPROVEN[reason])
    for words in (CLONE, SNAPSHOT):
        code, _, err = context.vmha(*words)
        assert (code, reason in err) == (2, True), err
    assert (context.effects, context.made(), context.has_snapshot()) == ([], [], False)
    assert context.vmha("snapshot", "delete", "db1", "update")[0] == 2


def cut_off_at_patch(context, monkeypatch, late_s=5):
    """Pacemaker shows the loss of quorum only later."""
    state, shown_s = context.state, []

    def cut_off():
        context.is_silent = True
        shown_s.append(context.now_s() + late_s)

    def late_state(deadline):
        has_quorum = all(context.now_s() < at_s for at_s in shown_s)
        return state(deadline)._replace(has_quorum=has_quorum)

    monkeypatch.setattr(context, "state", late_state)
    after(monkeypatch, context.cluster, "amend", cut_off)


@pytest.mark.parametrize("line", ["backup restore db1", "snapshot revert db1 update"])
def test_no_disk_is_exchanged_under_a_mark_that_may_be_lost(context, monkeypatch, line):
    context.meta["vmha-backup-folder"] = str(context.folder)
    cut_off_at_patch(context, monkeypatch)
    code, _, err = context.vmha(*line.split(), "--yes")
    assert (code, blocks(context.image, "qcow2")) == (2, (NOW,))
    assert "may not have reached all members" in " ".join(err.split())


LATE = {
    "token": (corosync_keys(20_000), 46),
    "longer token": (corosync_keys(60_000), 134),
    "witness": (corosync_keys(3000, model="net"), 38),
    "slow witness": (corosync_keys(3000, model="net", sync_timeout="90000"), 98),
    "unknown": ({}, 46),
}


@pytest.mark.parametrize("cause", LATE)
def test_a_slow_detection_does_not_hide_the_cut(context, monkeypatch, cause):
    context.corosync, late_s = LATE[cause]
    cut_off_at_patch(context, monkeypatch, late_s)
    code, _, err = context.vmha("snapshot", "revert", "db1", "update", "--yes")
    assert (code, blocks(context.image, "qcow2")) == (2, (NOW,))
    assert "no quorum" in " ".join(err.split())


def test_no_image_is_put_aside_under_a_mark_that_may_be_lost(context, monkeypatch):
    renamed = []
    after(monkeypatch, barrier, "_rename", lambda: renamed.append(True))
    cut_off_at_patch(context, monkeypatch)
    assert (context.vmha(*SNAPSHOT)[0], renamed, context.is_free()) == (2, [], True)


STARTS = {
    "under way": lambda context: context.operation.update(PENDING),
    "stopped again": lambda context: context.operation.update(STOP),
    "by virsh": lambda context: setattr(context, "has_emulator", True),
    "unseen": lambda context: run("qemu-io", "-c", f"write 0 {BLOCK}", context.image),
}


@pytest.mark.parametrize("start", STARTS)
def test_each_sign_of_a_start_alone_discards_the_copy(context, monkeypatch, start):
    after(monkeypatch, export, "copy_image", lambda: STARTS[start](context))
    code, _, err = context.vmha(*CLONE)
    assert (code, "try again" in err, context.made()) == (2, True, []), err


@pytest.mark.parametrize("flags", [[], ["--dry-run"]])
def test_a_backup_without_names_copies_no_stopped_guest(context, flags):
    context.meta["vmha-backup-folder"] = str(context.folder)
    code, out, err = context.vmha("backup", "create", *flags)
    assert (code, "vmha backup create db1" in out + err) == (1, True)
    assert len(list(context.folder.glob("db1/*Z"))) == 1


def test_its_backups_displace_none_from_when_it_ran(context):
    copies = [
        context.copy._replace(name=str(day), at_s=day * 86400, was_stopped=day > 3)
        for day in range(7, 0, -1)
    ]
    rules = Backup("", keep_last=1, keep_daily=2, keep_weekly=0, keep_monthly=0)
    assert sorted(retention.kept(copies, rules)) == ["2", "3", "6", "7"]


def test_a_local_path_on_a_node_that_may_not_run_it_is_not_its_disk(context):
    context.added = context._read(None)
    ban = {"id": "ban", "rsc": "db1", "node": "n1", "score": "-INFINITY"}
    etree.SubElement(context.added.find(".//constraints"), "rsc_location", ban)
    for words in (CLONE, SNAPSHOT):
        code, _, err = context.vmha(*words)
        assert (code, "may be another disk" in err) == (2, True), err


@pytest.mark.parametrize(("probed_s", "ran_here"), [("10", True), ("30", False)])
def test_it_may_have_run_last_on_a_node_that_has_rebooted(context, probed_s, ran_here):
    context.operation = {"last-rc-change": probed_s}
    context.added = context._read(None)
    own = context.added.find("status/node_state[@uname='n1']//lrm_rsc_op")
    own.attrib.update({**STOP, "last-rc-change": "20"})
    assert StopProof(context, "db1").ran_here == ran_here


def test_it_has_not_run_where_its_start_failed(context):
    context.operation = {"last-rc-change": "10"}
    context.added = context._read(None)
    own = context.added.find("status/node_state[@uname='n1']//lrm_rsc_op")
    failed = {"operation": "start", "rc-code": "1", "last-rc-change": "19"}
    own.addprevious(etree.Element(own.tag, {**own.attrib, **failed, "id": "failure"}))
    own.attrib.update({**STOP, "last-rc-change": "20", "call-id": "99"})
    assert not StopProof(context, "db1").ran_here


def test_firmware_files_that_another_node_may_have_are_warned_of(context):
    variables = f"<os><nvram>{context.folder}/db1_VARS.fd</nvram></os>"
    context.edit("</devices>", f"</devices>{variables}")
    assert "another node may have them" in context.vmha(*CLONE)[2]


def test_a_cable_that_is_unplugged_on_purpose_stays_so():
    cards = "<interface/><interface><link state='down'/></interface>"
    assert "down" in identity.link_up(f"<domain><devices>{cards}</devices></domain>")


def test_a_disk_that_only_libvirt_can_read_is_refused(context):
    context.edit("<target", "<encryption format='luks'/><target")
    code, _, err = context.vmha(*CLONE, "--dry-run")
    assert (code, "vmha start db1" in err) == (2, True)


def test_a_template_gives_several_connected_guests_in_one_change(context):
    card = "<interface type='user'><link state='down'/></interface>"
    variables = f"<os><nvram>{context.folder}/db1_VARS.fd</nvram></os>"
    context.edit("</devices>", f"{card}</devices>{variables}")
    assert (context.vmha(*THREE, "--dry-run")[0], context.made()) == (0, [])
    code, out, err = context.vmha(*THREE, "--connect", "--cpu", "2", "--json")
    assert (code, context.effects, len(context.made())) == (0, ["cibadmin"], 6), err
    addresses = set()
    for answer in json.loads(out)["guests"]:
        name = answer["guest"]
        xml = etree.parse(context.folder / f"{name}.xml")
        addresses.add(xml.find(".//mac").get("address"))
        assert (xml.findtext("uuid"), xml.findtext("vcpu")) == (answer["uuid"], "2")
        assert xml.find(".//link") is None
        assert xml.findtext("os/nvram") == f"{context.folder}/{name}_VARS.fd"
        assert blocks(context.folder / f"{name}-vda.qcow2", "qcow2") == (NOW,)
    assert len(addresses) == 3
    assert context.added.xpath("//primitive[not(.//@value='Stopped')]/@id") == [
        *THREE[2:5]
    ]


@pytest.mark.long
def test_with_reflinks_clones_share_blocks_but_no_renewal(context, monkeypatch):
    def renew(name, paths):
        assert blocks(paths[0], "qcow2") == (NOW,)
        if name == "new1":
            run("qemu-io", "-c", f"write -P 7 0 {BLOCK}", paths[0])
        return ""

    monkeypatch.setattr(newcomer.sysprep, "renew", renew)
    with loop.mounted("xfs", context.folder / "xfs", 4) as folder:
        code, _, err = context.vmha(*THREE, "--disks", str(folder))
        assert code == 0, err
        made = sorted(folder.iterdir())
        assert [blocks(path, "qcow2") for path in made] == [(7,), (NOW,), (NOW,)]
        assert b"shared" in subprocess.check_output(["filefrag", "-v", made[2]])


def test_if_one_of_several_fails_none_is_left(context, monkeypatch):
    def copy(source, kind, target, *more, real=images.copy, **options):
        if "new2" in target:
            raise Refused("the storage is full")
        real(source, kind, target, *more, **options)

    monkeypatch.setattr(images, "copy", copy)
    monkeypatch.setattr(images, "share", lambda *_: False)
    code, _, err = context.vmha(*THREE)
    assert (code, "is full" in err, context.made(), context.effects) == (
        2,
        True,
        [],
        [],
    )


@pytest.mark.parametrize(
    "more", [["new1"], ["db1"], ["new2", "--address", "192.0.2.7/24"]]
)
def test_names_and_addresses_must_differ(context, more):
    assert context.vmha("clone", "db1", "new1", *more, "--force", "--yes")[0] == 2
    assert context.made() == []


def test_the_node_where_it_ran_last_copies_it_and_a_killed_copy_is_deleted(context):
    def call(node, words, _deadline, progress):
        context.calls.append((node, words[0]))
        return Result(*context.vmha(*words))

    (context.folder / f".vmha-original.new1.{'0' * 32}/half").mkdir(parents=True)
    context.operation, context.nodes.call = STOP, call
    code, out, err = context.vmha(*CLONE)
    assert (code, context.calls) == (0, [("n2", "node-copy")]), err
    assert context.made() == ["new1-vda.qcow2", "new1.xml"]
    assert "vmha resize new1 --connect" in out


def test_a_start_just_before_the_mark_prevents_the_snapshot(context, monkeypatch):
    after(monkeypatch, context.cluster, "amend", lambda: STARTS["by virsh"](context))
    assert context.vmha(*SNAPSHOT)[0] == 2
    assert (context.has_snapshot(), context.is_free()) == (False, True)


def behind_a_drill(context, monkeypatch, meanwhile=lambda: None):
    def end():
        context.rival = ""
        context.time_s += 3000
        meanwhile()

    context.rival = "drill"
    after(monkeypatch, context, "sleep", end)


def test_a_snapshot_waits_for_its_turn_and_counts_from_then(context, monkeypatch):
    behind_a_drill(context, monkeypatch)
    assert context.vmha(*SNAPSHOT, "--no-queue")[0] == 2
    code, _, err = context.vmha(*SNAPSHOT, "--for", "1h")
    assert (code, context.is_free()) == (0, True), err
    known = snapshot.read({"vda": stored.tags(str(context.image))})
    (made,) = [each for each in known if each.name == "off"]
    assert made.ends_s == pytest.approx(context.time_s + 3600, abs=2)


@pytest.mark.parametrize("change", ["start", "disk", "room"])
def test_a_snapshot_checks_again_after_its_wait(context, monkeypatch, change):
    changes = {
        "start": lambda: context.operation.update(PENDING),
        "disk": lambda: context.edit("vda", "vdb"),
        "room": lambda: monkeypatch.setattr(snapshot, "LEAST_FREE", 1e15),
    }
    behind_a_drill(context, monkeypatch, changes[change])
    assert (context.vmha(*SNAPSHOT)[0], context.rival) == (2, "")
    assert (context.has_snapshot(), context.is_free()) == (False, True)


@pytest.mark.parametrize("flag", ["--dry-run", "--yes"])
def test_a_revert_names_the_removed_disk_that_it_skips(context, flag):
    config = etree.parse(context.folder / "db1.xml")
    for name in ("vdb", "vdc", "vdd"):
        path = str(context.folder / name)
        xml = f"<disk><driver type='qcow2'/><source file='{path}'/></disk>"
        disk = removed_disks.RemovedDisk(path, xml)
        removed_disks.remember(config.getroot(), name, disk)
    config.write(context.folder / "db1.xml")
    run("cp", context.image, context.folder / "vdb")
    run("qemu-img", "create", "-fqcow2", context.folder / "vdc", BLOCK)
    code, _, err = context.vmha("snapshot", "revert", "db1", "update", flag)
    assert (code, "--attach-disk vdb" in err) == (0, True), err
    assert "vdc" not in err, "it is not part of the snapshot"
    assert "disk vdd" in err, "it cannot be read"
    assert blocks(context.folder / "vdb", "qcow2") == (NOW,)


def test_a_failed_snapshot_is_in_no_image(context, monkeypatch):
    def change(path, option, *more, real=stored.change):
        real(path, option, *more)
        if option == "-c":
            raise Refused("the storage is full")

    monkeypatch.setattr(stored, "change", change)
    assert context.vmha(*SNAPSHOT)[0] == 2
    assert (context.has_snapshot(), context.is_free()) == (False, True)


@pytest.fixture
def killed(context, monkeypatch):
    """A snapshot command of n2 has died before it could put the image back."""

    def die(*_):
        raise Killed

    with monkeypatch.context() as patched:
        patched.setattr(context.nodes, "own", "n2")
        patched.setattr(barrier, "_lower", die)
        with pytest.raises(Killed):
            context.vmha(*SNAPSHOT)
    assert (EXCHANGE in context.meta, context.image.exists()) == (True, False)
    return context


def test_the_guard_releases_the_guest_once_qemu_img_has_ended(killed, monkeypatch):
    _, *ending = killed.claims[0][1].ending.split()
    assert ending == killed.meta[EXCHANGE].split()
    with monkeypatch.context() as patched, locked(f"{barrier.LOCKS}/db1.writer", ""):
        patched.setattr(barrier, "ENDS_S", 0.1)
        assert (killed.vmha(*ending)[0], killed.is_free()) == (2, False)
    assert (killed.vmha(*RELEASE, "--from", "n1")[0], killed.is_free()) == (0, False)
    assert (killed.vmha(*ending)[0], killed.is_free()) == (0, True)
    assert (killed.has_snapshot(), killed.meta) == (True, {"target-role": "Stopped"})


def test_the_timer_releases_it_only_when_a_silent_writer_is_fenced(killed):
    killed.is_silent = True
    for killed.membership in ({}, LOST):
        assert (killed.vmha("snapshot", "expire")[0], killed.is_free()) == (1, False)
    killed.membership = FENCED
    assert (killed.vmha("snapshot", "expire")[0], killed.is_free()) == (0, True)


def test_a_release_does_not_trust_names_that_nfs_has_cached(killed, monkeypatch):
    cached = {str(killed.image): True, f"{killed.image}{stored.ASIDE}": False}

    def opened(path, *more, real=os.open, **options):
        if str(path) == str(killed.folder):
            cached.clear()
        return real(path, *more, **options)

    lexists = os.path.lexists
    monkeypatch.setattr(os.path, "lexists", lambda p: cached.get(p, lexists(p)))
    monkeypatch.setattr(os, "open", opened)
    assert (killed.vmha(*RELEASE)[0], killed.image.exists()) == (0, True)


def test_a_revert_does_not_take_the_mark_over(killed):
    code, _, err = killed.vmha("snapshot", "revert", "db1", "update", "--yes")
    assert (code, "vmha snapshot release db1" in err) == (2, True)
