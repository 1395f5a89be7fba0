"""One case for each operation, on a fake context: tests/heartbeat/commands.

Each module here has ``CASES``: by the name of the operation's class, a function of
``tmp_path`` and ``monkeypatch`` that returns a fresh ``Case``.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import NamedTuple

from lab.clusters.context import FakeContext


class Case(NamedTuple):
    """A command line that succeeds on ``context``, whose fakes note their effects.

    ``recovery`` are the command lines that the manual gives for after a kill; the
    command itself follows if the work is still not done. ``beside`` is the reason why
    the operation takes no claim, if so. ``dry_result`` is how its dry run ends.
    """

    context: FakeContext
    words: Sequence[str]
    is_done: Callable[[], bool]
    recovery: Sequence[Sequence[str]] = ()
    beside: str = ""
    dry_result: str = "ok"
