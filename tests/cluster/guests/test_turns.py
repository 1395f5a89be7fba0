"""Commands of several people at once."""

import json
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster.guests.test_verbs import (
    DEAF,
    WAITS_S,
    WEB,
    await_stopping,
    away,
    begun,
    connected,
    deaf,
    vmha,
)
from lab.waiting import until

__all__ = ["connected", "deaf"]
pytestmark = pytest.mark.long
TEN = [f"turn{number}" for number in range(10)]


@pytest.fixture
def ten(lab):
    for name in TEN:
        lab.guest(name)
        options = ("meta", "target-role=Stopped", "vmha-tags=ten")
        lab.cluster.add_guest(name, lab.guest_file(name), options=options)
    lab.wait_idle()
    yield
    for name in TEN:
        lab.cluster.pcs("resource", "delete", name, timeout_s=WAITS_S)


def running(lab):
    return sorted(name for node in lab.nodes for name in node.guests() if name in TEN)


def test_ten_starts_from_three_nodes_all_succeed_and_name_their_user(lab, ten):
    for node in lab.nodes:
        node.run(["mkdir", "-p", "/var/log/vmha"])

    def start(number):
        line = ["env", f"SUDO_USER=user{number}", "vmha", "start", TEN[number]]
        return lab.nodes[number % 3].run(line, 4 * WAITS_S, check=False)

    with ThreadPoolExecutor(10) as pool:
        answers = list(pool.map(start, range(10)))
    assert [answer.code for answer in answers] == [0] * 10, answers
    assert any("waiting for vmha start turn" in answer.stderr for answer in answers)
    assert running(lab) == TEN

    (operation,) = vmha(lab, "history", TEN[4])["operations"]
    assert operation["sentence"] == "user4@node2 ran vmha start turn4"
    tasks = json.loads(lab.cluster.run(["vmha", "tasks", "--json"], WAITS_S).stdout)
    (task,) = [task for task in tasks["tasks"] if task["user"] == "user4"]
    assert (task["command"], task["state"]) == (["start", "turn4"], "ok")
    lab.cluster.run(["vmha", "tasks", task["id"]], WAITS_S)

    lab.cluster.run(["vmha", "stop", "--tag", "ten", "--yes"], WAITS_S)
    assert running(lab) == []
    assert lab.cluster.status().findall("./failures/failure") == []


@pytest.mark.parametrize("verb", ["stop", "restart"])
def test_a_guest_that_will_not_stop_blocks_no_other_command(lab, deaf, verb):
    with begun(away(lab, DEAF), verb, DEAF, "--yes") as (command, _):
        await_stopping(lab)
        for other in ("stop", "start", "restart", "move"):
            vmha(lab, other, WEB, "--yes")
        assert vmha(lab, "start", DEAF, code=1)["refusals"][0]["code"] == "stopping"
        assert command.poll() is None
        await_stopping(lab)
        vmha(lab, "power-off", DEAF, "--if-stopping", "--yes")
        assert command.wait(WAITS_S) == 0
    assert any(DEAF in node.guests() for node in lab.nodes) == (verb == "restart")
    assert lab.cluster.status().findall("./failures/failure") == []


def test_a_guest_that_ends_after_its_restart_was_killed_runs_again(lab, deaf):
    home = lab.node(lab.cluster.wait_running(DEAF))
    with begun(away(lab, DEAF), "restart", DEAF, "--yes") as (command, send):
        await_stopping(lab)
        send(signal.SIGKILL)
        assert command.wait(60) != 0
    home.run(["virsh", "destroy", DEAF])
    until(
        2 * WAITS_S,
        lambda: any(DEAF in node.guests() for node in lab.nodes),
        "it stays down",
    )


def test_a_power_off_cuts_pacemakers_own_stop_short(lab, deaf):
    lab.cluster.pcs("resource", "disable", DEAF)
    await_stopping(lab)
    assert vmha(lab, "power-off", DEAF, "--if-stopping", "--yes")["node"] is None
