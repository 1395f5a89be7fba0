"""The TPM of a backup that is written to volumes, or copied to another guest."""

import os
from types import SimpleNamespace

import pytest

from vmha.agents.domainxml.document import parse
from vmha.agents.domainxml.firmware import tpm_volume
from vmha.agents.protocol.errors import Refused
from vmha.agents.tpm import volume
from vmha.heartbeat.backup import tpm, volumes
from vmha.heartbeat.domain import identity, state
from vmha.heartbeat.site.definition import localized
from vmha.heartbeat.storage import staging
from vmha.heartbeat.storage.interface import RBD, Volume
from vmha.heartbeat.storage.mirror import MirrorStorage

UUID = "6f1dbd4b-3f0a-4a53-9a0e-766d68610000"
XML = f"""<domain type='kvm'><name>win</name><uuid>{UUID}</uuid>
<metadata>
<t:state xmlns:t='urn:vmha:tpm'><source dev='/dev/drbd9'/></t:state></metadata>
<devices><tpm><backend type='emulator' version='2.0'/></tpm></devices></domain>"""
FILE = "tpm/tpm2/tpm2-00.permall"
BLOCK = MirrorStorage.form
COPY = SimpleNamespace(name="monday", disks=())


@pytest.fixture
def place(tmp_path):
    state.keep(tmp_path, {"domain.xml": XML.encode(), FILE: b"keys"})
    return tmp_path


@pytest.fixture
def new(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "O_DIRECT", 0)  # not every file system has it
    (tmp_path / "volume").write_bytes(bytes(volume.SIZE_BYTES))
    return [Volume("", str(tmp_path / "volume"), "")]


def backed_up(xml):
    files = state.State(parse(xml, "win"))
    files.read()
    return files.contents, len(files.left_out)


def test_the_next_backup_of_a_restored_guest_has_the_same_keys(place, new):
    assert volumes.sizes(BLOCK, COPY, place) == [volume.SIZE_BYTES]
    xml = volumes.defined(XML, COPY, BLOCK, new)
    assert backed_up(xml) == ({}, 1)
    tpm.give_back(BLOCK, new, place, "old")
    assert backed_up(xml) == ({FILE: b"keys"}, 0)


def test_a_backup_without_the_state_gives_no_new_tpm(place):
    tpm.require_state(BLOCK, place)
    assert not tpm.why_unfit(place, parse(XML, "win"))
    (place / FILE).unlink()
    assert tpm.why_unfit(place, parse(XML, "win"))
    with pytest.raises(Refused, match="--as"):
        tpm.require_state(BLOCK, place)


def test_a_tpm_1_2_gets_no_volume(place):
    (place / "domain.xml").write_text(XML.replace("'2.0'", "'1.2'"))
    with pytest.raises(Refused, match="version"):
        volumes.sizes(BLOCK, COPY, place)


def test_on_ceph_the_state_goes_to_the_folder_and_the_previous_stays(
    place, monkeypatch
):
    monkeypatch.setattr(staging, "TPM_FOLDER", str(place / "swtpm"))
    assert volumes.sizes(RBD, COPY, place) == []
    assert not tpm_volume(parse(volumes.defined(XML, COPY, RBD, []), "win"))
    file = staging.tpm_file(UUID)
    file.parent.mkdir(parents=True)
    file.write_bytes(b"newer")
    for _ in range(2):
        tpm.give_back(RBD, [], place, "old")
    assert file.read_bytes() == b"keys"
    assert [kept.read_bytes() for kept in place.rglob("*.old")] == [b"newer"]


def test_neither_a_clone_nor_a_replica_names_the_originals_volume():
    for copy in (identity.renewed(XML, identity.new("b", {})), localized(XML, {}, "")):
        assert ("drbd9" in copy.xml, "<tpm" in copy.xml, copy.lacks) == (
            False,
            True,
            (),
        )
