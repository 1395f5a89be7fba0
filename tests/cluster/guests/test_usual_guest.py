"""Every command that touches a guest meets the guest that users have.

It has q35, UEFI, a TPM, a network card and the guest agent, and boots from its qcow2
disk. What it keeps in UEFI variables and in the TPM is read from inside.
"""

from __future__ import annotations

import os
import sys
import time

import pytest
from cluster import usual
from cluster.usual import (
    BRIDGE,
    FILE,
    GUEST,
    POINT,
    WORKS_S,
    answer,
    await_address,
    boot,
    home,
    inside,
    mark,
    marks,
    vmha,
)
from lab import Lab, Progress
from lab.embedded.doctor import punctual
from lab.images import uefi
from lab.waiting import until

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
CLONE, NEW_ADDRESS = "office2", "192.0.2.50"
VIRTUALDOMAIN = "ocf:heartbeat:VirtualDomain"
CHANGE = ("--file", FILE, "--yes", "--wait", "300")
ADD = ("add", Lab.guest_file(GUEST), "--class", "gold", *CHANGE)
AWAY = ("--yes", "--no-return", "--uncovered")  # of three nodes, no second may fail
TOKEN_MS = 5000  # the firmware takes a whole processor while it boots


@pytest.fixture(scope="module")
def own_lab(debs, suite):
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    with Lab(
        f"usual-{os.getpid()}",
        suite=suite,
        debs=debs,
        boot_delay_s=4.0,
        token_ms=TOKEN_MS,
        progress=Progress(sys.stderr),
        quick=True,
        more_packages=(*uefi.PACKAGES, "python3-jinja2", "xorriso"),
    ) as made:
        usual.provide(made)
        yield made


@pytest.fixture
def watch(own_lab):
    """Watch a scenario; at its end, no guest may ever have executed twice."""
    usual.settle(own_lab)
    with own_lab.watch() as witness:
        yield witness
    for guest in witness.guests():
        assert witness.most_copies(guest) <= 1, witness.evidence(guest)


@pytest.fixture
def lab(own_lab, watch):
    """The guest runs, and its TPM state is shared as docs/how-to/firmware.md says."""
    if GUEST not in own_lab.cluster.resources():
        own_lab.nodes[-1].run(["install", "-d", "-m", "711", f"{POINT}/swtpm"])
        usual.settle(own_lab)
        vmha(own_lab.nodes[-1], *ADD)
        vmha(own_lab.nodes[-1], "diff", FILE)
    inside(own_lab)("true")
    own_lab.wait_idle(WORKS_S)
    return own_lab


def found(lab):
    """Return the checks of the doctor that have something to say about the guest."""
    node = lab.nodes[-1]
    checked = punctual(
        lambda: answer(node, "check", FILE, "--live", codes=(0, 1, 2, 3))
    )
    assert checked["exit_code"] != 3
    return {one["check"] for one in checked["findings"] if GUEST in str(one)}


def test_with_a_local_tpm_it_is_added_only_by_force_and_migrates_live(own_lab, watch):
    lab, desk = own_lab, own_lab.nodes[-1]
    assert "TPM" in answer(desk, *ADD, codes=(1,))["objections"][0]
    vmha(desk, *ADD, "--force")
    try:
        kept, source, booted = mark(lab), home(lab), boot(lab)
        assert "guest-firmware" in found(lab)
        vmha(desk, "maintain", source.name, *AWAY, "--", "true")
        assert home(lab) is not source
        assert (boot(lab), marks(lab)) == (booted, kept)
        await_address(lab, uefi.ADDRESS)
    finally:
        vmha(desk, "remove", GUEST, *CHANGE)


def test_the_commands_that_only_look_know_it(lab):
    desk, node, booted = lab.nodes[-1], home(lab).name, boot(lab)
    assert "guest-firmware" not in found(lab)
    assert answer(desk, "explain", GUEST)["node"] == node
    for one in lab.nodes:
        vmha(one, "metrics", "--write")  # as the ledger's timer does
    for words in (
        ("status", "--all"),
        ("plan", "--all"),
        ("whatif", "--kill", node, "--all"),
        ("import",),
        ("render", FILE),
        ("history", GUEST),
        ("sla", GUEST),
        ("metrics",),
    ):
        assert GUEST in vmha(desk, *words, codes=(0, 1))
    vmha(desk, "report", "-o", "/tmp/report.html")
    assert GUEST in desk.path("/tmp/report.html").read_text()
    vmha(desk, "balance", "--dry-run", "--spread", "--measure", "10")
    vmha(desk, "power", "--dry-run")
    assert boot(lab) == booted


def test_its_copy_boots_in_a_drill_and_as_a_clone_with_an_empty_tpm(lab):
    node = home(lab)
    mark(lab)
    vmha(node, "backup", "create", GUEST)
    kept = mark(lab)
    usual.add_loop_devices(node)
    (trial,) = answer(node, "backup", "drill", GUEST, "--timeout", "400")["trials"]
    assert trial["outcome"] == "passed"
    vmha(node, "clone", GUEST, CLONE, "--address", "192.0.2.6/24", "--yes")
    try:
        assert marks(lab, CLONE) == kept._replace(tpm="")  # from a fresh copy
        uefi.remember(inside(lab, CLONE), "other")
        assert marks(lab) == kept
    finally:
        lab.cluster.pcs("resource", "delete", CLONE, timeout_s=WORKS_S)


