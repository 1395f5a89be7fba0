"""Copies and open restores that the releases have written are still good."""

import json

import pytest
from lab.backups.commands import CONFIRM, RESTORE, REVERT, done, refused
from lab.backups.recording import FILES, NOW, THEN, load
from lab.backups.site import NVRAM

pytestmark = pytest.mark.parametrize("release", FILES)


def test_its_copies_are_listed_verified_continued_and_restored(nodes, release):
    load(nodes, release, "copies")
    listed = json.loads(nodes.vmha("backup", "list", "--json").out)["guests"]["db1"]
    newest, first = listed["copies"]
    assert newest["parent"] == first["name"]
    assert len(done(nodes, "backup", "verify")["copies"]) == 2
    assert nodes.copied(nodes.back_up()) == NOW
    done(nodes, *RESTORE, "--at", newest["name"])
    assert (nodes.starts(), nodes.local("n1", NVRAM).read_text()) == ([THEN], "2")


def test_its_copies_are_foreign_to_another_guest_with_the_name(nodes, release):
    load(nodes, release, "copies")
    nodes.new_guest()
    assert "--foreign" in refused(nodes, *RESTORE)


@pytest.mark.parametrize("node", ["n1", "n2"])
@pytest.mark.parametrize(
    "case", ["prepared", "half-exchanged", "not-started", "device"]
)
def test_its_killed_restore_is_finished_on_any_node(nodes, release, device, case, node):
    load(nodes, release, case, device if case == "device" else "")
    done(nodes, *RESTORE, node=node)
    assert nodes.starts() == [THEN]
    done(nodes, *REVERT, node=node)
    assert (nodes.starts(), nodes.leftovers()) == ([NOW], [])


@pytest.mark.parametrize("case", ["half-exchanged", "restored", "half-reverted"])
def test_its_restore_is_reverted(nodes, release, case):
    load(nodes, release, case)
    done(nodes, *REVERT)
    assert (nodes.starts()[-1], nodes.leftovers()) == (NOW, [])
    assert nodes.local("n1", NVRAM).read_text() == "3"


@pytest.mark.parametrize("case", ["not-started", "restored"])
def test_what_the_guest_has_written_on_another_node_is_kept(nodes, release, case):
    load(nodes, release, case)
    nodes.change(node="", home="n2")
    nodes.enable()
    nodes.write(3, 4)
    newest = nodes.content()
    assert "confirm or revert" in refused(nodes, *RESTORE)
    done(nodes, *CONFIRM)
    assert (nodes.content(), nodes.leftovers()) == (newest, [])


def test_its_killed_revert_is_not_confirmed(nodes, release):
    load(nodes, release, "half-reverted")
    answer = nodes.vmha(*CONFIRM)
    assert (answer.code, "backup revert db1" in answer.said) == (2, True)
    assert nodes.vmha("status").code == 1


def test_its_killed_confirmation_is_not_taken_for_a_revert(nodes, release):
    load(nodes, release, "restored")
    (journal,) = nodes.root.rglob("restore.json")
    record = json.loads(journal.read_text())
    record |= {"phase": "cleaning"} if "phase" in record else {"is_confirmed": True}
    journal.write_text(json.dumps(record))
    for former in nodes.root.rglob("*.vmha-former"):
        former.unlink()
    assert "no restore to revert" in nodes.vmha(*REVERT).said
    assert (nodes.content(), nodes.leftovers()) == (THEN, [])
