"""What ``vmha backup create`` calls verified is on the storage, with all its files."""

import json

import pytest
from lab.hosts import guests
from lab.hosts.backups import STORE, back_up, has_job, write
from lab.hosts.command import CIB, vmha


def configure(host, name, value):
    pair = f'<nvpair id="{name}" name="vmha-backup-{name}" value="{value}"/>'
    cib = host.path(CIB)
    cib.write_text(cib.read_text().replace("</meta_attr", f"{pair}</meta_attr"))


@pytest.mark.parametrize(
    "fault", ["flush", pytest.param("forgets", marks=pytest.mark.long)]
)
def test_a_copy_that_the_storage_has_lost_fails_and_displaces_no_other(
    alpha, protected, copies_storage, fault
):
    _, guest = protected
    for rule, count in (("last", 1), ("daily", 0), ("weekly", 0)):
        configure(alpha, f"keep-{rule}", count)
    good = back_up(alpha, guest)
    write(alpha, guest, 8, "1M")
    copies_storage.fail(fault)
    for more in ([], ["--full"]):
        answer = vmha(alpha, "backup", "create", *more, guest.name, check=False)
        assert answer.returncode == 1, answer
        assert "vda.qcow2" in answer.stderr
        assert not has_job(alpha, guest)
    folder = alpha.path(f"{STORE}/{guest.name}")
    assert [one.name for one in folder.iterdir()] == [good["name"]]


def test_without_its_definition_a_backup_warns_of_a_missing_disk(alpha, protected):
    _, guest = protected
    alpha.path(guests.config_path(guest)).unlink()
    answer = vmha(alpha, "backup", "create", guest.name)
    assert "perhaps without an optional disk" in answer.stderr


def test_each_file_of_a_compressed_copy_has_a_checksum_and_is_for_root_alone(
    alpha, protected
):
    _, guest = protected
    configure(alpha, "compression", "zstd")
    for start_mib in (8, 24):
        write(alpha, guest, start_mib, "8M")
        copy = back_up(alpha, guest)
        assert copy["size_bytes"] < 2 * 1024**2
    assert copy["parent"]
    place = f"{STORE}/{guest.name}/{copy['name']}"
    alpha.run(
        "qemu-io",
        "-r",
        "-c",
        "read -P 5 8M 8M",
        "-c",
        "read -P 5 24M 8M",
        f"{place}/vda.qcow2",
    )
    files = {
        one.name: one.stat().st_mode & 0o777 for one in alpha.path(place).iterdir()
    }
    assert files == dict.fromkeys(
        ["record.json", "vda.qcow2", *copy["checksums"]], 0o600
    )
    origin, own = copy["origins"]["vda.qcow2"], alpha.path(guest.disk)
    assert (origin["path"], origin["user"]) == (guest.disk, own.owner())
    assert "cluster_size=65536" in origin["options"]
    vmha(alpha, "backup", "verify")
    alpha.path(f"{place}/checkpoint.xml").unlink()
    answer = vmha(alpha, "backup", "verify", "--json", check=False)
    assert "checkpoint.xml" in json.loads(answer.stdout)["copies"][0]["damage"]


@pytest.mark.long
def test_the_files_of_real_uefi_firmware_and_of_swtpm_are_copied(alpha, protected):
    resource, guest = protected
    resource = resource.but(force_stop="yes")
    assert resource.call(alpha, "stop").code == 0
    tpm = "<tpm><backend type='emulator' version='2.0'/></tpm></devices>"
    xml = alpha.path(guests.config_path(guest)).read_text().replace("</devices>", tpm)
    guests.put_config(alpha, guest, xml.replace("<os>", "<os firmware='efi'>"))
    assert resource.call(alpha, "start", 120).code == 0
    alpha.virsh("suspend", guest.name)  # it writes neither file any more
    copy = back_up(alpha, guest)
    assert copy["left_out"] == ""
    for file in ("nvram.fd", "tpm/tpm2/tpm2-00.permall"):
        copied = alpha.path(f"{STORE}/{guest.name}/{copy['name']}/{file}")
        own = alpha.path(copy["origins"][file]["path"])
        assert copied.read_bytes() == own.read_bytes()
        assert file in copy["checksums"]
        assert copy["origins"][file]["user"] == own.owner()
