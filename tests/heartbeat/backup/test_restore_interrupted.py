"""Wherever a restore dies or fails, no disk is lost and no mixed ones are used."""

import itertools
import json
import os
import random
import shutil

import pytest
from lab.backups.commands import (
    BEFORE_THE_START,
    CONFIRM,
    RESTORE,
    REVERT,
    SECOND_DISK,
    at,
    done,
    interrupt,
    refused,
    then_and_now,
)
from lab.backups.killing import KILLED
from lab.backups.site import NVRAM, blocks

BAN = "vmha-exchange"


@pytest.mark.parametrize("then_by", ["restore", "revert"])
@pytest.mark.parametrize("killed", ["restore", "revert"])
def test_a_command_that_dies_anywhere_is_finished_or_undone_on_another_node(
    nodes, device, killed, then_by, seed, is_long
):
    nodes.use_device(device)
    then, now = then_and_now(nodes)
    step = 1 if is_long else 23
    for kill_at in itertools.count(random.Random(seed).randint(1, step), step):
        if killed == "revert":
            done(nodes, *RESTORE)
        answer = nodes.vmha("backup", killed, "db1", "--yes", kill_at=kill_at)
        nodes.enable()
        if not nodes.node():
            assert nodes.vmha("backup", then_by, "db1", "--yes", node="n2").code in (
                0,
                2,
            )
        nodes.vmha(*REVERT, node="n2")
        assert {*nodes.starts()} <= {then, now}, kill_at
        assert (nodes.node(), nodes.content()) == ("n1", now), kill_at
        assert (nodes.local("n1", NVRAM).read_text(), nodes.leftovers()) == ("2", [])
        if answer.code != KILLED:
            break


def test_a_restore_that_dies_before_its_first_record_leaves_nothing(nodes):
    _, now = then_and_now(nodes)
    interrupt(nodes, at("os.rename", "restore.json"))
    assert nodes.leftovers() == ["restore-demo"]
    nodes.vmha(*REVERT, node="n2")
    assert (nodes.content(), nodes.leftovers()) == (now, [])


def test_a_half_restored_guest_does_not_start_and_all_commands_say_why(nodes):
    then, _ = then_and_now(nodes)
    interrupt(nodes, SECOND_DISK)
    nodes.enable()
    assert nodes.starts() == []
    remedy = nodes.vmha("explain", "db1").said.splitlines()[0].split("run vmha ")[1]
    status = nodes.vmha("status")
    assert (status.code, "Stopped on purpose" in status.said) == (1, False)
    assert remedy.rstrip(".") in " ".join(status.said.split())
    done(nodes, *remedy.rstrip(".").split(), "--yes", node="n2")
    assert nodes.starts() == [then]


def test_a_repeated_restore_keeps_what_the_guest_has_written_since(nodes):
    """The node dies before the start, and the guest goes on with the restored disks."""
    nodes.name_variables()
    then_and_now(nodes)
    interrupt(nodes, BEFORE_THE_START)
    nodes.set_meta(BAN, "")  # 0566b87a lifted it in a step of its own
    nodes.change(home="n2", offline=["n1"])
    nodes.enable()
    nodes.write(2, 3)
    assert "confirm or revert" in refused(nodes, *RESTORE)
    newest = nodes.content()
    done(nodes, *CONFIRM)
    assert (nodes.content(), nodes.leftovers()) == (newest, [])


def test_a_restore_is_confirmed_after_a_migration(nodes):
    nodes.name_variables()
    then, _ = then_and_now(nodes)
    done(nodes, *RESTORE)
    nodes.migrate()
    done(nodes, *CONFIRM)
    assert (nodes.content(), nodes.leftovers()) == (then, [])


def two_copies(site):
    site.write(0, 1)
    first = site.back_up()
    site.write(1, 2)
    return first, site.back_up(), site.content()


