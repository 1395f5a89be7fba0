"""Records who runs a command line, once it begins to change something.

Used by ``main`` and ``terminal``. The history gets the subcommand and the names of its
guests or nodes. The whole line may hold a secret, so only its task has it, for root.
A full disk does not stop the command.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.command.event_line import line_of, result_code
from vmha.heartbeat.operation import events

TYPE_CHECKING = False
if TYPE_CHECKING:
    from argparse import Namespace
    from collections.abc import Sequence

    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.tasks import ForegroundTask

_NAMES = ("guest", "guests", "name", "names", "node", "nodes")
_WITHOUT_RUNNER = (
    "backup create",
    "backup send",
    "backup fetch",
    "backup drill",
    "site send",
)


def names_in(arguments: Namespace) -> list[str]:
    """Return the guests, nodes and snapshots that a command line names."""
    names = []
    for key in _NAMES:
        value = getattr(arguments, key, None)
        values = value if isinstance(value, list) else [value]
        names += [name for name in values if name and isinstance(name, str)]
    return list(dict.fromkeys(names))


class Recording:
    """One run. If it ``is_detached``, it has its task already."""

    def __init__(self, words: Sequence[str], is_detached: bool = False) -> None:
        self._words = words
        self._is_detached = is_detached
        self._has_begun = False
        self._task: ForegroundTask | None = None
        self._plan: events.Event | None = None

    def attach(self, context: Context, arguments: Namespace) -> None:
        """Begin when this context does."""
        context.begin = lambda: self._begin(context, arguments)
        is_dry_run = getattr(arguments, "dry_run", False)
        if self._name(arguments) in _WITHOUT_RUNNER and not is_dry_run:
            context.begin()

    def _name(self, arguments: Namespace) -> str:
        action = getattr(arguments, "action", None)
        return f"{self._words[0]} {action}" if action else self._words[0]

    def _begin(self, context: Context, arguments: Namespace) -> None:
        """Write the records; a command of several operations has them once."""
        from vmha.heartbeat.records.event import OPERATION

        if self._has_begun or context.is_saved or not context.is_root:
            return
        self._has_begun = True
        name = self._name(arguments)
        names = " ".join(context.names)
        context.record(OPERATION, "", text=f"{name}:{names}", result=context.user)
        if self._is_detached:
            return
        try:
            self._task = context.foreground_task(self._words)
        except (AgentError, OSError) as error:
            context.notice(f"warning: vmha tasks will not list this command: {error}")
        if self._plan:
            self.add(self._plan)

    def add(self, event: events.Event) -> None:
        """Keep an event for those who follow the task."""
        if self._task:
            self._task.write(line_of(self._words[0], event))
        elif event.kind == events.PLAN:  # the task begins after the consent
            self._plan = event

    def end(self, exit_code: int, text: str) -> None:
        """Keep how it has ended; its JSON answer went to its own output only."""
        if self._task:
            from vmha.heartbeat.operation.tasks import TaskEnd

            code = result_code(exit_code)
            facts = {"exit_code": exit_code, "answer": None}
            self.add(events.Event(events.RESULT, code, text, facts))
            self._task.end(TaskEnd(code, exit_code, text))
