"""``--json-lines``: a run as events of one shape, the last of which is its result.

Used by ``main`` for every subcommand. docs/reference/scripting.md is the contract.
"""

from __future__ import annotations

import io
from typing import Any

from vmha.heartbeat.command.event_line import EXIT_CODES, REFUSED, line_of, result_code
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation import events
from vmha.heartbeat.operation.events import Event

FLAG = "--json-lines"


class EventStreams(Streams):
    """Streams on which all that a subcommand writes becomes an event."""

    has_events = True
    is_repeating = False  # there are many answers, and each is wanted at once
    result_code = ""

    def __init__(self, streams: Streams, command: str) -> None:
        self._text = io.StringIO()
        super().__init__(self._text, streams.err, streams.environ, streams.make_context)
        self._lines = streams.out
        self._command = command
        self._answer: Any = None
        self._is_refused = False
        self._is_broken = False

    def event(self, event: Event) -> None:
        """Write one event at once."""
        self._is_refused |= event.kind == events.REFUSAL
        try:
            if not self._is_broken:
                self._lines.write(line_of(self._command, event))
                self._lines.flush()
        except OSError:
            # A closed pipe or a full disk must not end a change or its repair half-way.
            self._is_broken = True
            if self.is_repeating or event.at_s:  # it only watches, or follows a task
                raise

    def json(self, answer: object) -> None:
        """Keep the answer for the result."""
        self._answer = answer
        if self.is_repeating:
            self.event(Event(events.PROGRESS, events.STAGE, facts={"answer": answer}))

    def say(self, sentence: str) -> None:
        """Write a notice, unless it is part of a plan or a result."""
        if self._transcript is None:
            self.event(Event(events.PROGRESS, events.NOTICE, sentence))
        else:
            self.transcribe(sentence)

    def progress(self, sentence: str) -> None:
        """Write what is being done now."""
        self.event(Event(events.PROGRESS, events.WORKING, sentence))

    def end(self, exit_code: int) -> int:
        """Write the result, and return the exit code that the table has for it."""
        code = result_code(exit_code)
        if self._is_refused and code in ("problems", "error"):
            code = REFUSED
        self.result_code = code
        facts = {"exit_code": EXIT_CODES[code], "answer": self._answer}
        text = self._text.getvalue() + "\n".join(self.results)
        self.event(Event(events.RESULT, code, text, facts))
        return EXIT_CODES[code]
