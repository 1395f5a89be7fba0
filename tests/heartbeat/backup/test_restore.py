"""A restore gives back the whole guest, also on the day when little is left of it."""

import io
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest
from lab.backups.commands import CONFIRM, RESTORE, REVERT, done, refused, then_and_now
from lab.backups.site import BLOCK, BLOCKS, NVRAM, run

TPM = "<tpm><backend type='emulator' {}</backend></tpm></devices>"


def test_a_restore_can_be_reverted_or_confirmed(nodes):
    then, now = then_and_now(nodes)
    for words in (RESTORE, REVERT, RESTORE):
        assert done(nodes, *words, node="n2")["notes"] == []
    assert "confirm or revert" in refused(nodes, *RESTORE)
    done(nodes, *CONFIRM)
    assert (nodes.starts(), nodes.leftovers()) == ([then, now, then], [])
    assert "no restore" in refused(nodes, *REVERT)


def test_uefi_variables_return_on_every_node_in_a_restore_and_a_revert(nodes):
    def variables():
        files = (nodes.local(node, NVRAM) for node in nodes.NODES)
        return [file.read_text() if file.exists() else None for file in files]

    then_and_now(nodes)
    done(nodes, *RESTORE)
    assert variables() == ["1", "1"]
    nodes.migrate()
    done(nodes, *REVERT)
    assert variables() == ["2", "2"]


def test_a_node_that_does_not_get_the_variables_is_named(nodes):
    then_and_now(nodes)
    nodes.change(offline=["n2"])
    (note,) = done(nodes, *RESTORE)["notes"]
    assert "db1_VARS.fd could not be written on n2" in note


@pytest.mark.parametrize(
    ("backend", "path", "is_restored"),
    [
        (">", "libvirt/swtpm/{uuid}/tpm2/tpm2-00.permall", True),
        ("><source type='dir' path='/var/lib/own'/>", "own/tpm2-00.permall", True),
        ("><source type='file' path='/var/lib/own/state'/>", "own/state", True),
        ("persistent_state='no'>", "libvirt/swtpm/{uuid}/tpm2/tpm2-00.permall", False),
    ],
)
def test_the_state_of_the_tpm_goes_with_the_disks_or_is_named(
    nodes, backend, path, is_restored
):
    uuid = nodes.config.read_text().split("uuid>")[1].rstrip("</")
    state = nodes.local("n1", f"var/lib/{path.format(uuid=uuid)}")
    state.parent.mkdir(parents=True)
    nodes.local("n2", "var/lib/own").mkdir()
    state.write_text("then")
    nodes.edit("</devices>", TPM.format(backend))
    then_and_now(nodes)
    state.write_text("now")
    notes = done(nodes, *RESTORE)["notes"]
    assert state.read_text() == ("then" if is_restored else "now")
    assert ["TPM" in note for note in notes] == [True] * (not is_restored)
    done(nodes, *REVERT)
    assert state.read_text() == "now"


def options(image):
    words = ["qemu-img", "info", "--output=json", str(image)]
    said = json.loads(subprocess.run(words, capture_output=True, check=True).stdout)
    said["format-specific"]["data"].pop("bitmaps", None)
    return said["cluster-size"], said["format-specific"]


@pytest.mark.parametrize("is_lost", [False, True])
def test_an_image_keeps_its_options_owner_and_mode(nodes, is_lost):
    nodes.new_guest("-o", "cluster_size=128k,extended_l2=on,lazy_refcounts=on")
    image = nodes.images["vda"]
    shutil.chown(image, "nobody", 4711)
    image.chmod(0o640)
    then_and_now(nodes)
    before = (options(image), image.owner(), 4711, 0o100640)
    if is_lost:
        image.unlink()
    done(nodes, *RESTORE)
    status = image.stat()
    assert (options(image), image.owner(), status.st_gid, status.st_mode) == before


