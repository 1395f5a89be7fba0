"""Live restores on a ``site.Site``, where no QEMU runs, so no copy ever ends."""

import json
import re

from lab.backups.commands import RESTORE
from lab.backups.site import blocks
from lab.hosts.restores import FROM_CHECKOUT, IMPORT
from vmha.agents.restore import request
from vmha.heartbeat.backup.restore.following import Following

LIVE = (*RESTORE, "--live")
MARK = "vmha-live-restore"


def allow(site, monkeypatch):
    """Let the command end when the guest runs, and let ``content`` read the backup."""
    program = [word.replace(IMPORT, FROM_CHECKOUT) for word in request.PROGRAM]
    monkeypatch.setattr(request, "PROGRAM", program)
    monkeypatch.setattr(Following, "await_end", lambda _, restore: restore)
    site.content = lambda: (_vda(site), blocks(site.images["vdb"], "raw"))


def token(site):
    """Return the token in the name of vda's backing file, "" without one."""
    image = site.images["vda"]
    named = image.exists() and re.search(rb"/vmha-live-(\w+)-0", image.read_bytes())
    return named[1].decode() if named else ""


def check_marked(site):
    """A guest that runs has the mark exactly while it needs its backup."""
    if site.node():
        assert (MARK in site.state()["meta"]) == bool(token(site))


def _vda(site):
    """An overlay has content only with its whole record, and with its pin."""
    image = site.images["vda"]
    if not token(site):
        return blocks(image, "qcow2")
    name = f"{token(site)}.vmha-live"
    pin = site.folder / f"{token(site)}.vmha-needed"
    try:
        layers = json.loads((image.parent / name / "needs.json").read_text())["layers"]
        backup = site.folder / pin.read_text() / "vda.qcow2"
        for layer in layers:
            file, sums = (site.root / layer[key][1:] for key in ("file", "checksums"))
            label = f"{file.stat().st_size} {layer['sha256']}\n"
            if not sums.read_bytes().endswith(label.encode()):
                return ()
    except (OSError, ValueError):
        return ()
    below = {"driver": "qcow2", "file": {"driver": "file", "filename": str(backup)}}
    options = {"file": {"driver": "file", "filename": str(image)}, "backing": below}
    return blocks(f"json:{json.dumps(options)}", "qcow2")
