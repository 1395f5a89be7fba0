"""Two sites that a release has paired go on with today's code.

lab/releases/stored_sites.py tells what had happened there.
"""

import subprocess

import pytest
from lab.images import numbered
from lab.releases.stored import WORDING, UpgradedNode, assert_has_all
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.heartbeat.cluster import ownership

NORTH, SOUTH = "sites/0566b87a.north1", "sites/0566b87a.south1"
DB1 = "shared/replicas/north/09c0b0e8-93c7-59a9-aebf-75bfe049b4d4"
AGES = {"lag_s", "drill_age_s", "labels"}
PROMOTE = f"""\
import pathlib
from vmha.heartbeat.site import store
store.promote(pathlib.Path("/{DB1}"))
"""


def bridged(node):
    """Show the node the bridge that db1's replica needs."""
    (node.root / "sys/class/net/br-south").mkdir(parents=True)
    return node


def may_run(node):
    """Return the guests that no record of ownership holds back."""
    cib = Configuration(etree.fromstring(node.text("cib.xml")))
    return [g for g in sorted(ownership.guests(cib)) if not ownership.why_held(cib, g)]


def last_block(node, *images):
    """Return the last block that db1 has written, if its disks are of one moment."""
    disks, raw = [], node.root / "disk.raw"
    for image in images:
        subprocess.run(["qemu-img", "convert", node.root / image, raw], check=True)
        disks.append(raw.read_bytes())
    return numbered.moment(*disks)


@pytest.mark.parametrize("name", [NORTH, SOUTH])
def test_each_site_shows_the_same_replicas_and_none_looks_younger(name, tmp_path):
    node = bridged(UpgradedNode(name, tmp_path))
    released, today = node.json("printed/site status"), node.vmha("site status", 1)
    assert_has_all(today, released, AGES | WORDING)
    for before, now in zip(released["replicas"], today["replicas"]):
        assert 0 <= (now["lag_s"] or 0) - (before["lag_s"] or 0) < 30


@pytest.mark.parametrize(
    ("name", "guests"), [(NORTH, ["db1", "web"]), (SOUTH, ["app", "web"])]
)
def test_each_site_owns_the_same_guests(name, guests, tmp_path):
    assert may_run(UpgradedNode(name, tmp_path)) == guests


def test_the_first_site_yields_the_guest_that_was_taken_over_and_no_other(tmp_path):
    north = UpgradedNode(NORTH, tmp_path)
    south = bridged(north.connect(SOUTH, "north"))
    north.vmha("site resume --automatic")
    assert (may_run(north), may_run(south)) == (["db1"], ["app", "web"])
    status = north.vmha("site status", 1)
    states = {lag["guest"]: lag["state"] for lag in status["replicas"]}
    assert states == {"app": "current", "db1": "current", "web": "missing"}


def test_a_replica_gets_the_changes_that_waited_for_their_merge(tmp_path):
    south = UpgradedNode(SOUTH, tmp_path)
    images = [f"{DB1}/{target}.qcow2" for target in numbered.TARGETS]
    merged = last_block(south, *images)
    done = south.run("", program=PROMOTE)
    assert done.returncode == 0, done.stderr
    assert (merged, last_block(south, *images)) == (183, 942)  # as qemu-img reads them
    assert not list((south.root / DB1).glob("*.delta.qcow2"))
