"""The results of a run, and the text that its owner may send back. Pure."""

from __future__ import annotations

import textwrap
from collections.abc import Callable, Sequence
from typing import NamedTuple

PASSED, FAILED, NOT_RUN = "passed", "failed", "not run"
INCOMPLETE = "incomplete"


class NotRun(Exception):
    """A step could not be tried; the text says why."""


class StepResult(NamedTuple):
    """``is_requested`` is False for a drill to which nobody has consented."""

    name: str
    result: str
    text: str
    took_s: int = 0
    details: tuple[str, ...] = ()
    is_requested: bool = True

    @property
    def line(self) -> str:
        """Return it for a table."""
        return f"{self.result:<8} {self.name:<13} {self.text}"

    def masked(self, mask: Callable[[str], str]) -> StepResult:
        """Return it without secrets."""
        details = tuple(map(mask, self.details))
        return self._replace(text=mask(self.text), details=details)


def verdict(steps: Sequence[StepResult]) -> str:
    """Return PASSED only if each step was run, and has passed."""
    results = {step.result for step in steps}
    if FAILED in results:
        return FAILED
    return PASSED if results == {PASSED} else INCOMPLETE


def summary(steps: Sequence[StepResult]) -> str:
    """Return the verdict with its numbers."""
    results = [step.result for step in steps]
    counts = [f"{results.count(word)} {word}" for word in (PASSED, FAILED, NOT_RUN)]
    return f"Verdict: {verdict(steps)} ({', '.join(counts)})."


def text(title: str, steps: Sequence[StepResult]) -> str:
    """Return the report: the verdict, one line for each step, then the details."""
    lines = [title, summary(steps), "", *(step.line for step in steps)]
    for step in steps:
        if step.details:
            lines += ["", f"{step.name}: {step.result}, {step.took_s} s"]
            lines += [textwrap.indent(detail, "    ") for detail in step.details]
    return "\n".join(lines) + "\n"
