"""What ``vmha balance`` has found, in sentences and as JSON.

Called by ``balance``. The answer comes first, then what was refused on the way to it,
then the figures.
"""

from __future__ import annotations

from vmha.heartbeat.command.tables import Table, headline, paragraph
from vmha.heartbeat.command.tables import show as table
from vmha.heartbeat.operations.balance import decision
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operations.balance.load import Load
    from vmha.heartbeat.operations.balance.proposal import Proposal

REASONS = {
    decision.FAILED: "the last move of {} failed, and the next is 24 hours later",
    decision.BUDGET: "{} is crowded, but four guests were moved within the last hour",
    decision.FULL: "{} is crowded, and no other host has room for one of its guests",
    decision.SMALL: "{} is crowded, but no move would help more than it costs",
    decision.PAUSED: (
        "{} is crowded, but the guests that could leave were moved within 24 hours"
    ),
    decision.REFUSED: "{} is crowded, but no move is safe",
}


def show(found: Proposal, streams: Streams) -> None:
    """Show a proposal, or why there is none."""
    load, move = found.load, found.answer.move
    if move is not None:
        seconds = f"It takes about {duration(round(move.copied_s))}."
        text = f"Move {move.guest} from {move.source} to {move.target}."
        headline(streams, text, "yellow", f"{_why(found, move.source)} {seconds}")
    elif found.answer.reason == decision.CALM:
        headline(streams, "Nothing to do:", "green", f"{_busiest(found)}.")
    else:
        reason = REASONS[found.answer.reason].format(found.answer.subject)
        headline(streams, "No guest is moved:", "yellow", f"{reason}.")
    for one in found.objections:
        where = f"{one.move.guest} does not move to {one.move.target}"
        paragraph(streams, f"{where}: {one.text}.", "  ")
    for name in decision.waiting(load):
        text = (
            f"Guests on {name} wait for a processor although some are free: look for "
            "pinned processors (virsh vcpupin) and limits (virsh schedinfo)."
        )
        paragraph(streams, text)
    empty = ", ".join(sorted(decision.unused(load)))
    if empty and move is None and found.limits == decision.WAITING:
        text = f"No guest runs on {empty}. To use it: vmha balance --spread"
        paragraph(streams, text)
    streams.line()
    table(
        streams, _figures(load, move.guest if move else "", move.target if move else "")
    )


def _why(found: Proposal, source: str) -> str:
    host = found.load.hosts[source]
    parts = []
    if host.waits.cpu >= decision.WAITING.waits.cpu:
        parts.append("its guests wait for a processor")
    if host.waits.memory >= decision.WAITING.waits.memory:
        parts.append("its memory is short")
    return f"{source} is crowded: {' and '.join(parts) or 'others have more room'}."


def _busiest(found: Proposal) -> str:
    name = found.answer.subject
    shares = found.load.hosts[name].shares
    part = "processors" if shares.cpu >= shares.memory else "memory"
    most = f"{_percent(max(shares))} of its {part}"
    return f"no host is crowded. The busiest is {name}, which uses {most}"


def _percent(share: float) -> str:
    return f"{100 * share:.0f} %"


def _figures(load: Load, guest: str, target: str) -> Table:
    """Return the table of hosts; with a move also what they would have after it."""
    columns = ["host", "guests", "processors", "guests wait", "memory", "memory waits"]
    then = load.moved(guest, target) if guest else None
    if then:
        columns += ["processors then", "memory then"]
    rows = []
    for name, host in sorted(load.hosts.items()):
        count = sum(one.node == name for one in load.guests.values())
        shares = (
            host.shares.cpu,
            host.waits.cpu,
            host.shares.memory,
            host.waits.memory,
        )
        after = then.hosts[name].shares if then else ()
        rows.append([name, str(count), *map(_percent, (*shares, *after))])
    return Table("", columns, rows, frozenset(columns[1:]))


def as_json(found: Proposal, made: list[dict[str, object]]) -> dict[str, object]:
    """Return the answer for programs; shares are of 1."""
    move = found.answer.move
    return {
        "moves": made,
        "proposal": move._asdict() if move else None,
        "reason": found.answer.reason,
        "subject": found.answer.subject,
        "objections": [
            {
                "guest": one.move.guest,
                "target": one.move.target,
                "code": one.code,
                "text": one.text,
            }
            for one in found.objections
        ],
        "hosts": {
            name: {
                "processors": round(host.shares.cpu, 3),
                "memory": round(host.shares.memory, 3),
                "waits_for_processors": round(host.waits.cpu, 3),
                "waits_for_memory": round(host.waits.memory, 3),
            }
            for name, host in sorted(found.load.hosts.items())
        },
        "measured_s": round(found.load.measured_s),
    }
