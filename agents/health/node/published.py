"""The node attributes: what a node publishes about its health.

``#health-vmha`` is the number that Pacemaker adds to the node's scores. ``vmha-health``
has the reasons, as JSON in one line, for the other nodes and for ``vmha status``. Each
change of an attribute starts Pacemaker's scheduler, so a changed number is no reason to
write.
"""

from __future__ import annotations

import json

from vmha.agents.health.node.findings import (
    GOOD,
    LEAVE,
    NO_NEW_GUESTS,
    VERDICTS,
    Finding,
)
from vmha.agents.protocol.formats import BadRecord, Format
from vmha.agents.protocol.text import fitting, one_line

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

    from vmha.agents.protocol.parameters import Values

SCORE, REASONS = "#health-vmha", "vmha-health"
FORMAT = Format("node health")
MOST_FINDINGS = 8
MOST_TEXT = 160  # bytes


class Health:
    """The health of a node.

    ``wants`` is leave as soon as the node waits for its turn to let its guests leave.
    ``unknown`` has an entry SOURCE: REASON for each source that cannot be asked.
    ``waits`` is why guests stay although they should leave, a key of ``verdict.WAITS``.
    """

    __slots__ = ("findings", "unknown", "verdict", "waits", "wants")

    def __init__(
        self,
        verdict: str = GOOD,
        wants: str = GOOD,
        findings: Iterable[Finding] = (),
        unknown: Iterable[str] = (),
        waits: str = "",
    ) -> None:
        self.verdict = verdict
        self.wants = wants
        self.findings = tuple(findings)
        self.unknown = tuple(unknown)
        self.waits = waits

    @property
    def is_sick(self) -> bool:
        """Return whether guests would be no better off on this node."""
        verdicts = (self.verdict, self.wants, *(one.verdict for one in self.findings))
        return LEAVE in verdicts

    @property
    def codes(self) -> set[str]:
        """Return the kinds of findings."""
        return {one.code for one in self.findings}

    def says_the_same(self, other: Health | None) -> bool:
        """Return whether only numbers in texts differ."""
        return other is not None and self._key() == other._key()

    def _key(self) -> tuple[Any, ...]:
        findings = {one.key for one in self.findings}
        sources = {one.partition(":")[0] for one in self.unknown}
        return self.verdict, self.wants, findings, sources, self.waits


def score(verdict: str, values: Values) -> int:
    """Return the number for Pacemaker: 0 or less."""
    if verdict == LEAVE:
        return -values.number("leave_score")
    return -values.number("no_new_guests_score") if verdict == NO_NEW_GUESTS else 0


def written(health: Health) -> str:
    """Return a node's health as text."""
    record = {
        "verdict": health.verdict,
        "wants": health.wants,
        "findings": [one.pairs() for one in health.findings],
        "unknown": list(health.unknown),
        "waits": health.waits,
    }
    return json.dumps(record, separators=(",", ":"))


def shortened(findings: Iterable[Finding]) -> list[Finding]:
    """Return the worst findings, one for each part, with short texts."""
    found: dict[tuple[str, str], Finding] = {}
    for one in sorted(findings, key=lambda f: -VERDICTS.index(f.verdict)):
        text = fitting(one_line(one.text), MOST_TEXT)
        short = Finding(one.code, one_line(one.subject), one.verdict, text)
        found.setdefault((one.code, one.subject), short)
    return list(found.values())[:MOST_FINDINGS]


def read(text: str) -> Health | None:
    """Return the health that a node has published, None for anything else."""
    try:
        return parsed(text)
    except BadRecord:  # vmha check names it
        return None


def parsed(text: str) -> Health:
    """Return the health that a node has published; raises BadRecord."""
    where = f"the attribute {REASONS}"
    record = FORMAT.pairs(text, where)
    try:
        fields = ("code", "subject", "verdict", "text")
        findings = [
            Finding(*(str(one[n]) for n in fields)) for one in record["findings"]
        ]
        words = (record["verdict"], record["wants"])
        waits = record.get("waits", "")
        health = Health(*words, findings, map(str, record["unknown"]), str(waits))
    except (KeyError, TypeError) as error:
        raise FORMAT.damaged(where, "a field is missing or has a wrong type") from error
    if health.verdict not in VERDICTS or health.wants not in VERDICTS:
        raise FORMAT.damaged(where, "its verdict is unknown")
    return health
