"""A mirror is made, grown and deleted on both nodes, wherever a command ends."""

import struct
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.clusters.context import Killed
from lab.clusters.halves import EQUAL, Halves
from lab.images import foreign
from lab.operations.create import Site, domain

from vmha.agents.domainxml.document import parse
from vmha.agents.domainxml.firmware import tpm_volume
from vmha.agents.mirror import coverage
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.forecast.state import in_sync
from vmha.heartbeat.storage import images, local_mirror, tpm, volumes
from vmha.heartbeat.storage.kinds import of_definition
from vmha.heartbeat.storage.pair import Pair

MIB = 1024**2


@pytest.fixture
def halves(tmp_path, monkeypatch):
    return Halves(tmp_path, monkeypatch)


def finished(halves):
    pair = halves.pair()
    mirror = pair.make([MIB])
    pair.keep()
    return pair, mirror


def interrupted(halves, lives, work):
    halves.lives = lives
    with pytest.raises(Refused, match="dead"):
        work()
    halves.lives = float("inf")


def sizes(pair):
    stocks = pair.look()
    pair.in_sync(stocks)
    assert all(len(stock.parts) == 2 * len(stock.sizes) for stock in stocks.values())
    return [stock.sizes for stock in stocks.values()]


@pytest.mark.parametrize("lives", range(9))
def test_an_interrupted_mirror_is_made_anew(halves, lives):
    interrupted(halves, lives, lambda: halves.pair().make([2 * MIB, MIB]))
    assert sizes(finished(halves)[0]) == [{0: MIB}] * 2


@pytest.mark.parametrize("lives", range(9))
def test_an_interrupted_growth_can_be_repeated(halves, lives):
    pair, mirror = finished(halves)
    interrupted(halves, lives, lambda: pair.grow(mirror.volumes[0], 3 * MIB))
    pair.grow(mirror.volumes[0], 3 * MIB)
    assert sizes(pair) == [{0: 3 * MIB}] * 2


@pytest.mark.parametrize("lives", range(11))
def test_a_new_disk_never_makes_the_mirror_stale_and_can_be_undone(halves, lives):
    pair, _ = finished(halves)
    volume = next(pair.unused(pair.look()))
    interrupted(halves, lives, lambda: pair.add(volume, MIB))
    pair.in_sync(pair.look())
    pair.prune(volume)
    assert sizes(pair) == [{0: MIB}] * 2


def test_a_mirror_that_one_node_has_finished_is_not_replaced(halves):
    pair = halves.pair()
    pair.make([MIB])
    interrupted(halves, 1, pair.keep)
    with pytest.raises(Refused, match="--delete-disks"):
        pair.make([2 * MIB])
    assert sizes(pair) == [{0: MIB}] * 2


def test_the_loser_of_a_race_takes_other_numbers(halves, monkeypatch):
    _, first = finished(halves)
    stale, numbered = [first], Pair._numbered
    monkeypatch.setattr(Pair, "_numbered", lambda *a: (stale or [numbered(*a)]).pop())
    second = halves.pair("web").make([MIB])
    assert second.port != first.port
    assert second.volumes[0].minor != first.volumes[0].minor


def test_a_mirror_in_use_is_deleted_on_neither_node(halves):
    pair, mirror = finished(halves)
    halves.nodes["n2"].minors[mirror.volumes[0].minor] = EQUAL._replace(role="Primary")
    with pytest.raises(Refused, match="in use on n2"):
        pair.delete()
    assert sizes(pair) == [{0: MIB}] * 2


def test_only_its_own_guest_is_added_on_a_kept_mirror(halves):
    def definition(uuid, *minors):
        disks = "".join(f"<disk><source dev='/dev/drbd{n}'/></disk>" for n in minors)
        names = f"<name>db</name><uuid>{uuid * 32}</uuid>"
        return parse(f"<domain>{names}<devices>{disks}</devices></domain>", "db.xml")

    context = SimpleNamespace(is_saved=False, nodes=SimpleNamespace(own="n1"))
    finished(halves)
    Path(local_mirror.files("db")[0]).write_text(definition("a", 200).text)
    halves.nodes["n2"].minors.clear()  # the clone has stopped before the last guest
    assert of_definition(context, definition("a", 200)).name == "db"
    with pytest.raises(Refused, match="another UUID"):
        of_definition(context, definition("b", 200))
    with pytest.raises(Refused, match="drbd201 is not of"):
        of_definition(context, definition("a", 200, 201))


@pytest.fixture
def site(halves, tmp_path, monkeypatch):
    site = Site(tmp_path, monkeypatch)

    def change(before, after, deadline):  # as the agent Mirror publishes it
        Site.change(site, before, in_sync(after, ["db"]), deadline)

    site.change = change
    site.seen_as["n2"][local_mirror.FOLDER] = other = str(halves.nodes["n2"].folder)

    def send(_pair, source, path):
        for copy in (path, path.replace(local_mirror.FOLDER, other)):
            Path(copy).write_bytes(Path(source).read_bytes())

    monkeypatch.setattr(Pair, "send", send)
    monkeypatch.setattr(images, "fill", lambda *_, **__: None)
    return site


def create(site, *more):
    return site.context.vmha("create", "db", "--image", str(site.image), "--yes", *more)


