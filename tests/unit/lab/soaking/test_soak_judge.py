"""Each rule of the soak's judge objects to a made-up timeline, and accepts its twin."""

import math
import subprocess
import sys
from itertools import islice

import pytest
from lab.embedded.watch import Copy
from lab.soaking import judge, operations, schedule
from lab.soaking.main import ROOT
from lab.soaking.shapes import SHAPES
from lab.soaking.timeline import Event, Status, Write


def wrote(host, boot, from_s, to_s, block=None):
    """Return one write a second; by default the block has the second's number."""
    first = from_s if block is None else block
    seconds = enumerate(range(from_s, to_s), first)
    return [Write(at_s - 0.1, at_s, host, boot, number) for number, at_s in seconds]


def rules(violations):
    return [violation.rule for violation in violations]


@pytest.mark.parametrize("boot", ["a", "b"], ids=["migration", "restart"])
@pytest.mark.parametrize(("from_s", "expected"), [(10, []), (8, [judge.TWICE])])
def test_a_second_copy_may_only_follow_the_first(boot, from_s, expected):
    writes = sorted(wrote("n1", "a", 1, 10) + wrote("n2", boot, from_s, 20))
    assert rules(judge.second_copies("db", writes)) == expected


@pytest.mark.parametrize(
    ("node", "from_s", "is_replicated", "expected"),
    [
        ("north2", 8, False, [judge.TWICE]),
        ("north2", 11, False, []),
        ("south1", 8, True, [judge.TWICE]),
        ("south1", 11, True, []),
        ("south1", 8, False, []),
    ],
)
def test_a_name_is_one_guest_at_a_site_and_at_both_if_it_is_replicated(
    node, from_s, is_replicated, expected
):
    sites = {"north1": "north", "north2": "north", "south1": "south"}
    copies = [Copy("db", "north1", 1, [1], 10), Copy("db", node, 2, [from_s], 20)]
    assert rules(judge.second_emulators("db", copies, sites, is_replicated)) == expected


BACKUP = Event("backup", "n1", "db", 5.5, 7, "done")
RESTORE = Event("restore", "n1", "db", 8, 25, "killed")


@pytest.mark.parametrize(
    ("block", "events", "is_lost"),
    [
        (10, [], False),
        (9, [], True),
        (6, [BACKUP], True),
        (6, [BACKUP, RESTORE], False),
        (6, [BACKUP, Event("restore", "n1", "db", 8, 25, "refused")], True),
        (5, [BACKUP, RESTORE], True),
        (6, [BACKUP, Event("restore", "n1", "other", 8, 25, "done")], True),
        (6, [Event("restore", "n1", "db", 1, 2, "done")], True),
        (15, [], False),
        (100, [], True),
        (100, [BACKUP, RESTORE], True),
        (1, [Event("restore", "n1", "db", 8, 25, "failed")], True),
        (6, [Event("backup", "n1", "db", 5.5, 5.6, "killed"), RESTORE], False),
        (6, [BACKUP, Event("restore", "s1", "db", 8, 25, "done", "south")], True),
    ],
)
def test_only_a_restore_goes_back_and_only_to_the_last_backup(block, events, is_lost):
    writes = wrote("n1", "a", 1, 10) + wrote("n1", "b", 20, 30, block)
    assert (judge.LOST in rules(judge.lost_writes("db", writes, events))) == is_lost


@pytest.mark.parametrize(("block", "is_lost"), [(6, False), (60, True)])
def test_a_restore_excuses_only_a_block_that_a_backup_has(block, is_lost):
    writes = wrote("n1", "a", 1, 100) + wrote("n1", "b", 110, 120, block)
    events = [BACKUP, Event("restore", "n1", "db", 98, 105, "failed")]
    assert (judge.LOST in rules(judge.lost_writes("db", writes, events))) == is_lost


@pytest.mark.parametrize(
    ("kind", "host", "block", "is_broken"),
    [
        ("move", "n2", 20, False),
        ("move", "n1", 20, True),
        ("site-move", "n1", 20, True),
        ("restore", "n1", 5, False),
        ("restore", "n1", 20, True),
        ("backup", "n1", 20, False),
    ],
)
def test_a_command_that_succeeds_has_an_effect(kind, host, block, is_broken):
    writes = wrote("n1", "a", 1, 20) + wrote(host, "b", 20, 30, block)
    command = Event(kind, "n1", "db", 15.5, 19, "done")
    assert (judge.BROKEN in rules(judge.idle_command(command, writes))) == is_broken


def typed(kind, at_s, outcome="done"):
    return Event(kind, "n1", "db", at_s, at_s + 4, outcome)


