"""What operations on guests and nodes do while a mirror is not in sync."""

import json

import pytest
from lab.clusters.examples import live
from lab.clusters.mirrored import mirrored
from lab.operations import balance, drill, lifecycle, mirror, shutdown, unblock

from vmha.agents.cib import Configuration
from vmha.agents.mirror.published import Condition, Report
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.cluster.mirrors import WITHOUT_PEER, GuestMirror
from vmha.heartbeat.cluster.observed import NodeState, Observed
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.volumes import require_resizable
from vmha.heartbeat.storage import kinds

IN_SYNC, RESYNC = ("in-sync", "in-sync"), ("sync-source", "sync-target")
APART = ("unconfirmed", "unconfirmed")
MOVE, DRILL = lifecycle.CASES["MoveGuest"], drill.CASES["Drill"]


def run(case, sides, guest="a"):
    """Run the command; ``sides`` returns the present conditions on n1 and n2."""

    def look(_):
        reports = (Report(Condition(word)) for word in sides())
        return (GuestMirror(guest, guest, dict(zip(("n1", "n2"), reports))),)

    case.context.mirrors = look
    return "".join(case.context.vmha(*case.words)[1:])


@pytest.mark.parametrize("is_late", [False, True], ids=["at once", "after consent"])
@pytest.mark.parametrize("make", [MOVE, balance.case, DRILL])
def test_nothing_is_moved_or_broken_in_a_resync(make, is_late, tmp_path, monkeypatch):
    context = (case := make(tmp_path, monkeypatch)).context
    said = run(case, lambda: IN_SYNC if is_late and not context.claims else RESYNC)
    assert context.effects == []
    assert "a is not protected" in said


def test_the_resync_of_another_guest_prevents_no_move(tmp_path, monkeypatch):
    run(case := MOVE(tmp_path, monkeypatch), lambda: RESYNC, "other")
    assert case.is_done()


@pytest.mark.parametrize("make", [shutdown.down, shutdown.up])
def test_shutdown_and_startup_warn_and_go_on(make, tmp_path, monkeypatch):
    case = make(tmp_path, monkeypatch)
    assert "warning: a is not protected" in run(case, lambda: APART)
    assert case.is_done()


def test_startup_waits_for_the_connection_but_not_the_resync(tmp_path, monkeypatch):
    case, course = shutdown.up(tmp_path, monkeypatch), [RESYNC, APART, APART]

    def sides():
        assert case.context.effects == []
        return course.pop()

    assert "warning" not in run(case, sides)
    assert (course, case.is_done()) == ([], True)


@pytest.mark.parametrize("is_mirrored", [True, False])
def test_unblock_warns_that_a_mirrored_guest_may_stay_down(monkeypatch, is_mirrored):
    context, cib = unblock.alone(monkeypatch), live(2, shutdown.guest("a"))
    if is_mirrored:
        mirrored(cib, "a")
    context.cluster.read = lambda _: cib
    context.mirrors = lambda _: ()
    assert context.vmha("unblock", "--yes")[0] == 0
    assert (WITHOUT_PEER in [event.text for event in context.events]) == is_mirrored


def after_a_blackout(monkeypatch, *course):
    """Return the context of n1, which reports these conditions one after the other."""
    context, left = unblock.alone(monkeypatch), list(course)

    def look(_):
        word = left.pop(0) if left[1:] else left[0]
        report = Report(Condition(word)) if word else None
        return (GuestMirror("a", "a", {"n1": report, "n2": None}),)

    context.mirrors = look
    return context


@pytest.mark.parametrize(
    ("condition", "last_line", "may_be_complete"),
    [
        ("alone", "starts its guests", False),
        ("unconfirmed", "vmha mirror keep a n1", True),
        ("outdated", "vmha mirror keep a n1", False),
        ("inconsistent", "vmha mirror show a", False),
        ("", "vmha mirror show a", False),
    ],
)
def test_unblock_promises_a_start_only_on_a_current_copy(
    monkeypatch, condition, last_line, may_be_complete
):
    context = after_a_blackout(monkeypatch, "", "", condition)
    code, text, _ = context.vmha("unblock", "--yes")
    assert code == 0
    assert last_line in text.splitlines()[-1]
    assert ("starts its guests" in text) == (condition == "alone")
    assert ("Nothing is lost" in text) == may_be_complete


def test_a_repeated_unblock_names_the_waiting_guest_again(monkeypatch):
    context = after_a_blackout(monkeypatch, "unconfirmed")
    context.vmha("unblock", "--yes")
    answer = json.loads(context.vmha("unblock", "--yes", "--json")[1])
    assert [row["command"] for row in answer["stranded"]] == ["vmha mirror keep a n1"]
    assert "nothing keeps it" not in answer["refused"]


@pytest.mark.parametrize("disk", ["UpToDate", "Consistent", "Outdated"])
def test_rebuild_gives_a_node_the_current_mirrors_of_its_peer(monkeypatch, disk):
    alone = mirror.side("WFConnection", f"{disk}/DUnknown")
    pair, copied = mirror.Mirrored(monkeypatch, alone, None), []
    monkeypatch.setattr(local_files, "copy", lambda *given: copied.extend(given[-1]))
    monkeypatch.setattr(local_files, "copy_definitions", lambda *_: None)
    assert "vmha mirror rebuild n2" in pair.context.vmha("mirror")[1]
    code, _, _ = pair.context.vmha("mirror", "rebuild", "n2", "--yes")
    if disk == "UpToDate":
        assert (code, pair.context.effects) == (0, [("n2", "adopt")])
        assert "/var/lib/libvirt/images/vmha/web1.xml" in copied
    else:
        assert (code, pair.context.effects, copied) == (1, [], [])


def test_a_resize_names_the_mirror_when_a_node_is_offline():
    cib = live(2, shutdown.guest("a"))
    state = Observed("n1", "", True, {"n2": NodeState("n2", False)}, {}, (), ())

    def check():
        known = Configuration(cib)
        storage = kinds.of_parameters(None, known.parameters("a"))
        require_resizable(storage, known, state, "a", HardwareRequest())

    check()
    mirrored(cib, "a")
    with pytest.raises(Refused, match=r"n2 is offline.* must be in sync"):
        check()
