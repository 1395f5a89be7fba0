"""What ``vmha power`` has found, in sentences and as JSON.

Called by ``power``. The answer comes first, then the hosts that cannot sleep, then all.
"""

from __future__ import annotations

from vmha.heartbeat.command.tables import Table, headline, paragraph
from vmha.heartbeat.command.tables import show as table
from vmha.heartbeat.operations.power import decision

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operations.power.decision import Answer, Known

DONE = {
    decision.SLEEP: "{} can sleep",
    decision.WAKE: "{} must wake",
    decision.ADMIT: "{} can take guests again",
    decision.GIVE_UP: "{} does not wake",
}
WHY = {
    decision.NODE_LOST: "a node is lost",
    decision.UNCOVERED: "the others could hardly carry all guests after a failure",
    decision.BUSY: "the hosts are too busy for one less",
    decision.PROOF: "it has slept for a week, and proves that it can be woken",
    decision.BACK: "it has booted, or has never gone to sleep",
    decision.LATE: "it was switched on, and is not in the cluster",
    decision.SPARE: "the others carry everything, also after a failure",
    decision.UNREST: "a node is not online",
    decision.QUORUM: "with one host less, a failure could cost the quorum",
    decision.PAUSED: "each host was awake for too short a time, or is excluded",
    decision.MEASURES: "the load was not measured for long enough",
    decision.REFUSED: "no host can be spared",
}


def sentence(answer: Answer) -> str:
    """Return what is to be done, and why."""
    if not answer.what:
        return f"Nothing to do: {WHY[answer.reason]}."
    hosts = " and ".join(answer.hosts)
    return f"{DONE[answer.what].format(hosts)}: {WHY[answer.reason]}."


def show(
    known: Known, answer: Answer, held: Mapping[str, Sequence[str]], streams: Streams
) -> None:
    """Show the answer, why some hosts cannot sleep, and every host."""
    headline(streams, sentence(answer), "yellow" if answer.what else "green")
    for name, reasons in held.items():
        paragraph(streams, f"{name} cannot sleep: {'; '.join(reasons)}.", "  ")
    if answer.what:
        what = "sleep" if answer.what == decision.SLEEP else "wake"
        paragraph(streams, f"To do it: vmha power {what} {answer.hosts[0]}")
    streams.line()
    rows = [(name, *_row(name, known)) for name in sorted(known.hosts)]
    table(streams, Table("", ("host", "state", "since", "processors", "memory"), rows))


def _row(name: str, known: Known) -> tuple[str, ...]:
    from vmha.heartbeat.text.times import moment

    host = known.hosts[name]
    since = moment(host.rest.since_s) if host.rest.since_s else "-"
    found = known.loads[-1].hosts.get(name) if known.loads else None
    shares = [f"{100 * one:.0f} %" for one in found.shares] if found else ["-", "-"]
    return host.word, since, *shares


def as_json(
    known: Known, answer: Answer, held: Mapping[str, Sequence[str]]
) -> dict[str, object]:
    """Return the answer for programs; times are seconds since 1970."""
    return {
        "proposal": answer._asdict(),
        "objections": {name: list(reasons) for name, reasons in held.items()},
        "hosts": {
            name: {"state": host.word, **host.rest._asdict()}
            for name, host in sorted(known.hosts.items())
        },
    }
