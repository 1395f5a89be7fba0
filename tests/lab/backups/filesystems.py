"""Disks with real file systems, as libguestfs finds them in guests.

The operating systems have only the files by which its inspection knows them
(libguestfs: daemon/inspect_fs*.ml).
"""

import io
import struct
import sys
import tarfile
from pathlib import Path

from lab import Progress
from lab.images import debian, root

DISKS_MIB = {"linux": 64, "xfs": 320, "luks": 32, "windows": 32}
FSTAB = b"""\
/dev/mapper/system-root / ext4 defaults 0 1
LABEL=data /srv xfs defaults 0 2
UUID=0b5c54b1-6a40-4b62-9d0c-3f7c1a3a9e11 /mnt/lost ext4 nofail 0 2
proc /proc proc defaults 0 0
"""
LATIN_1 = "caf\udce9"
ESCAPES = "a\x1b[2J\nb"
LARGE = bytes(range(256)) * 8192
WRITTEN_S = 1_700_000_000
SECTORS = {"C": 2048, "D": 32768}
DISK_ID = b"vmha"


def appliance():
    """Return the environment in which libguestfs needs no installed kernel."""
    base = root.base("bookworm", Progress(sys.stderr), wanted=debian.PACKAGES)
    Path("/lib/modules").mkdir(exist_ok=True)  # supermin needs it, though empty
    (modules,) = base.glob("lib/modules/*")
    return {
        "SUPERMIN_KERNEL": str(base / f"boot/vmlinuz-{modules.name}"),
        "SUPERMIN_MODULES": str(modules),
        "LIBGUESTFS_BACKEND_SETTINGS": "force_tcg",
    }


def make(folder):
    """Write NAME.raw for each of the disks. The XFS is left as after a power cut."""
    import guestfs

    machine = guestfs.GuestFS(python_return_dict=True)
    machine.set_backend("direct")
    for name, mib in DISKS_MIB.items():
        machine.disk_create(str(folder / f"{name}.raw"), "raw", mib << 20)
        machine.add_drive_opts(str(folder / f"{name}.raw"), format="raw")
    machine.launch()
    _linux(machine, "/dev/sda", folder / "linux.tar")
    _windows(machine, "/dev/sdd")
    # The appliance's kernel names the disks in any order; only the API translates.
    machine.mkswap("/dev/sdc", label="secret")
    disk = "$(findfs LABEL=secret)"
    quick = "--type luks1 --pbkdf-force-iterations 1000"
    machine.debug("sh", [f"echo word | cryptsetup -q luksFormat {quick} {disk}"])
    machine.mkfs("xfs", "/dev/sdb", label="data")
    machine.mount("/dev/sdb", "/")
    machine.write("/large", LARGE)
    machine.sync()
    machine.set_autosync(False)
    machine.close()


def _linux(machine, disk, archive):
    machine.part_disk(disk, "gpt")
    machine.pvcreate(f"{disk}1")
    machine.vgcreate("system", [f"{disk}1"])
    machine.lvcreate("root", "system", 32)
    machine.mkfs("ext4", "/dev/system/root")
    machine.mount("/dev/system/root", "/")
    with tarfile.open(archive, "w", format=tarfile.GNU_FORMAT) as tar:

        def add(name, data=b"", **fields):
            member = tarfile.TarInfo(name)
            for field, value in {"mtime": WRITTEN_S, **fields}.items():
                setattr(member, field, value)
            member.size = len(data)
            tar.addfile(member, io.BytesIO(data))

        for name in ("bin", "srv", "mnt/lost"):
            add(name, type=tarfile.DIRTYPE, mode=0o755)
        add("etc/fstab", FSTAB)
        add("etc/debian_version", b"12.0\n")
        add("etc/motd", b"written on Monday")
        add("var/tool", b"tool", mode=0o4755, uid=1000, gid=100)
        add("var/twin", type=tarfile.LNKTYPE, linkname="var/tool")
        add("var/null", type=tarfile.CHRTYPE, devmajor=1, devminor=3)
        add("var/motd", type=tarfile.SYMTYPE, linkname="/etc/motd")
        add("var/coffee", type=tarfile.SYMTYPE, linkname=LATIN_1)
        add(f"var/{LATIN_1}", b"latin")
        add(f"var/{ESCAPES}", b"escapes")
    machine.tar_in(str(archive), "/")
    machine.umount_all()


def _windows(machine, disk):
    machine.part_init(disk, "mbr")
    for sector in SECTORS.values():
        machine.part_add(disk, "p", sector, sector + 30000)
    machine.pwrite_device(disk, DISK_ID, 0x1B8)
    machine.mkfs("ntfs", f"{disk}1")
    machine.mkfs("ntfs", f"{disk}2")
    machine.mount(f"{disk}2", "/")
    machine.mkdir("/Büro")
    machine.write("/Büro/Plan 1.txt", b"plan")
    machine.umount_all()
    machine.mount(f"{disk}1", "/")
    machine.mkdir_p("/Windows/System32/config")
    program = b"MZ".ljust(0x18, b"\0") + b"\x40".ljust(0x24, b"\0") + b"\x40\0\0\0"
    program += struct.pack("<4sH14xHHH", b"PE", 0x8664, 240, 0x22, 0x20B)
    machine.write("/Windows/System32/cmd.exe", program.ljust(1024, b"\0"))
    machine.write("/Windows/win.ini", b"ini")
    drives = {
        f"\\DosDevices\\{letter}:": (3, DISK_ID + struct.pack("<Q", sector * 512))
        for letter, sector in SECTORS.items()
    }
    system = {
        "Select": {"Current": (4, struct.pack("<I", 1))},
        "MountedDevices": drives,
        "ControlSet001/Services/Tcpip/Parameters": {},
    }
    _registry(machine, "SYSTEM", system)
    _registry(machine, "SOFTWARE", {"Microsoft/Windows NT/CurrentVersion": {}})
    machine.umount_all()


def _registry(machine, name, keys):
    path = f"/Windows/System32/config/{name}"
    machine.write(path, _empty_hive())
    machine.hivex_open(path, write=True)
    for key, values in keys.items():
        node = machine.hivex_root()
        for part in key.split("/"):
            node = machine.hivex_node_add_child(node, part)
        for value, (kind, data) in values.items():
            machine.hivex_node_set_value(node, value, kind, data)
    machine.hivex_commit(None)
    machine.hivex_close()


def _empty_hive():
    """Return a header, and a page with the root key, its security and free room."""
    header = struct.pack("<4sII8x7I", b"regf", 1, 1, 1, 5, 0, 1, 32, 4096, 1)
    checksum = 0
    for (word,) in struct.iter_unpack("<I", header):
        checksum ^= word
    header = header.ljust(508, b"\0") + struct.pack("<I", checksum)
    page = struct.pack("<4sII20x", b"hbin", 0, 4096)
    offsets = (-1, -1, 0, -1, 120, -1)
    page += struct.pack("<i2sH24x6i20xHH8s", -88, b"nk", 0x2C, *offsets, 4, 0, b"ROOT")
    page += struct.pack("<i2s2x4I8x", -32, b"sk", 120, 120, 1, 0)
    page += struct.pack("<i", 4096 - len(page))
    return header.ljust(4096, b"\0") + page.ljust(4096, b"\0")
