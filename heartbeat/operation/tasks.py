"""The tasks of this node: its operations, with or without a terminal.

A task is a record and a file of events, for root only. Its process locks the events. A
POSIX lock is not inherited and ends with the process, so a running task without it is
lost. systemd gets only the ID: it expands $ in arguments, and shows them to all users.
"""

from __future__ import annotations

import fcntl
import os
import re
import shlex
import signal
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, TextIO

from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.text.record import SAME_VERSION, Record

FOLDER = Path("/var/lib/vmha/tasks")
SYSTEMD = "/run/systemd/system"  # sd_booted(3)
STARTING, RUNNING, LOST = "starting", "running", "lost"
STARTS_S = 60.0
KEPT_S = 30 * 86400.0
MOST_KEPT = 100  # of the detached ones, and as many of the others
# KillMode: the guard that thaws a guest is a child, and must outlive a killed command.
# After: at a shutdown the task can still clean up in the cluster.
BY_SYSTEMD = (
    "systemd-run --quiet --collect --service-type=exec --unit=vmha-task-{key} "
    "--property=KillMode=process --property=After=pacemaker.service -- {command}"
)
ALONE = "env -u SSH_AUTH_SOCK setsid --fork {command} </dev/null >/dev/null 2>&1"


class Task(NamedTuple):
    """``id`` is NODE:KEY. Once it has ended, ``state`` is the code of its result.

    ``sentence`` is then the first line of that result, for lists.
    """

    id: str
    command: list[str]
    directory: str
    started_s: float
    state: str = STARTING
    pid: int = 0
    ended_s: float | None = None
    exit_code: int | None = None
    user: str = ""
    is_detached: bool = True
    sentence: str = ""

    @property
    def is_active(self) -> bool:
        """Return whether more events may come."""
        return self.state in (STARTING, RUNNING)


class TaskEnd(NamedTuple):
    """The code, exit code and text of a task's result."""

    state: str
    exit_code: int
    text: str


class TaskEvent(NamedTuple):
    """A line of --json-lines."""

    event: str
    code: str
    text: str
    facts: dict[str, object]
    at_s: float


class TaskReport(NamedTuple):
    """A node's tasks, or one of them with its events up to the byte ``offset``."""

    tasks: list[Task]
    unreadable: tuple[str, ...] = ()
    events: tuple[TaskEvent, ...] = ()
    offset: int = 0


TASK = Record("task", Task)
EVENT = Record("event of a task", TaskEvent, key="version")
REPORT = Record("tasks answer", TaskReport, remedy=SAME_VERSION)


def split(ident: str) -> tuple[str, str]:
    """Return the node and the key of a task; raises Refused."""
    match = re.fullmatch(r"(\w[\w.:-]*):([0-9a-f]{8})", ident)
    if match is None:
        raise Refused(f"{ident!r} is not the ID of a task: vmha tasks lists them")
    return match[1], match[2]


def path_of(ident: str, suffix: str = ".json") -> Path:
    """Return where a task of this node is stored."""
    return FOLDER / f"{split(ident)[1]}{suffix}"


def _new(node: str, command: Sequence[str], user: str) -> Task:
    """Return a task that has its file of events, and no record yet."""
    FOLDER.parent.mkdir(parents=True, exist_ok=True)
    FOLDER.mkdir(mode=0o700, exist_ok=True)
    _prune()
    key = os.urandom(4).hex()
    task = Task(f"{node}:{key}", list(command), os.getcwd(), time.time(), user=user)
    path_of(task.id, ".lines").touch(mode=0o600, exist_ok=False)
    return task


def _save_end(task: Task, end: TaskEnd) -> None:
    first, _, more = end.text.strip().partition("\n")
    sentence = f"{first} …" if more else first
    task = task._replace(state=end.state, exit_code=end.exit_code, sentence=sentence)
    TASK.save(path_of(task.id), task._replace(ended_s=time.time()))


class ForegroundTask:
    """This process as a task. Once it is made, no failed write raises."""

    def __init__(self, node: str, command: Sequence[str], user: str) -> None:
        task = _new(node, command, user)
        self._task = task._replace(state=RUNNING, pid=os.getpid(), is_detached=False)
        self._lines = path_of(task.id, ".lines").open("ab", buffering=0)
        fcntl.lockf(self._lines, fcntl.LOCK_EX)
        TASK.save(path_of(task.id), self._task)

    def write(self, line: str) -> None:
        """Add an event."""
        with suppress(OSError):
            self._lines.write(line.encode())

    def end(self, end: TaskEnd) -> None:
        """Record the result; if that fails, the task counts as lost."""
        with suppress(OSError), self._lines:
            _save_end(self._task, end)