def remains(halves):
    nodes = halves.nodes.values()
    in_run = (".command", ".step", ".role", ".surplus")  # locks and marks, until a boot
    named = [file for node in nodes for file in node.folder.glob("*db.*")]
    files = [file for file in named if file.suffix not in in_run]
    return files + [path for node in nodes for path in node.parts]


def test_a_removed_guest_keeps_its_mirror_until_it_is_deleted(site, halves):
    _, said, problem = create(site)
    assert "db runs on n2. Its disk is mirrored to n1: in sync." in said, problem
    assert "move no guest" not in said
    assert site.cib.xpath("//nvpair[@name='mirror']/@value") == ["db"]
    site.context.vmha("remove", "db", "--yes")
    assert "still has the disks" in str(create(site))
    site.context.vmha("remove", "db", "--yes", "--delete-disks")
    assert remains(halves) == []


def test_a_killed_deletion_of_a_mirrored_guest_is_repeated(site, halves, monkeypatch):
    def die(_):
        raise Killed

    create(site)
    words = ("remove", "db", "--yes", "--delete-disks")
    with monkeypatch.context() as patch:
        patch.setattr(site, "settle", die)
        with pytest.raises(Killed):
            site.context.vmha(*words)
    assert (site.guests(), bool(remains(halves))) == ([], True)
    code, _, problem = site.context.vmha(*words)
    assert (code, remains(halves)) == (0, []), problem


def test_what_a_mirror_cannot_hold_is_refused(site, halves):
    assert "1 GiB free" in str(create(site, "--disk", "1G"))
    assert remains(halves) == []


@pytest.fixture
def tpms(monkeypatch):
    """What is written to the volumes of TPMs."""
    written = []
    monkeypatch.setattr(tpm, "manufactured", lambda *_: b"new")
    monkeypatch.setattr(tpm, "fill", lambda *arguments: written.append(arguments))
    return written


def test_a_tpm_gets_a_volume_that_goes_with_the_guest(site, halves, tpms):
    code, _, problem = create(site, "--tpm", "yes")
    assert code == 0, problem
    text = Path(local_mirror.files("db")[0]).read_text()
    xml = parse(text, "db.xml")
    assert tpms == [(tpm_volume(xml), xml.text_at("uuid"), b"new")]
    assert sizes(halves.pair())[1][1] == tpm.SIZE_BYTES
    assert coverage.gap(xml, "db", Deadline(60)) == ""
    elsewhere = parse(text.replace("/dev/drbd201", "/dev/sdz"), "db.xml")
    assert "/dev/sdz" in coverage.gap(elsewhere, "db", Deadline(60))
    assert "swtpm" in coverage.gap(xml.without("metadata"), "db", Deadline(60))
    code, _, problem = site.context.vmha("remove", "db", "--yes", "--delete-disks")
    assert (code, remains(halves)) == (0, []), problem


def test_a_guest_of_proxmox_keeps_its_tpm(site, tpms):
    line = "tpmstate0: lvm:vm-100-disk-1,version=v2.0\n"
    path = foreign.proxmox(site.image, site.folder, foreign.PROXMOX + line)
    header = struct.pack("<8sB3xII", b"nilmptws", 1, 192, 4)
    (site.folder / "vm-100-disk-1").write_bytes(header.ljust(192) + b"keys")
    code, _, problem = site.context.vmha("create", "db", "--from", str(path), "--yes")
    assert code == 0, problem
    assert tpms == [("/dev/drbd201", foreign.PROXMOX_UUID, b"keys")]


def test_a_node_that_would_ignore_the_tpms_volume_gets_no_guest(site, halves, tpms):
    facts = '{"missing": {}, "unanswered": [], "tpm_volume": "/dev/drbd201"}'
    (site.folder / "n1/facts").write_text(facts)
    assert "upgrade vmha" in str(create(site, "--tpm", "yes"))
    assert remains(halves) == site.guests() == []


def test_a_late_failure_takes_the_mirror_back(site, halves):
    (site.folder / "n2/facts").write_text('{"missing": {}, "unanswered": ["a: mute"]}')
    assert "mute" in str(create(site))
    assert remains(halves) == site.guests() == []


def test_a_mirror_stays_if_its_guest_names_none_of_its_volumes(site, halves):
    create(site)
    before = remains(halves)
    for node in halves.nodes.values():
        (node.folder / "db.xml").write_text(domain("db"))
    code, _, problem = site.context.vmha("remove", "db", "--yes", "--delete-disks")
    assert (code, remains(halves)) == (2, before), problem


def test_a_name_that_lvm_reserves_is_refused_in_the_plan(halves):
    pair = halves.pair()
    assert pair.planned([MIB])
    pair.name = "erp_tdata"
    with pytest.raises(Refused, match="no name with _tdata"):
        pair.planned([MIB])


@pytest.mark.parametrize(
    ("tags", "is_unfinished"),
    [("", False), ("|", False), ("|other,vmha-unfinished", True)],
    ids=["compact_output", "no tag", "tags"],
)
def test_volumes_are_listed_with_and_without_their_tags(
    monkeypatch, tags, is_unfinished
):
    monkeypatch.setattr(volumes, "_lvm", lambda *_: f"  disk0-db|{MIB}{tags}\n")
    assert volumes.listing(None) == [("disk", 0, "db", MIB, is_unfinished)]
