"""The state of a TPM on a volume is the old one, the new one, or a refusal."""

import hashlib
import os
from itertools import product

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.agents.tpm import volume

UUID = "6f1dbd4b-3f0a-4a53-9a0e-766d68610000"
OLD, NEW, NEWEST = b"o" * 5000, b"n" * 9000, b"x" * 7000
CUTS = [(0, 0), (0, 512), (1, 0), (1, 4096)]  # whole writes, and bytes of the next


@pytest.fixture
def device(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "O_DIRECT", 0)  # not every file system has it
    (tmp_path / "volume").write_bytes(bytes(volume.SIZE_BYTES))
    return tmp_path / "volume"


def cut_off(device, state, whole, count):
    pwrite, lengths = os.pwrite, [None] * whole + [count]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "pwrite", lambda d, b, at: pwrite(d, b[: lengths.pop(0)], at))
        with pytest.raises(Refused):
            volume.write(device, UUID, state)
    return volume.read(device, UUID)


def overwrite(device, offset, content):
    with device.open("r+b") as file:
        file.seek(offset)
        file.write(content)


@pytest.mark.parametrize(("first", "second"), list(product(CUTS, CUTS)))
def test_two_torn_writes_never_take_back_what_a_start_has_read(device, first, second):
    volume.write(device, UUID, OLD)
    between = cut_off(device, NEW, *first)
    assert between in (OLD, NEW)
    assert cut_off(device, NEWEST, *second) in (between, NEWEST)


@pytest.mark.parametrize("offset", [0, 9, 20, 49, 51, 5000])
def test_one_damaged_copy_costs_nothing_and_two_are_refused(device, offset):
    volume.write(device, UUID, OLD)
    volume.write(device, UUID, NEW)
    overwrite(device, offset, b"\xff")
    assert volume.read(device, UUID) == NEW
    overwrite(device, volume.COPY_BYTES + offset, b"\xff")
    with pytest.raises(Refused, match="no intact"):
        volume.read(device, UUID)


def test_another_guest_does_not_get_the_keys(device):
    volume.write(device, UUID, OLD)
    with pytest.raises(Refused, match="another guest"):
        volume.read(device, UUID.replace("0000", "0001"))


def test_version_1_is_read_and_a_newer_one_refused(device):
    def store(version):
        content = b"vmha-tpm\0\0\0" + version + UUID.encode() + b"\0\0\0\4keys"
        overwrite(device, 0, content + hashlib.sha256(content).digest())

    store(b"\1")
    assert volume.read(device, UUID) == b"keys"
    store(b"\2")
    with pytest.raises(Refused, match="newer vmha"):
        volume.read(device, UUID)


@pytest.mark.parametrize("count", [0, volume.MOST_BYTES + 1])
def test_an_empty_or_too_large_state_replaces_nothing(device, count):
    volume.write(device, UUID, OLD)
    with pytest.raises(Refused):
        volume.write(device, UUID, bytes(count))
    assert volume.read(device, UUID) == OLD
