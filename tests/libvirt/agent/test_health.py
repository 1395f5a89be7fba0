"""Guests that live and are not well: what each monitor says, and what stop does."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Callable

import pytest
from lab.hosts import guests
from lab.hosts.host import Host
from lab.hosts.operation import PEER, Resource
from lab.hosts.patient import Patient
from lab.hosts.pool import Pool
from lab.images.guest import Guest
from lab.waiting import ENDLESS_S, until

from vmha.agents.protocol import crashes

Running = Callable[..., tuple[Resource, Guest]]
Admitted = tuple[Resource, Patient]


@pytest.fixture
def patient(
    alpha: Host, agent: Path, pool: Pool, made: list[Guest]
) -> Iterator[Admitted]:
    """A booted patient on alpha, in the hands of a resource."""
    made.append(pool.defined())
    ill = Patient(alpha, made[-1])
    resource = guests.resource(agent, ill.guest)
    assert resource.call(alpha, "start").code == 0
    ill.await_ready()
    yield resource, ill
    ill.discharge()


def codes(host: Host, resource: Resource, policy: str) -> dict[str, tuple[int, int]]:
    """Return what a recurring monitor and a probe answer under each policy."""
    found = {}
    for value in ("ok", "degraded", "fail"):
        changed = resource.but(**{policy: value})
        recurring = changed.call(host, "monitor", interval_s=10)
        found[value] = recurring.code, changed.call(host, "monitor").code
    return found


EACH = {"ok": (0, 0), "degraded": (190, 190), "fail": (1, 1)}


def test_a_guest_whose_disk_fails_or_fills_is_told_from_a_running_one(
    alpha: Host, patient: Admitted
) -> None:
    resource, ill = patient
    assert resource.leveled(10).call(alpha, "monitor", interval_s=60).code == 0

    ill.order("spoil-b")
    ill.await_state("paused (I/O error)")
    full = resource.call(alpha, "monitor", interval_s=10)
    assert (full.code, len(full.reasons)) == (190, 1)
    assert "full (vdb)" in full.reason
    assert resource.call(alpha, "start").code == 0
    assert codes(alpha, resource, "no_space_policy") == EACH
    theirs = resource.by(PEER).call(alpha, "monitor", interval_s=10)
    assert theirs.code == 0, "VirtualDomain notices nothing"
    ill.make_space()
    ill.await_state("running")
    assert resource.call(alpha, "monitor", interval_s=10).code == 0

    ill.order("spoil-a")
    ill.await_state("paused (I/O error)")
    broken = resource.call(alpha, "monitor", interval_s=10)
    assert broken.code == 1
    assert "I/O error (vda" in broken.reason
    assert codes(alpha, resource, "io_error_policy") == EACH
    assert resource.by(PEER).call(alpha, "monitor", interval_s=10).code == 0

    assert resource.call(alpha, "start").code == 1
    assert alpha.emulators(ill.guest.uuid), "a refused start touches nothing"
    assert resource.call(alpha, "stop").code == 0
    assert alpha.emulators(ill.guest.uuid) == []


def test_a_kernel_that_panics_is_seen(alpha: Host, patient: Admitted) -> None:
    resource, ill = patient
    ill.order("panic")
    ill.await_state("crashed (panicked)")

    seen = resource.call(alpha, "monitor", interval_s=10)

    assert seen.code == 1
    assert crashes.cause_of(seen.reason) == crashes.PANIC
    assert codes(alpha, resource, "panic_policy") == EACH
    assert resource.call(alpha, "stop").code == 0
    assert alpha.emulators(ill.guest.uuid) == []


def test_an_administrators_pause_is_left_alone(alpha: Host, running: Running) -> None:
    resource, guest = running()
    alpha.virsh("suspend", guest.name)

    assert resource.call(alpha, "monitor", interval_s=10).code == 0
    assert codes(alpha, resource, "paused_policy") == EACH
    script = resource.but(monitor_scripts="/bin/false")
    assert script.call(alpha, "monitor", interval_s=10).code == 0
    assert resource.call(alpha, "stop").code == 0


@pytest.mark.long
def test_an_idle_guest_whose_agent_is_stuck_is_shown_and_not_restarted(
    alpha: Host, patient: Admitted
) -> None:
    resource, ill = patient
    hasty = resource.but(hang_timeout="2", agent_timeout="2").leveled(10)

    def inside(**changed: str) -> int:
        asked = hasty.but(**changed).leveled(10)
        return asked.call(alpha, "monitor", interval_s=60).code

    ill.order("busy")
    assert [inside() for _ in range(4)] == [0] * 4

    ill.order("stall")
    until(30, lambda: inside() == 190, "the stalled guest is not noticed")
    assert inside(hang_policy="fail") != 1
    assert inside(guest_agent="required") == 1
    assert inside(hang_policy="ok") == 0
    assert inside(guest_agent="ignore") == 0
    assert resource.call(alpha, "monitor", interval_s=10).code == 0


def test_an_emulator_that_answers_nothing_is_degraded_in_time(
    alpha: Host, running: Running
) -> None:
    resource, guest = running(hang_timeout="2", agent_timeout="1")
    deep = resource.leveled(10)
    emulator = alpha.emulators(guest.uuid)[0]
    assert deep.call(alpha, "monitor", interval_s=60).code == 0

    os.kill(emulator, signal.SIGSTOP)
    try:
        first = deep.call(alpha, "monitor", interval_s=60)
        assert (first.code, first.killed) == (0, False)
        until(
            20,
            lambda: deep.call(alpha, "monitor", interval_s=60).code == 190,
            "nobody notices that the emulator is frozen",
        )
        strict = resource.but(hang_policy="fail").leveled(10)
        hung = strict.call(alpha, "monitor", interval_s=60)
        assert (hung.code, "does not execute" in hung.reason) == (1, True)
    finally:
        os.kill(emulator, signal.SIGCONT)
    until(
        20,
        lambda: deep.call(alpha, "monitor", interval_s=60).code == 0,
        "it goes on, and that is not seen",
    )


def test_scripts_know_their_guest_and_have_their_own_time(
    alpha: Host, running: Running
) -> None:
    resource, guest = running()
    for name, text in {
        "who": "[ $VMHA_GUEST_NAME/$VMHA_GUEST_UUID = $1 ]",
        "slow": "exec sleep infinity",
    }.items():
        path = alpha.path(f"/run/guests/{name}")
        words = text.replace("$1", f"{guest.name}/{guest.uuid}")
        path.write_text(f"#!/bin/sh\n{words} && [ $VMHA_URI = qemu:///system ]\n")
        path.chmod(0o755)

    def monitor(script: str, level: int | None = None) -> int:
        changed = resource.but(monitor_scripts=script, monitor_script_timeout="1")
        asked = changed if level is None else changed.leveled(level)
        return asked.call(alpha, "monitor", ENDLESS_S, interval_s=10).code

    assert monitor("/run/guests/who") == 0
    assert monitor("/run/guests/slow") == 1
    assert [monitor("/bin/false", level) for level in (0, 5, 10, 19)] == [0] * 4
    assert [monitor("/bin/false", level) for level in (None, 20, 99)] == [1] * 3
