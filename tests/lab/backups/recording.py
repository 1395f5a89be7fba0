"""Sites as the release 2b4736ed has left them, in tests/data/backup-version-1.tar.xz.

To record them again, as root, with that release checked out in OLD:

    PYTHONPATH=OLD/tests/path:tests python3 -m lab.backups.recording
"""

import os
import shutil
import tarfile
import tempfile
from pathlib import Path

from lab.backups.commands import (
    BEFORE_THE_START,
    RESTORE,
    REVERT,
    SECOND_DISK,
    at,
    done,
    interrupt,
)
from lab.backups.site import NVRAM, Site, loop_device, run

FILE = Path(__file__).parents[2] / "data/backup-version-1.tar.xz"
THEN, NOW = ((1, 2, 0, 0),) * 2, ((1, 2, 3, 0),) * 2
"""The disks in the newest copy, which is an incremental one, and before the restore."""
CASES = {
    "copies": lambda _: None,
    "prepared": lambda site: interrupt(site, at("subprocess.Popen", "role-before")),
    "half-exchanged": lambda site: interrupt(site, SECOND_DISK),
    "not-started": lambda site: interrupt(site, BEFORE_THE_START),
    "restored": lambda site: done(site, *RESTORE),
    "half-reverted": lambda site: [
        done(site, *RESTORE),
        interrupt(site, at("os.rename", "vdb.img.vmha-former"), *REVERT),
    ],
    "device": lambda site: interrupt(site, at("subprocess.Popen", "'-n'")),
}


def load(site, case, device=""):
    """Give a site what the release has left; a device takes the place of its own."""
    shutil.rmtree(site.config.parent)
    with tempfile.TemporaryDirectory() as folder:
        run("tar", "-xf", FILE, "-C", folder, case)
        shutil.copytree(f"{folder}/{case}", site.root, True, dirs_exist_ok=True)
    if device:
        link = site.folder / "vdb.vmha-device"
        site.edit(os.readlink(link), device)
        link.unlink()
        link.symlink_to(device)
        site.images["vdb"] = Path(device)
    site.change()


def _record(case, folder, archive):
    site = Site(folder / case)
    with loop_device(folder / "disk") as device:
        site.edit("<nvram template='/srv/vars.fd'/>", f"<nvram>/{NVRAM}</nvram>")
        if case == "device":
            site.use_device(device)
        for block in range(2):
            site.write(block, block + 1)
            site.back_up()
        site.write(2, 3)
        site.starts()
        CASES[case](site)
    for part in ("srv", "state", "n1/var/lib/libvirt", "n2/var/lib/libvirt"):
        archive.add(site.root / part, f"{case}/{part}")
    site.close()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work, tarfile.open(FILE, "w:xz") as tar:
        for name in CASES:
            _record(name, Path(work), tar)
