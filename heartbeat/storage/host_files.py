"""This host's copy of a guest's definition and seed: the steps of ``vmha node-files``.

``guest_files`` sends them to all hosts. The invariant: a host records a revision only
after it has that revision's files, and takes files only for the revision that the CIB
names. The files may have secrets, so they are never in the CIB or on a command line.
"""

from __future__ import annotations

import base64
import os
import random
import shutil
import zlib
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import NamedTuple

from vmha.agents import copied
from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.domainxml import devices, document
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import TextFile, name_for, write_atomically
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.render import marks
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context

LOCKS = "/run/vmha/definitions"
LOOK, PUT, STAGE, FETCH, GIVE, DELETE = (
    "look",
    "put",
    "stage",
    "fetch",
    "give",
    "delete",
)
SAVE = "save"
SEED = "-seed.iso"
STEP_S = 60.0
ONE_HOST_S = 15.0
SPREADS_S = 5.0  # until a change of the CIB has reached this host
POLL_S = 0.2
ABANDONED_S = 86400.0  # a revision is staged before the CIB names it


class PackedFile(NamedTuple):
    """A small file; ``data`` is compressed, in Base64."""

    path: str
    mode: int
    data: str

    @classmethod
    def read(cls, source: str, content: bytes | None = None) -> PackedFile:
        """Return a file of this host, or the same with another content."""
        if content is None:
            content = Path(source).read_bytes()
        data = base64.b64encode(zlib.compress(content)).decode()
        return cls(source, os.stat(source).st_mode & 0o666, data)

    def write(self) -> None:
        """Give this host the file. An equal one stays: a guest may have it open."""
        try:
            content = zlib.decompress(base64.b64decode(self.data))
        except (ValueError, zlib.error) as error:
            raise Refused(f"the copy of {self.path} is damaged") from error
        path = Path(self.path)
        if not vfs.exists(path) or path.read_bytes() != content:
            make_folder(path.parent)
            write_atomically(self.path, content, self.mode)


class Request(NamedTuple):
    """One step for the definition ``config``; ``paths`` are for LOOK and DELETE."""

    step: str
    config: str
    revision: str = ""
    files: tuple[PackedFile, ...] = ()
    paths: tuple[str, ...] = ()


class Reply(NamedTuple):
    """``paths`` are those that exist; ``is_busy`` if a command has ``command_lock``."""

    files: tuple[PackedFile, ...] = ()
    paths: tuple[str, ...] = ()
    is_busy: bool = False


REQUEST = Record("files request", Request, is_stamped=True)
REPLY = Record("files answer", Reply, is_stamped=True)


def _handle(context: Context, request: Request, deadline: Deadline) -> Reply:
    try:
        return _step(context, request, deadline)
    except OSError as error:
        path = error.filename or request.config
        raise Refused(f"{path}: {error.strerror}") from error


CALL = NodeCall(["node-files"], REQUEST, REPLY, _handle)


def _step(context: Context, request: Request, deadline: Deadline) -> Reply:
    config = request.config
    if not os.path.isabs(config):
        raise Refused(f"{config!r} is not the absolute path of a definition")
    if request.step == LOOK:
        present = tuple(filter(os.path.lexists, request.paths))
        return Reply(paths=present, is_busy=_is_busy(config))
    if request.step == GIVE:
        return Reply(_own(config, request.revision))
    if request.step == PUT:
        make_folder(Path(config).parent)
        for file in request.files:
            file.write()
    elif request.step == STAGE:
        staged = _staged(config, request.revision)
        make_folder(staged.parent)
        write_atomically(str(staged), REQUEST.text(request))
    elif request.step == FETCH:
        _fetch(context, config, request.revision, deadline)
    elif request.step == SAVE:
        _save(request, deadline)
    elif request.step == DELETE:
        make_folder(Path(config).parent)  # this step precedes each new guest
        with suppress(FileNotFoundError):
            shutil.rmtree(copied.records_of(config))
        for path in request.paths:
            Path(path).unlink(missing_ok=True)
    else:
        raise Refused(f"its vmha has no step {request.step}: upgrade that node")
    return Reply()


def packed(config: str, text: str | None = None) -> tuple[PackedFile, ...]:
    """Return this host's seed and then its definition, or ``text`` in its place."""
    content = Path(config).read_bytes() if text is None else text.encode()
    seeds = [PackedFile.read(path) for path in _seeds(config, content)]
    return (*seeds, PackedFile.read(config, content))


def _seeds(config: str, content: bytes) -> list[str]:
    definition = document.parse(TextFile(content, config).text, config)
    paths = [disk.path for disk in devices.disks(definition) if not disk.is_written]
    paths = [path for path in paths if path.endswith(SEED)]
    folder = os.path.dirname(config)
    local = (p for p in paths if copied.is_inside(p) or os.path.dirname(p) == folder)
    return [path for path in local if os.path.exists(path)]


