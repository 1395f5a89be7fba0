"""When a member probed the guests' services, and when one of them gave no answer.

Pure. ``recorder`` extends this with each round of vmha-recover.timer. Answers are not
stored: a service has answered in all probed time that is not in one of its gaps.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from vmha.heartbeat.cluster.services import ANSWERS, SILENT, Service
from vmha.heartbeat.history.spans import Span


class Gap(NamedTuple):
    """A time in which a service was silent, or else nothing was known of it.

    Unless it ``is_over``, its span ends with the last look.
    """

    guest: str
    span: Span
    is_silent: bool = False
    is_over: bool = False
    node: str = ""
    why: str = ""


class Probes(NamedTuple):
    """A member has looked without a break during ``span``.

    ``gaps`` are those that lasted until its last look; earlier lines have the others.
    """

    span: Span
    gaps: tuple[Gap, ...] = ()

    @property
    def open_gaps(self) -> dict[str, Gap]:
        """The gaps that still last, by guest."""
        return {gap.guest: gap for gap in self.gaps if not gap.is_over}


def extended(before: Probes, services: Mapping[str, Service], now_s: float) -> Probes:
    """Return the probes after one more look."""
    began_s, last_s = before.span
    lasting = before.open_gaps
    gaps: list[Gap] = []
    for guest, service in sorted(services.items()):
        gaps += _gaps(lasting.pop(guest, None), service, last_s, now_s)
    gaps += [gap._replace(is_over=True) for gap in lasting.values()]
    return Probes((began_s, now_s), tuple(gaps))


def _gaps(
    gap: Gap | None, service: Service, last_s: float, now_s: float
) -> Iterator[Gap]:
    """Yield the gap that has ended, and the one that lasts."""
    is_silent = service.state == SILENT
    if gap and service.state != ANSWERS and gap.is_silent == is_silent:
        yield gap._replace(span=(gap.span[0], now_s))
        return
    # An observation may be published long after it was made, by another node's clock.
    since_s = last_s if service.since_s is None else min(service.since_s, now_s)
    if gap:
        yield gap._replace(span=(gap.span[0], max(gap.span[0], since_s)), is_over=True)
    elif service.state != ANSWERS:
        since_s = min(since_s, last_s)  # the last proof that it answered
    elif since_s > last_s:  # it was restarted or moved between two looks
        yield Gap(service.guest, (last_s, since_s), is_over=True)
    if service.state != ANSWERS:
        node = service.run.node if service.run else ""
        why = service.why if is_silent else ""
        yield Gap(service.guest, (since_s, now_s), is_silent, node=node, why=why)


def has_changed(before: Probes, after: Probes) -> bool:
    """Return whether a gap has begun or ended."""
    has_ended = any(gap.is_over for gap in after.gaps)
    return has_ended or before.open_gaps.keys() != after.open_gaps.keys()
