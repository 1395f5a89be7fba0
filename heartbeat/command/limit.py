"""``vmha limit``: guests get the limits of their classes, while they run."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import consent, hardware
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.guests.resize.asking import Nodes
    from vmha.heartbeat.guests.resize.journal import Change
    from vmha.heartbeat.guests.resize.situation import Known
    from vmha.heartbeat.render.model import ClusterFile, Limits

DESCRIPTION = """\
Limit the processors, disks and network of running guests as their classes in the
cluster file say (classes.NAME.limits). The definition on every node gets the limits as
well, so a guest keeps them after a failover. What a class does not limit becomes
unlimited; guests of a class without limits stay as they are.

Guests are changed one after the other. If a step fails, all changes of that guest are
undone, also if this command is killed. Repeat the command for the others.

Exit codes: 0 all guests have their limits; 1 some have not; 2 bad input, or the cluster
does not answer."""
EXAMPLES = """\
  vmha limit vmha.yaml --dry-run
  vmha limit vmha.yaml web1 web2"""
NO = 1


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("file", metavar="FILE", help="the cluster file (vmha.yaml)")
    parser.add_argument(
        "guest",
        metavar="GUEST",
        nargs="*",
        help="only these guests (default: all whose class has limits)",
    )
    parser.add_argument("--dry-run", action="store_true", help="change nothing")
    consent.add(parser)
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Show what would change, ask, and change one guest after the other."""
    from vmha.heartbeat.clusterfile.reading import read

    wanted = _wanted(read(arguments.file), arguments.guest)
    consent.require_root("a limit")
    nodes = hardware.nodes_of(streams)
    hardware.refuse_unfinished()
    limiting = Limiting(wanted, nodes, streams)
    for guest in wanted:
        limiting.look(guest)
    if not arguments.json:
        limiting.describe()
    if limiting.open and not arguments.dry_run:
        question = f"Limit {len(limiting.open)} guests?"
        if not consent.is_given(question, arguments, streams):
            streams.say("nothing was changed")
            return NO
        for guest in list(limiting.open):
            limiting.conduct(guest)
    return limiting.ended(arguments)


def _wanted(file: ClusterFile, names: list[str]) -> dict[str, Limits]:
    """Return the limits by guest; raises Refused for a guest that has none."""
    from vmha.agents.protocol.errors import Refused
    from vmha.heartbeat.operation.refusal import unknown

    found = {}
    known = [guest.name for guest in file.guests]
    for name in names:
        if name not in known:
            raise unknown("guest", name, known)
    for guest in file.guests:
        of_class = file.classes.get(guest.guest_class or "")
        limits = of_class and of_class.limits
        if limits and (guest.name in names or not names):
            found[guest.name] = limits
        elif guest.name in names:
            raise Refused(f"{guest.name} has no class with limits in {file.path}")
    return found


class Limiting:
    """Guests on their way to their limits.

    ``open`` are the changes still to be made, ``done`` are those that were made or not
    needed, ``failed`` has the reasons of the others.
    """

    def __init__(
        self, wanted: Mapping[str, Limits], nodes: Nodes, streams: Streams
    ) -> None:
        self.open: dict[str, Change] = {}
        self.done: dict[str, Change] = {}
        self.failed: dict[str, str] = {}
        self._wanted = wanted
        self._nodes = nodes
        self._streams = streams

    def look(self, guest: str) -> Known | None:
        """Find out what has to change; None if nothing has, or nothing can."""
        from vmha.agents.protocol.deadline import Deadline
        from vmha.agents.protocol.errors import AgentError
        from vmha.heartbeat.guests.resize import situation
        from vmha.heartbeat.guests.resize.change import Asked

        self._streams.progress(f"asking about {guest}")
        self.open.pop(guest, None)
        asked, deadline = Asked(limits=self._wanted[guest]), Deadline(hardware.ASKS_S)
        try:
            known = situation.look(guest, asked, self._nodes, 0, deadline)
        except AgentError as error:
            self.failed[guest] = str(error)
            return None
        if known.refusals:
            self.failed[guest] = "; ".join(one.text for one in known.refusals)
        elif known.change.is_empty:
            self.done[guest] = known.change
        else:
            self.open[guest] = known.change
            return known
        return None

    def conduct(self, guest: str) -> None:
        """Change one guest, as it is by now."""
        known = self.look(guest)
        if known is None:
            return
        del self.open[guest]
        try:
            hardware.refuse_unfinished()  # that of the guest before must stay undoable
        except CannotDo as error:
            self.failed[guest] = str(error)
            return

        def failed(reason: str, left: list[str]) -> None:
            kept = [f"not undone: {one}" for one in left]
            self.failed[guest] = "; ".join([reason, *kept])

        if hardware.conduct(known, self._nodes, self._streams, failed, "limit"):
            self.done[guest] = known.change

    def describe(self) -> None:
        """Show what would change."""
        for guest, change in self.open.items():
            self._streams.line(f"{guest} on {change.node}:")
            for line in hardware.lines(change):
                self._streams.line(f"  {line}")
        if not self.open and not self.failed:
            self._streams.line("All guests have their limits already.")

    def ended(self, arguments: argparse.Namespace) -> int:
        """Show the result, and return the exit code."""
        is_done = not (self.failed or self.open)
        if arguments.json:
            found = {**self.open, **self.done}
            guests = [
                {**hardware.as_json(change), "done": guest in self.done}
                for guest, change in sorted(found.items())
            ]
            answer = {"done": is_done, "guests": guests, "failed": self.failed}
            self._streams.json(answer)
            return 0 if is_done or not self.failed else NO
        for reason in dict.fromkeys(self.failed.values()):
            names = [name for name, one in self.failed.items() if one == reason]
            self._streams.say(f"not limited: {', '.join(names)}: {reason}")
        if arguments.dry_run:
            self._streams.line("Nothing was changed (--dry-run).")
        return NO if self.failed else 0
