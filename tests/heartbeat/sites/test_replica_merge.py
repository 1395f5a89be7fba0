"""Which images a merge may write, and what is left if it fails or loses its lock."""

import subprocess
from contextlib import suppress

import pytest
from lab.receiving import KIB, MIB, NEW, OLD, UUID, South, noise

from vmha.agents.domainxml import document
from vmha.agents.protocol.errors import Refused
from vmha.agents.restore import overlay
from vmha.heartbeat.records import protection, replicas
from vmha.heartbeat.site import blocks, departure, drills, store, survey
from vmha.heartbeat.site import connection as lines
from vmha.heartbeat.site.connection import SiteConnection
from vmha.heartbeat.site.stopped import StoppedGuest


@pytest.fixture
def south(tmp_path, monkeypatch):
    monkeypatch.setattr(lines, "RETRIES", 0)
    return South(tmp_path, monkeypatch)


DOMAIN = f"""<domain type='qemu'><name>db1</name><uuid>{UUID}</uuid><devices><disk>
<driver type='qcow2'/>{{}}<target dev='vda'/></disk></devices></domain>"""


@pytest.fixture
def volume(tmp_path):
    """A block device of 1 MiB with a qcow2 image of 4 MiB."""
    (tmp_path / "volume").write_bytes(bytes(MIB))
    words = ["losetup", "--find", "--show", tmp_path / "volume"]
    device = subprocess.check_output(words, text=True).strip()
    try:
        subprocess.run(["qemu-img", "create", "-qfqcow2", device, "4M"], check=True)
        yield device
    finally:
        subprocess.run(["losetup", "--detach", device], check=True)


def test_changes_that_cannot_be_merged_are_reported_and_still_boot(
    south, volume, monkeypatch
):
    monkeypatch.setattr(protection, "LOCKS", str(south.folder))
    xml = DOMAIN.format(f"<source dev='{volume}'/>")
    own = departure.as_replica(south.south, "db1", document.parse(xml, "db1"), None)
    store.adopt(store.place(south.south, UUID), own)
    first = {"vda": noise(1, 2048) + bytes(2 * MIB)}
    last = {"vda": noise(2, 64) + first["vda"][64 * KIB :]}
    with store.held(south.place):  # so there are two deltas
        south.send("first", first, {"vda": b""})
        with SiteConnection(south.north) as line:
            south.stage(line, "last", last, first)
            line.commit({"domain.xml": xml.encode()}, {}, replicas.aged(0))
        south.settle()
    assert not survey.inventory(south.south).replicas["db1"].problem
    with pytest.raises(Refused, match="no space"):
        south.send("refused", last, last)
    assert volume in survey.inventory(south.south).replicas["db1"].problem
    for _ in range(2):  # the second one deletes the deltas
        (image,) = store.promote(south.place).images
        assert (image.deltas, south.disks()) == ((), last)
    assert not list(south.place.glob(f"*{blocks.DELTA}"))


def test_a_merge_that_works_again_ends_the_report(south):
    south.send("old", OLD)
    south.faulty("staging.blocks.merge = lambda *_: os.stat('/proc/none')")
    south.send("new", NEW, OLD)
    assert store.load(south.place).merge_error
    replica = store.promote(south.place)
    assert (replica.merge_error, south.disks()) == ("", NEW)
    assert south.images() == ["vda.qcow2", "vdb.qcow2", "vdd.qcow2"]


@pytest.fixture
def torn(south):
    """A committed cycle whose merge was killed just as QEMU had opened the image.

    A guest that has run on an image leaves bitmaps in it. To mark them as in use, QEMU
    clears the header's bit for valid bitmaps, and then sets it again. Without the bit,
    each reader prints a warning.
    """
    south.send("old", OLD)
    path = store.load(south.place).images[0].path
    subprocess.run(["qemu-img", "bitmap", "--add", path, "changes"], check=True)
    with store.held(south.place):
        south.send("new", NEW, OLD)
    with open(path, "r+b") as image:
        image.seek(88)  # autoclear_features, in QEMU's docs/interop/qcow2
        image.write(bytes(8))
    info = subprocess.run(["qemu-img", "info", path], check=True, capture_output=True)
    assert b"warning" in info.stderr
    return south


def test_an_image_that_qemu_warns_of_takes_the_next_cycle(torn):
    torn.send("last", OLD, NEW)
    replica = store.load(torn.place)
    assert (replica.moment, replica.merge_error, torn.disks()) == ("last", "", OLD)
    assert not any(image.deltas for image in replica.images)


