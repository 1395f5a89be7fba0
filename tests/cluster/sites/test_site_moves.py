"""A guest changes its site again and again: nothing is lost, and it never runs twice.

The tests follow each other. Each begins and ends with db1 running at north.
"""

import json

import pytest
from cluster.sites.fixtures import sites  # noqa: F401
from lab.embedded.sites import GUESTS, REPLICAS
from lab.images import numbered
from lab.waiting import until
from lxml import etree

DISK = (
    "<disk type='file' device='disk'><driver name='qemu' type='raw'/>"
    f"<source file='{GUESTS}/added.raw'/><target dev='vdc' bus='virtio'/></disk>"
)


@pytest.fixture(scope="module")
def both(sites):  # noqa: F811
    sites.pair()
    sites.replicate(db1=sites.north.add_guest("db1"))
    sites.north.vmha("site", "send", "db1")
    return sites


@pytest.fixture(autouse=True)
def _never_twice(both):
    with both.watch() as watch:
        yield
    assert watch.most_copies("db1") == 1


def config(site):
    asked = site.cluster.run(["crm_resource", "-r", "db1", "--get-parameter", "config"])
    return site.outside(asked.stdout.strip())


def images(definition):
    return etree.parse(str(definition)).xpath("devices/disk/source/@file")


def contents(site, definition=None):
    return [site.content(image) for image in images(definition or config(site))]


def runs_at(site):
    return any("db1" in node.run(["virsh", "list"]).stdout for node in site.nodes)


def moved(source, target, *words):
    """Move the running guest; it must go on with the last block that it wrote."""
    report = json.loads(source.vmha("site", *words, "--yes", "--json").stdout)
    assert report["verified"] == ["db1"]
    target.wait_writing("db1")
    assert not runs_at(source)
    assert target.boots("db1")[-1] == numbered.moment(*contents(source)[:2])
    assert target.boots("db1")[-1] >= source.written("db1") > 0
    return report


@pytest.mark.long
def test_nothing_stops_for_a_site_that_cannot_or_must_not_run_the_guest(both):
    north, south = both.north, both.south
    boots = north.boots("db1")
    report = south.json("site", "failover", "--all", "--yes", "--confirm-off", "north")
    assert [p["code"] for p in report["guests"][0]["problems"]] == ["site-alive"]
    south.cluster.run(["ip", "link", "del", south.bridge])
    try:
        (refusal,) = north.json("site", "move", "db1", "--yes")["refusals"]
    finally:
        south.cluster.run(["ip", "link", "add", south.bridge, "up", "type", "bridge"])
    assert south.bridge in refusal["text"]
    north.wait_writing("db1")
    assert north.boots("db1") == boots


@pytest.mark.long
def test_a_move_and_a_failback_lose_nothing(both):
    north, south = both.north, both.south
    own = config(north).read_text()
    moved(north, south, "move", "db1")
    there, here = etree.parse(str(config(south))), etree.fromstring(own)
    for same in ("uuid/text()", "devices/interface/mac/@address"):
        assert there.xpath(same) == here.xpath(same)
    boots = south.boots("db1")
    for site in (north, south):
        site.vmha("apply", "--yes", "--wait", "120")
    assert not north.vmha("start", "db1", check=False).ok
    assert (runs_at(north), runs_at(south), south.boots("db1")) == (False, True, boots)
    assert south.json("site", "send", "--due")["cycles"]
    moved(south, north, "failback", "--all")
    assert config(north).read_text() == own


def test_a_site_that_returns_keeps_what_it_never_sent_and_starts_nothing(both):
    north, south = both.north, both.south
    north.vmha("site", "send", "db1")
    north.wait_writing("db1")
    north.power_off()
    written, boots = north.written("db1"), north.boots("db1")
    (refusal,) = south.json("site", "failover", "--all", "--yes")["refusals"]
    assert refusal["code"] == "site-unproven"
    south.vmha("site", "failover", "--all", "--yes", "--confirm-off", "north")
    south.wait_writing("db1")
    assert south.boots("db1")[-1] < written

    north.power_on()
    north.vmha("site", "resume", "--automatic")
    assert not south.vmha("site", "send", "db1", check=False).ok
    north.vmha("site", "send", "--due")
    (kept,) = north.outside(REPLICAS).glob("south/*/unsent-*")
    assert kept.name in north.vmha("site", "status", check=False).stdout
    assert north.boots("db1") == boots
    moved(south, north, "failback", "db1")
    assert numbered.moment(*contents(north, kept / "guest.xml")) >= written


@pytest.mark.long
def test_a_killed_move_leaves_the_guest_stopped_until_it_is_undone(both):
    north = both.north
    script = (
        "vmha site move db1 --yes >/dev/null 2>&1 & "
        "until cibadmin -Q | grep -q vmha-exchange; do sleep 0.05; done; kill -9 $!"
    )
    north.cluster.speaker().run(["sh", "-c", script], 300)
    until(120, lambda: not runs_at(north), "db1 does not stop")
    assert "--abort" in north.vmha("start", "db1", check=False).stderr
    north.vmha("site", "move", "db1", "--abort")
    north.wait_writing("db1")


@pytest.mark.long
def test_the_images_are_equal_after_a_failback_with_an_added_and_a_grown_disk(both):
    north, south = both.north, both.south
    moved(north, south, "move", "--all")
    south.vmha("stop", "db1", "--yes")
    definition = config(south)
    south.cluster.run(["qemu-img", "resize", images(definition)[1], "+8M"])
    south.outside(f"{GUESTS}/added.raw").write_bytes(b"more" * 2**18)
    xml = definition.read_text().replace("</devices>", f"{DISK}</devices>")
    definition.write_text(xml)
    south.vmha("site", "failback", "db1", "--yes")
    assert not runs_at(north)
    returned = contents(north)
    assert [len(disk) >> 20 for disk in returned] == [64, 72, 1]
    assert all(a == b for a, b in zip(returned, contents(south)))
    north.vmha("start", "db1")
    north.wait_writing("db1")


@pytest.mark.long
def test_two_guests_move_in_order_and_come_home_when_the_second_site_is_lost(both):
    """South still has db1 as stopped, and nothing newer than its own images."""
    north, south = both.north, both.south
    both.replicate(app={**north.add_guest("app"), "after": ["db1"]})
    north.vmha("site", "send", "app")
    report = north.json("site", "move", "--all", "--yes")
    assert report["stops"] == ["app", "db1"]
    assert [guest["node"] for guest in report["guests"]] == ["south1"] * 2
    south.wait_writing("db1")
    written = south.written("db1")
    south.vmha("site", "send", "db1")
    south.power_off()
    north.vmha("site", "failover", "--all", "--yes", "--confirm-off", "south")
    for guest in ("db1", "app"):
        north.wait_writing(guest)
    assert north.boots("db1")[-1] >= written