def test_no_other_user_can_read_anything_at_any_moment(nodes):
    for file in (*nodes.images.values(), nodes.local("n1", NVRAM)):
        file.chmod(0o600)
    then_and_now(nodes)

    def watch():
        def look(event, _):
            if event in ("os.rename", "os.chown", "subprocess.Popen"):
                places = ("/srv/guests", "/var/lib/libvirt/qemu/nvram")
                for file in (one for at in places for one in os.scandir(at)):
                    if file.stat().st_mode & 0o077 and file.name != "db1.xml":
                        os._exit(77)

        os.umask(0)
        sys.addaudithook(look)

    done(nodes, *RESTORE, prepare=watch)
    (kept,) = nodes.folder.glob("restore*")
    assert {one.stat().st_mode & 0o077 for one in (kept, *kept.iterdir())} == {0}
    assert nodes.local("n2", NVRAM).stat().st_mode & 0o077 == 0


def test_a_block_device_gets_the_copy_and_its_own_content_back(nodes, device):
    nodes.use_device(device)
    nodes.back_up()
    then, now = then_and_now(nodes)
    done(nodes, *RESTORE)
    done(nodes, *REVERT)
    assert (nodes.starts(), nodes.leftovers()) == ([then, now], [])
    assert Path(device).read_bytes()[BLOCK * BLOCKS :] == b"\1" * BLOCK


@pytest.mark.parametrize("is_late", [False, True], ids=["at once", "after the plan"])
def test_a_block_device_that_a_host_has_mounted_is_not_written(
    nodes, device, tmp_path, is_late
):
    def mount():
        run("mount", "-o", "ro", device, tmp_path / "rescue")

    def prepare():  # the mount ends with the command's namespace
        from vmha.heartbeat.backup.restore import restoring

        real = restoring.prepare
        restoring.prepare = lambda *given: (real(*given), mount())

    nodes.use_device(device)
    nodes.back_up()
    (tmp_path / "rescue").mkdir()
    run("mkfs.ext2", "-q", "-F", device)
    nodes.starts()  # forgets the first one
    before = nodes.content()
    answer = nodes.vmha(*RESTORE, prepare=prepare if is_late else mount)
    assert f"{device} is mounted at {tmp_path}/rescue" in answer.said
    assert (answer.code, nodes.content(), nodes.leftovers()) == (2, before, [])
    assert (nodes.node(), len(nodes.starts())) == ("n1", int(is_late))


def test_a_block_device_that_is_too_small_is_refused(nodes, device, tmp_path):
    nodes.use_device(device)
    then_and_now(nodes)
    os.truncate(tmp_path / "device", BLOCK)
    run("losetup", "--set-capacity", device)
    assert "grow the device" in refused(nodes, *RESTORE)


def test_a_folder_that_fills_while_a_device_is_kept_costs_only_a_restart(nodes, device):
    def fill():
        def hook(event, words):
            if event == "os.rename" and str(words[1]).endswith("img.vmha-former"):
                nodes.fill(2 * BLOCK)

        sys.addaudithook(hook)

    nodes.use_device(device)
    _, now = then_and_now(nodes)
    assert nodes.vmha(*RESTORE, prepare=fill).code == 2
    assert (nodes.starts(), nodes.leftovers()) == ([now], [])
    assert "may need" in refused(nodes, *RESTORE)


def test_a_disk_behind_a_link_is_restored_where_the_link_leads(nodes):
    link = nodes.images["vda"]
    link.rename(nodes.shared / "real.img")
    link.symlink_to("../real.img")
    then, _ = then_and_now(nodes)
    done(nodes, *RESTORE)
    assert (link.is_symlink(), nodes.content()) == (True, then)


@pytest.mark.parametrize(
    "change",
    [
        ("vdb.img", "other.img"),
        ("dev='vdb'", "dev='sdb'"),
        ("<target dev='vdb'", "<shareable/><target dev='vdb'"),
        ("type='raw'", "type='qcow2'"),
        ("<target", "<backingStore><source file='/srv/base'/></backingStore><target"),
        ("<target", "<encryption format='luks'/><target"),
        ("vdb.img'/>", "vdb.img'><slices><slice offset='512'/></slices></source>"),
        ("vda.img'/>", "vda.img'><dataStore type='file'/></source>"),
        ("file='/srv/guests/vdb.img'", "protocol='rbd' name='guests/db1'"),
    ],
)
def test_a_copy_that_does_not_fit_the_disks_of_today_replaces_none(nodes, change):
    then_and_now(nodes)
    (nodes.shared / "guests/other.img").touch()
    nodes.edit(*change)
    assert "--as" in refused(nodes, *RESTORE)