def test_a_restore_brings_back_its_disk_variable_and_tpm(lab):
    old = mark(lab)
    (copy,) = answer(home(lab), "backup", "create", GUEST)["copies"]
    assert copy["frozen_s"] is not None
    vmha(home(lab), "backup", "verify", GUEST)
    new = mark(lab)
    vmha(home(lab), "backup", "restore", GUEST, "--yes")
    assert marks(lab) == old
    vmha(home(lab), "backup", "revert", GUEST, "--yes")
    assert marks(lab) == new


def test_maintenance_restarts_it_only_with_consent(lab):
    """Only swtpm 0.8 and later can hand shared state over to another node."""
    desk, source, kept, booted = lab.nodes[-1], home(lab), mark(lab), boot(lab)
    maintain = ("maintain", source.name, *AWAY)
    abilities = source.run(["swtpm", "socket", "--print-capabilities"]).stdout
    migrates = "cmdarg-migration" in abilities
    assert ("guest-immovable" in found(lab)) != migrates
    if not migrates:
        assert "swtpm" in vmha(desk, *maintain, "--", "true", codes=(1,))
        assert boot(lab) == booted
        maintain += ("--allow-restart",)
    vmha(desk, *maintain, "--", "true")
    assert home(lab) is not source
    assert (boot(lab) == booted) == migrates
    assert marks(lab) == kept


def test_it_keeps_all_when_it_is_removed_and_comes_back_from_virtualdomain(lab):
    desk, kept = lab.nodes[-1], mark(lab)
    vmha(desk, "remove", GUEST, *CHANGE)
    assert not any(node.guests() for node in lab.nodes)
    # VirtualDomain would ask for host_memory. No node has any: the guest would stop.
    given = (f"config={lab.guest_file(GUEST)}", "autoset_utilization_host_memory=false")
    lab.cluster.pcs("resource", "create", GUEST, VIRTUALDOMAIN, *given, "--disabled")
    try:
        size = f"hv_memory={uefi.MEMORY_MIB}"
        lab.cluster.pcs("resource", "utilization", GUEST, size)
        lab.cluster.pcs("resource", "enable", GUEST)
        lab.wait_idle(WORKS_S)
        booted = boot(lab)
        vmha(desk, "switch", GUEST)
        assert (boot(lab), marks(lab)) == (booted, kept)
    finally:
        lab.cluster.pcs("resource", "delete", GUEST, timeout_s=WORKS_S)


def test_its_variable_and_tpm_survive_a_reboot_and_a_crash(lab):
    desk, kept, first = lab.nodes[-1], mark(lab), boot(lab)
    vmha(desk, "reboot", GUEST, "--yes", "--wait", "300")
    second = boot(lab)
    assert marks(lab) == kept
    drilled = answer(desk, "drill", "crash", GUEST, "--yes", codes=(0, 1))
    assert drilled["result"] in ("ok", "different")
    assert len({first, second, boot(lab)}) == 3
    assert marks(lab) == kept


def test_its_variable_and_tpm_survive_the_loss_of_its_node(lab, watch):
    kept, source, began_s = mark(lab), home(lab), time.monotonic()
    source.power_off()
    watch.wait_tick(GUEST, began_s, WORKS_S, not_on=source.name)
    assert marks(lab) == kept
    await_address(lab, uefi.ADDRESS)


def hardware(lab):
    """Return the processors, memory blocks, cards and sectors that the guest sees."""
    script = """
        cd /sys; count() { echo $#; }
        count devices/system/cpu/cpu[0-9]*; count devices/system/memory/memory[0-9]*
        count class/net/eth*; cat block/vda/size
    """
    return [int(word) for word in inside(lab)(script).split()]


def test_it_keeps_new_hardware_and_a_new_address_in_a_restart(lab):
    desk, (cpu, blocks, cards, _) = lab.nodes[-1], hardware(lab)
    size = ("--cpu", "2", "--memory", str(uefi.MEMORY_MIB + 128), "--disk", "vda=100M")
    made = answer(desk, "resize", GUEST, *size, f"--add-card=bridge={BRIDGE}", "--yes")
    larger = [cpu + 1, blocks + 1, cards + 1, 100 * 2048]
    until(60, lambda: hardware(lab) == larger, "the guest does not see its hardware")
    vmha(desk, "address", GUEST, uefi.ADDRESS, NEW_ADDRESS, "--yes")
    # The lab's libvirt has no control groups.
    assert "control group" in vmha(desk, "limit", FILE, "--yes", codes=(1,))

    booted = boot(lab)
    lab.cluster.run(["crm_resource", "--restart", "--resource", GUEST], WORKS_S)
    assert boot(lab) != booted
    assert hardware(lab) == larger
    await_address(lab, NEW_ADDRESS)
    vmha(desk, "address", GUEST, NEW_ADDRESS, uefi.ADDRESS, "--yes")
    vmha(desk, "resize", GUEST, "--remove-card", *made["cards"]["added"], "--yes")
    assert hardware(lab)[2] == cards


def test_a_snapshot_takes_back_its_disk_alone(lab):
    old = mark(lab)
    vmha(home(lab), "snapshot", "create", GUEST, "before", "--yes")
    new = mark(lab)
    vmha(home(lab), "snapshot", "revert", GUEST, "before", "--yes")
    assert marks(lab) == new._replace(disk=old.disk)
