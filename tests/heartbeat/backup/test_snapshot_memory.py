"""The command's side of a revert with memory. tests/libvirt has the real agent."""

import hashlib
import itertools
import json
from pathlib import Path

import pytest
from lab.backups.site import blocks
from lab.clusters.context import Killed
from lab.operations.backup import SNAPSHOT, THEN, UUID, Protected

from vmha.agents.cib import guest_clusters
from vmha.agents.domainxml import document
from vmha.agents.vm import resume, start
from vmha.heartbeat.domain.snapshot import without_memory
from vmha.heartbeat.snapshot import stored
from vmha.heartbeat.snapshot.shelf import MEMORY, Entry, Shelf

REVERT = ("snapshot", "revert", "db1", "update", "--yes")


class Saved(Protected):
    """Its snapshot has memory. A start answers ``outcome``; an older agent, nothing."""

    def __init__(self, *fixtures):
        super().__init__(*fixtures)
        self.outcome = resume.RESUMED
        shelf = Shelf(str(self.folder), UUID, "vmha")
        (shelf.begin(SNAPSHOT) / MEMORY).touch()
        entry = Entry(
            stored.tags(str(self.image))[SNAPSHOT.tag],
            memory_sha256=hashlib.sha256().hexdigest(),
            definition=(self.folder / "db1.xml").read_text(),
        )
        shelf.finish(SNAPSHOT, entry)

    def _amend(self, make, deadline):
        super()._amend(make, deadline)
        path = self.meta.get(start.RESUME)
        is_started = "target-role" not in self.meta
        if path and is_started and self.outcome and resume.taken(path, UUID, deadline):
            assert blocks(self.image, "qcow2") == (THEN,)
            Path(path + resume.OUTCOME).write_text(self.outcome)


@pytest.fixture
def context(tmp_path, monkeypatch):
    return Saved(tmp_path, monkeypatch)


@pytest.mark.parametrize(
    ("outcome", "result", "warning"),
    [
        ("resumed its clock is late", "resumed", "its clock is late"),
        ("booted another processor", "booted", "another processor"),
        ("", "booted", "older vmha"),
    ],
)
def test_it_says_how_the_guest_has_started(context, outcome, result, warning):
    context.outcome = outcome
    code, out, err = context.vmha(*REVERT, "--json")
    assert (code, json.loads(out)["memory"], warning in err) == (0, result, True)
    assert start.RESUME not in context.meta


@pytest.mark.long
def test_a_revert_that_was_killed_at_any_step_is_repeated(tmp_path, monkeypatch):
    for step in itertools.count():
        (tmp_path / str(step)).mkdir()
        context = Saved(tmp_path / str(step), monkeypatch)
        context.dies_after = step
        try:
            context.vmha(*REVERT)
            break
        except Killed:
            context.dies_after = None
        assert "has resumed" in context.vmha(*REVERT)[1]
        assert (context.runs_with(THEN), start.RESUME in context.meta) == (True, False)
    assert step > 3


def test_another_node_gets_a_flag_that_an_older_release_refuses(context):
    context.home = "n2"
    context.vmha("snapshot", "create", "db1", "new", "--memory")
    context.vmha(*REVERT)
    context.vmha(*REVERT, "--no-memory")
    flags = [words.split()[-1] for _, words in context.calls]
    assert flags == ["--memory", "--memory", "--no-memory"]


def test_a_member_of_a_guest_cluster_is_refused(context):
    context.meta[guest_clusters.NAME] = "inner"
    code, _, err = context.vmha("snapshot", "create", "db1", "--memory")
    assert (code, "node of a cluster" in err) == (2, True)


@pytest.mark.parametrize(
    ("device", "is_refused"),
    [
        ("<disk device='cdrom'><source file='/a'/></disk>", False),
        ("<disk device='floppy'><source file='/a'/></disk>", True),
        ("<disk device='lun'><source dev='/dev/a'/></disk>", True),
        ("<filesystem/>", True),
        ("<hostdev/>", True),
    ],
)
def test_nothing_may_be_newer_than_the_memory(device, is_refused):
    xml = document.parse(f"<domain><devices>{device}</devices></domain>", "db1")
    assert bool(without_memory(xml)) == is_refused
