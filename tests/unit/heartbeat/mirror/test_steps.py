"""A node's own steps, from its resource file and /proc/drbd to DRBD's commands."""

from unittest.mock import Mock

import pytest

from vmha.agents.mirror import drbd, marks, netlink, resource, state
from vmha.agents.mirror.resource import Host, Mirror
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.mirror import repair, steps
from vmha.heartbeat.mirror.steps import Request, answered
from vmha.heartbeat.storage import local_mirror, mirror_status, volumes
from vmha.heartbeat.storage.volumes import LogicalVolume

HOSTS = Host("n1", "192.0.2.1"), Host("n2", "192.0.2.2")
MIRROR = Mirror("m", 7800, tuple(volumes.volume("m", n, n) for n in (0, 1)), *HOSTS)
GOOD = "Connected ro:Secondary/Primary ds:UpToDate/UpToDate C r----- oos:0"
IN_USE = GOOD.replace("Secondary/Primary", "Primary/Secondary")


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Return what sets the state of both volumes, and returns the list of effects."""
    done = []
    monkeypatch.setattr(resource, "FOLDER", str(tmp_path))
    monkeypatch.setattr(marks, "FOLDER", str(tmp_path))
    monkeypatch.setattr(resource, "FOLDER", str(tmp_path))
    monkeypatch.setattr(state, "PROC", str(tmp_path / "proc"))
    monkeypatch.setattr(mirror_status, "VERIFIED_FILE", str(tmp_path / "verified"))
    monkeypatch.setattr(drbd, "_run", lambda _, *words: done.append(" ".join(words)))
    monkeypatch.setattr(netlink, "connect", lambda *_: done.append("connect"))
    monkeypatch.setattr(volumes, "listing", lambda _: [])
    monkeypatch.setattr(volumes, "create", lambda part, _: done.append(part.path))
    resource.write(MIRROR, "secret")

    def having(first, second):
        (tmp_path / "proc").write_text(
            f"version: 8.4.11\n0: cs:{first}\n1: cs:{second}"
        )
        return done

    return having


@pytest.mark.parametrize(
    ("step", "now"),
    [
        (steps.DISCARD, GOOD),
        (steps.DISCARD, IN_USE.replace("Connected", "StandAlone")),
        (steps.INVALIDATE, GOOD),
        (steps.INVALIDATE, IN_USE.replace("Connected", "WFConnection")),
        (steps.OVERWRITE, IN_USE),
        (steps.TRUST, GOOD.replace("ds:UpToDate", "ds:Outdated")),
        (steps.REBUILD, GOOD.replace("UpToDate/UpToDate", "Diskless/Inconsistent")),
    ],
)
def test_no_data_is_given_up_once_the_state_has_changed(node, step, now):
    done = node(now, now)
    assert "has changed" in answered(Request(step, "m")).refused
    assert done == []


APART = "WFConnection ro:Secondary/Unknown ds:UpToDate/Outdated C r----- oos:8"


@pytest.mark.parametrize(
    ("connection", "step"),
    [("WFConnection", steps.INVALIDATE), ("StandAlone", steps.DISCARD)],
)
def test_drbd_chooses_no_direction_in_a_split_that_it_has_not_seen(
    node, connection, step
):
    node(*[APART.replace("WFConnection", connection)] * 2)
    marks.put("m", marks.SPLIT)
    copies = repair.Copies(
        "db", "m", dict.fromkeys(("n1", "n2"), mirror_status.look("m"))
    )
    assert repair.keeping(copies, "n1", False).steps[0] == ("n2", step)


def test_a_side_is_invalidated_only_after_it_has_stopped_looking_for_its_peer(node):
    done = node(APART, APART)
    assert not answered(Request(steps.INVALIDATE, "m")).refused
    assert [line.split()[1] for line in done] == ["disconnect", *["invalidate"] * 2]


def test_a_copy_that_is_trusted_only_in_part_is_left_to_be_demoted(node, monkeypatch):
    node(*[APART.replace("UpToDate/Outdated", "Outdated/DUnknown")] * 2)
    monkeypatch.setattr(drbd, "_run", Mock(side_effect=[None, Refused("killed")]))
    assert answered(Request(steps.TRUST, "m")).refused
    assert marks.has("m", marks.SURPLUS)


def test_only_the_disk_that_differs_is_overwritten(node):
    done = node(GOOD, GOOD.replace("oos:0", "oos:12"))
    answered(Request(steps.OVERWRITE, "m"))
    assert done == ["drbdsetup invalidate 1"]


def test_only_the_lost_disk_is_rebuilt(node):
    done = node(GOOD, GOOD.replace("ds:UpToDate", "ds:Diskless"))
    parts = tuple(LogicalVolume(k, n, "m") for k in ("disk", "meta") for n in (0, 1))
    assert not answered(Request(steps.REBUILD, "m", parts)).refused
    assert done[:2] == ["/dev/vmha/disk1-m", "/dev/vmha/meta1-m"]
    assert [line.split()[-1] for line in done if "create-md" in line] == ["vmha-m/1"]


def test_both_files_have_one_digest_and_a_new_mirror_is_not_verified(node):
    node(GOOD, GOOD)
    answered(Request(steps.VERIFIED, "m"))
    first = mirror_status.look("m")
    assert first.verified_s
    resource.write(MIRROR._replace(own=MIRROR.peer, peer=MIRROR.own), "secret")
    assert mirror_status.look("m").digest == first.digest
    resource.write(MIRROR, "another")
    assert mirror_status.look("m").verified_s == 0


@pytest.mark.parametrize(
    ("step", "disk"), [(steps.CONNECT, "UpToDate"), (steps.TRUST, "Consistent")]
)
def test_the_kept_side_of_a_split_brain_is_usable_without_its_peer(node, step, disk):
    node(*[f"WFConnection ro:Secondary/Unknown ds:{disk}/DUnknown C r----- oos:8"] * 2)
    marks.put("m", marks.SPLIT)
    assert not answered(Request(step, "m")).refused
    assert not mirror_status.look("m").is_split


PARTS = tuple(LogicalVolume(k, n, "m", 10) for k in ("disk", "meta") for n in (0, 1))
PEER_FILE = resource.text(MIRROR._replace(own=HOSTS[1], peer=HOSTS[0]), "theirs", "n2")
ADOPT = Request(steps.ADOPT, "m", PARTS, PEER_FILE)


@pytest.fixture
def new_node(node, monkeypatch):
    """Return the effects on a node that is set up for mirrors, and runs none."""
    monkeypatch.setattr(local_mirror, "link", lambda: local_mirror.Link(*HOSTS))
    monkeypatch.setattr(volumes, "free_bytes", lambda _: 40)
    return node("Unconfigured", "Unconfigured")


def test_an_adopted_half_is_blank_and_stays_down_outside_the_cluster(new_node):
    resource.remove("m")
    assert not answered(ADOPT).refused
    assert new_node[:4] == [part.path for part in PARTS]
    assert [line.split()[-1] for line in new_node[4:]] == ["create-md"] * 2
    assert (resource.read("m"), resource.secret_of("m")) == (MIRROR, "theirs")


def test_no_file_names_a_half_whose_metadata_may_be_old(new_node, monkeypatch):
    def fail(*_):
        raise OSError("no disk")

    monkeypatch.setattr(drbd, "blank_metadata", fail)
    assert answered(ADOPT).refused
    assert resource.names() == []


def test_a_mirror_that_is_up_or_too_large_is_not_adopted(node, new_node, monkeypatch):
    monkeypatch.setattr(volumes, "free_bytes", lambda _: 39)
    assert "vgextend" in answered(ADOPT).refused
    node(GOOD, GOOD)
    assert "has changed" in answered(ADOPT).refused
    assert (new_node, resource.secret_of("m")) == ([], "secret")
