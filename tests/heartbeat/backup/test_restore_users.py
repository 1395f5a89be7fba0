"""A restore, a confirm and a revert leave the files that another guest needs."""

import pytest
from lab.backups.site import run
from lab.operations.backup import NAME, NOW, THEN, UUID, XML, Protected

from vmha.heartbeat.api.backup.restore import confirm
from vmha.heartbeat.operation.runner import Consent

OTHER = "b" * 32


@pytest.fixture
def context(tmp_path, monkeypatch):
    return Protected(tmp_path, monkeypatch)


def backup(context, action, *flags):
    return context.vmha("backup", action, "db1", "--yes", *flags)


def contents(context):
    return {file.name: file.read_bytes() for file in context.folder.glob("db1.img*")}


def refusal(context, action, *flags):
    before = contents(context)
    code, _, err = backup(context, action, *flags)
    assert (code, contents(context)) == (2, before), err
    return err


def add_guest(context, image, name="web"):
    context.others.append(name)
    text = XML.format(OTHER, image).replace("<name>db1", f"<name>{name}")
    (context.folder / f"{name}.xml").write_text(text)


def define_on_n2(context, text):
    (context.folder / "n2").mkdir()
    (context.folder / "n2/1").write_text(text)


def overlay(context, base):
    image = context.folder / "web.img"
    run("qemu-img", "create", "-f", "qcow2", "-F", "qcow2", "-b", base, image)
    return image


@pytest.mark.parametrize("use", ["disk", "link", "base"])
def test_a_disk_that_another_guest_needs_is_not_restored(context, use):
    image = context.image
    if use == "link":
        image = context.folder / "link"
        image.symlink_to(context.image)
    elif use == "base":
        image = overlay(context, context.image)
    add_guest(context, image)
    context.others.append("lost")
    assert f"web uses {context.image}" in refusal(context, "restore", "--force")


@pytest.mark.parametrize("lost", ["web.xml", "web.img"])
def test_a_restore_needs_force_while_another_guests_disks_are_unknown(context, lost):
    add_guest(context, overlay(context, context.image))
    (context.folder / lost).unlink()
    assert "--force" in refusal(context, "restore")
    assert backup(context, "restore", "--force")[0] == 0
    assert context.runs_with(THEN)


def test_force_without_a_reason_is_refused(context):
    assert "--as" in refusal(context, "restore", "--force")


def test_force_reaches_the_guests_node(context):
    context.home, context.others = "n2", ["lost"]
    assert backup(context, "restore", "--force")[0] == 0
    assert context.calls == [("n2", f"backup restore db1 --yes --at {NAME} --force")]


def test_a_lost_disk_is_restored_though_other_definitions_are_lost_too(context):
    context.others.append("lost")
    context.image.unlink()
    assert backup(context, "restore")[0] == 0
    assert backup(context, "confirm")[0] == 0


@pytest.mark.parametrize("action", ["confirm", "revert"])
def test_nothing_is_deleted_while_another_guests_disks_are_unknown(context, action):
    backup(context, "restore")
    context.others.append("lost")
    assert "definition of lost" in refusal(context, action)
    context.others.clear()
    assert backup(context, action)[0] == 0
    assert context.runs_with(THEN if action == "confirm" else NOW)


def test_a_restore_can_be_ended_once_the_previous_disk_is_moved_away(context):
    backup(context, "restore")
    context.others.append("lost")
    (context.folder / "db1.img.vmha-former").rename(context.folder / "kept")
    assert backup(context, "confirm")[0] == 0


@pytest.mark.parametrize(
    ("action", "base"),
    [("confirm", "db1.img.vmha-former"), ("confirm", "db1.img"), ("revert", "db1.img")],
)
def test_the_base_of_another_guest_is_not_deleted(context, action, base):
    backup(context, "restore")
    add_guest(context, overlay(context, context.folder / base))
    assert "web uses" in refusal(context, action)


def test_a_guest_that_appears_during_the_question_keeps_its_base(context):
    def agrees_late(_question):
        add_guest(context, overlay(context, context.folder / "db1.img.vmha-former"))
        return True

    backup(context, "restore")
    outcome = confirm(context, "db1", Consent(agrees_late))
    assert [refusal.code for refusal in outcome.refusals] == ["in-use"]


def test_the_guests_own_entry_in_libvirt_is_no_other_user(context):
    define_on_n2(context, XML.format(UUID, context.image))
    assert backup(context, "restore")[0] == 0


@pytest.mark.parametrize("action", ["restore", "revert"])
def test_the_uefi_variables_of_a_namesake_are_not_overwritten(context, action):
    variables, config = context.folder / "db1_VARS.fd", context.folder / "db1.xml"
    uefi = f"<os><nvram>{variables}</nvram></os>"
    config.write_text(config.read_text().replace("<devices>", f"{uefi}<devices>"))
    (context.folder / "db1" / NAME / "nvram.fd").write_text("backup")
    variables.write_text("own")
    if action == "revert":
        assert backup(context, "restore")[0] == 0
    variables.write_text("namesake")
    define_on_n2(
        context, f"<domain><name>db1</name><uuid>{OTHER}</uuid>{uefi}</domain>"
    )
    assert f"db1 on n2 uses {variables}" in refusal(context, action)
    assert variables.read_text() == "namesake"


def test_a_lost_definition_does_not_get_the_uuid_of_a_renamed_guest(context):
    context.others.append("crm")
    (context.folder / "crm.xml").write_text(XML.format(UUID, "/srv/crm.img"))
    (context.folder / "db1.xml").unlink()
    context.image.unlink()
    assert "now called crm" in refusal(context, "restore", "--foreign", "--force")