def start(
    nodes: Nodes, program: Sequence[str], command: Sequence[str], user: str = ""
) -> Task:
    """Start ``PROGRAM ID``, which calls ``execute``; raises AgentError, OSError."""
    task = _new(nodes.own, command, user)
    _, key = split(task.id)
    TASK.save(path_of(task.id), task)
    script = BY_SYSTEMD if os.path.isdir(SYSTEMD) else ALONE
    script = script.format(key=key, command=shlex.join([*program, task.id]))
    deadline = Deadline(STARTS_S)
    try:
        nodes.run(nodes.own, script, deadline)
    except Refused as error:
        _remove(task)
        raise Refused(f"the task cannot be started: {error}") from error
    if not deadline.until(lambda: _load(path_of(task.id)).pid, 0.05):
        raise Refused(f"{task.id} has not started: see journalctl -u vmha-task-{key}")
    return _current(path_of(task.id))


def execute(ident: str, run: Callable[[Sequence[str], TextIO], TaskEnd]) -> int:
    """Be the task's process. ``run`` writes its events."""
    path = path_of(ident)
    _load(path)
    with path_of(ident, ".lines").open("a", encoding="utf-8") as lines:
        fcntl.lockf(lines, fcntl.LOCK_EX)
        if (task := _current(path)).state != STARTING:  # its unit was restarted
            raise Refused(f"the task {ident} is not started again")
        os.chdir(task.directory)
        task = task._replace(state=RUNNING, pid=os.getpid())
        TASK.save(path, task)
        end = run(task.command, lines)
        os.fsync(lines)
        _save_end(task, end)
    return end.exit_code


def user_of(ident: str) -> str:
    """Return who has started a task of this node."""
    return _load(path_of(ident)).user


def listed() -> TaskReport:
    """Return all tasks, the oldest first; raises OSError."""
    tasks = []
    unreadable = []
    for path in vfs.glob(FOLDER, "*.json"):
        try:
            tasks.append(_current(path))
        except (BadRecord, Refused) as error:
            if vfs.exists(path):  # else it has just been pruned
                unreadable.append(str(error))
    return TaskReport(sorted(tasks, key=lambda task: task.started_s), (*unreadable,))


def read(ident: str, offset: int) -> TaskReport:
    """Return a task with its events from a byte on; raises AgentError, OSError."""
    task = _current(path_of(ident))  # first: if it has ended, the events are complete
    with path_of(ident, ".lines").open("rb") as file:
        file.seek(offset)
        lines = [line + b"\n" for line in file.read().split(b"\n")[:-1]]
    events = tuple(EVENT.read(line, file.name) for line in lines)
    return TaskReport([task], (), events, offset + sum(map(len, lines)))


def cancel(ident: str) -> TaskReport:
    """Send a task SIGTERM, after which it cleans up; raises AgentError, OSError."""
    task = _current(path_of(ident))
    if task.state != RUNNING:
        raise Refused(f"the task {ident} is not running (state: {task.state})")
    # A second signal would interrupt the cleanup.
    with suppress(FileExistsError, ProcessLookupError):
        path_of(ident, ".cancelled").touch(mode=0o600, exist_ok=False)
        os.kill(task.pid, signal.SIGTERM)
    return TaskReport([task])


def _load(path: Path) -> Task:
    if (task := TASK.load(path)) is None:
        raise Refused(f"there is no task {path.stem}: vmha tasks lists them")
    return task


def _current(path: Path) -> Task:
    task = _load(path)
    if task.state == RUNNING and not _is_locked(path.with_suffix(".lines")):
        task = _load(path)  # it may have ended in between
        return task._replace(state=LOST) if task.is_active else task
    is_late = task.state == STARTING and abs(time.time() - task.started_s) > STARTS_S
    return task._replace(state=LOST) if is_late else task


def _is_locked(path: Path) -> bool:
    with suppress(FileNotFoundError), path.open("rb") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def _prune() -> None:
    ended = [task for task in listed().tasks if not task.is_active]
    newer: Counter[bool] = Counter()
    for task in reversed(ended):
        age_s = time.time() - (task.ended_s or task.started_s)
        if newer[task.is_detached] >= MOST_KEPT or age_s > KEPT_S:
            _remove(task)
        newer[task.is_detached] += 1


def _remove(task: Task) -> None:
    for suffix in (".json", ".lines", ".cancelled"):
        path_of(task.id, suffix).unlink(missing_ok=True)
