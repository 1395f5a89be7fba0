"""What is to be known about a forecast besides its answer: one line for each kind.

Pure. Called by ``failures``. A note is a code and whom it is about; the sentences are
made here, grouped, so that a cluster of a hundred guests has no hundred lines.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib import number
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast.obstacles import DEFAULT
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from vmha.heartbeat.forecast.failures import Forecast
    from vmha.heartbeat.forecast.outcome import Outcome

MOST_NAMED = 6
SENTENCES = {
    "node-down": "Down now, and in every failure: {}.",
    "node-standby": "On standby, so no guest runs there: {}.",
    "node-maintenance": "In maintenance, so Pacemaker does not manage its guests: {}.",
    "stops": "Even without a failure, Pacemaker stops: {}.",
    "moves": "Even without a failure, Pacemaker moves: {}.",
    "starts": "Even without a failure, Pacemaker starts: {}.",
    "down": "Down now, and Pacemaker does not start it: {}.",
    "not-managed": "Not managed, so Pacemaker does not restart it: {}.",
    "over-full": "Its guests need more memory than it has: {}.",
    "strategy": (
        "Pacemaker ignores memory, because placement-strategy is {}, and may start "
        "guests on a full node. Set placement-strategy=utilization."
    ),
    "no-capacity": (
        "Pacemaker ignores memory, because these nodes have no capacity: {}. Add "
        "their capacity to the cluster file, or use a clone of "
        "ocf:vmha:NodeCapacity and placement-strategy=utilization."
    ),
    "closed": "Gets no guest, because it has no capacity: {}.",
    "votes": "Quorum is uncertain: {}.",
    "witness": "A vote is missing, because {}.",
}


class Note(NamedTuple):
    """One thing to be known; ``subject`` is whom or what it is about."""

    code: str
    subject: str


def sentences(found: Iterable[Note]) -> list[str]:
    """Return one sentence for each kind of note, in the order of SENTENCES."""
    subjects: dict[str, list[str]] = {}
    for note in dict.fromkeys(found):
        subjects.setdefault(note.code, []).append(note.subject)
    return [
        text.format(listed(subjects[code]))
        for code, text in SENTENCES.items()
        if code in subjects
    ]


def listed(names: list[str]) -> str:
    """Return names for a sentence, not too many of them."""
    more = len(names) - MOST_NAMED
    if more <= 1:
        return ", ".join(names)
    return f"{', '.join(names[:MOST_NAMED])} and {more} more"


def counted(number: int, noun: str) -> str:
    """Return a number with its noun, which takes an s."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"


def of(forecast: Forecast, outcomes: Iterable[Outcome]) -> Iterator[Note]:
    """Yield what is to be known about a cluster and its forecast."""
    yield from forecast.earlier or of_change(forecast.outcome(forecast.now))
    for node, word in forecast.now.nodes.items():
        if word != "online":
            kind = word if word in ("standby", "maintenance") else "down"
            yield Note(f"node-{kind}", node)
    for name, guest in forecast.guests.items():
        if not guest.is_managed:
            yield Note("not-managed", name)
    yield from _of_memory(forecast, outcomes)
    for sentence in (*forecast.votes.costs, *forecast.votes.gains):
        yield Note("votes", sentence)
    if forecast.votes.unvoted:
        yield Note("witness", qdevice.problem(forecast.votes.unvoted))


def of_change(now: Outcome) -> Iterator[Note]:
    """Yield what Pacemaker does at once, before anything fails."""
    for name, node in now.placed.items():
        yield Note("starts", f"{name} on {node}")
    for stopped in now.preempted:
        cause = f", for {stopped.for_guest}" if stopped.for_guest else ""
        yield Note("stops", f"{stopped.guest} on {stopped.from_node}{cause}")
    for move in now.moved:
        yield Note("moves", f"{move.guest} from {move.from_node} to {move.to}")
    for entry in now.unplaced:
        yield Note("down", f"{entry.guest} ({entry.text.rstrip('.')})")


def _of_memory(forecast: Forecast, outcomes: Iterable[Outcome]) -> Iterator[Note]:
    """Yield whether Pacemaker counts memory, and which nodes hold too much."""
    if not any(guest.memory_mib for guest in forecast.guests.values()):
        return
    strategy = forecast.cib.options.get("placement-strategy", DEFAULT)
    capacities = {node: forecast.cib.capacity(node) for node in forecast.now.nodes}
    needs = [forecast.cib.utilization(name) or {} for name in forecast.guests]
    needed = {key for sizes in needs for key, text in sizes.items() if number(text)}
    without = [node for node, has in capacities.items() if needed - has.keys()]
    for node in without:
        yield Note("no-capacity" if strategy == DEFAULT else "closed", node)
    if strategy == DEFAULT and not without:
        yield Note("strategy", strategy)
    kept = forecast.reservation(outcomes) if strategy == DEFAULT else {}
    for node, (_, free_mib) in forecast.headroom().items():
        comes_mib = kept[node].memory_mib if node in kept else 0
        if free_mib is not None and free_mib < (comes_mib or 0):
            when = "now" if free_mib < 0 else "after a failure"
            over_mib = -free_mib if free_mib < 0 else (comes_mib or 0) - free_mib
            yield Note("over-full", f"{node} by {of_mib(over_mib)} {when}")
