"""What a caller hears while its request is carried out. Pure.

docs/reference/scripting.md describes them for programs, ``command/events.schema.json``
exactly.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

PLAN, REFUSAL, PROGRESS, RESULT = "plan", "refusal", "progress", "result"
# The codes of progress.
WORKING = "working"  # what is being done now; the next one replaces it
STAGE = "stage"  # a step has ended
NOTICE = "notice"  # a remark or a warning beside the answer


class Event(NamedTuple):
    """``text`` is for people, and ``facts`` are fit for JSON.

    ``subject`` is the typed plan or stage, for a caller in this process. ``at_s`` is
    set for an event of the past.
    """

    kind: str
    code: str
    text: str = ""
    facts: Mapping[str, object] = {}
    subject: Any = None
    at_s: float | None = None