def test_a_removed_disk_is_named_and_keeps_its_data(nodes):
    then, now = then_and_now(nodes)
    text = nodes.config.read_text()
    nodes.edit(text[text.rindex("<disk") : text.index("</devices>")], "")
    plan = done(nodes, *RESTORE, "--dry-run")
    assert "vdb" not in str(plan["files"])
    (note,) = plan["unrestored"]
    assert "vdb was removed" in note
    assert done(nodes, *RESTORE)["notes"] == [note]
    done(nodes, *CONFIRM)
    assert nodes.content() == (then[0], now[1])


@pytest.mark.parametrize("file", ["vda.qcow2", "nvram.fd", "domain.xml"])
def test_a_copy_that_was_damaged_after_its_verification_is_refused(nodes, file):
    then_and_now(nodes)
    (path,) = nodes.folder.glob(f"*/{file}")
    with path.open("ab") as content:
        content.write(b"\n")
    assert "damaged" in refused(nodes, *RESTORE)


def test_a_damaged_definition_in_a_copy_is_not_used(nodes):
    then_and_now(nodes)
    (path,) = nodes.folder.glob("*/domain.xml")
    path.write_text(path.read_text().replace("target dev", "target dew"))
    assert "damaged" in refused(nodes, *RESTORE)


def test_a_previous_disk_of_a_forgotten_restore_is_left_alone(nodes):
    then_and_now(nodes)
    Path(f"{nodes.images['vda']}.vmha-former").write_text("years ago")
    assert "move it away" in refused(nodes, *RESTORE)


def test_a_restore_gives_up_before_the_storage_of_other_guests_is_full(nodes):
    def crowded():
        from vmha.heartbeat.storage import progress

        progress.SPARE_BYTES = 2**60

    then_and_now(nodes)
    assert "has less than" in refused(nodes, *RESTORE, prepare=crowded)


def test_an_image_that_is_in_use_somewhere_is_not_exchanged(nodes):
    _, now = then_and_now(nodes)
    words = ["qemu-io", "-f", "qcow2", str(nodes.images["vda"])]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as user:
        user.stdout.read(1)  # its prompt
        answer = nodes.vmha(*RESTORE)
    assert (answer.code, "in use" in answer.said) == (2, True)
    assert (nodes.starts(), nodes.leftovers()) == ([now], [])


