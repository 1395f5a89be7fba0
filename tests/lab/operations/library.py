"""image add and image delete: the site of create, whose folder is named nas."""

from __future__ import annotations

import os
import signal
import sys
import tempfile
from pathlib import Path

import pytest
from lxml import etree

from lab.operations import Case
from lab.operations.create import NODES, Site
from vmha.heartbeat.cluster.interruption import terminate
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.guests.library import folders

ISO = (bytes(32769) + b"CD001").ljust(65536, b"\0")
KEY = f"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'A' * 43} ops"
LINK = os.link


class Library(Site):
    """``images`` is where added files go, and ``iso`` a file to add."""

    def __init__(self, folder, monkeypatch, storage=None):
        super().__init__(folder, monkeypatch)
        self.storage = storage or self.storage
        self.images = self.storage / folders.LIBRARY
        self.iso = folder / "tools.iso"
        self.iso.write_bytes(ISO)
        self.named = self.name_storage("nas", f"folder:{self.storage}")
        for node in NODES:
            (folder / node / "local").mkdir()
        monkeypatch.setattr(folders, "LOCAL", str(folder / "n1/local"))
        self.seen_as["n2"][folders.LOCAL] = "local"
        monkeypatch.setattr(os, "link", self._noting(LINK))

    def _noting(self, method):
        noted = super()._noting(method)
        return lambda path, *more, **options: noted(Path(path), *more, **options)

    def name_storage(self, name, value):
        pair = {"id": f"o-{name}", "name": f"vmha-storage-{name}", "value": value}
        return etree.SubElement(
            self.cib.find(".//cluster_property_set"), "nvpair", pair
        )

    def bridge(self, node, name, port, state="up"):
        net = self.folder / node / "net"
        for path in (f"{name}/bridge", f"{name}/brif/{port}", port):
            (net / path).mkdir(parents=True, exist_ok=True)
        (net / port / "operstate").write_text(f"{state}\n")

    def put(self, name, content=ISO):
        self.images.mkdir(exist_ok=True)
        (self.images / name).write_bytes(content)
        return self.images / name

    def stored(self):
        """Return all that is in the folder of images, also what is hidden."""
        return sorted(os.listdir(self.images)) if self.images.exists() else []

    def program(self):
        """Write an executable ``vmha`` for a like site on the same storage."""
        path = self.folder / "program"
        path.write_text(
            f"#!{sys.executable}\nimport sys; sys.path[:] = {sys.path!r}\n"
            f"from {__name__} import serve\nsys.exit(serve({str(self.storage)!r}))\n"
        )
        path.chmod(0o755)
        return path


def card(bridge, more=""):
    return f"<interface type='bridge'><source bridge='{bridge}'/>{more}</interface>"


def serve(storage):
    """Run this process's command line, with its real input, output and signals."""
    folder = Path(tempfile.mkdtemp(dir=Path(storage).parent))
    context = Library(folder, pytest.MonkeyPatch(), Path(storage)).context

    def made(_environ, show):
        context.report = show
        return context

    signal.signal(signal.SIGTERM, terminate)
    return main.run(sys.argv[1:], Streams(sys.stdout, sys.stderr, {}, made))


def _add(tmp_path, monkeypatch):
    site = Library(tmp_path, monkeypatch)
    words = ["image", "add", str(site.iso)]
    is_done = (site.images / "tools.iso").exists
    return Case(site.context, words, is_done, beside="it only makes a new file")


def _delete(tmp_path, monkeypatch):
    site = Library(tmp_path, monkeypatch)
    site.put("tools.iso")
    words = ["image", "delete", "tools.iso", "--yes"]
    return Case(site.context, words, lambda: not site.stored(), beside="it frees room")


CASES = {"AddImage": _add, "DeleteImage": _delete}