def test_an_image_that_qemu_warns_of_is_failed_over(torn):
    replica = store.promote(torn.place)
    assert (replica.merge_error, torn.disks()) == ("", NEW)


def test_an_image_that_qemu_warns_of_is_drilled(torn):
    with store.held(torn.place) as replica:
        image = replica.images[0]
        layers = [path for path, _ in drills._chain(image).images]
    assert layers == [*image.deltas, image.path]


def test_the_sender_hears_of_a_bug_in_the_receiver(south):
    south.faulty("staging.store.merge = lambda *_: {}['size']")
    with pytest.raises(Refused, match=r"south1: unexpected KeyError: 'size';.* a bug"):
        south.send("old", OLD)


BELOW = "<backingStore><format type='{}'/><source file='{{base}}'/>{}</backingStore>"


@pytest.mark.parametrize(
    ("has_backing", "inside", "beside", "is_opened"),
    [
        (True, "", "", True),
        (True, "", BELOW.format("raw", "<backingStore/>"), True),
        (True, "", BELOW.format("qcow2", ""), False),
        (True, "", BELOW.format("raw", "").replace("{base}", "/srv/other"), False),
        (True, "", "<backingStore/>", False),
        (False, "", "<backingStore/>", True),
        (False, "", BELOW.format("raw", "<backingStore/>"), False),
        (False, "<slices><slice offset='512'/></slices>", "", False),
        (False, "<encryption/>", "", False),
    ],
)
def test_a_disk_is_read_and_written_by_its_path_only_if_the_guest_sees_the_same(
    south, has_backing, inside, beside, is_opened
):
    image, base = south.folder / "home.qcow2", south.folder / "base.raw"
    base.write_bytes(bytes(MIB))
    backing = ["-Fraw", "-b", base] if has_backing else []
    subprocess.run(
        ["qemu-img", "create", "-qfqcow2", *backing, image, "1M"], check=True
    )
    source = f"<source file='{image}'>{inside}</source>{beside.format(base=base)}"
    own = document.parse(DOMAIN.format(source), "db1")
    is_read = False
    with suppress(Refused), StoppedGuest(own, lambda: None).moment(""):
        is_read = True
    is_written = bool(departure.as_replica(south.south, "db1", own, None).images)
    assert (is_read, is_written) == (is_opened, is_opened)


def test_the_incomplete_image_of_a_live_restore_becomes_no_replica(south):
    """Its backup is served only for a guest that runs."""
    path = f"{south.folder}/home.qcow2"
    subprocess.run(["qemu-img", "create", "-qfqcow2", path, "1M"], check=True)
    image = overlay.mark(path)
    image.record(overlay.Needs(f"{south.folder}/A", (overlay.Layer("", "", 0, ""),)))
    own = document.parse(DOMAIN.format(f"<source file='{path}'/>"), "db1")
    assert not departure.as_replica(south.south, "db1", own, None).images
    sent = StoppedGuest(own, lambda: None).moment("")
    with pytest.raises(Refused, match="live restore"), sent:
        pass
    image.complete()
    assert departure.as_replica(south.south, "db1", own, None).images


PROMOTES = """
def promoted(*words, real={0}):
    result = real(*words)
    place = staging.Path({1!r})
    staging.store.save(place, staging.store.load(place)._replace(is_promoted=True))
    return result
{0} = promoted
"""


@pytest.mark.parametrize(
    ("step", "moment"),
    [("staging.Staging.finished", "old"), ("staging.blocks.merge", "new")],
)
def test_a_receiver_whose_lock_has_expired_keeps_the_record_of_another_node(
    south, step, moment
):
    """Right after this step, another node promotes the replica."""
    old, new = {"vda": OLD["vda"]}, {"vda": NEW["vda"]}
    south.send("old", old)
    south.faulty(PROMOTES.format(step, str(south.place)))
    with suppress(Refused):
        south.send("new", new, old)
    replica = store.load(south.place)
    assert (replica.is_promoted, replica.moment) == (True, moment)


def test_a_write_to_the_data_file_of_a_stopped_guest_is_a_change(tmp_path):
    image, data = tmp_path / "vda.qcow2", tmp_path / "vda.raw"
    options = f"data_file={data},data_file_raw=on"
    subprocess.run(
        ["qemu-img", "create", "-qfqcow2", "-o", options, image, "1M"], check=True
    )
    own = document.parse(DOMAIN.format(f"<source file='{image}'/>"), "db1")

    def moment(base):
        with StoppedGuest(own, lambda: None).moment(base) as now:
            return now

    first = moment("").name
    assert moment(first).recorded == ["vda"]
    with data.open("r+b") as file:
        file.write(b"new")
    assert moment(first).recorded == []
