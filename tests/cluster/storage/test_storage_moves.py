"""``vmha move --storage`` on three nodes, with a guest that writes numbered blocks.

The guest has no network card, because a node loses its bridge with its power.
"""

import itertools
import os
import random
import re
import subprocess
import sys
import time

import pytest
from lab import Progress
from lab.embedded import readme
from lab.embedded.sites import STEP_S, Site
from lab.images import numbered
from lab.waiting import until

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]
GUEST = "db"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def site(debs, suite):
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    options = {"token_ms": 3000, "progress": Progress(sys.stderr), "quick": True}
    with Site(f"disks-{os.getpid()}", suite=suite, debs=debs, **options) as lab:
        readme.start_ssh(lab.nodes)
        lab.furnish()
        # Behind the numbered blocks, so that a copy takes some seconds.
        ballast = bytes(numbered.USED_MIB << 20) + os.urandom(64 << 20)
        entry = lab.add_guest(GUEST, (ballast, b""))
        config = lab.outside(entry["config"])
        config.write_text(
            re.sub("(?s)<interface.*</interface>", "", config.read_text())
        )
        entry["options"]["force_stop"] = "true"
        with lab.editing() as file:
            file["guests"] = {GUEST: entry}
        lab.wait_writing(GUEST)
        with lab.watch() as witness:
            yield lab
        assert witness.most_copies(GUEST) == 1, witness.evidence(GUEST)


def new_folder(site):
    folder = f"/shared/storage{next(NUMBERS)}"
    site.outside(folder).mkdir()
    return folder


def copies(site):
    """Return the folders that have a disk of the guest."""
    images = site.outside("/shared").glob(f"*/{GUEST}-*.qcow2")
    return {f"/shared/{image.parent.name}" for image in images}


def begin(site, node, folder, mib_per_s):
    words = ["move", GUEST, "--storage", folder, f"--mib-per-s={mib_per_s}", "--yes"]
    command = subprocess.Popen(node.command(["vmha", *words]))
    until(STEP_S, lambda: folder in copies(site), "the move does not begin")
    return command


def await_pause(node, command):
    mark = node.path(f"/run/vmha/guests/{GUEST}.switches")
    while command.poll() is None and not mark.exists():
        time.sleep(0.01)


def await_boot(site, boots, confirmed):
    until(STEP_S, lambda: len(site.boots(GUEST)) > len(boots), "it does not restart")
    assert site.boots(GUEST)[len(boots)] >= confirmed
    site.wait_writing(GUEST)


def test_it_moves_and_then_migrates_without_a_restart(site):
    home, folder, boots = site.home(GUEST), new_folder(site), site.boots(GUEST)
    other = next(node for node in site.nodes if node.name != home.name)
    site.vmha("move", GUEST, "--storage", folder, "--yes", on=other)
    site.wait_idle()
    assert f"vmha move {GUEST} --confirm" in str(site.json("status"))
    assert site.json("diff")["changes"] == []
    site.vmha("move", GUEST, "--confirm", "--yes", on=other)
    assert copies(site) == {folder}
    # When a node joins, each controller writes the history anew from its memory.
    other.power_off()
    until(STEP_S, lambda: other.name not in site.cluster.online(), "it is not missed")
    site.recover()
    site.vmha("move", GUEST, other.name, "--uncovered", "--yes")
    site.wait_writing(GUEST)
    assert site.boots(GUEST) == boots


def test_it_stops_on_a_node_that_knew_only_its_deleted_definition(site):
    site.vmha("move", GUEST, "--storage", new_folder(site), "--yes")
    site.wait_idle()
    site.vmha("move", GUEST, "--confirm", "--yes")
    site.vmha("move", GUEST, "--uncovered", "--yes")
    site.vmha("stop", GUEST, "--yes")
    assert len(site.cluster.online()) == len(site.nodes)
    for node in site.nodes:
        assert not node.run(["virsh", "list", "--name"]).stdout.split()
    site.vmha("start", GUEST, "--yes")
    site.wait_writing(GUEST)


def test_it_gives_way_to_a_migration(site):
    home, before = site.home(GUEST), (copies(site), site.boots(GUEST))
    command = begin(site, home, new_folder(site), 1)
    site.cluster.pcs("node", "standby", home.name)
    assert command.wait(STEP_S) == 1
    site.wait_idle()
    assert site.home(GUEST).name != home.name
    site.cluster.pcs("node", "unstandby", home.name)
    site.wait_idle()
    assert (copies(site), site.boots(GUEST)) == before


def test_all_nodes_lose_power_after_the_switch(site):
    site.vmha("move", GUEST, "--storage", new_folder(site), "--yes")
    site.wait_writing(GUEST)
    site.power_off()
    before = site.boots(GUEST), site.written(GUEST)
    site.power_on()
    await_boot(site, *before)
    site.vmha("move", GUEST, "--confirm", "--yes")


def test_ten_deaths_of_its_node_lose_no_confirmed_write(site, seed, figures):
    chance = random.Random(seed)
    switched = 0
    for number in range(10):
        home, folder, boots = site.home(GUEST), new_folder(site), site.boots(GUEST)
        command = begin(site, home, folder, 16)
        if number % 3:  # few random moments would be in the pause
            await_pause(home, command)
        time.sleep(chance.uniform(0, 2 if number % 3 else 6))
        home.power_off()
        command.wait(STEP_S)
        await_boot(site, boots, site.written(GUEST))
        site.recover()  # its stored CIB must not change which copy is current
        if site.json("move", GUEST, "--abort")["unconfirmed"]:
            switched += 1
            site.vmha("move", GUEST, "--confirm", "--yes")
        site.wait_writing(GUEST)
        assert (len(copies(site)), len(site.boots(GUEST))) == (1, len(boots) + 1)
    figures.append(f"10 deaths of the node in a move, {switched} after its switch")


def test_a_member_that_is_unblocked_alone_leaves_the_choice_to_a_person(site):
    home = site.home(GUEST)
    command = begin(site, home, new_folder(site), 16)
    await_pause(home, command)
    site.power_off()
    command.wait(STEP_S)
    boots, confirmed = site.boots(GUEST), site.written(GUEST)
    home.power_on()
    home.wait_booted(STEP_S)
    # Without a DC, 2.1.5 exits with 124, which the lab takes for its own time limit.
    election = ["sh", "-c", "crmadmin --dc_lookup --quiet --timeout=5s || exit 1"]
    until(STEP_S, lambda: home.name in home.run(election, 60, False).stdout, "no DC")
    absent = [f"--off={node.name}" for node in site.nodes if node.name != home.name]
    reason = "may have run on its other disks"
    assert reason in site.vmha("unblock", *absent, "--yes", on=home).stderr
    until(STEP_S, lambda: reason in str(site.json("status")), "no start is refused")
    assert (site.boots(GUEST), len(copies(site))) == (boots, 2)
    site.power_on()
    site.vmha("stop", GUEST, "--yes")
    site.vmha("move", GUEST, "--abort", "--force")
    site.vmha("start", GUEST, "--yes")
    await_boot(site, boots, confirmed)
    assert len(copies(site)) == 2