@pytest.mark.parametrize("error", [None, KeyboardInterrupt()])
def test_a_restore_that_has_not_stopped_the_guest_is_forgotten(nodes, error):
    first, second, wanted = two_copies(nodes)
    nodes.write(2, 3)
    before_the_stop = at("subprocess.Popen", "vmha-role-before", error)
    nodes.vmha(*RESTORE, "--at", first, prepare=before_the_stop)
    assert bool(nodes.leftovers()) == (error is None)
    assert done(nodes, *RESTORE, "--at", second)["copy"] == second
    assert nodes.content() == wanted


def test_an_open_exchange_is_named_and_not_finished_for_another_copy(nodes):
    first, second, _ = two_copies(nodes)
    interrupt(nodes, SECOND_DISK, *RESTORE, "--at", first)
    assert f"--at {first}" in refused(nodes, *RESTORE, "--at", second)
    assert f"--at {first}" in refused(nodes, *CONFIRM)
    assert done(nodes, *RESTORE)["copy"] == first


@pytest.mark.parametrize(
    "file", ["vda.img.vmha-former", "vda.img.vmha-new", "vdb.img.vmha-new"]
)
def test_a_rename_that_fails_gives_the_previous_disks_back(nodes, file):
    _, now = then_and_now(nodes)
    failing = at("os.rename", file, OSError(5, "Input/output error"))
    answer = nodes.vmha(*RESTORE, prepare=failing)
    assert (answer.code, "not changed" in answer.said) == (2, True)
    assert (nodes.starts(), nodes.leftovers()) == ([now], [])


def test_a_restore_that_has_lost_a_new_image_is_not_finished_without_it(nodes):
    _, now = then_and_now(nodes)
    interrupt(nodes, SECOND_DISK)
    os.unlink(f"{nodes.images['vdb']}.vmha-new")
    assert nodes.vmha(*RESTORE).code == 2
    assert nodes.starts() == [now]


def test_an_image_that_somebody_has_put_there_meanwhile_is_not_overwritten(nodes):
    then_and_now(nodes)
    interrupt(nodes, SECOND_DISK)
    nodes.images["vdb"].write_text("by hand")
    for words in (RESTORE, REVERT):
        assert "move it away" in nodes.vmha(*words).said
    assert (nodes.images["vdb"].read_text(), nodes.starts()) == ("by hand", [])


@pytest.mark.parametrize("why", ["the ban is removed", "an older agent"])
def test_a_device_on_which_the_guest_has_run_is_not_overwritten(nodes, device, why):
    nodes.use_device(device)
    then, now = then_and_now(nodes)
    interrupt(nodes, at("subprocess.Popen", "'-n'"))
    if why == "the ban is removed":
        nodes.set_meta(BAN, "")
    nodes.enable()
    nodes.change(failed=False, node="n1")
    nodes.write(2, 3)
    newest = nodes.content()
    answer = nodes.vmha(*RESTORE)
    assert (answer.code, "--force" in answer.said, nodes.content()) == (2, True, newest)
    assert len(done(nodes, *RESTORE, "--force")["notes"]) == 2
    assert nodes.content() == then
    done(nodes, *REVERT)
    assert nodes.content() == newest
    (first,) = nodes.config.parent.glob("*given-up*")
    (second,) = nodes.folder.glob("given-up-*/vdb.vmha-former")
    assert (blocks(first, "qcow2"), blocks(second, "qcow2")) == now


@pytest.mark.parametrize("lost", ["record", "damaged record", "storage"])
def test_an_exchange_that_nobody_can_finish_is_replaced_by_a_new_restore(nodes, lost):
    then, _ = then_and_now(nodes)
    interrupt(nodes, SECOND_DISK)
    (record,) = nodes.folder.glob("restore-*/restore.json")
    files = {"record": "*-former", "storage": "*.img*"}.get(lost, "nothing")
    for file in nodes.config.parent.glob(files):
        file.unlink()
    if lost == "record":
        shutil.rmtree(record.parent)
        interrupt(nodes, at("subprocess.Popen", "convert"))
        nodes.vmha(*REVERT)
        assert BAN in nodes.state()["meta"], "its disks still do not belong together"
    else:
        if lost == "damaged record":
            record.write_text("{")
        assert nodes.vmha(*RESTORE).code == 2
    done(nodes, *RESTORE, *["--force"] * (lost != "record"))
    assert nodes.starts() == [then]


