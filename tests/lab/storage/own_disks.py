"""Hosts without a shared folder, in one process, and a SAN whose volumes are files.

A symbolic link leads to the disk of the host that is at work. Requests between hosts
go through the real ``node-files``, as JSON.
"""

import json
import os
import threading
from contextlib import contextmanager, nullcontext
from pathlib import Path

from vmha.agents import copied
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.process import Result
from vmha.heartbeat.api.node_files import node_files
from vmha.heartbeat.cluster.remote import TooOld
from vmha.heartbeat.operation import node_call
from vmha.heartbeat.storage import host_files, kinds
from vmha.heartbeat.storage.interface import DiskForm, Volume
from vmha.heartbeat.storage.shared import Capacity, SharedStorage


def _in_turn(questions, _deadline):
    answers = {}
    for host, question in questions.items():
        try:
            answers[host] = question()
        except AgentError as error:
            answers[host] = error
    return answers


class OwnDisks:
    """Gives each host of a FakeContext its disk; ``old`` ones have an older vmha."""

    def __init__(self, context, folder, monkeypatch):
        self.context, self.link, self.old = context, folder / "own", set()
        self._turn = threading.RLock()
        self._script = getattr(context.nodes, "run", None)
        context.nodes.call, context.nodes.run = self._call, self._run
        monkeypatch.setattr(copied, "FOLDER", f"{self.link}/guests")
        monkeypatch.setattr(copied, "RECORDS", f"{self.link}/records")
        monkeypatch.setattr(host_files, "LOCKS", f"{self.link}/locks")
        monkeypatch.setattr(node_call, "together", _in_turn)
        self._enter(context.nodes.own)

    def _enter(self, host):
        disk = self.link.with_name(f"disk-{host}")
        disk.mkdir(exist_ok=True)
        self.link.unlink(missing_ok=True)
        self.link.symlink_to(disk)
        self.context.nodes.own = host

    @contextmanager
    def on(self, host):
        with self._turn:
            former = self.context.nodes.own
            self._enter(host)
            try:
                yield
            finally:
                self._enter(former)

    def files(self, host):
        """Return the content of a host's definitions and seeds, by their names."""
        with self.on(host):
            paths = Path(copied.FOLDER).glob("*/*")
            return {path.name: path.read_bytes() for path in paths if path.is_file()}

    def _run(self, host, *more):
        with self.on(host):
            return self._script(host, *more)

    def _call(self, host, argv, deadline, stdin=""):
        if "--help" in argv:
            return Result(0, "", "")
        if argv != ["node-files"]:
            raise Refused("this host answers only node-files")
        if host in self.old:
            raise TooOld("its vmha does not know node-files: upgrade that node")
        self.context.effect((host, json.loads(stdin)["step"]))
        with self.on(host):
            return Result(0, json.dumps(node_files(self.context, stdin)), "")


class FileVolumes(SharedStorage):
    """Only what a new guest needs. The place of the storage is a folder."""

    noun, parameter, is_exclusive = "pool", "rbd", False
    form = DiskForm("block", "dev", {"type": "raw"})

    @classmethod
    def install(cls, monkeypatch):
        monkeypatch.setattr(cls, "__abstractmethods__", frozenset())
        monkeypatch.setattr(kinds, "SHARED", (cls,))
        monkeypatch.setattr(kinds, "WITH_VOLUMES", (cls,))

    @classmethod
    def capacity(cls, settings, deadline):
        if not os.path.isdir(settings.place):
            raise Refused("it does not answer")
        return Capacity(100 << 30, 4 << 30)

    @classmethod
    def is_volume(cls, path):
        return path.endswith(".volume")

    def _path(self, ending):
        return Path(self.settings.place, f"{self.owner}.{ending}")

    def remarks(self, sizes, free_bytes):
        return []

    def opened(self):
        return nullcontext()

    def planned(self, sizes):
        paths = (str(self._path(f"{number}.volume")) for number in range(len(sizes)))
        return [Volume(path, path, path) for path in paths]

    def make(self, sizes):
        for volume, size_bytes in zip(self.planned(sizes), sizes):
            with open(volume.path, "xb") as file:
                file.truncate(size_bytes)
        return self.planned(sizes)

    def volume_paths(self):
        return [str(p) for p in Path(self.settings.place).glob(f"{self.owner}.*.*")]

    def keep_volumes(self):
        self._path("kept").touch()

    def discard_volumes(self):
        if self._path("kept").exists():
            raise Refused(f"{self} is finished")
        self.delete_volumes()

    def delete_volumes(self):
        for path in Path(self.settings.place).glob(f"{self.owner}.*"):
            path.unlink()
