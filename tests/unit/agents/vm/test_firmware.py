"""UEFI variables and TPM state: where they lie, and whether others see them there."""

from __future__ import annotations

import pytest

from vmha.agents.domainxml import document
from vmha.agents.domainxml.firmware import nvram_path, with_kept_tpm
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm import firmware

LOCAL = "25 1 8:1 / / rw - ext4 /dev/sda1 rw\n"
NFS = "40 25 0:50 / /srv/shared rw - nfs4 nas:/x rw\n"
TPM_SHARED = "41 25 0:51 / /var/lib/libvirt/swtpm rw - ceph mon:/ rw\n"
FLASH = "<loader readonly='yes' type='pflash'>/usr/share/OVMF.fd</loader>"
TPM = "<tpm><backend type='emulator'{}/></tpm>"
OWN = (
    "<tpm><backend type='emulator' persistent_state='yes'>"
    "<source type='{}' path='{}'/></backend></tpm>"
)
UUID = "<uuid>5d7e0000-0000-4000-8000-000000000001</uuid>"
# The features of swtpm 0.7.1, cut short, and with the one that 0.8 adds.
OLD = '{ "type": "swtpm", "features": [ "tpm-2.0", "cmdarg-print-states" ] }'
NEW = OLD.replace('"tpm-2.0"', '"tpm-2.0", "cmdarg-migration"')
KEPT = TPM.format(" persistent_state='yes'")


def domain(os: str = "", devices: str = "", firmware_kind: str = "") -> str:
    kind = f" firmware='{firmware_kind}'" if firmware_kind else ""
    inner = f"<os{kind}>{os}</os><devices>{devices}</devices>"
    return f"<domain><name>vm1</name>{UUID}{inner}</domain>"


@pytest.fixture
def look(tmp_path, monkeypatch):
    """Look at a definition on a node with these mounts and this swtpm."""

    def look(xml, mounted, swtpm=OLD):
        (tmp_path / "mountinfo").write_text(mounted)
        monkeypatch.setattr(firmware, "MOUNTS", str(tmp_path / "mountinfo"))
        monkeypatch.setattr(firmware, "CAPABILITIES", ("echo", swtpm))
        parsed = document.parse(xml, "vm1.xml")
        return parsed, firmware.look(parsed, Deadline(60))

    monkeypatch.setattr(firmware, "ANSWERS_S", 60)
    return look


@pytest.mark.parametrize(
    ("xml", "mounted", "said"),
    [
        (domain(), LOCAL, []),
        (domain(FLASH), LOCAL, ["UEFI"]),
        (domain(firmware_kind="efi"), LOCAL, ["UEFI"]),
        (domain(firmware_kind="bios"), LOCAL, []),
        (domain(FLASH + "<nvram>/srv/shared/v.fd</nvram>"), LOCAL + NFS, []),
        (domain(FLASH + "<nvram>/srv/shared/v.fd</nvram>"), LOCAL, ["UEFI"]),
        (domain(FLASH + "<nvram>/srv/other/v.fd</nvram>"), LOCAL + NFS, ["UEFI"]),
        (
            domain("<nvram type='file'><source file='/srv/v.fd'/></nvram>"),
            LOCAL,
            ["UEFI"],
        ),
        (
            domain("<nvram type='network'><source protocol='rbd' name='x'/></nvram>"),
            LOCAL,
            [],
        ),
        (domain("<loader type='pflash' stateless='yes'>/x</loader>"), LOCAL, []),
        (domain(devices=TPM.format("")), LOCAL, ["shared storage", "deletes"]),
        (domain(devices=KEPT), LOCAL, ["shared storage"]),
        (domain(devices=KEPT), LOCAL + TPM_SHARED, []),
        (domain(devices=KEPT).replace(UUID, ""), LOCAL + TPM_SHARED, ["<uuid>"]),
        (domain(devices=OWN.format("dir", "/srv/shared/t")), LOCAL + NFS, []),
        (domain(devices=OWN.format("dir", "/srv/t")), LOCAL + TPM_SHARED, ["<source>"]),
        (domain(devices=OWN.format("file", "/dev/san/t")), LOCAL, []),
        (domain(FLASH + "<nvram type='block'><source dev='/dev/v'/></nvram>"), "", []),
        (domain(devices="<tpm><backend type='passthrough'/></tpm>"), LOCAL, []),
    ],
)
def test_what_stays_behind_is_said(look, xml, mounted, said):
    found = firmware.losses(*look(xml, mounted), True)
    assert len(found) == len(said)
    assert all(word in sentence for word, sentence in zip(said, found))