@pytest.mark.parametrize("kind", ["stop", "power-off", "restart"])
@pytest.mark.parametrize(("boot", "expected"), [("a", [judge.BROKEN]), ("b", [])])
def test_a_stop_that_succeeds_ends_the_boot(kind, boot, expected):
    writes = wrote("n1", "a", 1, 20) + wrote("n1", boot, 20, 30)
    assert rules(judge.idle_command(typed(kind, 15.5), writes)) == expected


def fault_on(host, kind, ended_s=math.inf):
    return Event(kind, host, "db", 50, ended_s, reach=frozenset([host]))


@pytest.mark.parametrize(
    ("state", "node", "until_s", "faults", "is_untrue"),
    [
        ("running", "n1", 200, [], False),
        ("running", "n1", 80, [], False),
        ("running", "n1", 60, [], True),
        ("running", "n1", 60, [fault_on("n1", "hung-storage")], False),
        ("running", "n1", 60, [fault_on("n2", "hung-storage")], True),
        ("running", "n2", 200, [], True),
        ("running", "n1", 200, [fault_on("n1", "cable")], True),
        ("stopped", None, 200, [], True),
        ("stopped", None, 95, [], False),
        ("stopped", None, 60, [], True),
        ("stopped", None, 60, [Event("site-move", "n1", "db", 55, 70, "done")], False),
        ("stopped", None, 60, [typed("stop", 55, "killed")], False),
        ("stopped", None, 60, [typed("stop", 55, "refused")], True),
        ("stopped", None, 60, [typed("stop", 30), typed("start", 40)], True),
        ("stopped", None, 60, [typed("stop", 55), typed("start", 90)], False),
        ("stopped", None, 60, [typed("restart", 55)], True),
        ("down", None, 60, [typed("stop", 55)], True),
        ("unknown", "n1", 60, [], True),
        ("down", None, 200, [], True),
        ("down", None, 95, [], False),
        ("down", "n1", 200, [fault_on("n1", "kill-libvirtd")], False),
        ("down", "n1", 200, [fault_on("n2", "kill-libvirtd")], True),
        ("paused", "n1", 200, [], True),
        ("moving", "n1", 60, [], True),
        ("", None, 200, [], True),
        ("", None, 60, [], True),
    ],
)
def test_status_may_lag_but_not_err(state, node, until_s, faults, is_untrue):
    guests = [{"name": "db", "state": state, "node": node}] if state else []
    answer = {"guests": guests, "nodes": [{"name": "n1"}], "quorum": True, "well": True}
    status = Status(100, 101, "n1", answer)
    writes = {"db": wrote("n1", "a", 1, until_s)}
    found = judge.untrue_status(status, writes, faults, 30)
    assert (judge.UNTRUE in rules(found)) == is_untrue


@pytest.mark.parametrize(
    ("state", "activity", "command", "is_untrue"),
    [
        ("moving", "stopping", typed("stop", 70, "killed"), False),
        ("moving", "stopping", typed("restart", 70, "killed"), False),
        ("moving", "stopping", typed("stop", 60, "killed"), True),
        ("moving", "stopping", typed("stop", 70), True),
        ("moving", "stopping", typed("power-off", 70, "killed"), True),
        ("moving", "starting", typed("stop", 70, "killed"), True),
        ("running", None, typed("stop", 70, "killed"), True),
    ],
)
def test_a_guest_is_stopping_for_a_while_after_that_command_was_killed(
    state, activity, command, is_untrue
):
    guests = [{"name": "db", "state": state, "activity": activity, "node": "n1"}]
    answer = {"guests": guests, "nodes": [{"name": "n1"}], "quorum": True, "well": True}
    status = Status(200, 201, "n1", answer)
    writes = {"db": wrote("n1", "a", 1, 70)}
    found = judge.untrue_status(status, writes, [command], 30)
    assert (judge.UNTRUE in rules(found)) == is_untrue


@pytest.mark.parametrize(
    ("connected", "ended_s", "is_untrue"),
    [({"r1"}, math.inf, False), ({"r2"}, math.inf, True), ({"r1"}, 60, True)],
)
def test_a_remote_host_is_out_of_sight_with_its_member(connected, ended_s, is_untrue):
    guests = [{"name": "db", "state": "down", "node": "r1"}]
    nodes = [{"name": name} for name in ("n1", "n2", "r1", "r2")]
    answer = {"guests": guests, "nodes": nodes, "quorum": True, "well": False}
    fault = fault_on("n2", "kill-pacemaker", ended_s)
    fault.connected = frozenset(connected)
    writes = {"db": wrote("r1", "a", 1, 200)}
    found = judge.untrue_status(Status(100, 101, "n1", answer), writes, [fault], 30)
    assert (judge.UNTRUE in rules(found)) == is_untrue