def fetch(context: Context, config: str) -> None:
    """Bring this host's copy up to date; raises AgentError."""
    _handle(context, Request(FETCH, config), context.deadline(STEP_S))


def outdated(cib: Configuration) -> list[str]:
    """Return the guests' definitions of which this host lacks the current revision."""
    revisions = copied.revisions(cib)
    missed = {path for path in revisions if _lacks(cib, path, revisions[path])}
    return sorted(missed & in_use(cib)) if missed else []


def _lacks(cib: Configuration, config: str, revision: str) -> bool:
    """A file is not lost if a command has taken it away: a rename, move or removal."""
    if copied.received(config) != revision:
        return True
    return not os.path.exists(config) and config in _at_rest(cib)


def unpublished(cib: Configuration) -> list[str]:
    """Return the definitions that a stop has changed since their current revision."""
    revisions = copied.revisions(cib)
    saved = {path for path in revisions if copied.saved_on(path) == revisions[path]}
    return sorted(saved & _at_rest(cib)) if saved else []


def _at_rest(cib: Configuration) -> set[str]:
    """Return the definitions of the guests that no command holds."""
    guests = [g for g in cib.of_agents(GUEST_AGENTS) if not marks.is_held(cib.meta(g))]
    return {path for guest in guests for path in cib.every_value(guest, "config")}


def in_use(cib: Configuration) -> set[str]:
    """Return the definitions that resources name."""
    guests = cib.of_agents(GUEST_AGENTS)
    return {path for guest in guests for path in cib.every_value(guest, "config")}


def command_lock(config: str) -> AbstractContextManager[int]:
    """Return this host's lock for the command that makes or deletes a guest."""
    busy = f"another command is changing the disks of {Path(config).stem}"
    return locked(f"{LOCKS}/{name_for(config)}.command", busy, deadline=Deadline(0.3))


def _is_busy(config: str) -> bool:
    with suppress(Refused), command_lock(config):
        return False
    return True


def _writing(config: str, deadline: Deadline) -> AbstractContextManager[int]:
    busy = f"another process is still fetching {config}"
    return locked(f"{LOCKS}/{name_for(config)}.fetch", busy, deadline=deadline)


def _save(request: Request, deadline: Deadline) -> None:
    """Take an edit of a revision. A host that is behind gets it with the revision."""
    with _writing(request.config, deadline):
        if copied.received(request.config) == request.revision:
            for file in request.files:
                file.write()
            copied.mark_saved(request.config)


def _fetch(context: Context, config: str, expected: str, deadline: Deadline) -> None:
    def cib() -> Configuration:
        return Configuration(context.cluster.read(deadline))

    def has_arrived() -> bool:
        return copied.revisions(cib()).get(config) == expected

    if expected:
        deadline.part(SPREADS_S).until(has_arrived, POLL_S)
    with _writing(config, deadline):
        now = cib()  # under the lock, so that no older revision follows a newer one
        revision = copied.revisions(now).get(config, "")
        if not (revision and _lacks(now, config, revision)):
            return
        request = Request(GIVE, config, revision)
        files = _own(config, revision) or _of_others(context, now, request, deadline)
        for file in files:
            file.write()
        records = Path(copied.records_of(config))
        make_folder(records)
        write_atomically(str(records / copied.RECEIVED), revision, 0o644)
        _staged(config, revision).unlink(missing_ok=True)
        for staged in vfs.glob(records, "*.json"):
            if context.now_s() - staged.stat().st_mtime > ABANDONED_S:
                staged.unlink()


def _own(config: str, revision: str) -> tuple[PackedFile, ...]:
    """Return a revision's files with all later edits, or none if it is not here."""
    if copied.received(config) == revision and os.path.exists(config):
        return packed(config)
    staged = _staged(config, revision)
    with suppress(FileNotFoundError, Refused):  # another host has a whole one
        return REQUEST.read(staged.read_bytes(), staged).files
    return ()


def _of_others(
    context: Context, cib: Configuration, request: Request, deadline: Deadline
) -> tuple[PackedFile, ...]:
    others = [host for host in connections.online(cib) if host != context.nodes.own]
    random.shuffle(others)  # a host that returns asks for many guests at once
    failures = []
    for host in others:
        try:
            reply = CALL.ask(context, host, request, deadline.part(ONE_HOST_S))
        except AgentError as error:
            failures.append(f" ({host}: {error})")
            continue
        if reply.files:
            return reply.files
    raise Refused(
        f"no online host has given the current {request.config}{''.join(failures[:3])}"
        ": bring back a host that was online at the guest's last change"
    )


def _staged(config: str, revision: str) -> Path:
    return Path(copied.records_of(config), f"{name_for(revision)}.json")


def make_folder(folder: Path) -> None:
    """Make a folder in which QEMU's user reaches a seed, whatever the umask."""
    if not vfs.is_dir(folder):
        make_folder(folder.parent)
        folder.mkdir(exist_ok=True)
        folder.chmod(0o755)
        durable.sync_name(str(folder))
