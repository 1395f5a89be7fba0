"""``vmha site status``: one line for each replica, then what needs attention."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.api.site.status import SiteStatus
    from vmha.heartbeat.command.streams import Streams


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("guests", metavar="GUEST", nargs="*", help="default: all")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Ask both sites, and show the replicas."""
    from vmha.heartbeat.api.site.status import status

    guests = getattr(arguments, "guests", ())  # plain "vmha site" has none
    now = status(terminal.context(arguments, streams), guests)
    if arguments.json:
        replicas = [lag.as_json() for lag in now.replicas]
        streams.json({"well": now.is_well, **now._asdict(), "replicas": replicas})
    else:
        _show(now, streams)
    return 0 if now.is_well else terminal.NO


def _show(status: SiteStatus, streams: Streams) -> None:
    from vmha.heartbeat.command.tables import Table, paragraph, show
    from vmha.heartbeat.forecast.notes import listed

    rows = []
    remarks = dict[str, list[str]]()
    for lag in status.replicas:
        state = lag.state if lag.is_current else lag.state.upper()
        rows.append((lag.guest, lag.place, state, lag.behind, lag.drilled))
        for remark in filter(None, (lag.why, lag.unmapped, lag.kept)):
            remarks.setdefault(remark, []).append(lag.guest)
    if rows:
        show(streams, Table("", ("guest", "replica", "state", "lag", "drill"), rows))
    elif not status.sites:
        streams.line("There is no second site: see vmha site pair --help.")
    elif not status.problems:
        streams.line(f"Paired with {listed(status.sites)}. No guest is replicated yet.")
    for remark, guests in remarks.items():
        paragraph(streams, f"{listed(guests)}: {remark}.")
    for problem in status.problems:
        paragraph(streams, f"{problem.rstrip('.')}.")
