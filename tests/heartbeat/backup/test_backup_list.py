"""Which copies ``vmha backup list`` and ``verify`` count, and as what."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest
from lab.clusters.copied import DAY_S, OTHER, UUID, Site, definition


@pytest.fixture
def site(tmp_path):
    (tmp_path / "store").mkdir()
    return Site(tmp_path, tmp_path / "store")


@pytest.mark.parametrize(
    ("defined", "uuid", "cluster", "is_own"),
    [
        (UUID, UUID, "demo", True),
        (UUID, OTHER, "demo", False),
        (UUID, UUID, "other", False),
        ("", "", "demo", True),
        ("", UUID, "demo", False),
        (UUID, UUID, "", True),  # version 1
        (UUID, OTHER, "", False),
        ("", OTHER, "", True),  # libvirt invents one at each start
    ],
)
def test_only_the_copies_of_this_guest_count(site, defined, uuid, cluster, is_own):
    site.config.write_text(definition(defined))
    name = site.copy(0, uuid=uuid, cluster=cluster)
    assert site.vmha("backup", "list") == (not is_own)
    assert is_own or uuid[:8] in site.vmha.said
    (copy,) = site.listed()["copies" if is_own else "foreign"]
    assert (copy["name"], copy["cluster"], copy["uuid"]) == (name, cluster, uuid)
    assert site.vmha("backup", "verify") == (not is_own)


def test_without_the_definition_no_copy_counts(site):
    site.copy(0)
    site.config.unlink()
    for action in ("list", "verify"):
        assert site.vmha("backup", action) == 1
        assert "cannot read the definition" in site.vmha.said


def test_a_record_counts_only_in_the_folder_of_its_copy(site):
    name = site.copy(0)
    (site.folder / name).rename(site.folder / "aside")
    assert site.listed()["copies"] == []


def test_changes_to_a_damaged_copy_are_not_verified(site):
    site.configure(keep_last="3")
    site.copy(1)
    full = site.copy(0.5)
    last = site.copy(0, full)
    site.rot(full)
    assert site.vmha("backup", "verify") == 1
    assert "1 of 3 backups are intact" in site.vmha.said
    assert site.vmha("backup", "list") == 1, "although the oldest one is young enough"
    copy = site.listed()["copies"][0]
    assert (copy["name"], full in copy["flaw"]) == (last, True)


def test_the_timer_reads_only_own_copies_that_were_not_read_for_long(site):
    site.rot(site.copy(12, uuid=OTHER))
    old = site.copy(10)
    site.rot(old)
    site.copy(1)
    assert site.vmha("backup", "verify", "--due", "--json") == 1
    assert [one["name"] for one in json.loads(site.vmha.said)["copies"]] == [old]
    assert site.vmha("backup", "verify", "--due") == 0
    assert site.vmha.said == ""


def test_a_copy_from_next_year_gets_no_age_by_a_verification(site):
    site.copy(5)
    site.copy(-365)
    assert site.vmha("backup", "verify") == 0
    assert site.listed()["age_s"] == pytest.approx(5 * DAY_S, rel=0.1)


@pytest.mark.parametrize("action", ["list", "verify"])
def test_a_node_without_the_agents_and_libvirt_knows_whose_a_copy_is(site, action):
    site.copy(0)
    absent = ("libvirt", "vmha.agents.vm.presence", "vmha.agents.hypervisor.connection")
    program = f"""
import sys
sys.path[:] = {sys.path}
sys.modules.update(dict.fromkeys({absent}))
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
streams = Streams(sys.stdout, sys.stderr, {{"CIB_file": "{site.vmha.cib}"}})
sys.exit(run(["backup", "{action}"], streams))
"""
    subprocess.run([sys.executable, "-c", program], check=True)
