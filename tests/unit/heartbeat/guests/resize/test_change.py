"""What a request leads to, and what needs a restart."""

from __future__ import annotations

import pytest

from vmha.heartbeat.guests.resize.change import (
    DefinedHardware,
    HardwareRequest,
    Running,
    RunningDisk,
    defined_after,
    differences,
    obstacles,
    running_after,
    small_devices,
)
from vmha.heartbeat.guests.resize.definition import Hardware

MIB = 1024
GIB = 1024 * MIB
BYTES = 1024**3
SIZE = Hardware(2, 4, 2 * GIB, 2 * GIB)
ROOMY = SIZE._replace(slots=2, largest_kib=8 * GIB)
DISKS = {
    "vda": RunningDisk(10 * BYTES),
    "vdb": RunningDisk(10 * BYTES, device_bytes=10 * BYTES),
    "sda": RunningDisk(BYTES, is_fixed=True),
}
GUEST = Running(SIZE, 2, True, DISKS, 64 * GIB)


def codes(asked: HardwareRequest, now: Running) -> list[str]:
    return [one.code for one in obstacles("web1", asked, now)]


@pytest.mark.parametrize(
    ("asked", "now", "code"),
    [
        (HardwareRequest(cpu=4), GUEST, ""),
        (HardwareRequest(cpu=2), GUEST, ""),
        (HardwareRequest(cpu=5), GUEST, "cpu-needs-restart"),
        (HardwareRequest(cpu=1), GUEST, "cpu-needs-restart"),
        (HardwareRequest(cpu=3), GUEST._replace(hardware=SIZE._replace(cpu=4)), ""),
        (HardwareRequest(memory_mib=1024), GUEST, ""),
        (HardwareRequest(memory_mib=2048), GUEST._replace(has_balloon=False), ""),
        (
            HardwareRequest(memory_mib=1024),
            GUEST._replace(has_balloon=False),
            "memory-needs-restart",
        ),
        (HardwareRequest(memory_mib=4096), GUEST, "memory-needs-restart"),
        (HardwareRequest(memory_mib=4096), GUEST._replace(hardware=ROOMY), ""),
        (
            HardwareRequest(memory_mib=4096),
            GUEST._replace(hardware=ROOMY, has_balloon=False),
            "",
        ),
        (
            HardwareRequest(memory_mib=4100),
            GUEST._replace(hardware=ROOMY),
            "memory-step",
        ),
        (
            HardwareRequest(memory_mib=9000),
            GUEST._replace(hardware=ROOMY),
            "memory-needs-restart",
        ),
        (
            HardwareRequest(memory_mib=4096),
            GUEST._replace(hardware=ROOMY.with_modules((GIB // 2, GIB // 2))),
            "memory-needs-restart",
        ),
        (HardwareRequest(memory_mib=1024), GUEST._replace(spare_kib=GIB), ""),
        (
            HardwareRequest(memory_mib=1023),
            GUEST._replace(spare_kib=GIB),
            "memory-in-use",
        ),
        (HardwareRequest(memory_mib=1023), GUEST, "memory-unknown"),
        (HardwareRequest(memory_mib=512), GUEST._replace(spare_kib=2 * GIB), ""),
        (HardwareRequest(disks={"vda": 11 * BYTES}), GUEST, ""),
        (HardwareRequest(disks={"vda": 10 * BYTES}), GUEST, ""),
        (HardwareRequest(disks={"vda": 9 * BYTES}), GUEST, "disk-shrinks"),
        (HardwareRequest(disks={"sda": 9 * BYTES}), GUEST, "disk-fixed"),
        (HardwareRequest(disks={"vdz": 9 * BYTES}), GUEST, "no-disk"),
    ],
)
def test_what_cannot_be_done_is_found_first(
    asked: HardwareRequest, now: Running, code: str
) -> None:
    assert codes(asked, now) == ([code] if code else [])


@pytest.mark.parametrize(
    ("started_gib", "modules_mib", "more_mib", "expected"),
    [
        (61, (), 128, []),
        (61, (8192,), 128, []),  # only the memory at boot counts
        (62, (), 1024, ["memory-step"]),  # with q35 its memory ends at 64 GiB
        (64, (), 3072, ["memory-step"]),
        (64, (), 2048, []),
        (64, (2048,), 4096, []),
        (64, (1024,), 2048, ["memory-needs-restart"]),
        (64, (1024,), 1024, ["memory-needs-restart"]),
        (2, (64,), 128, ["memory-needs-restart"]),
    ],
)
def test_a_module_begins_and_ends_with_a_block_of_linux(
    started_gib, modules_mib, more_mib, expected
):
    has = Hardware(2, 2, 0, started_gib * GIB, slots=4, largest_kib=256 * GIB)
    has = has.with_modules(tuple(one * MIB for one in modules_mib))
    now = GUEST._replace(hardware=has._replace(memory_kib=has.total_kib))
    assert (
        codes(HardwareRequest(memory_mib=has.total_kib // MIB + more_mib), now)
        == expected
    )


def test_memory_above_the_maximum_comes_as_a_module() -> None:
    after = running_after(HardwareRequest(memory_mib=3072), ROOMY)
    assert (after.memory_kib, after.total_kib) == (3 * GIB, 3 * GIB)
    assert after.modules == (GIB,)
    less = running_after(HardwareRequest(memory_mib=1024), after)
    assert (less.memory_kib, less.total_kib) == (GIB, 3 * GIB)
    assert running_after(HardwareRequest(cpu=4), ROOMY) == ROOMY._replace(cpu=4)


def test_a_definition_keeps_what_was_not_asked_for() -> None:
    asked = HardwareRequest(cpu=4)
    other = SIZE._replace(memory_kib=GIB)
    assert defined_after(asked, other, running_after(asked, SIZE)) == other._replace(
        cpu=4
    )


@pytest.mark.parametrize(
    ("asked", "on_n2", "expected"),
    [
        (HardwareRequest(cpu=4), SIZE, []),
        # Another one was interrupted there: the same request makes them equal.
        (HardwareRequest(cpu=4), SIZE._replace(cpu=4), []),
        (HardwareRequest(cpu=4), SIZE._replace(memory_kib=GIB), ["definitions-differ"]),
        (HardwareRequest(4, 1024), SIZE._replace(memory_kib=GIB), []),
        (
            HardwareRequest(cpu=4),
            SIZE._replace(cpu=2, most_cpu=2),
            ["definition-differs"],
        ),
        (
            HardwareRequest(memory_mib=1024),
            SIZE._replace(memory_kib=GIB, total_kib=GIB),
            ["definition-differs", "definitions-differ"],
        ),
    ],
)
def test_the_definitions_are_the_same_on_all_nodes_afterwards_or_nothing_is_done(
    asked: HardwareRequest, on_n2: Hardware, expected: list[str]
) -> None:
    nodes = {"n1": DefinedHardware(SIZE), "n2": DefinedHardware(on_n2)}
    found = differences("web1", asked, running_after(asked, SIZE), nodes)
    assert [one.code for one in found] == expected


@pytest.mark.parametrize(
    ("disk", "on_n2", "expected"),
    [
        ("vdb", 20 * BYTES, []),
        ("vdb", 10 * BYTES, ["device-too-small"]),
        ("vdb", 0, []),  # the node does not have it now
        ("vda", 10 * BYTES, []),  # it holds an image with a size of its own
    ],
)
def test_a_block_device_is_grown_on_every_node_before_the_guest(
    disk: str, on_n2: int, expected: list[str]
) -> None:
    nodes = {
        "n1": DefinedHardware(SIZE, {disk: 20 * BYTES}),
        "n2": DefinedHardware(SIZE, {disk: on_n2}),
    }
    found = small_devices(
        "web1", HardwareRequest(disks={disk: 20 * BYTES}), DISKS, nodes
    )
    assert [one.code for one in found] == expected
