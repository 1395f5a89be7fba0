"""Pacemaker's scheduler, asked about a CIB: ``crm_simulate --run``.

``--run`` decides without playing the transition through: half a second for 8 nodes and
200 guests, where ``--simulate`` takes seven. What is known about it (Pacemaker 2.1.5
and 3.0.0):

- With ``--node-fail``, 3.0.0 leaves the actions out of its XML. A lost node is written
  into the CIB instead (``changes.lose``), which also saves reading it twice.
- It writes the CIB to a file of its own before it reads it again: ``shadow.PID`` in
  CIB_shadow_dir, which stays when it is killed. A CIB holds passwords, so input, that
  file and the answer are memory that ends with the processes (``memfd_create(2)``).
- It may be older than the CIB: see ``cluster.dialect``.
- glibc walks all small free blocks each time it copies the CIB; without a list of them
  it is faster (ALLOCATION).
"""

from __future__ import annotations

import os
import resource
import select
import subprocess
from collections import deque
from sys import intern
from typing import NamedTuple

from lxml import etree

from vmha.agents.protocol import linux
from vmha.agents.protocol.errors import NotInstalled, Refused, Unreachable
from vmha.agents.protocol.process import PATH, Result
from vmha.heartbeat.cluster import answers
from vmha.heartbeat.cluster.dialect import in_memory, require_known_schema, written
from vmha.heartbeat.cluster.observed import HALVES, PRIMARY, UNDER_WAY
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Mapping
    from typing import BinaryIO

    from vmha.agents.protocol.deadline import Deadline

    Progress = Callable[[int], None]
    Places = Mapping[str, tuple[str, ...]]

COMMAND = (
    *("crm_simulate", "--run", "--output-as=xml"),
    *("--show-scores", "--show-utilization"),
    *("--xml-pipe", "--save-output=/dev/fd/0"),
)
ENVIRONMENT = {
    "PATH": PATH,
    "LC_ALL": "C",
    "GLIBC_TUNABLES": "glibc.malloc.mxfast=0",
}
STARTED = ("Started", "Promoted", "Unpromoted", "Master", "Slave")
MEMINFO = "/proc/meminfo"
BYTES_PER_BYTE = 45
"""Memory of a crm_simulate for each byte of its CIB: 1.5 GB for 45 MB with 2.1.5, and
its input, its answer and a margin."""
ONLINE, STANDBY, MAINTENANCE = "online", "standby", "maintenance"
LOST = ("unclean", "offline")


class Action(NamedTuple):
    """What Pacemaker does with a resource: start, stop, move, migrate, restart …

    ``source`` and ``target`` are nodes, "" where there is none. What ``is_blocked`` is
    wanted and cannot be done.
    """

    kind: str
    resource: str
    source: str
    target: str
    reason: str
    is_blocked: bool = False


class Decision(NamedTuple):
    """What Pacemaker does with a CIB.

    ``before`` and ``after`` name the nodes on which each resource runs; one that runs
    nowhere is in neither. ``nodes`` has a word for each host: online, standby,
    maintenance, offline, joining, or unclean for one that is to be fenced. ``scores``
    are those of each resource on each node, ``free`` is what is left on each node.
    Pacemaker leaves those alone that are ``unmanaged``, be it for their node's sake.
    ``halves`` has each lockstep guest with each node of its halves afterwards.
    """

    before: Places
    after: Places
    actions: tuple[Action, ...]
    nodes: Mapping[str, str]
    scores: Mapping[str, Mapping[str, str]]
    free: Mapping[str, Mapping[str, int]]
    unmanaged: frozenset[str] = frozenset()
    halves: frozenset[tuple[str, str]] = frozenset()

    def where(self, name: str) -> str | None:
        """Return the node on which a resource runs afterwards."""
        return self.after.get(name, (None,))[0]


def decide(cib: etree._Element, deadline: Deadline) -> Decision:
    """Return what Pacemaker does with this CIB; raises as decide_all does."""
    return decide_all([written(cib)], deadline)[0]


