"""What ``ocf:vmha:NodeHealth`` has published about a node, for people. Pure."""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.health.node import published
from vmha.agents.health.node.findings import GOOD
from vmha.agents.health.node.verdict import WAITS
from vmha.agents.protocol.formats import BadRecord

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping


class Verdict(NamedTuple):
    """The verdict of a node ("" if it is not known), its reasons, what is not watched.

    A good node has no reasons; otherwise the gravest comes first. ``stays`` is why the
    guests stay although they should leave, "" if they should not.
    """

    word: str = ""
    reasons: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    stays: str = ""


def of(attributes: Mapping[str, str]) -> Verdict:
    """Return the verdict from a node's attributes."""
    health = published.read(attributes.get(published.REASONS, ""))
    if health is None:
        return Verdict()
    findings = health.findings if health.verdict != GOOD else ()
    reasons = tuple(str(one.text) for one in findings if one.verdict != GOOD)
    stays = WAITS.get(str(health.waits), "")
    return Verdict(health.verdict, reasons, tuple(map(str, health.unknown)), stays)


def unreadable(attributes: Mapping[str, str]) -> str:
    """Return why the health that a node has published cannot be read, else ""."""
    try:
        if text := attributes.get(published.REASONS):
            published.parsed(text)
    except BadRecord as error:
        return str(error)
    return ""
