"""Tasks: detach an operation here; list, follow and cancel those of any node.

Only the list needs Pacemaker, for the names of the nodes.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol import vfs
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.operation import tasks
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.events import RESULT, Event
from vmha.heartbeat.operation.tasks import Task, TaskEvent, TaskReport

POLL_S = 1.0


class TaskList(NamedTuple):
    """``unknown`` has the nodes whose tasks may be missing, each with the reason."""

    tasks: list[Task]
    unknown: dict[str, str]


def detach(context: Context, program: Sequence[str], command: Sequence[str]) -> Task:
    """Start a command line as a task of this node."""
    if context.is_saved:  # the task would not inherit it
        raise Refused("--detach works on the running cluster, not on a saved CIB")
    try:
        return tasks.start(_nodes(context), program, command, context.user)
    except OSError as error:
        raise Refused(f"the task cannot be stored: {error}") from error


def listed(context: Context) -> TaskList:
    """Return the tasks of all nodes, the oldest first."""
    nodes = _nodes(context)
    every = TaskList([], {})
    names = {nodes.own}
    try:
        cib = Configuration(context.cluster.read(context.deadline()))
        names.update(connections.hosts(cib))
    except AgentError as error:
        every.unknown["other nodes"] = str(error)
    questions = {name: partial(_ask, context, nodes, name) for name in sorted(names)}
    for name, report in together(questions, context.deadline()).items():
        if isinstance(report, AgentError):
            every.unknown[name] = str(report)
            continue
        every.tasks.extend(report.tasks)
        if report.unreadable:
            every.unknown[name] = "; ".join(report.unreadable)
    every.tasks.sort(key=lambda task: task.started_s)
    return every


def follow(context: Context, ident: str) -> tuple[Task, TaskEvent]:
    """Report a task's events from the first on; return it with its result."""
    nodes = _nodes(context)
    offset = 0
    result = None
    while True:
        report = _ask_owner(context, nodes, ident, offset)
        task = report.tasks[0]
        offset = report.offset
        for line in report.events:
            if line.event == RESULT:
                result = line
            else:
                context.report(Event(*line[:4], at_s=line.at_s))
        if not task.is_active:
            break
        context.deadline().sleep(POLL_S)
    if result is None or task.exit_code is None:
        raise Unreachable(
            f"the task {ident} is lost: its process or its node died before it had a "
            "result, so look at vmha status"
        )
    return task, result


def cancel(context: Context, ident: str) -> Task:
    """Ask a task to end as after Ctrl-C; it may take its time to clean up."""
    return _ask_owner(context, _nodes(context), ident, cancels=True).tasks[0]


def of_node(
    context: Context, ident: str = "", offset: int = 0, cancels: bool = False
) -> TaskReport:
    """Answer for this node: all its tasks, or one."""
    _require_root(context)
    try:
        if cancels:
            return tasks.cancel(ident)
        return tasks.read(ident, offset) if ident else tasks.listed()
    except OSError as error:
        raise Refused(f"the tasks cannot be read: {error}") from error


def _ask_owner(
    context: Context, nodes: Nodes, ident: str, offset: int = 0, cancels: bool = False
) -> TaskReport:
    node, _ = tasks.split(ident)
    if node == nodes.own or vfs.exists(tasks.path_of(ident)):
        return of_node(context, ident, offset, cancels)
    how = "--cancel" if cancels else f"--offset={offset}"
    try:
        return _ask(context, nodes, node, ident, how)
    except AgentError as error:
        raise Unreachable(f"{node}: {error}") from error


def _ask(context: Context, nodes: Nodes, node: str, *words: str) -> TaskReport:
    if node == nodes.own:
        return of_node(context)
    answer = nodes.call(node, ["node-tasks", *words], context.deadline())
    return tasks.REPORT.read(answer.stdout, "its answer")


def _nodes(context: Context) -> Nodes:
    _require_root(context)
    try:
        return context.nodes
    except AgentError:  # Pacemaker is stopped, or vmha setup has not installed it yet
        return Nodes(os.uname().nodename, context.environ)


def _require_root(context: Context) -> None:
    if not context.is_root:
        raise Refused("only root can start and see tasks")
