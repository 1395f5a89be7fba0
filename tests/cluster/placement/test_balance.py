"""``vmha balance`` moves a real guest live, once, and leaves nothing behind.

All nodes of the lab share one machine, so none is busier than the others. What they
read about processors and memory is therefore made up: one is full, the others are not.
"""

from __future__ import annotations

import json
import re
import time
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

import pytest
from cluster.doctor.test_doctor import connect
from cluster.drills.test_drill import hang_up
from lab.processes import spawn
from lab.waiting import until

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.node import Node
    from lab.embedded.watch import Watch

GUEST = "web1"
BALANCE_S = 300.0
CLEAN_S = 60.0
TOTAL_KIB = 1024 * 1024
GETCONF = """\
#!/bin/sh
case $1 in
    _NPROCESSORS_ONLN) echo 64 ;;
    CLK_TCK) echo 100 ;;
    PAGESIZE) echo 4096 ;;
esac
"""
COMMAND = ("vmha", "balance", "--spread", "--yes", "--measure", "8")


def seeming(node: Node, available_kib: int) -> dict[str, str]:
    """Return files by which a node has 64 idle processors, and this much memory."""
    sizes = {"MemTotal": TOTAL_KIB, "MemAvailable": available_kib}
    memory = node.run(["cat", "/proc/meminfo"]).stdout
    for name, kib in {**sizes, "SwapTotal": 0, "SwapFree": 0}.items():
        memory = re.sub(f"(?m)^{name}:.*$", f"{name}: {kib} kB", memory)
    _, _, rest = node.run(["cat", "/proc/stat"]).stdout.partition("\n")
    return {
        "/proc/meminfo": memory,
        "/proc/stat": f"cpu  1 0 1 100000 0 0 0 0 0 0\n{rest}",
        "/usr/bin/getconf": GETCONF,
    }


@contextmanager
def seeming_full(lab: Lab, source: str) -> Iterator[None]:
    """Let one node seem to be full, and the others empty."""
    for node in lab.nodes:
        node.run(["sh", "-c", "rm -f /var/log/vmha/events*"])  # earlier moves count
        free_kib = TOTAL_KIB // 8 if node.name == source else TOTAL_KIB - 1024
        for number, (path, text) in enumerate(seeming(node, free_kib).items()):
            made = node.path(f"/run/seeming-{number}")
            made.write_text(text)
            made.chmod(0o755)
            node.run(["mount", "--bind", f"/run/seeming-{number}", path])
    try:
        yield
    finally:
        for node in lab.nodes:
            for path in ("/proc/meminfo", "/proc/stat", "/usr/bin/getconf"):
                node.run(["umount", "--lazy", path], check=False)


@pytest.fixture
def uneven(lab: Lab) -> Iterator[Lab]:
    """A lab in which the node of GUEST seems to be full."""
    connect(lab)
    with seeming_full(lab, lab.cluster.wait_running(GUEST)):
        yield lab
    hang_up(lab)


def constraints(lab: Lab) -> list[str]:
    """Return the constraints that a move has left."""
    said = lab.cluster.run(["cibadmin", "--query", "--scope", "constraints"]).stdout
    return [line for line in said.splitlines() if "moved-by-vmha" in line]


def balance(node: Node, *words: str) -> dict[str, Any]:
    said = node.run([*COMMAND, "--json", *words], BALANCE_S, check=False)
    assert said.code == 0, said.stdout + said.stderr
    found: dict[str, Any] = json.loads(said.stdout)
    return found


@pytest.mark.long
def test_a_guest_leaves_a_full_host_alive_and_stays_away(
    uneven: Lab, watch: Watch
) -> None:
    source = uneven.cluster.wait_running(GUEST)
    own = next(node for node in uneven.nodes if node.name != source)
    assert balance(own, "--dry-run")["proposal"]["source"] == source
    began_s = time.monotonic()

    found = balance(own)

    moved = {one["guest"]: one for one in found["moves"]}
    assert moved[GUEST]["problem"] == ""
    assert uneven.cluster.wait_running(GUEST) == moved[GUEST]["target"] != source
    watch.wait_tick(GUEST, began_s, CLEAN_S, not_on=source)
    assert watch.breaks(GUEST) == []
    assert constraints(uneven) == []
    kept = own.path("/var/log/vmha/events").read_text()
    assert f'"kind":"balanced","subject":"{GUEST}","result":"ok"' in kept


@pytest.mark.long
def test_a_killed_command_leaves_no_constraint(uneven: Lab, watch: Watch) -> None:
    source = uneven.cluster.wait_running(GUEST)
    own = next(node for node in uneven.nodes if node.name != source)
    command = spawn(own.command(COMMAND), uneven.directory / "balance.log")
    until(BALANCE_S, lambda: bool(constraints(uneven)), "no guest is being moved")
    own.run(["pkill", "-KILL", "-x", "vmha"])
    until(CLEAN_S, lambda: not command.alive(), "the command does not end")
    until(CLEAN_S, lambda: not constraints(uneven), "a constraint was left")
    uneven.wait_idle(BALANCE_S)
    uneven.cluster.wait_running(GUEST)
    assert watch.breaks(GUEST) == []
