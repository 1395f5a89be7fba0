"""A pool of Ceph, through its own programs rbd, rados and ceph. Raises AgentError.

They read the key from the host's keyring. They wait for ever while Ceph is down or the
pool is full, so each call has a deadline, or ends when nothing moves.
"""

from __future__ import annotations

import errno
import json
import re
from collections.abc import Sequence
from contextlib import suppress
from tempfile import NamedTemporaryFile
from typing import Any

from vmha.agents.cib.storages import NamedStorage
from vmha.agents.domainxml.rbd import CONF, Image, Login
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import NotInstalled, Refused, Unreachable
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Failed, Work
from vmha.heartbeat.text.sizes import size

ANSWERS_S = 60.0
WATCH_ENDS_S = 45.0
"""Ceph lists a dead client for 30 s more (osd_client_watch_timeout)."""
LOOKS_S = 2.0
OBJECT_BYTES = 4 * 1024**2
USUAL_USER = "admin"
_NO_OBJECT = re.compile(r"error (getting|removing|opening image) \S+: \(2\) ")
_LOG = re.compile(r"\d{4}-\d\d-\d\d")


class NoObject(Refused):
    """Ceph has answered that the pool lacks an object or an image."""


class Pool:
    """Images and objects are given by their names; ``deadline`` limits all calls."""

    def __init__(
        self, name: str, login: Login, deadline: Deadline | None = None
    ) -> None:
        self.name = name
        self._login = login
        self._deadline = deadline

    @classmethod
    def named(cls, settings: NamedStorage, deadline: Deadline | None = None) -> Pool:
        """Return the pool of an entry of ``storages``."""
        options = settings.options
        login = Login(options.get("user", USUAL_USER), options.get("conf", CONF))
        return cls(settings.place, login, deadline)

    @classmethod
    def of(cls, image: Image) -> Pool:
        """Return the pool of an image."""
        return cls(image.pool, image.login)

    def __str__(self) -> str:
        return f"the Ceph pool {self.name}"

    def image(self, name: str) -> Image:
        """Return an image of it, which need not exist."""
        return Image(self.name, name, self._login)

    # Room

    def usage(self) -> tuple[int, int]:
        """Return the bytes that it stores, and those that its disks and quotas leave.

        Both count one copy of the data, and are a few seconds old.
        """
        pools = self._ask("ceph", "df", "detail")["pools"]
        stats = next((p["stats"] for p in pools if p["name"] == self.name), None)
        if stats is None:
            raise Refused(f"ceph df does not list {self}: see ceph status")
        limits = [stats["max_avail"]]
        if stats["quota_bytes"]:
            limits.append(stats["quota_bytes"] - stats["stored"])
        if stats["quota_objects"]:
            limits.append((stats["quota_objects"] - stats["objects"]) * OBJECT_BYTES)
        return stats["stored"], max(0, min(limits))

    def require_room(self, needed_bytes: int) -> None:
        """Refuse what could fill it."""
        _, free_bytes = self.usage()
        if needed_bytes >= free_bytes:
            raise Refused(
                f"{self} has {size(free_bytes)} free, and up to {size(needed_bytes)} "
                "are needed: all its guests hang if it fills, so make room first"
            )

    # Images

    def names(self) -> list[str]:
        """Return all images, also those whose deletion was interrupted."""
        return list(self._ask("rbd", "ls"))

    def has(self, image: str) -> bool:
        """Return whether an image exists, and its deletion has not begun."""
        try:
            self._ask("rbd", "info", image)
        except NoObject:
            return False
        return True

    def size_bytes(self, image: str) -> int:
        """Return the size that a guest sees."""
        return int(self._ask("rbd", "info", image)["size"])

    def modified(self, image: str) -> str:
        """Return the time of a recent write; clients set it once a minute at most."""
        return str(self._ask("rbd", "info", image).get("modify_timestamp", ""))

    def create(self, image: str, size_bytes: int) -> None:
        """Make a thin image, with the features that Ceph is configured for."""
        self._run(["rbd", "create", "--size", f"{size_bytes}B", image])

    def grow(self, image: str, size_bytes: int) -> None:
        """Give an image at least this size, also while a guest uses it."""
        if self.size_bytes(image) < size_bytes:
            self._run(["rbd", "resize", "--size", f"{size_bytes}B", image])

    def remove(self, image: str, watch: Watch) -> None:
        """Delete an image; Ceph refuses one that is open or has snapshots."""
        patience = Deadline(WATCH_ENDS_S)
        while True:
            try:
                return self._work(["rbd", "rm", image], watch)
            except Failed as error:
                # A killed deletion is a dead client too, which ``clients`` cannot show.
                if error.exit_code != errno.EBUSY or patience.expired():
                    text = f"{self.name}/{image} is not deleted: {error}"
                    raise Refused(text) from error
            patience.sleep(LOOKS_S)

    def clients(self, image: str) -> list[str]:
        """Return the addresses of all that have an image open, also only to read."""
        return [w["address"] for w in self._ask("rbd", "status", image)["watchers"]]

    def has_writer(self, image: str) -> bool:
        """Return whether a client that has written to an image still has it open.

        Its first write takes the lock, and a dead client's lock stays without a watch.
        """
        lockers = {lock["address"] for lock in self._ask("rbd", "lock", "ls", image)}
        return bool(lockers and lockers.intersection(self.clients(image)))

    def why_in_use(self, image: str) -> str:
        """Return who has an image open, or ""; waits until dead clients are forgotten.

        The exclusive-lock is no test: its owner hands it to each client that asks.
        """
        patience = Deadline(WATCH_ENDS_S)
        while clients := self.clients(image):
            if patience.expired():
                return f"a client at {clients[0].rpartition(':')[0]} has it open"
            patience.sleep(LOOKS_S)
        return ""

    def require_unused(self, images: Sequence[str]) -> None:
        """Refuse images that a client has open."""
        for image in images:
            if why := self.why_in_use(image):
                raise Refused(f"the image {self.name}/{image} is in use: {why}")

    # Snapshots

    def snapshots(self, image: str) -> dict[str, int]:
        """Return an image's snapshots with their ids, which rise in the whole pool."""
        return {s["name"]: s["id"] for s in self._ask("rbd", "snap", "ls", image)}

    def take(self, image: str, snapshot: str) -> None:
        """Take a snapshot; a client that has the lock flushes its writes first."""
        self._run(["rbd", "snap", "create", f"{image}@{snapshot}"])

    def roll_back(self, image: str, snapshot: str, watch: Watch) -> None:
        """Write a snapshot's data and size to its image, also after a killed attempt.

        Ceph rolls the object map back first, and skips objects that neither map has
        (librbd's SnapshotRollbackRequest). A repeat would keep those with newer data.
        """
        if "object-map" in self._ask("rbd", "info", image)["features"]:
            self._work(["rbd", "object-map", "rebuild", image], watch)
        self._work(["rbd", "snap", "rollback", f"{image}@{snapshot}"], watch)

    def remove_snapshot(self, image: str, snapshot: str) -> None:
        """Delete a snapshot; Ceph frees its room in the background."""
        self._run(["rbd", "snap", "rm", f"{image}@{snapshot}"])

    # Small objects beside the images

    def read(self, name: str) -> str | None:
        """Return an object's text; None only if Ceph says that there is none."""
        try:
            return self._run(["rados", "get", name, "-"])
        except NoObject:
            return None

    def write(self, name: str, text: str) -> None:
        """Replace an object in one step; its text is on no command line."""
        # From a pipe, rados would write each piece that it reads by itself.
        with NamedTemporaryFile() as file:
            file.write(text.encode())
            file.flush()
            self._run(["rados", "put", name, file.name])

    def erase(self, name: str) -> None:
        """Delete an object if it exists, also in a full pool."""
        with suppress(NoObject):
            self._run(["rados", "rm", "--force-full", name])

    def _argv(self, words: Sequence[str]) -> list[str]:
        argv = [*words, "--conf", self._login.conf, "--id", self._login.user]
        return argv if words[0] == "ceph" else [*argv, "--pool", self.name]

    def _ask(self, *words: str) -> Any:
        stdout = self._run([*words, "--format", "json"])
        try:
            return json.loads(stdout)
        except ValueError as error:
            raise Refused(f"the answer of {' '.join(words)} is no JSON") from error

    def _run(self, words: Sequence[str]) -> str:
        try:
            deadline = self._deadline or Deadline(ANSWERS_S)
            result = process.run(self._argv(words), deadline)
        except NotInstalled as error:
            raise NotInstalled(f"{error}: install the package ceph-common") from error
        except Unreachable as error:
            text = f"{self} does not answer, or is full ({error}): see ceph status"
            raise Unreachable(text) from error
        if result.exit_code == 0:
            return result.stdout
        # The library's log lines come first, and may quote a damaged keyring.
        lines = [line for line in result.stderr.splitlines() if not _LOG.match(line)]
        reason = "; ".join(lines[-2:]) or f"{words[0]} ended with {result.exit_code}"
        kind = NoObject if _NO_OBJECT.search(reason) else Refused
        raise kind(f"{self}, as client.{self._login.user}: {reason}")

    def _work(self, words: Sequence[str], watch: Watch) -> None:
        def task(work: Work) -> None:
            work.run(self._argv(words))

        Work(task).wait(watch)
