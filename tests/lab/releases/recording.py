"""A recording of what a release offered, and which parts are missing today.

tests/data/offered/README.md describes the notation.
"""

from __future__ import annotations

import re
import textwrap
from pathlib import Path

from lab.checkout.ocf_root import CHECKOUT

Recording = dict[str, set[str]]
"""The facts of each subject, such as an agent or a command line."""

DATA = CHECKOUT / "tests/data/offered"
RELEASES = ("88e13462", "2b4736ed", "0566b87a", "unreleased")


def write(path: Path, recording: Recording) -> None:
    """Write each subject on a line, and its facts indented below it."""
    wrapper = textwrap.TextWrapper(
        120, "  ", "  ", break_long_words=False, break_on_hyphens=False
    )
    blocks = (
        f"{subject}\n{wrapper.fill(' '.join(sorted(_words(facts))))}\n"
        for subject, facts in recording.items()
    )
    path.write_text("".join(blocks))


def read(path: Path) -> Recording:
    """Read what ``write`` wrote; lines that begin with # are comments."""
    blocks = re.findall(r"(?m)^([^#\s].*)\n((?:  .*\n)+)", path.read_text())
    return {subject: set(facts.split()) for subject, facts in blocks}


def _words(facts: set[str]) -> set[str]:
    return {fact.replace(" ", "_") for fact in facts}


def missing(recorded: Recording, today: Recording) -> Recording:
    """Return the facts that were recorded, and do not hold today."""
    rest = {
        subject: facts - _words(today.get(subject, set()))
        for subject, facts in recorded.items()
    }
    return {subject: facts for subject, facts in rest.items() if facts}


def promised(release: str, part: str) -> Recording:
    """Return a release's recording, without the results that were corrected since."""
    recorded = read(DATA / f"{release}.{part}.txt")
    assert recorded, f"the recording of {release} is empty"
    changed = {
        subject.removeprefix(f"{release} "): facts
        for subject, facts in read(DATA / "changed.txt").items()
    }
    return missing(recorded, changed)
