"""UEFI variables and TPM state are copied wherever they are, or named as left out."""

import os
import pwd

import pytest

from vmha.agents.domainxml import document, firmware
from vmha.heartbeat.domain import state

UUID = "7b2f1c8e-6f1d-4a43-9b39-1f6d0b0c0001"
TPM = "<devices><tpm><backend type='emulator' {}</backend></tpm></devices>"
DIR = "><source type='dir' path='@/own'/>"
PERMANENT = "tpm/tpm2/tpm2-00.permall"


def read(folder, part):
    text = f"<domain><name>db1</name><uuid>{UUID}</uuid>{part}</domain>"
    found = state.State(document.parse(text.replace("@", str(folder)), "db1"))
    found.read()
    return found


@pytest.fixture(autouse=True)
def libvirts_folders(tmp_path, monkeypatch):
    monkeypatch.setattr(firmware, "TPM_FOLDER", str(tmp_path))
    monkeypatch.setattr(firmware, "NVRAM_FOLDER", str(tmp_path))


@pytest.mark.parametrize(
    ("part", "own", "copied"),
    [
        ("<os firmware='efi'/>", "db1_VARS.fd", "nvram.fd"),
        ("<os><nvram>@/vars</nvram></os>", "vars", "nvram.fd"),
        ("<os><nvram type='file'><source file='@/v'/></nvram></os>", "v", "nvram.fd"),
        (TPM.format(">"), f"{UUID}/tpm2/tpm2-00.permall", PERMANENT),
        (TPM.format(DIR), "own/tpm2-00.permall", PERMANENT),
        (
            TPM.format(f"version='1.2'{DIR}"),
            "own/tpm-00.permall",
            "tpm/tpm1.2/tpm-00.permall",
        ),
        (TPM.format("><source type='file' path='@/own'/>"), "own", "tpm/own"),
    ],
)
def test_a_file_is_copied_with_its_origin_and_only_root_reads_it(
    tmp_path, part, own, copied
):
    file, place = tmp_path / own, tmp_path / "copy"
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(b"keys")
    file.chmod(0o644)
    file.with_name(".lock").write_text("1")
    found = read(tmp_path, part)
    assert (found.contents, found.left_out) == ({copied: b"keys"}, [])
    origin = found.origins[copied]
    user = pwd.getpwuid(os.getuid()).pw_name
    assert (origin.path, origin.user, origin.mode) == (str(file), user, 0o644)
    assert list(state.keep(place, found.contents)) == [copied]
    assert (place / copied).read_bytes() == b"keys"
    assert not any(one.stat().st_mode & 0o077 for one in place.rglob("*"))


@pytest.mark.parametrize(
    ("part", "named"),
    [
        ("<os><nvram type='block'><source dev='/dev/v'/></nvram></os>", "UEFI"),
        ("<os><nvram type='network'><source protocol='rbd'/></nvram></os>", "UEFI"),
        ("<os><nvram>@/gone</nvram></os>", "gone is missing"),
        (TPM.format(">"), "TPM"),
        (TPM.format(DIR), "own is missing"),
    ],
)
def test_what_cannot_be_copied_is_named(tmp_path, part, named):
    (left_out,) = read(tmp_path, part).left_out
    assert named in left_out


def test_a_guest_with_a_bios_lacks_nothing(tmp_path):
    assert read(tmp_path, "<os/>").left_out == []
