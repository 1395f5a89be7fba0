"""A fence agent that is told to end closes its session and sends nothing new."""

from __future__ import annotations

import os
import signal
import time
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from lab.controllers.ipmi.plan import Plan
from lab.controllers.redfish import plan as redfish_plan
from lab.controllers.redfish.plan import Mishap
from lab.fencing.redfish_calls import FENCER
from lab.fencing.scenes import ALWAYS
from lab.pace import in_time
from lab.waiting import ENDLESS_S

if TYPE_CHECKING:
    from collections.abc import Callable

    from lab.controllers.ipmi.listener import Listener
    from lab.fencing.calls import Caller, Outcome, Reachable, Started
    from lab.fencing.redfish_calls import Calls

BEGINS_S = 1.0  # until the agent waits for a program that it has started
ENDS_S = 2.0
LONG_S = 60.0


def until(holds: Callable[[], object]) -> None:
    end = time.monotonic() + LONG_S
    while not holds():
        assert time.monotonic() < end
        time.sleep(0.01)


def processes(started: Started) -> list[int]:
    """Return the agent's process and its workers."""
    own = started.process.pid
    children = Path(f"/proc/{own}/task/{own}/children").read_text()
    return [own, *map(int, children.split())]


def ended(started: Started, as_group: bool = False) -> Outcome:
    """End the agent, or all its processes at once; nothing of it may be left."""
    all_of_it = processes(started)
    assert len(all_of_it) > 1
    for one in all_of_it if as_group else all_of_it[:1]:
        os.kill(one, signal.SIGTERM)
    outcome = started.outcome()
    assert not any(Path(f"/proc/{one}").exists() for one in all_of_it)
    return outcome


@pytest.mark.parametrize("as_group", [False, True])
def test_over_ipmi_the_session_is_closed(
    scripted: Callable[..., Listener],
    agent: Callable[[Reachable], Caller],
    as_group: bool,
    is_bench: bool,
) -> None:
    bmc = scripted(Plan(ignored={"off": ALWAYS}))
    started = agent(bmc).start("off", FENCER, fencing_timeout=ENDLESS_S)
    until(lambda: bmc.node.orders)
    asked_s = time.monotonic()
    outcome = ended(started, as_group)
    if is_bench:
        assert in_time(outcome.ended_at - asked_s, ENDS_S)
    assert (outcome.exit_code, outcome.stdout) == (1, "")
    assert "ended by a signal" in outcome.stderr
    assert bmc.server.sessions == {}
    orders = len(bmc.node.orders)
    time.sleep(1.0)
    assert len(bmc.node.orders) == orders


# It reads again and again, or waits for the answer to its order.
PLANS = {
    "reading": redfish_plan.Plan(ignored_offs=ALWAYS),
    "ordering": redfish_plan.Plan(
        mishaps=[Mishap(redfish_plan.SILENT, redfish_plan.RESET)]
    ),
}


@pytest.mark.parametrize("name", PLANS)
def test_over_redfish_the_session_is_closed(
    calls: Calls, name: str, is_bench: bool
) -> None:
    with calls.service(PLANS[name]) as bmc:
        patient = {"fencing_timeout": ENDLESS_S, "shell_timeout": ENDLESS_S}
        started = calls.caller(bmc, **patient).start("off", FENCER)
        until(lambda: bmc.orders)
        asked_s = time.monotonic()
        outcome = ended(started)
        if is_bench:
            assert in_time(outcome.ended_at - asked_s, ENDS_S)
        assert (outcome.exit_code, outcome.stdout) == (1, "")
        assert bmc.sessions == {}
        assert len(bmc.orders) < 3


def test_what_was_proven_before_holds(
    scripted: Callable[..., Listener], agent: Callable[[Reachable], Caller]
) -> None:
    """Off is proven; the on of the reboot is refused for ever, and given up."""
    bmc = scripted(Plan(codes={"on": (0xC0,) * 99}))
    started = agent(bmc).start("reboot", FENCER, fencing_timeout=ENDLESS_S)
    until(lambda: "on" in bmc.node.names() or len(bmc.node.changes) > 1)
    outcome = ended(started)
    is_proven = outcome.exit_code == 0
    assert outcome.stdout == ("Success: Rebooted\n" if is_proven else "")
    assert not bmc.node.is_on
    assert bmc.server.sessions == {}


def test_a_password_program_ends_with_its_agent(
    scripted: Callable[..., Listener],
    agent: Callable[[Reachable], Caller],
    tmp_path: Path,
) -> None:
    number = tmp_path / "pid"
    program = tmp_path / "program"
    program.write_text(f"#!/bin/sh\necho $$ > {number}\nexec sleep infinity\n")
    program.chmod(0o755)
    bmc = scripted()
    script = {"password": None, "password_script": program}
    started = agent(bmc).start("off", None, login_timeout=ENDLESS_S, **script)
    until(lambda: number.exists() and number.read_text().strip())
    time.sleep(BEGINS_S)
    started.process.terminate()
    assert started.outcome().exit_code == 1
    until(lambda: not Path(f"/proc/{number.read_text().strip()}").exists())
    assert bmc.node.orders == []
