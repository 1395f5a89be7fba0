"""What nobody has got a message about yet, as each node publishes it. Pure.

Every node publishes its own events, and for each target up to which number the events
of each node have been sent. All nodes take over the highest numbers, so any of them can
continue if the sender dies. The numbers of one node are compared only with each other,
so that clocks may differ.
"""

from __future__ import annotations

import base64
import json
import zlib
from typing import Any, NamedTuple

from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.records.event import (
    FENCED,
    JOINED,
    LOCKSTEP,
    LOST,
    MIRROR,
    OK,
    REPLICA,
    Event,
)
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

MOST = 500
"""Different events of one node; beyond it successful operations are left out first."""
LARGEST_BYTES = 1024 * 1024
ALIVE_S = 120.0
SILENT_S = 420.0
"""A sender gives a sign of life so often, and counts as dead after so long. Targets
that hang delay the sign, and clocks differ."""
ENDED = 0.0
SEEN_BY_ALL = (LOST, JOINED, FENCED, MIRROR, REPLICA, LOCKSTEP)
_LASTING = ("warnings", "told", "told_number")
"""These fields are compressed too, because they may name every guest."""

Sent = dict[str, dict[str, int]]
"""The highest number that was sent, by target and node."""


class Report(NamedTuple):
    """An event, how often it happened, and the number of the last time."""

    number: int
    times: int
    event: Event


class Told(NamedTuple):
    """Something lasting that a target has heard of; ``marks`` say what exactly."""

    kind: str
    subject: str
    node: str = ""
    at_s: float = 0.0
    marks: tuple[str, ...] = ()
    is_over: bool = False


class News(NamedTuple):
    """What one node publishes; ``last`` is the highest number it has given.

    ``alive_s`` is its sender's last sign of life: ENDED after its end, None from a
    version that gives none. ``failures`` has the reason for each target that did not
    get this node's last message. ``warnings`` are those of its timers, by key. All
    nodes take over the ``told`` of each target that has the highest ``told_number``.
    """

    last: int = 0
    reports: tuple[Report, ...] = ()
    sent: Sent = {}  # noqa: RUF012 - never changed in place
    alive_s: float | None = None
    failures: dict[str, str] = {}  # noqa: RUF012
    problem: str = ""  # why the attribute cannot be read
    warnings: dict[str, str] = {}  # noqa: RUF012
    told: dict[str, tuple[Told, ...]] = {}  # noqa: RUF012
    told_number: int = 0

    def is_alive(self, now_s: float) -> bool:
        """Return whether the sender runs; what it has published outlives it."""
        return self.alive_s is None or now_s - self.alive_s < SILENT_S


def added(news: News, events: Iterable[Event], now_ms: int) -> News:
    """Return the news with further events of this node.

    Equal events become one. Numbers rise also if this node's clock is set back, and if
    it has lost what it knew.
    """
    found = {_key(one.event): one for one in news.reports}
    last = news.last
    for event in events:
        last = max(last + 1, now_ms)
        before = found.get(_key(event))
        found[_key(event)] = Report(last, before.times + 1 if before else 1, event)
    kept = sorted(found.values(), key=lambda one: (one.event.result == OK, -one.number))
    return news._replace(last=last, reports=tuple(sorted(kept[:MOST])))


def _key(event: Event) -> tuple[str, ...]:
    return event.kind, event.subject, event.node, event.result


def merged(one: Sent, other: Sent) -> Sent:
    """Return the higher number of both for each target and node."""
    found: Sent = {}
    for target in sorted({*one, *other}):
        here = one.get(target, {})
        there = other.get(target, {})
        nodes = sorted({*here, *there})
        found[target] = {n: max(here.get(n, 0), there.get(n, 0)) for n in nodes}
    return found


def learned(news: News, node: str, sent: Sent) -> News:
    """Return the news of ``node`` with what another node knows to be sent.

    After a reboot this node's numbers go on above those that the others know.
    """
    both = merged(news.sent, sent)
    last = max([news.last, *(marks.get(node, 0) for marks in both.values())])
    return news._replace(sent=both, last=last)


def with_told(news: News, target: str, told: tuple[Told, ...], now_ms: int) -> News:
    """Return the news with what a target knows now."""
    if told == news.told.get(target, ()):
        return news
    number = max(news.told_number + 1, now_ms)
    return news._replace(told={**news.told, target: told}, told_number=number)


def unsent(
    published: Mapping[str, News], node: str, target: str, sent: Sent
) -> tuple[Report, ...]:
    """Return what a message from ``node`` to a target has to report.

    Every node has seen the same nodes leave, so only the sender's own view counts.
    """
    marks = sent.get(target, {})
    found = [
        report
        for name, news in published.items()
        for report in news.reports
        if report.number > marks.get(name, 0)
        and (name == node or report.event.kind not in SEEN_BY_ALL)
    ]
    return tuple(sorted(found, key=lambda one: one.event.at_s))


def waiting(published: Mapping[str, News], target: str) -> int:
    """Return how many events of all nodes a target has not got."""
    sent: Sent = {}
    for theirs in published.values():
        sent = merged(sent, theirs.sent)
    marks = sent.get(target, {})
    reports = [(n, one) for n, theirs in published.items() for one in theirs.reports]
    return sum(one.times for n, one in reports if one.number > marks.get(n, 0))


def left(news: News, node: str, targets: Iterable[str]) -> News:
    """Return the news of ``node`` without what every target has got."""
    marks = [news.sent.get(target, {}).get(node, 0) for target in targets]
    done = min(marks, default=news.last)
    kept = tuple(report for report in news.reports if report.number > done)
    return news._replace(reports=kept)


def _unpacked(raw: Any) -> Any:
    """Name the parts of the compressed array; a report has its event inline."""
    last, reports, sent = raw["compressed"][:3]
    rows = [[*report[:2], report[2:]] for report in reports]
    return {**raw, "last": last, "reports": rows, "sent": sent}


FORMAT = Record("alert news", News, rows=(Report, Event, Told), migrate=_unpacked)


def text(news: News) -> str:
    """Return the news as the value of a node attribute.

    Base64 without "+": attrd takes some values with it for a calculation. The
    sender's state follows the compressed part, where earlier versions ignore it.
    """
    reports = [[one.number, one.times, *one.event] for one in news.reports]
    whole = json.dumps([news.last, reports, news.sent], separators=(",", ":"))
    lasting = json.dumps({name: getattr(news, name) for name in _LASTING})
    short = base64.b64encode(zlib.compress(lasting.encode())).decode()
    state = json.dumps(
        {"alive_s": news.alive_s, "failures": news.failures, "lasting": short}
    )
    packed = zlib.compress(whole.encode()) + state.encode()
    return base64.urlsafe_b64encode(packed).decode()


def parsed(value: str) -> News:
    """Return what a node has published; or only a ``problem``."""
    where = "the state of its alert sender"
    packed = zlib.decompressobj()
    try:
        whole = packed.decompress(base64.urlsafe_b64decode(value), LARGEST_BYTES)
        state = FORMAT.pairs(packed.unused_data or "{}", where)
        if "lasting" in state:
            short = base64.b64decode(str(state["lasting"]))
            lasting = zlib.decompressobj().decompress(short, LARGEST_BYTES)
            state = {**state, **FORMAT.pairs(lasting, where)}
        return FORMAT.of(state, where, compressed=FORMAT.parse(whole, where))
    except BadRecord as error:
        return News(problem=str(error))
    except (ValueError, zlib.error) as error:
        return News(problem=str(FORMAT.damaged(where, error)))
