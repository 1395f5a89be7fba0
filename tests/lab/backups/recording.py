"""Sites as the releases have left them, with each version of the restore journal.

A recording has each file as its text, or as a pair: "link" and its target, "xz" and
base64.

To record one, as root, with the release checked out in OLD:

    PYTHONPATH=OLD/tests/path:tests python3 -m lab.backups.recording COMMIT
"""

import base64
import json
import lzma
import os
import re
import shutil
import sys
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
from lab.backups.site import BLOCK, Site, loop_device

DATA = Path(__file__).parents[2] / "data"
FILES = {
    "2b4736ed": DATA / "backup-version-1.json",
    "0566b87a": DATA / "backup-version-2.json",
}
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


def load(site, release, case, device=""):
    """Give a site what the release has left; a device takes the place of its own."""
    shutil.rmtree(site.config.parent)
    for name, content in json.loads(FILES[release].read_text())[case].items():
        file = site.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, str):
            file.write_text(content)
        elif content[0] == "link":
            file.symlink_to(content[1])
        else:
            file.write_bytes(lzma.decompress(base64.b64decode(content[1])))
    if device:
        _replace_device(site, device)
    site.change()


def _replace_device(site, device):
    """Version 1 has a link to the device, version 2 its path in the journal."""
    (recorded,) = re.findall(r"/dev/loop\d+", site.config.read_text())
    for file in (site.config, *site.folder.glob("restore-*/restore.json")):
        file.write_text(file.read_text().replace(recorded, device))
    for link in site.folder.glob("*.vmha-device"):
        link.unlink()
        link.symlink_to(device)
    site.images["vdb"] = Path(device)


def _content(file):
    if file.is_symlink():
        return ["link", os.readlink(file)]
    data = file.read_bytes()
    if len(data) < BLOCK:
        return data.decode()
    return ["xz", base64.b64encode(lzma.compress(data)).decode()]


def _record(case, folder):
    site = Site(folder / case)
    with loop_device(folder / "disk") as device:
        site.name_variables()
        if case == "device":
            site.use_device(device)
        for block in range(2):
            site.write(block, block + 1)
            site.back_up()
        site.write(2, 3)
        site.starts()
        CASES[case](site)
    patterns = ("srv/**/*", "state", "n?/var/lib/libvirt/**/*")
    files = sorted(file for one in patterns for file in site.root.glob(one))
    found = {
        str(f.relative_to(site.root)): _content(f) for f in files if not f.is_dir()
    }
    site.close()
    return found


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as work:
        sites = {name: _record(name, Path(work)) for name in CASES}
    FILES[sys.argv[1]].write_text(f"{json.dumps(sites, indent=1)}\n")
