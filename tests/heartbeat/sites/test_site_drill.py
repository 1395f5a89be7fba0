"""What a site drill boots, and what it reports."""

import json
import os
import subprocess

import pytest
from lab.images import numbered
from lab.operations.site_drill import Drilling, put_replica

from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.domain.sandbox.life import Result
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import trials
from vmha.heartbeat.records.copies import NVRAM
from vmha.heartbeat.site import store
from vmha.heartbeat.site.owners import Owners


@pytest.fixture
def south(tmp_path, monkeypatch):
    return Drilling(tmp_path, monkeypatch)


def drill(south, *words):
    code, out, _ = south.vmha("site", "drill", "--json", *words)
    report = json.loads(out)
    return code, {g["guest"]: g["outcome"] for g in report["guests"]}, report


def own(south, guest, record):
    Owners(Context({}), south.paired).change([guest], lambda *_: Holding(record))


def test_guests_start_with_their_delays_and_the_last_one_gives_the_time(south):
    place = put_replica(south.paired, "app", after=["db"], start_delay_s=10)
    put_replica(south.paired, "db", start_order=2)
    put_replica(south.paired, "dns", start_order=1)
    code, _, report = drill(south)
    assert (code, south.effects) == (0, ["dns", "db", "app"])
    assert [guest["started_s"] for guest in report["guests"]] == [0, 3, 16]
    (trial,) = trials.History((place / trials.FILE).read_text(), place).trials
    assert trial.took_s == report["guests"][-1]["answered_s"]
    assert report["recovery_s"] == max(g["answered_s"] for g in report["guests"])
    assert report["is_confirmed"]


def test_a_guest_that_nobody_can_ask_makes_the_time_a_minimum(south):
    put_replica(south.paired, "db", start_delay_s=5)
    south.life = lambda *_: Result(trials.UNCONFIRMED, "it ran")
    code, _, report = drill(south)
    assert (code, report["recovery_s"], report["is_confirmed"]) == (0, 5, False)


def test_missing_and_damaged_replicas_fail_and_the_others_boot(south):
    put_replica(south.paired, "db")
    own(south, "new", Ownership("north", 1, "north"))
    (put_replica(south.paired, "diskless") / "vda.raw").unlink()
    next(put_replica(south.paired, "damaged").glob("files/*")).write_text("<domain/>")
    code, outcomes, report = drill(south)
    assert outcomes.pop("db") == "passed"
    assert outcomes == dict.fromkeys(("new", "diskless", "damaged"), "failed")
    assert (code, report["recovery_s"]) == (1, None)


def test_variables_that_name_a_file_of_this_host_do_not_boot(south, tmp_path):
    (other := tmp_path / "other").write_bytes(bytes(4096))
    for guest, options in (("own", []), ("reads", ["-F", "raw", "-b", other])):
        create = [
            "qemu-img",
            "create",
            "-qf",
            "qcow2",
            *options,
            tmp_path / guest,
            "4k",
        ]
        subprocess.run(create, check=True)
        xml = numbered.definition(guest, "/srv", "/srv/console", "br0")
        xml = xml.replace("</os>", "<nvram format='qcow2'/></os>")
        files = {NVRAM: (tmp_path / guest).read_bytes()}
        put_replica(south.paired, guest, xml, files=files)
    assert drill(south)[1] == {"own": "passed", "reads": "failed"}
    assert south.effects == ["own"]


def test_a_stopped_guest_boots_only_by_name_and_one_of_this_site_never(south):
    put_replica(south.paired, "off", is_stopped=True)
    put_replica(south.paired, "ours")
    own(south, "ours", Ownership("south", 2, "north"))
    assert south.vmha("site", "drill")[0] == 1
    assert south.vmha("site", "drill", "ours")[0] == 2
    assert drill(south, "off", "off")[0] == 0
    assert south.effects == ["off"]


def test_guests_that_do_not_fit_together_are_refused(south):
    for guest in "abcd":
        put_replica(south.paired, guest)
    assert south.vmha("site", "drill")[0] == 1
    assert (south.codes("refusal"), south.effects) == (["no-room"], [])
    assert drill(south, *"abc")[0] == 0


def test_a_failover_ends_the_drill_and_gets_the_replica(south):
    def life(*_):
        own(south, "db", Ownership("north", 1, "north", is_claimed=True))
        store.promote(place)
        return Result(trials.FAILED, "it ended")

    place, south.life = put_replica(south.paired, "db"), life
    assert drill(south)[:2] == (1, {"db": "postponed"})
    assert store.load(place).is_promoted


def test_a_loop_device_shows_the_table_at_the_end_of_a_grown_image(south):
    place = put_replica(south.paired, "db", first=b"data")
    replica, grown = store.load(place), str(place / "vda.qcow2")
    raw = replica.images[0]
    subprocess.run(["qemu-img", "convert", "-Oqcow2", raw.path, grown], check=True)
    subprocess.run(["qemu-img", "resize", "-q", grown, "2G"], check=True)
    image = raw._replace(path=grown, kind="qcow2", size_bytes=2 << 30)
    store.save(place, replica._replace(images=(image,)))
    assert os.path.getsize(grown) % 512
    assert drill(south)[0] == 0
    os.truncate(grown, os.path.getsize(grown) // 512 * 512)
    subprocess.run(["qemu-img", "compare", "-q", raw.path, grown], check=True)