def decide_all(
    cibs: Iterable[bytes], deadline: Deadline, progress: Progress | None = None
) -> list[Decision]:
    """Return a decision for each CIB, from several processes at once.

    ``progress`` is called with the number of those that are done. Raises NotInstalled,
    Refused for a CIB that crm_simulate does not accept, Unreachable at the deadline. No
    process is left behind, also at Ctrl-C.
    """
    found: list[Decision] = []
    running: deque[_Run] = deque()

    def finish() -> None:
        found.append(running[0].decision(deadline))
        running.popleft().end()
        if progress:
            progress(len(found))

    try:
        most = 0
        for cib in cibs:
            most = most or _most_at_once(cib)  # before any of them has taken memory
            if len(running) >= most:
                finish()
            running.append(_Run(cib))
        while running:
            finish()
    finally:
        for one in running:
            one.end()
    return found


def _most_at_once(cib: bytes) -> int:
    """Return one process for each processor, within half of the available memory.

    The other half stays for the guests of this node. One process is always allowed.
    """
    try:
        with open(MEMINFO, encoding="ascii") as file:
            words = file.read().split()
        available_bytes = 1024 * int(words[words.index("MemAvailable:") + 1])
    except (OSError, ValueError):
        return 1
    fitting = available_bytes // 2 // (BYTES_PER_BYTE * len(cib))
    return max(1, min(fitting, len(os.sched_getaffinity(0))))


class _Run:
    """One crm_simulate under way; all that it reads and writes is in memory."""

    def __init__(self, cib: bytes) -> None:
        self._text = cib
        self._cib = in_memory(cib)
        self._answer = in_memory()
        self._errors = in_memory()
        # A core dump would hold the CIB.
        _, most = resource.getrlimit(resource.RLIMIT_CORE)
        resource.setrlimit(resource.RLIMIT_CORE, (0, most))
        try:
            self._child = subprocess.Popen(
                COMMAND,
                stdin=self._cib,
                stdout=self._answer,
                stderr=self._errors,
                env=ENVIRONMENT,
                cwd="/",
            )
        except OSError as error:
            self._close()
            raise NotInstalled(
                "crm_simulate is not installed here, and vmha needs it for every "
                "forecast: install pacemaker-cli-utils (Debian, Ubuntu) or "
                "pacemaker-cli (RHEL, Fedora)"
            ) from error

    def decision(self, deadline: Deadline) -> Decision:
        """Wait for the answer and read it."""
        ended = linux.pidfd_open(self._child.pid)
        try:
            is_done, _, _ = select.select([ended], [], [], deadline.remaining_s())
        finally:
            os.close(ended)
        if not is_done:
            raise Unreachable(
                f"crm_simulate has not finished within {duration(deadline.timeout_s)}: "
                "the cluster is large, or this machine is busy"
            )
        code = self._child.wait()
        answer = _text(self._answer)
        if code != 0:
            require_known_schema(answers.document(self._text))
            why = answers.reason(Result(code, answer, _text(self._errors)))
            raise Refused(f"crm_simulate does not accept the configuration: {why}")
        return read(answer)

    def end(self) -> None:
        """Forget it; end it if it is still under way."""
        if self._child.poll() is None:
            self._child.kill()
            self._child.wait()
        self._close()

    def _close(self) -> None:
        for file in (self._cib, self._answer, self._errors):
            file.close()


def _text(file: BinaryIO) -> str:
    file.seek(0)
    return file.read().decode(errors="replace")