@pytest.mark.parametrize(
    ("outage", "faults", "is_untrue"),
    [
        ((60, 90), [], True),
        ((60, 90), [fault_on("n2", "power", 80)], True),
        ((60, 90), [fault_on("n1", "cable", 80)], False),
        ((60, 61), [], False),
        ((120, 150), [], False),
    ],
)
def test_the_ledger_invents_no_outage(outage, faults, is_untrue):
    writes = wrote("n1", "a", 1, 145) + wrote("n1", "b", 150, 200)
    found = judge.untrue_ledger("db", writes, faults, [outage], 0, 30)
    assert (judge.UNTRUE in rules(found)) == is_untrue


@pytest.mark.parametrize(
    ("outages", "unknown_s", "is_untrue"),
    [
        ([(8, 99)], 0, False),
        ([(8, 200)], 0, True),
        ([], 90, False),
        ([], 0, True),
        ([(8, 30)], 10, True),
        ([(8, math.inf)], 0, True),
    ],
)
def test_the_ledger_counts_no_silence_as_up(outages, unknown_s, is_untrue):
    writes = wrote("n1", "a", 1, 10) + wrote("n1", "b", 100, 110)
    found = judge.untrue_ledger("db", writes, [], outages, unknown_s, 30)
    assert (judge.UNTRUE in rules(found)) == is_untrue


def killed(began_s=467, kind="kill-pacemaker", has_lost_probe=True, has_missed=False):
    kill = Event(kind, "r2", "db", began_s, began_s + 24, reach=frozenset(["r2"]))
    kill.has_lost_probe, kill.has_missed = has_lost_probe, has_missed
    return kill


@pytest.mark.parametrize(
    ("kill", "until_s", "is_untrue"),
    [
        (killed(), 558, False),
        (killed(), 640, True),
        (killed(has_lost_probe=False), 558, True),
        (killed(kind="kill-libvirtd"), 558, True),
        (killed(has_missed=True), 558, True),
        (killed(began_s=480), 558, True),
    ],
)
def test_a_dead_remote_daemon_delays_fencing_by_one_probe(kill, until_s, is_untrue):
    """The guest's host was cut off from 457 to 473 s, and is fenced at ``until_s``."""
    faults = [
        Event("loss-outward", "r1", "db", 457, 473, reach=frozenset(["r1"])),
        kill,
    ]
    writes = wrote("r1", "a", 1, until_s) + wrote("n1", "b", until_s + 38, 800)
    assert bool(said_down(until_s - 3, writes, faults)) == is_untrue
    found = judge.untrue_ledger("db", writes, faults, [(457, until_s + 38)], 0, 30)
    assert (judge.UNTRUE in rules(found)) == is_untrue


@pytest.mark.parametrize(
    ("level", "host", "action", "count"),
    [
        ("error", "node5", "monitor", 1),
        ("error", "node4", "monitor", 0),
        ("error", "node5", "start", 0),
        ("notice", "node5", "monitor", 0),  # no transition waits for it
    ],
)
def test_the_dc_says_when_it_has_waited_for_a_probe(level, host, action, count):
    line = (
        f"2027-01-09 08:47:18.645727 pacemaker-controld[50]:  {level}: Node {host} did "
        f"not send {action} result (via node1) within 90000ms (action timeout plus "
        "cluster-delay)\n"
    )
    assert judge.lost_probes(line, "node5") == count


def test_it_excuses_nothing_about_a_host_without_a_fault():
    assert said_down(555, wrote("r1", "a", 1, 800), [killed()])


def said_down(at_s, writes, faults):
    guests = [{"name": "db", "state": "down", "node": None}]
    nodes = [{"name": name} for name in ("n1", "r1", "r2")]
    answer = {"guests": guests, "nodes": nodes, "quorum": True, "well": False}
    status = Status(at_s - 1, at_s, "n1", answer)
    return list(judge.untrue_status(status, {"db": writes}, faults, 30))


def test_a_start_by_hand_is_no_decision():
    def asked(text):
        return operations.decision(
            "db", {"problems": [{"subjects": ["db"], "text": text}]}
        )

    assert asked("Guest db is down: run vmha start db.") is None
    assert asked(
        "If it was killed, run vmha site move db, or vmha site move db --abort."
    ) == ("site-move", "vmha site move db --yes", None)
    assert asked("Run vmha site failover db at site south.") == (
        "site-failover",
        "vmha site failover db --yes",
        "south",
    )


@pytest.mark.parametrize("shape", SHAPES.values(), ids=SHAPES)
def test_a_seed_fixes_the_steps_and_five_rounds_have_every_kind(shape):
    def played(seed):
        return list(islice(schedule.rounds(seed, shape), 5))

    assert played(1) == played(1) != played(2)
    kinds = {step.kind for steps in played(1) for step in steps}
    assert kinds == {*shape.faults, *shape.commands}


def test_the_soak_loads_no_code_of_vmha():
    code = "import sys; sys.modules['vmha'] = None; import lab.soaking.main"
    done = subprocess.run([sys.executable, "-c", code], cwd=ROOT / "tests", check=False)
    assert done.returncode == 0
