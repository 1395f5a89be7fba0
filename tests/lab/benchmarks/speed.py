"""``tests/bench speed``: the tests of the tiers that assert a time, one at a time.

They are those with the mark ``bench`` or the fixture ``is_bench`` (tests/conftest.py).
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from io import BytesIO

from lab.checkout.source import ROOT
from lab.processes import RUN_MARK
from lab.tiers import child, leftovers, machine
from lab.tiers.declared import EVERYWHERE, ONE_TEST_S, TIERS, Tier
from lab.tiers.parts import LONG_TEST_S

NOTHING_CHOSEN = 5  # pytest's exit code


def run(names: Sequence[str], only: str | None, is_long: bool) -> int:
    """Run the tests of these tiers, or of all; 0 if some ran and each kept its time."""
    known = {tier.name: tier for tier in TIERS if _has_times(tier)}
    if not set(names) <= set(known):
        print(f"tests/bench: these tiers have tests of speed: {', '.join(known)}")
        return 2
    options = [*(["-k", only] if only else []), *(["--long"] if is_long else [])]
    leftovers.interrupt_once()
    try:
        codes = _exit_codes([known[name] for name in names or known], options)
    except machine.SetUpError as error:
        print(f"tests/bench: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    return int(set(codes) - {NOTHING_CHOSEN} != {0})


def _has_times(tier: Tier) -> bool:
    texts = (path.read_text("utf-8") for path in (ROOT / tier.folder).rglob("*.py"))
    return any("mark.bench" in text or "is_bench" in text for text in texts)


def _exit_codes(tiers: Sequence[Tier], options: Sequence[str]) -> list[int]:
    console = child.Console(BytesIO())
    needed = [*EVERYWHERE, *(name for tier in tiers for name in tier.packages)]
    machine.install(needed, console, True)
    tools = machine.tools(console, True)
    mark = leftovers.new_mark()
    environment = {**machine.environment(), **machine.caches(tools), RUN_MARK: mark}
    limit_s = LONG_TEST_S if "--long" in options else ONE_TEST_S
    pytest = [
        *(str(tools / "bin/python"), "-m", "pytest", "--bench", "-q", *options),
        *("-p", "no:cacheprovider", "--timeout", str(limit_s)),
    ]
    with leftovers.removed(mark, console):
        return [
            child.run(
                [*pytest, tier.folder], console, ROOT, environment, None
            ).exit_code
            for tier in tiers
        ]