def test_libvirt_keeps_the_tpm_of_a_guest_that_it_has_defined(look):
    xml = domain(devices=TPM.format(""))
    assert firmware.losses(*look(xml, LOCAL + TPM_SHARED), False) == []


def test_a_file_system_that_the_cluster_moves_takes_the_variables_along(look):
    seen = look(domain(FLASH + "<nvram>/srv/drbd/v.fd</nvram>"), LOCAL)
    assert firmware.losses(*seen, True, ["/srv/drbd"]) == []
    assert firmware.losses(*seen, True, ["/srv/dr"]) != []


def test_a_symbolic_link_is_followed(look, tmp_path):
    (tmp_path / "link").symlink_to("/srv/shared")
    xml = domain(f"{FLASH}<nvram>{tmp_path}/link/v.fd</nvram>")
    assert firmware.losses(*look(xml, LOCAL + NFS), True) == []


def test_variables_without_a_path_are_in_libvirts_file():
    parsed = document.parse(domain(firmware_kind="efi"), "vm1.xml")
    assert nvram_path(parsed) == "/var/lib/libvirt/qemu/nvram/vm1_VARS.fd"


@pytest.mark.parametrize(("swtpm", "has_price"), [(OLD, True), (NEW, False)])
def test_the_advice_for_a_tpm_names_its_price(look, swtpm, has_price):
    (said,) = firmware.losses(*look(domain(devices=KEPT), LOCAL, swtpm), True)
    assert ("cannot migrate live" in said) is has_price


@pytest.mark.parametrize(
    ("mounted", "swtpm", "word"),
    [
        (LOCAL, OLD, ""),
        (LOCAL + TPM_SHARED, OLD, "swtpm 0.8"),
        (LOCAL + TPM_SHARED, NEW, ""),
        (LOCAL + TPM_SHARED.replace("ceph", "fuse.sshfs"), NEW, "may delete"),
    ],
)
def test_shared_tpm_state_migrates_only_where_it_survives(look, mounted, swtpm, word):
    problem = firmware.migration_problem(look(domain(devices=KEPT), mounted, swtpm)[1])
    assert word in problem
    assert bool(problem) == bool(word)


def test_a_swtpm_that_fails_is_unknown(monkeypatch):
    monkeypatch.setattr(firmware, "CAPABILITIES", ("false",))
    with pytest.raises(AgentError):
        firmware.look(document.parse(domain(devices=KEPT), "vm1.xml"), Deadline(60))


@pytest.mark.parametrize(
    ("given", "started"),
    [("", ["yes"]), (" persistent_state='no'", ["no"])],
)
def test_tpm_state_is_kept_unless_the_definition_says_otherwise(given, started):
    parsed = document.parse(domain(devices=TPM.format(given)), "vm1.xml")
    again = document.parse(with_kept_tpm(parsed).text, "vm1.xml")
    assert again.attributes("devices/tpm/backend", "persistent_state") == started


@pytest.mark.parametrize(
    ("path", "shared"),
    [
        ("/srv/shared/a/b.fd", True),
        ("/srv/shared", True),
        ("/srv/shared2/b.fd", False),
        ("/var/lib/b.fd", False),
        ("/mnt/with space/x", True),
        ("/srv/shared/local/x", False),
    ],
)
def test_the_innermost_mount_decides(path: str, shared: bool) -> None:
    mounted = (
        LOCAL
        + NFS
        + "50 40 8:2 / /srv/shared/local rw shared:3 - xfs /dev/sdb rw\n"
        + "51 25 0:60 / /mnt/with\\040space rw - fuse.glusterfs g:/v rw\n"
    )
    kind = firmware.filesystem_of(path, mounted)
    assert firmware.Store(path, kind).is_shared is shared


def test_a_tpm_that_cannot_be_examined_does_not_migrate(monkeypatch):
    monkeypatch.setattr(firmware, "READLINK", "/bin/false")
    with_tpm, without = (document.parse(domain(devices=d), "vm") for d in (KEPT, ""))
    assert "unknown" in firmware.objection(with_tpm, Deadline(300))
    assert firmware.objection(without, Deadline(300)) == ""
