"""The proof that a guest is stopped, and that it has stayed so while it was copied.

A copy only reads, so it holds nothing back and a kill leaves nothing to repair. A start
has precedence: the copy is then given up. Three sources show a start without any lock
on the storage: Pacemaker's history, libvirt on each host, and the times of the files.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from vmha.agents.cib import Configuration, number
from vmha.agents.cib.constraints import locations
from vmha.agents.cib.stopped import why_unproven
from vmha.agents.domainxml import document
from vmha.agents.domainxml.identity import declared_name, declared_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm import firmware
from vmha.heartbeat.cluster import connections, ownership
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain import direct, disks
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.domain.container.folders import ROOT, Folder
from vmha.heartbeat.domain.disks import SourceDisk
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.guest import Guest
from vmha.heartbeat.domain.lookup import definition_text, resolved
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.render import marks
from vmha.heartbeat.storage import images
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.work import Work

LOOKS_S = 2.0
ANSWERS_S = 90.0
OPERATIONS = "status/node_state[@uname='{host}']/lrm/*/*[@id='{guest}']/lrm_rsc_op"
ARRIVALS = ("start", "migrate_from")


def history(cib: Configuration, guest: str) -> list[tuple[int, str, str]]:
    """Return time, node and key of the last start or stop on each node, in order.

    After a migration the source's stop may have the same second as the target's: then
    the number of the transition decides.
    """
    operations = []
    for node in cib.root.iterfind("status/node_state"):
        for done in node.iterfind(f"lrm/*/*[@id='{guest}']/lrm_rsc_op"):
            if done.get("operation") != "monitor":
                at_s = number(done.get("last-rc-change", "0"))
                key = done.get("transition-key", "")
                operations.append((at_s, node.get("uname", ""), key))
    return sorted(operations, key=lambda o: (o[0], number(f"{o[2]}:0".split(":")[1])))


def last_host(cib: Configuration, guest: str) -> str:
    """Return the host that has its newest firmware files; "" if unknown or offline."""
    operations = history(cib, guest)
    host = operations[-1][1] if operations else ""
    if host not in connections.online(cib):
        return ""
    if host in _excluded_hosts(cib, guest) and not _is_history_whole(cib, guest):
        return ""
    return host


def _is_history_whole(cib: Configuration, guest: str) -> bool:
    """Return whether each host's history reaches back to the last known stop.

    Pacemaker erases it when a host is fenced or joins. The guest may have run there.
    It also stops a guest that has failed to arrive, and so never ran on that host.
    """
    stopped_s, last, _ = history(cib, guest)[-1]
    for done in cib.root.iterfind(OPERATIONS.format(host=last, guest=guest)):
        if done.get("operation") in ARRIVALS and done.get("rc-code") != "0":
            return False
    for host in set(cib.hosts) - _excluded_hosts(cib, guest):
        path = OPERATIONS.format(host=host, guest=guest)
        times = (done.get("last-rc-change", "0") for done in cib.root.iterfind(path))
        if all(number(time) > stopped_s for time in times):
            return False
    return True


def _excluded_hosts(cib: Configuration, guest: str) -> set[str]:
    return {place.node for place in locations(cib).get(guest, ()) if place.is_ban}


def require_at_rest(cib: Configuration, guest: str, own_mark: str = "") -> None:
    """Raise Refused unless Pacemaker has stopped it, and its disks belong together."""
    ownership.require_own_disks(cib, guest)
    if why := why_unproven(cib, guest):
        raise Refused(why)
    meta = cib.meta(guest)
    if why := marks.why_restoring(meta):
        raise Refused(f"{guest}: {why}")
    command = meta.get(marks.EXCHANGE)
    if marks.is_held(meta) and command != own_mark:
        remedy = f"run vmha {command}" if command else "repeat it"
        raise Refused(
            f"another command is changing the disks of {guest}; if it was killed, "
            f"{remedy}"
        )


class StopProof:
    """Exists only for a guest that is proven stopped; all raises AgentError.

    ``text`` is its definition as it is stored. ``definition`` has the paths of volumes.
    ``own_mark`` is the command by which the caller itself holds the guest.
    """

    def __init__(self, context: Context, name: str, own_mark: str = "") -> None:
        self._context = context
        self._own_mark = own_mark
        cib = self._first_cib = self._cib()
        require_at_rest(cib, name, own_mark)
        self.guest = Guest.of(cib, name)
        is_last = last_host(cib, name) == context.nodes.own
        self.ran_here = is_last and _is_history_whole(cib, name)
        self.text = definition_text(self.guest.parameters)
        self.definition = resolved(document.parse(self.text, name), self.guest.uri)
        self._pause = context.deadline(LOOKS_S)
        self._ask_hosts(cib)

    def check(self) -> None:
        """Ask Pacemaker, at most every few seconds; raises GaveWay after a start."""
        if self._pause.expired():
            self._require_no_start(self._cib())
            self._pause = self._context.deadline(LOOKS_S)

    def confirm(self, own_mark: str = "") -> None:
        """Prove that it is stopped, and that Pacemaker has not started it since."""
        self._ask_hosts(self._cib())
        self._require_no_start(self._cib(), own_mark)
        if definition_text(self.guest.parameters) != self.text:
            raise self._changed()

    def disks(self) -> tuple[list[SourceDisk], list[str]]:
        """Return what ``disks.chosen`` does, if QEMU's tools can read all of them."""
        name = self.guest.name
        chosen, left_out = disks.chosen(self.definition)
        if not chosen:
            raise Refused(f"guest {name} has no disk that can be copied")
        self.require_reachable([disk.source for disk in chosen])
        for disk in chosen:
            if why := direct.against(self.definition, disk):
                raise Refused(
                    f"{why}, so it can be copied only while it runs: vmha start {name}"
                )
        return chosen, left_out

    def require_reachable(self, paths: Sequence[str]) -> None:
        """Refuse if these paths may show other data here than the guest has."""
        self._require_mounted(paths)
        context = self._context
        name = self.guest.name
        own = context.nodes.own
        may_run_here = own not in _excluded_hosts(self._first_cib, name)
        if may_run_here or self.ran_here or self.guest.storage(context).volumes:
            return
        for path in paths:
            store = firmware.store_of(path, context.deadline())
            if store and not store.is_shared:
                raise Refused(
                    f"{name} may not run on {own}, so {path} may be another disk "
                    "there: run the command on a host that may run it"
                )

    @contextmanager
    def reading_images(self, chosen: Sequence[SourceDisk]) -> Iterator[None]:
        """Raise GaveWay after the body unless all that it has read is of one moment."""
        chains = {disk.target: images.files(disk.source, disk.kind) for disk in chosen}
        with self._reading(lambda _: direct.stamp(chains)):
            yield

    @contextmanager
    def reading_folders(self, folders: Sequence[Folder]) -> Iterator[None]:
        """Do the same for a container."""
        self.require_reachable([folder.source for folder in folders])
        with self._reading(partial(_stamp_of_trees, folders)):
            yield

    @contextmanager
    def _reading(self, stamp: Callable[[Work], object]) -> Iterator[None]:
        before = self._taken(stamp)
        try:
            yield
        except Refused:  # an image that is being written may look damaged
            self._require_no_start(self._cib())
            raise
        self.confirm()
        if self._taken(stamp) != before:
            raise self._changed()

    def _taken(self, stamp: Callable[[Work], object]) -> object:
        """Take a stamp in a thread: the storage may hang."""
        stamps = []
        watch = Watch(f"{self.guest.name}: looking for changes", self._context.progress)
        Work(lambda work: stamps.append(stamp(work))).wait(watch)
        return stamps[0]

    def _require_no_start(self, cib: Configuration, own_mark: str = "") -> None:
        name = self.guest.name
        is_same = Guest.of(cib, name) == self.guest
        if not is_same or history(cib, name) != history(self._first_cib, name):
            raise self._changed()
        require_at_rest(cib, name, own_mark or self._own_mark)

    def _ask_hosts(self, cib: Configuration) -> None:
        """Pacemaker does not see a stopped guest that virsh has started."""
        name = self.guest.name
        deadline = self._context.deadline(ANSWERS_S)
        if not self._context.state(deadline).has_quorum:
            raise Refused(f"the cluster has no quorum, so {name} may run elsewhere")
        script = virsh.active(self.guest.uri)
        questions = {
            host: partial(self._context.nodes.run, host, script, deadline)
            for host in connections.online(cib)
        }
        domain = declared_uuid(self.definition) or declared_name(self.definition)
        banned = _excluded_hosts(cib, name)
        for host, answer in together(questions, deadline).items():
            if isinstance(answer, AgentError):
                if host in banned:  # it need not have this kind of hypervisor
                    continue
                raise Refused(f"it is unknown whether {name} runs on {host}: {answer}")
            if virsh.lists(answer, domain):
                raise GaveWay(
                    f"{name} runs on {host}, although Pacemaker had it as stopped: "
                    "shut it down, and try again"
                )

    def _require_mounted(self, paths: Iterable[str]) -> None:
        """A file system that has stopped with the guest leaves its bare mount point."""
        cib = self._first_cib
        real_paths = [os.path.realpath(path) for path in paths if path]
        for resource in cib.of_agents(("Filesystem",)):
            directory = (cib.parameters(resource) or {}).get("directory") or ROOT
            directory = os.path.realpath(directory)
            is_needed = any(trees.is_within(path, directory) for path in real_paths)
            if is_needed and "." not in trees.mounts_in(directory):
                raise Refused(
                    f"{directory} is not mounted on {self._context.nodes.own}: "
                    f"{self.guest.name} needs the resource {resource} there"
                )

    def _changed(self) -> GaveWay:
        return GaveWay(f"{self.guest.name} was started or changed meanwhile: try again")

    def _cib(self) -> Configuration:
        return Configuration(self._context.cluster.read(self._context.deadline()))


def _stamp_of_trees(folders: Sequence[Folder], work: Work) -> int:
    """Return what changes with each write in these folders; no link is followed."""
    total_ns = 0
    for target, source in folders:
        if target == ROOT and not any(Path(source).iterdir()):
            raise Refused(f"{source} is empty: mount the container's storage")
        mounts = {Path(source, inner) for inner in trees.mounts_in(source) - {"."}}
        waiting = [Path(source)]
        while waiting:
            work.advance()
            entry = waiting.pop()
            total_ns += entry.lstat().st_ctime_ns
            if not vfs.is_symlink(entry) and vfs.is_dir(entry):
                waiting.extend(set(entry.iterdir()) - mounts)
    return total_ns