def test_two_commands_do_not_restore_a_guest_at_once(nodes):
    then_and_now(nodes)
    words = ["flock", str(nodes.folder / "restore.lock"), "sh", "-c", "echo; cat"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as one:
        one.stdout.read(1)
        for action in (RESTORE, REVERT, CONFIRM):
            assert "another command" in refused(nodes, *action)


def test_the_copy_of_another_guest_with_this_name_needs_its_own_consent(nodes):
    then, _ = then_and_now(nodes)
    nodes.new_guest()
    assert "--foreign" in refused(nodes, *RESTORE)
    done(nodes, *RESTORE, "--foreign", node="n2")
    assert nodes.content() == then


def test_a_revert_leaves_another_guest_with_this_name_alone(nodes):
    then_and_now(nodes)
    done(nodes, *RESTORE)
    nodes.new_guest()
    assert "another guest" in refused(nodes, *REVERT)


def test_without_a_definition_no_other_clusters_guest_is_chosen(nodes):
    then, _ = then_and_now(nodes)
    nodes.new_guest()
    record = nodes.folder / nodes.back_up() / "record.json"
    text = record.read_text()
    lose(nodes, nodes.config)
    assert "several guests" in refused(nodes, *RESTORE, "--foreign")
    record.write_text(json.dumps({**json.loads(text), "cluster": "another"}))
    done(nodes, *RESTORE, "--foreign")
    assert nodes.content() == then


def test_a_copy_with_a_damaged_record_is_reported_and_no_other_is_restored(nodes):
    then_and_now(nodes)
    name = nodes.back_up()
    (nodes.folder / name / "record.json").write_bytes(bytes(100))
    for action in ("list", "verify"):
        answer = nodes.vmha("backup", action)
        assert (answer.code, name in answer.said) == (1, True)
    refused(nodes, *RESTORE, "--at", name)


def test_a_time_from_the_list_chooses_its_copy_and_the_question_shows_both(nodes):
    def in_india():
        os.environ["TZ"] = "IST-5:30"
        time.tzset()
        sys.stdin = io.StringIO("y\n")
        sys.stdin.isatty = lambda: True

    nodes.clock = (-3600.0, True)
    then, _ = then_and_now(nodes)
    nodes.clock = (0.0, True)
    nodes.back_up()
    listed = nodes.vmha("backup", "list", prepare=in_india).out
    day, hour = [line for line in listed.splitlines() if "+05:30" in line][-1].split()[
        :2
    ]
    answer = nodes.vmha(*RESTORE[:3], "--at", f"{day} {hour}", prepare=in_india)
    assert (answer.code, nodes.content()) == (0, then), answer.said
    assert f" UTC = {day} {hour}" in answer.said


def lose(site, *files):
    """Delete files, and let the guest's start fail."""
    for file in files:
        file.unlink()
    site.change(node="")
    assert site.state()["failed"]


def test_a_lost_image_is_written_and_the_failed_starts_are_cleared(nodes):
    then, _ = then_and_now(nodes)
    lose(nodes, *nodes.images.values())
    answer = nodes.vmha(*RESTORE, node="n2")
    assert (answer.code, answer.said.count("is lost"), "revert" in answer.said) == (
        0,
        2,
        False,
    )
    assert nodes.starts() == [then]
    assert "no previous disks" in refused(nodes, *REVERT)
    done(nodes, *CONFIRM)
    assert (nodes.content(), nodes.leftovers()) == (then, [])


def test_a_lost_image_may_come_back_at_another_path(nodes):
    then, _ = then_and_now(nodes)
    lose(nodes, nodes.images["vda"])
    nodes.edit("guests/vda.img", "new.img")
    nodes.images["vda"] = nodes.shared / "new.img"
    done(nodes, *RESTORE)
    assert nodes.starts() == [then]


def test_a_lost_definition_comes_from_the_copy(nodes):
    then, _ = then_and_now(nodes)
    definition = nodes.config.read_text()
    lose(nodes, nodes.config, nodes.local("n1", NVRAM), *nodes.images.values())
    assert "--foreign" in refused(nodes, *RESTORE)
    done(nodes, *RESTORE, "--foreign")
    assert (nodes.starts(), nodes.config.read_text()) == ([then], definition)
    assert nodes.config.stat().st_mode & 0o077 == 0


def test_a_path_of_the_copy_that_is_another_guests_by_now_is_not_written(nodes):
    then_and_now(nodes)
    other = re.sub("(?<=<uuid>)[^<]+", "b" * 32, nodes.config.read_text())
    nodes.config.with_name("db2.xml").write_text(other)
    nodes.change(others=["db2"])
    lose(nodes, nodes.config)
    assert "db2 uses" in refused(nodes, *RESTORE, "--foreign")
    lose(nodes, *nodes.images.values())
    assert "is a disk of db2" in refused(nodes, *RESTORE, "--foreign")


def test_an_image_that_only_this_node_lacks_is_not_taken_for_lost(nodes):
    then_and_now(nodes)
    nodes.edit("/srv/guests/vda.img", "/var/lib/vda.img")
    nodes.images["vda"].rename(nodes.local("n2", "var/lib/vda.img"))
    nodes.change(node="")
    assert "n2 has it" in refused(nodes, *RESTORE, node="n1")
