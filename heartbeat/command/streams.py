"""Where a subcommand writes: its answer, what it says beside it, and how far it is.

Made once by ``main`` and handed to every subcommand, so that tests read what was
written. The answer alone goes to ``out``: it may be piped into another program. Names
and sentences come from other nodes, from libvirt and from the CIB: nothing in them may
drive the terminal.
"""

from __future__ import annotations

import errno
import io
import json
import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import NamedTuple, TextIO

from vmha.agents.protocol.text import printable
from vmha.heartbeat.operation import events

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.recording import Recording
    from vmha.heartbeat.operation.context import Context

NARROWEST = 40
PIPED_WIDTH = 100


def harmless(text: str) -> str:
    """Return a text, line by line, without what a terminal would act on."""
    return "\n".join(printable(line) for line in text.split("\n"))


class Transcript(NamedTuple):
    """What the printer of a plan or a result has written, for events and tasks."""

    lines: list[str]
    details: list[str]

    @property
    def text(self) -> str:
        """Return the lines as one text."""
        return "\n".join(self.lines).strip("\n")


class Streams:
    """Standard output, standard error and the environment, as one argument.

    ``make_context`` replaces ``Context``, for a run on another than the real cluster.
    ``results`` are the sentences that say what an operation has achieved.
    """

    has_events = False
    is_json = False
    is_verbose = False
    recording: Recording | None = None

    def __init__(
        self,
        out: TextIO,
        err: TextIO,
        environ: Mapping[str, str],
        make_context: Callable[..., Context] | None = None,
    ) -> None:
        self.make_context = make_context
        self.out = out
        self.err = err
        self.environ = environ
        self.results: list[str] = []
        self._transcript: Transcript | None = None
        self._is_progress_shown = False

    @property
    def width(self) -> int:
        """Return how many columns a table may take."""
        if not self.out.isatty():
            return PIPED_WIDTH
        return max(NARROWEST, shutil.get_terminal_size().columns)

    @property
    def has_colour(self) -> bool:
        """Return whether colours may be used (NO_COLOR, see no-color.org)."""
        return self.out.isatty() and not self.environ.get("NO_COLOR")

    def event(self, event: events.Event) -> None:
        """Show progress; a subcommand prints its own plan, refusals and result."""
        if event.kind == events.PROGRESS:
            shown = {events.WORKING: self.progress, events.NOTICE: self.say}
            try:
                shown.get(event.code, self.line)(event.text)
            except BrokenPipeError:  # head(1) must not end an operation half-way
                self.out = io.StringIO()
            except OSError as error:
                if error.errno != errno.EIO:  # nor must a terminal that has closed
                    raise

    def line(self, text: str = "", wrapped: str = "") -> None:
        """Write one line of the answer; ``wrapped`` is its form for this terminal."""
        self.transcribe(text)
        self._print(wrapped or text, self.out)

    def detail(self, text: str = "") -> None:
        """Write a line of a plan in Pacemaker's or libvirt's terms, for --verbose."""
        if self._transcript is not None:
            self._transcript.details.append(harmless(text))
        if self.is_verbose:
            self._print(text, self.out)

    def transcribe(self, text: str) -> None:
        """Add a line to the present plan or result, without printing it."""
        if self._transcript is not None:
            self._transcript.lines.append(harmless(text))

    @contextmanager
    def transcribed(self) -> Iterator[Transcript]:
        """Keep the text for people that is written; with --json it is only kept."""
        out, outer = self.out, self._transcript
        self._transcript = Transcript([], [])
        if self.is_json:
            self.out = io.StringIO()  # also for rich, which writes to it directly
        try:
            yield self._transcript
        finally:
            self._transcript = outer
            if self.is_json:
                self.out = out

    @contextmanager
    def result(self) -> Iterator[Transcript]:
        """Take what is written as the result, for a person, an event and the task."""
        with self.transcribed() as transcript:
            yield transcript
        if transcript.text:
            self.results.append(transcript.text)

    def _print(self, text: str, file: TextIO) -> None:
        if self._transcript is None or not self.is_json:
            self.end_progress()
            print(harmless(text), file=file, flush=True)

    def json(self, answer: object) -> None:
        """Write an answer for programs."""
        self.end_progress()
        for line in json.dumps(answer, indent=2, ensure_ascii=False).split("\n"):
            # As \uXXXX a program reads what a terminal must not.
            shown = (c if c.isprintable() else json.dumps(c)[1:-1] for c in line)
            print(line if line.isprintable() else "".join(shown), file=self.out)

    def say(self, sentence: str) -> None:
        """Write one line beside the answer: a warning, a reason."""
        self.transcribe(sentence)
        self._print(sentence, self.err)

    def progress(self, sentence: str) -> None:
        """Show how far a long work is, to a person only; the next one replaces it."""
        if self.err.isatty():
            self.err.write(f"\r\x1b[K{harmless(sentence)}")
            self.err.flush()
            self._is_progress_shown = True

    def end_progress(self) -> None:
        """Take the progress line away before something else is written."""
        if self._is_progress_shown:
            self.err.write("\r\x1b[K")
            self.err.flush()
            self._is_progress_shown = False
