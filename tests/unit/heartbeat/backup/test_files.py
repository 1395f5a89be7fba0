"""What paths, links and mounts of a guest mean."""

import threading

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.files import appliance
from vmha.heartbeat.backup.files.appliance import from_ntfs, mount_points
from vmha.heartbeat.backup.files.destination import contained_target
from vmha.heartbeat.backup.files.tree import LINK, UNKNOWN, Entry, from_windows


@pytest.mark.parametrize(
    ("target", "in_guest", "in_one_filesystem"),
    [
        ("x", "x", "x"),
        ("../../x", "../../x", "../../x"),
        ("../../../x", "../../x", ""),
        ("/srv/x", "../x", ""),
        ("//../x", "../../x", ""),
        ("/", "../..", ""),
        ("x/../y", "", ""),
    ],
)
def test_a_link_stays_inside_or_is_left_out(target, in_guest, in_one_filesystem):
    link = Entry("/srv/b/link", LINK, target=target)
    assert contained_target(link, True) == in_guest
    assert contained_target(link, False) == in_one_filesystem


def test_a_drive_is_a_folder():
    assert [*filter(None, from_windows(r"c:\a\b").split("/"))] == ["C", "a", "b"]


def test_only_a_junction_of_ntfs_is_a_link():
    assert from_ntfs(Entry("/C/a", LINK, target="/sysroot/C/b")).target == "/C/b"
    deduplicated = Entry("/C/a", LINK, target="unsupported reparse tag 0x80000013")
    assert from_ntfs(deduplicated).kind == UNKNOWN


def test_only_mounts_with_data_can_be_missed():
    fstab = r"""
        UUID=1 / ext4 defaults 0 1
        # /boot was on /dev/vda1 during installation
        UUID=2 none swap sw 0 0
        /dev/sr0 /media/cdrom0 udf,iso9660 user,noauto 0 0
        tmpfs /run tmpfs defaults
        nas:/a /my\040files/ nfs defaults
    """
    assert mount_points(fstab) == {"/my files": "nas:/a"}


@pytest.mark.parametrize(
    ("source", "targets", "is_sure"),
    [
        ("/dev/vdb1", "vda vdb", True),
        ("/dev/sda2", "hda", True),
        ("/dev/xvdb", "xvda xvdb", True),
        ("/dev/vda2", "vda vdc sda", True),
        ("UUID=1", "vda vdc", True),
        ("/dev/sdd-group/data", "vda vdc", True),
        ("/dev/vdc", "vda vdc vdd", False),
        ("/dev/vdb", "vda vdc vdd", False),
        ("/dev/vda1", "sda vda", False),
        ("/dev/sda1", "vda sda", False),
        ("/dev/vdb1", "vda vdc vdb", False),
        ("/dev/vdb1", "vda", False),
    ],
)
def test_no_other_disk_passes_for_the_one_in_fstab(source, targets, is_sure):
    assert appliance.keeps_letter(source, targets.split()) == is_sure


def test_no_call_of_libguestfs_outlives_a_failed_extraction():
    callers = []

    def write(pipe):
        callers.append(threading.current_thread())
        try:
            with open(pipe, "wb", buffering=0) as file:
                while file.write(bytes(4096)):
                    pass
        except BrokenPipeError:
            threading.Event().wait(0.2)  # the appliance is told to cancel

    def extract():
        with appliance._piped(write) as stream:
            stream.read(1)
            raise Refused("no room")

    with pytest.raises(Refused, match="no room"):
        extract()
    assert not callers[0].is_alive()