def test_a_role_that_was_set_after_a_killed_restore_counts(nodes):
    then_and_now(nodes)
    nodes.set_meta("target-role", "Stopped")
    interrupt(nodes, at("subprocess.Popen", "'--delete-parameter', 'vmha-role-before'"))
    nodes.enable()
    done(nodes, *REVERT)
    assert nodes.node()


def test_a_restore_that_dies_before_the_start_is_finished(nodes):
    then, _ = then_and_now(nodes)
    interrupt(nodes, BEFORE_THE_START)
    done(nodes, *RESTORE, node="n2")
    assert nodes.starts() == [then]


@pytest.mark.parametrize("killed", [RESTORE, REVERT], ids=["restore", "revert"])
def test_the_command_that_starts_the_guest_is_named_until_its_start(nodes, killed):
    wanted, now = then_and_now(nodes)
    if killed == REVERT:
        done(nodes, *RESTORE)
        nodes.starts()
        wanted = now
    interrupt(nodes, BEFORE_THE_START, *killed)
    remedy = nodes.vmha("explain", "db1").said.splitlines()[0].split("run vmha ")[1]
    done(nodes, *remedy.rstrip(".").split(), "--yes", node="n2")
    assert nodes.starts() == [wanted]


def test_no_guest_is_stopped_before_its_command_is_named(nodes):
    then_and_now(nodes)
    interrupt(nodes, at("subprocess.Popen", BAN))
    assert nodes.node()


def test_a_killed_revert_does_not_make_a_restore_look_unfinished(nodes):
    then_and_now(nodes)
    done(nodes, *RESTORE)
    nodes.write(2, 3)
    interrupt(nodes, at("subprocess.Popen", BAN), *REVERT)
    nodes.set_meta("vmha-role-before", "none")  # 0566b87a set these two first
    nodes.set_meta("target-role", "Stopped")
    assert "confirm or revert" in refused(nodes, *RESTORE)


def test_a_killed_confirmation_cannot_be_reverted(nodes):
    then, _ = then_and_now(nodes)
    done(nodes, *RESTORE)
    interrupt(nodes, at("os.remove", "vdb.img.vmha-former"), *CONFIRM)
    assert nodes.vmha(*REVERT).code == 2
    assert (nodes.content(), nodes.leftovers()) == (then, [])


def test_a_restore_waits_for_a_killed_revert_of_a_snapshot(nodes):
    then, _ = then_and_now(nodes)
    nodes.set_meta("target-role", "Stopped")
    nodes.set_meta(BAN, "snapshot revert db1 old")
    answer = refused(nodes, *RESTORE, "--json")
    assert "vmha snapshot revert db1 old" in json.loads(answer)["errors"][0]["message"]
    done(nodes, *RESTORE, "--force")
    nodes.enable()
    assert nodes.starts() == [then]


def test_a_second_restore_by_an_older_vmha_is_not_deleted(nodes):
    then_and_now(nodes)
    done(nodes, *RESTORE)
    (nodes.folder / "restore.json").write_text('{"copy": "c", "paths": []}')
    assert "older vmha" in refused(nodes, *CONFIRM)


def test_the_restore_of_a_newer_vmha_is_not_given_up(nodes):
    then_and_now(nodes)
    done(nodes, *RESTORE)
    (record,) = nodes.folder.glob("restore-*/restore.json")
    text = json.dumps({**json.loads(record.read_text()), "format": 3})
    record.write_text(text)
    assert "newer vmha" in refused(nodes, *RESTORE, "--force")
    assert record.read_text() == text
