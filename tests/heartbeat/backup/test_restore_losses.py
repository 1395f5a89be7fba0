"""A restore, a confirm and a revert name what they take away, before they ask."""

import json
import subprocess
from types import SimpleNamespace

import pytest
from lab.operations.backup import NAME, SNAPSHOT, THEN, UUID, Protected

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.backup.restore import confirm, restore, revert
from vmha.heartbeat.backup.restore import plan
from vmha.heartbeat.backup.selection import BackupChoice
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.operation.runner import UNATTENDED, Consent
from vmha.heartbeat.render.model import Backup
from vmha.heartbeat.snapshot import stored

NEWEST = BackupChoice()


@pytest.fixture
def context(tmp_path, monkeypatch):
    return Protected(tmp_path, monkeypatch)


@pytest.fixture
def former(context):
    """Restore the guest, and return its previous image."""
    restore(context, "db1", NEWEST, UNATTENDED)
    return context.folder / "db1.img.vmha-former"


def dry_run(context, action):
    """Return the plan's files and snapshots; the text for people has them too."""
    words = ("backup", action, "db1", "--dry-run")
    facts = json.loads(context.vmha(*words, "--json")[1])
    text = context.vmha(*words)[1]
    files = [(file["action"], file["path"], file["node"]) for file in facts["files"]]
    assert all(f"on {node}: {path}\n" in text for _, path, node in files)
    assert all(name in text for name in facts["snapshots"])
    return files, facts["snapshots"]


@pytest.mark.parametrize("home", ["n1", "n2"])
def test_a_restore_names_its_files_and_the_snapshots_that_it_drops(context, home):
    context.home = home
    stored.create(str(context.image), "by-virsh")
    assert dry_run(context, "restore") == (
        [
            ("read", str(context.folder / "db1" / NAME), home),
            ("replaced", str(context.image), home),
        ],
        [SNAPSHOT.name, "by-virsh"],
    )
    question = restore(context, "db1", NEWEST, Consent()).plan.question
    assert f"{SNAPSHOT.name}, by-virsh" in question


@pytest.mark.parametrize("home", ["n1", "n2"])
def test_an_added_disk_is_in_plan_and_question_and_is_left_alone(context, home):
    added, config = context.folder / "added.img", context.folder / "db1.xml"
    added.write_text("newer data")
    disk = f"<disk><source file='{added}'/><target dev='vdb'/></disk>"
    config.write_text(config.read_text().replace("</devices>", f"{disk}</devices>"))
    context.home = home
    planned = restore(context, "db1", NEWEST, Consent()).plan
    (note,) = planned.facts["unrestored"]
    assert "vdb" in note
    assert note in planned.question
    text = context.vmha("backup", "restore", "db1", "--dry-run")[1]
    assert all(part in text for part in (note, "2026-01-01 00:00", "Stop db1"))
    context.home = "n1"
    assert note in restore(context, "db1", NEWEST, UNATTENDED).result.notes
    confirm(context, "db1", UNATTENDED)
    assert context.runs_with(THEN)
    assert added.read_text() == "newer data"


def test_a_guest_without_any_disk_of_the_backup_is_not_called_restored(context):
    config = context.folder / "db1.xml"
    config.write_text(config.read_text().replace("vda", "vdb").replace(".img", ".new"))
    with pytest.raises(Refused, match="no disk of"):
        restore(context, "db1", NEWEST, UNATTENDED)


def test_a_restore_without_a_question_warns_of_the_dropped_snapshots(context):
    _, out, _ = context.vmha("backup", "restore", "db1", "--yes", "--json")
    (note,) = json.loads(out)["notes"]
    assert SNAPSHOT.name in note


def test_a_damaged_image_is_restored_and_its_snapshots_count_as_unknown(context):
    context.image.write_bytes(b"QFI\xfb" + bytes(1020))
    outcome = restore(context, "db1", NEWEST, UNATTENDED)
    assert outcome.plan.facts["unreadable"] == [str(context.image)]
    assert str(context.image) in outcome.plan.question
    assert outcome.result.copy == NAME


@pytest.mark.parametrize("home", ["n1", "n2"])
def test_a_confirm_names_the_files_and_snapshots_that_it_deletes(context, former, home):
    context.home = home
    files, snapshots = dry_run(context, "confirm")
    assert (files, snapshots) == ([("deleted", str(former), home)], [SNAPSHOT.name])
    assert SNAPSHOT.name in confirm(context, "db1", Consent()).plan.question


def test_a_revert_names_the_snapshots_that_were_made_since(context, former):
    stored.create(str(context.image), SNAPSHOT._replace(name="since").tag)
    assert dry_run(context, "revert") == (
        [("read", str(former), "n1"), ("replaced", str(context.image), "n1")],
        ["since"],
    )


def test_a_consent_does_not_end_a_restore_that_has_changed_since(context, former):
    def agrees_late(_question):
        confirm(context, "db1", UNATTENDED)
        context.image.unlink()
        return bool(restore(context, "db1", NEWEST, UNATTENDED))

    with pytest.raises(Refused, match="meanwhile"):
        revert(context, "db1", Consent(agrees_late))


def test_a_previous_disk_that_the_guest_has_attached_is_not_deleted(context, former):
    disk = f"<disk><source file='{former}'/><target dev='vdb'/><readonly/></disk>"
    config = context.folder / "db1.xml"
    config.write_text(config.read_text().replace("</devices>", f"{disk}</devices>"))
    assert context.vmha("backup", "confirm", "db1", "--yes")[0] == 2
    assert former.exists()


def test_a_previous_disk_that_an_emulator_has_open_is_not_deleted(context, former):
    words = ["qemu-io", "-f", "qcow2", former]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as user:
        user.stdout.read(1)
        assert context.vmha("backup", "confirm", "db1", "--yes")[0] == 2
    assert former.exists()


def test_a_revert_overwrites_nothing_while_the_guests_uuid_is_unknown(context, former):
    (context.folder / "db1.xml").write_text("<domain")
    assert context.vmha("backup", "revert", "db1", "--yes")[0] == 2
    assert former.exists()


def test_a_definition_that_libvirt_has_under_another_name_is_not_lost(
    context, monkeypatch
):
    def unknown(*_):
        raise Refused("libvirt on this node has no definition of db1")

    monkeypatch.setattr(plan, "definition_of", unknown)
    store = Store("db1", Backup(str(context.folder)), "vmha", {"domain": "db1"})
    hosts = SimpleNamespace(ask=lambda _: {"n2": f"{UUID} crm\n"})
    with pytest.raises(Refused, match="no definition"):
        plan.Planner(store, context.copy, context.folder, hosts).plan(dict, False)


@pytest.mark.parametrize("action", ["revert", "delete"])
def test_the_plan_for_a_snapshot_names_its_images_and_their_node(context, action):
    context.home = "n2"
    words = ("snapshot", action, "db1", SNAPSHOT.name, "--dry-run")
    assert f"on n2: {context.image}\n" in context.vmha(*words)[1]
