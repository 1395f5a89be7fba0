"""An event as a line of JSON, for ``--json-lines`` and for tasks."""

from __future__ import annotations

import json
import time

from vmha.heartbeat.operation.events import Event

VERSION = 1
REFUSED = "refused"
EXIT_CODES = {
    "ok": 0,
    "problems": 1,
    REFUSED: 1,
    "error": 2,
    "defect": 3,
    "interrupted": 130,
    "terminated": 143,
}


def line_of(command: str, event: Event) -> str:
    """Return an event of a subcommand as it is written."""
    fields = {
        "version": VERSION,
        "command": command,
        "at_s": event.at_s or round(time.time(), 3),
        "event": event.kind,
        "code": event.code,
        "text": event.text,
        "facts": dict(event.facts),
    }
    return json.dumps(fields) + "\n"


def result_code(exit_code: int) -> str:
    """Return the result that an exit code stands for."""
    names = (name for name, number in EXIT_CODES.items() if number == exit_code)
    return next(names, "error")