def read(text: str) -> Decision:
    """Read the XML of ``crm_simulate --run``; raises Refused for what is none."""
    try:
        root = answers.document(text.encode())
    except etree.XMLSyntaxError as error:
        raise Refused(f"the answer of crm_simulate is not XML: {error}") from error
    nodes = {
        str(node.get("name")): _word(node)
        for node in root.iterfind("cluster_status/nodes/node")
        if node.get("type") != "ping" and not node.get("id_as_resource")
    }
    before: dict[str, tuple[str, ...]] = {}
    unmanaged = set()
    for one in root.iterfind("cluster_status/resources//resource"):
        name = _plain(one.get("id"))
        if one.get("managed") == "false":
            unmanaged.add(name)
        places = [str(node.get("name")) for node in one.iterfind("node")]
        # The scheduler takes what is under way for started, and lists no action.
        if places and one.get("role") in (*STARTED, *UNDER_WAY):
            before[name] = (*before.get(name, ()), *places)
    actions = tuple(map(_action, root.iterfind("actions/rsc_action")))
    scores: dict[str, dict[str, str]] = {}
    for weight in root.iterfind(".//node_weight"):
        own = scores.setdefault(_plain(weight.get("id")), {})
        # Every decision has nodes x guests of these strings, and few that differ.
        own[intern(str(weight.get("node")))] = intern(str(weight.get("score")))
    free = {
        str(one.get("node")): {
            str(size.tag): int(size.text or 0) for size in one if size.text
        }
        for one in root.iterfind(".//capacity[@comment='Remaining']")
    }
    after = _after(before, actions, nodes)
    paired = {_plain(h.get("id")) for h in root.iterfind(f"cluster_status/{HALVES}")}
    halves = frozenset((name, at) for name in paired for at in after.get(name, ()))
    _keep_primaries(root, actions, before, after)
    return Decision(
        before, after, actions, nodes, scores, free, frozenset(unmanaged), halves
    )


def _keep_primaries(
    root: etree._Element,
    actions: tuple[Action, ...],
    before: dict[str, tuple[str, ...]],
    after: dict[str, tuple[str, ...]],
) -> None:
    """Leave each lockstep guest only the node on which it is promoted.

    An instance gets its promotion score by its start, so its promotion comes later.
    """
    primaries: dict[str, list[str]] = {}
    for half in root.iterfind(f"cluster_status/{HALVES}"):
        own = primaries.setdefault(_plain(half.get("id")), [])
        if half.get("role") in PRIMARY:
            own += [str(node.get("name")) for node in half.iterfind("node")]
    for guest, own in primaries.items():
        to = {
            a.kind: a.target
            for a in actions
            if a.resource == guest and not a.is_blocked
        }
        kept = () if "demote" in to else own
        ranked = to.get("promote"), *kept, *map(to.get, ("start", "move", "recover"))
        halves = after.pop(guest, ())
        before.pop(guest, None)
        if own:
            before[guest] = tuple(own)
        if primary := next((node for node in ranked if node in halves), None):
            after[guest] = (primary,)


def _after(
    before: Places, actions: Iterable[Action], nodes: Mapping[str, str]
) -> dict[str, tuple[str, ...]]:
    """Return where everything runs when the actions are done.

    What was on a node that is lost runs there no more. An action that is blocked is not
    done: what was to start stays down, what was to stop stays where it is.
    """
    lost = {name for name, word in nodes.items() if word in LOST}
    after = {name: [n for n in at if n not in lost] for name, at in before.items()}
    for action in actions:
        if action.is_blocked:
            continue
        places = after.setdefault(action.resource, [])
        if action.source in places:
            places.remove(action.source)
        if action.target:
            places.append(action.target)
    return {name: tuple(places) for name, places in after.items() if places}


def _action(one: etree._Element) -> Action:
    """Read an action; one with a source alone happens on that node."""
    kind = str(one.get("action"))
    source, target = str(one.get("source") or ""), str(one.get("dest") or "")
    node = str(one.get("node") or "")
    if kind.startswith("stop"):
        source = source or node
    else:
        target = target or node or source
    return Action(
        kind,
        _plain(one.get("resource")),
        source,
        target,
        str(one.get("reason") or ""),
        one.get("blocked") == "true",
    )


def _plain(name: str | None) -> str:
    """Return a resource's id without the number of a clone's instance."""
    return str(name).partition(":")[0]


def _word(node: etree._Element) -> str:
    """Return a node's state in one word, the gravest first."""
    states = (
        ("unclean", node.get("unclean") == "true"),
        ("joining", node.get("pending") == "true"),
        ("offline", node.get("online") != "true"),
        (MAINTENANCE, node.get("maintenance") == "true"),
        (STANDBY, "true" in (node.get("standby"), node.get("standby_onfail"))),
    )
    return next((word for word, holds in states if holds), ONLINE)
