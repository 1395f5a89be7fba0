"""A site that loses power keeps the moment and the ownership that it has confirmed."""

import itertools
import json
import os
import shutil
from contextlib import suppress

import pytest
from lab.backups.power import cuts
from lab.clusters.context import Killed
from lab.receiving import KILL, NEW, OLD, South
from lab.storage import SURVIVING, mounted

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.site import connection, owners, store


@pytest.fixture
def south(tmp_path, monkeypatch):
    monkeypatch.setattr(connection, "RETRIES", 0)
    return South(tmp_path, monkeypatch)


@pytest.fixture
def storage(south, tmp_path):
    with mounted(south.south.root, tmp_path / "server") as served:
        yield served


@pytest.mark.timeout(1800)
def test_a_cut_at_any_point_leaves_one_whole_moment(
    south, storage, seed, is_long, figures
):
    south.send("old", OLD)
    storage.cut_power()
    assert south.disks() == OLD
    saved, dead = south.folder / "saved", south.folder / "dead"
    shutil.copytree(south.place, saved)
    step = 1 if is_long else 59
    for point, surviving in cuts(seed, step):
        south.faulty(KILL.format(dead=str(dead), count=point - 1, stays_dead=True))
        is_confirmed = False
        with suppress(AgentError):
            is_confirmed = bool(south.send("new", NEW, OLD))
        storage.cut_power(surviving)
        disks = south.disks()
        assert disks == NEW or (disks == OLD and not is_confirmed)
        store.promote(south.place)
        storage.cut_power(surviving)
        replica = store.load(south.place)
        assert (replica.is_promoted, south.disks()) == (True, disks)
        definition = b"new" if disks == NEW else b"old"
        assert store.files(south.place, replica) == {"domain.xml": definition}
        assert south.images() == [f"{target}.qcow2" for target in disks]
        if not dead.exists():
            break
        dead.unlink()
        shutil.rmtree(south.place)
        shutil.copytree(saved, south.place)
        storage.flush()
    assert is_confirmed
    assert point > max(step, 3)  # the first point is at most one step
    if is_long:
        figures.append(f"receiving a replica: power cuts at {point - 1} points")


def owner(south):
    record = json.loads((south.south.root / owners.FILE).read_text())["guests"]["db1"]
    return record["site"]


@pytest.mark.parametrize("surviving", SURVIVING)
def test_a_guest_that_was_given_up_stays_the_other_sites(
    south, storage, surviving, monkeypatch
):
    """Also if the first attempt ended before one of its flushes."""
    site = owners.Owners(Context({}), south.south)
    site.sending("db1")
    storage.cut_power(surviving)
    assert owner(south) == "south"
    file = south.south.root / owners.FILE
    ours = file.read_bytes()
    for flushes in range(3):
        for is_cut_between in (True, False):
            file.write_bytes(ours)
            storage.flush()
            with monkeypatch.context() as patch, suppress(Killed):
                patch.setattr(os, "fsync", dying_after(flushes))
                site.give_up("db1")
            if is_cut_between:
                storage.cut_power(surviving)
            site.give_up("db1")
            storage.cut_power(surviving)
            assert owner(south) == "north", (flushes, is_cut_between)


def dying_after(flushes, fsync=os.fsync):
    counter = itertools.count()

    def dying(descriptor):
        if next(counter) >= flushes:
            raise Killed
        fsync(descriptor)

    return dying
