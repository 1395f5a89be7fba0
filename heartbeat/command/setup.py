"""``vmha setup``: makes bare servers a cluster whose fencing is proven."""

from __future__ import annotations

import argparse
import os
import re
import sys
from pathlib import Path

from vmha.heartbeat.command import consent, mirroring, terminal
from vmha.heartbeat.operation.errors import BadUsage
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from typing import Any

    from vmha.heartbeat.api.setup.cluster import Checklist
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.operation.runner import Outcome, Plan
    from vmha.heartbeat.setup.accounts import Accounts
    from vmha.heartbeat.setup.lvm import Wanted
    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Site

DESCRIPTION = """\
Make bare nodes a cluster: packages, names, keys, Corosync over all networks
that they share, accounts on the management controllers, fence devices. vmha first shows
what is missing, and asks for confirmation. Then each node is switched off once by
another one, which proves the fencing; vmha asks before each. The result is an ordinary
cluster for pcs, and its cluster file.

The nodes run Debian 12 or 13, Ubuntu 24.04, or a system of the RHEL 9 family. Only
Debian is tested: on the others, run vmha acceptance afterwards.

The nodes must accept root's ssh key from here. If the command was interrupted, run it
again: it does only what is still missing. The same command replaces a lost server:
install the new one under its name and addresses.

With --join or --leave a running cluster gets a node, or loses one. With --witness it
gets a vote from a machine outside. Its guests keep running.

With --watchdog a node that loses the cluster resets itself, so it needs no management
controller. That takes three nodes or a witness, and a failover takes longer.

Guests need a bridge to be reachable. vmha offers it for new nodes; with --yes, or
later, it makes one only with --bridge. A node that stops answering removes it again.

Exit codes: 0 the cluster runs, and the fencing of each node was proven; 1 refused, not
proven, or with --dry-run something is missing; 2 bad input, or a node does not
answer."""
EXAMPLES = """\
  vmha setup node1 node2
  vmha setup node1 node2 --controllers controllers.txt --yes
  vmha setup node1 node2 --bridge
  vmha setup node1 node2 --mirror /dev/sdb
  vmha setup node1 node2 node3 --lvm san=/dev/mapper/mpatha
  vmha setup node1 node2 --watchdog --witness nas
  vmha setup --join node3      # vmha.yaml has the nodes of the cluster
  vmha setup --join node6 --remote
  vmha setup --leave node1
  vmha setup --witness nas
  vmha setup --undo node1 node2

A line of the file for --controllers, which only its owner may be able to read:
  node1 192.0.2.11 fence PASSWORD"""

LUN = re.compile(r"([A-Za-z][A-Za-z0-9_-]{0,31})=(/dev/[!-~]+)")
ADDED = (
    "{} votes. If the nodes lose each other, it decides which half goes on, whatever "
    "guests run there. Replace the nodes' copies of the cluster file."
)
REMOVED = "The cluster has no witness. Replace the nodes' copies of the cluster file."
UNDONE = (
    "The nodes are in no cluster. Their packages, the names in /etc/hosts and root's "
    "own ssh key stay."
)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "node", metavar="NODE", nargs="*", help="the nodes, by their host names"
    )
    _add_forms(parser)
    mirroring.add(parser)
    parser.add_argument(
        "--lvm",
        metavar="NAME=DEVICE",
        action="append",
        help="make an empty LUN that all members see the storage NAME, with shared "
        "LVM; DEVICE is its path on the first node",
    )
    _add_watchdog(parser)
    parser.add_argument(
        "--controllers",
        metavar="FILE",
        help="the management controllers and their accounts (default: found from "
        "inside; each gets a new account)",
    )
    parser.add_argument(
        "--packages",
        metavar="DIR",
        type=Path,
        default=Path(),
        help="the folder of vmha's .deb or .rpm files (default: this one)",
    )
    parser.add_argument(
        "--name",
        metavar="CLUSTER",
        default="vms",
        help="the cluster's name (default: %(default)s)",
    )
    parser.add_argument(
        "--file",
        metavar="PATH",
        default="vmha.yaml",
        help="the cluster file to write; if it exists, it is used (default: "
        "%(default)s)",
    )
    parser.add_argument(
        "--bridge",
        action="store_true",
        help="put each node's network card or bond into a bridge for guests",
    )
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="show what is missing")
    parser.add_argument("--json", action="store_true", help="print JSON")


def _add_watchdog(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--watchdog",
        action="store_true",
        help="fence a node by its watchdog if it has no controller, or that fails",
    )
    parser.add_argument(
        "--softdog",
        action="store_true",
        help="as --watchdog, with the kernel's timer where the hardware has none; it "
        "fails if the kernel hangs",
    )


def _add_forms(parser: argparse.ArgumentParser) -> None:
    one = parser.add_mutually_exclusive_group()
    one.add_argument(
        "--join", metavar="NODE", help="add a node to the cluster of the cluster file"
    )
    one.add_argument(
        "--leave",
        metavar="NODE",
        help="take a node out of that cluster; its guests move away live",
    )
    one.add_argument(
        "--witness",
        metavar="HOST",
        help="give that cluster a vote from a machine outside (a quorum device)",
    )
    # Without its own entry, --watchdog would take this abbreviation away.
    one.add_argument("--w", dest="witness", help=argparse.SUPPRESS)
    one.add_argument("--l", dest="leave", help=argparse.SUPPRESS)  # and --lvm this one
    one.add_argument("--no-witness", action="store_true", help="remove that vote")
    one.add_argument(
        "--undo",
        action="store_true",
        help="delete the cluster of the nodes, which must have no guests",
    )
    parser.add_argument(
        "--remote",
        action="store_true",
        help="with --join: as a remote host, which runs guests but does not vote",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Do the form of the command that the options ask for."""
    from vmha.heartbeat.api.setup import changes

    mirroring.check(arguments)
    if arguments.lvm and (arguments.undo or not arguments.node):
        text = "use it with the nodes' names; a node that joins needs no option"
        raise BadUsage(text, "--lvm")
    if arguments.remote and arguments.join is None:
        raise BadUsage("use it with --join", "--remote")
    if arguments.watchdog or arguments.softdog:
        if arguments.no_witness or arguments.undo or arguments.leave is not None:
            raise BadUsage("use it with the nodes' names", "--watchdog")
        return _set_up(arguments, streams)
    is_witness = arguments.witness is not None or arguments.no_witness
    if not (is_witness or arguments.undo or arguments.leave is not None):
        return _set_up(arguments, streams)
    if arguments.bridge:
        raise BadUsage("use it with the nodes' names, or with --join", "--bridge")
    if arguments.node and not arguments.undo:
        option = "NODE" if is_witness else "--leave"
        raise BadUsage("the nodes are those of the cluster file", option)
    dialogue = Dialogue(arguments, streams)
    path = arguments.file
    context = terminal.context(arguments, streams, dialogue.show_steps)
    allowed = terminal.consent(arguments, streams)
    if arguments.undo:
        outcome = changes.undo(context, arguments.node, path, allowed)
        return dialogue.end(outcome, UNDONE)
    if is_witness:
        text = REMOVED if arguments.no_witness else ADDED.format(arguments.witness)
        outcome = changes.set_witness(context, arguments.witness, path, allowed)
        return dialogue.end(outcome, text)
    outcome = changes.leave(context, arguments.leave, path, dialogue, allowed)
    return dialogue.end(outcome, f"{arguments.leave} has left the cluster.")


def _set_up(arguments: argparse.Namespace, streams: Streams) -> int:
    from vmha.heartbeat.api.setup.cluster import Options, Request, join, set_up
    from vmha.heartbeat.setup import watchdog

    dialogue = Dialogue(arguments, streams)
    path = arguments.file
    context = terminal.context(arguments, streams, dialogue.show_servers)
    allowed = terminal.consent(arguments, streams)
    options = Options(path, arguments.name, arguments.packages, arguments.controllers)
    options = options._replace(mirroring=mirroring.wanted(arguments))
    options = options._replace(lun=_lun(arguments.lvm or []))
    if arguments.bridge:
        options = options._replace(bridge=True)
    elif not (arguments.yes or arguments.json or arguments.dry_run):
        options = options._replace(bridge=None if sys.stdin.isatty() else False)
    if arguments.watchdog or arguments.softdog:
        request = Request(arguments.softdog, arguments.witness)
        options = options._replace(watchdogs=request)
    if arguments.join is None:
        outcome = set_up(context, arguments.node, options, dialogue, allowed)
    elif arguments.node:
        raise BadUsage("the other nodes are those of the cluster file", "--join")
    else:
        options = options._replace(is_remote=arguments.remote)
        outcome = join(context, arguments.join, options, dialogue, allowed)
    if outcome.result is None:
        return dialogue.end(outcome)
    site, unproven, wait_s, without_bridge = outcome.result
    if arguments.json:
        done = outcome.plan.facts["missing"]
        answer = {"done": done, "file": path, "unproven": unproven}
        if arguments.bridge:
            answer["without_bridge"] = without_bridge
        if watchdog.waits_s(site):
            answer["watchdog_failover_s"] = watchdog.failover_s(site)
        shares = [share._asdict() for share in site.locking]
        streams.json({**answer, "tie_break_s": wait_s, "shares": shares})
    with streams.result():
        if not (unproven or without_bridge):
            _outcome(site, wait_s, arguments, streams)
    return terminal.NO if unproven or without_bridge else 0


def _lun(given: Sequence[str]) -> Wanted | None:
    """Read --lvm; raises BadUsage."""
    from vmha.heartbeat.setup.lvm import Wanted

    if not given:
        return None
    if len(given) > 1:
        raise BadUsage("give one LUN, and run vmha setup again for the next", "--lvm")
    match = LUN.fullmatch(given[0])
    if match is None:
        text = "give a name and a device, such as san=/dev/mapper/mpatha"
        raise BadUsage(text, "--lvm")
    if match[1] in ("mirror", "vmha"):
        raise BadUsage(
            f"{match[1]} is reserved for --mirror: choose another name", "--lvm"
        )
    return Wanted(*match.groups())


class Dialogue:
    """What the administrator is shown and asked."""

    def __init__(self, arguments: argparse.Namespace, streams: Streams) -> None:
        self._arguments = arguments
        self._streams = streams

    def show_servers(self, plan: Plan[Checklist]) -> None:
        """Describe the servers, and list the steps."""
        if not plan.refusals:
            site = plan.details.site
            _show(site, self._streams, _has_storage(site, self._arguments))
            self.show_steps(plan)

    def show_steps(self, plan: Plan[Checklist]) -> None:
        """List the steps."""
        todo = plan.details.todo
        leaver = self._arguments.leave
        if leaver is not None and (todo or not plan.refusals):
            gone = f"{leaver} is in no cluster with the others."
            self._streams.line("\n".join(step.text for step in todo) or gone)
        elif todo:
            self._streams.line("\nTo do:")
            for step in todo:
                self._paragraph(step.text, "  ")

    def end(self, outcome: Outcome[Checklist, Any], success: str = "") -> int:
        """Say how a run has ended, and return the exit code."""
        from vmha.heartbeat.operation.runner import EXECUTED

        streams = self._streams
        plan = outcome.plan
        refusals = outcome.plan.refusals
        is_leave = self._arguments.leave is not None
        if outcome.state == EXECUTED:
            if self._arguments.json:
                streams.json({"done": plan.facts["missing"]})
            with streams.result():
                self._paragraph(success)
            return 0
        if outcome.refusals and not refusals:  # the answer was no
            streams.say("nothing was changed")
        elif not self._arguments.json:
            if terminal.refused(refusals, streams) and not is_leave:
                streams.say("nothing was changed")
        elif is_leave:
            streams.json({**plan.facts, "refused": [r.text for r in refusals]})
        else:
            refused = [{"code": r.code, "text": r.text} for r in refusals]
            streams.json({"refused": refused} if refused else plan.facts)
        return terminal.NO if refusals or plan.details.todo else 0

    def accepts_risk(self, question: str) -> bool:
        """Ask despite --yes."""
        self._streams.end_progress()
        return consent.is_agreed(question, self._streams)

    def complete(self, known: Accounts, machines: Sequence[Machine]) -> Accounts:
        """Ask for the accounts, if somebody is there."""
        is_unattended = self._arguments.yes or self._arguments.json
        if machines and not is_unattended and sys.stdin.isatty():
            return _asked(machines, known, self._streams)
        return known

    def announce_accounts(self, names: Sequence[str]) -> None:
        """Say which controllers will get a new account."""
        from vmha.heartbeat.forecast.notes import listed

        text = (
            "New account for fencing on the management controller of "
            f"{listed([*names])}: its privilege is operator, which can switch the "
            "power. IPMI over LAN is switched on if it is off. Existing accounts stay "
            "as they are."
        )
        self._paragraph(text, "  ")

    def _paragraph(self, text: str, indent: str = "") -> None:
        from vmha.heartbeat.command.tables import paragraph

        if self._arguments.json:
            self._streams.transcribe(indent + text)
        else:
            paragraph(self._streams, text, indent)


def _asked(rest: Sequence[Machine], known: Accounts, streams: Streams) -> Accounts:
    """Ask a person for what no machine can tell, and whether there is an account."""
    from getpass import getpass

    from vmha.heartbeat.setup.controllers import Controller

    streams.end_progress()
    asked = dict(known.given)
    for machine in rest:
        if not machine.has_controller:
            question = f"Address of the management controller of {machine.name}: "
            address = input(question).strip()
            if not address:
                return known._replace(given=asked)
            username = input("Its user for fencing [fence]: ").strip() or "fence"
            asked[machine.name] = Controller(
                address, username, getpass("Its password: ")
            )
    if all(machine.name in asked for machine in rest):
        return known._replace(given=asked)
    username = input("Existing user on the controllers (Enter creates one): ").strip()
    password = getpass("Its password: ") if username else ""
    return known._replace(given=asked, username=username, password=password)


def _has_storage(site: Site, arguments: argparse.Namespace) -> bool:
    """Return whether guests get a storage even if no share is mounted."""
    from vmha.agents.cib import storages

    is_asked = arguments.mirror or arguments.lvm
    return bool(is_asked or storages.configured(site.configuration))


def _show(site: Site, streams: Streams, has_storage: bool) -> None:
    """Tell what was found."""
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.forecast import locks
    from vmha.heartbeat.setup import notes

    for machine in site.machines:
        facts = [
            machine.system.capitalize(),
            f"{machine.cpus} processors",
            of_mib(machine.memory_mib),
            *(
                [f"runs the guests {', '.join(machine.guests)}"]
                if machine.guests
                else []
            ),
        ]
        paragraph(streams, f"{machine.name}: {', '.join(facts)}")
    for note in notes.of_site(site, has_storage):
        paragraph(streams, note)
    for share in site.locking:
        for line in locks.advice(share, "guests"):
            streams.line(line)


def _outcome(
    site: Site, wait_s: int | None, arguments: argparse.Namespace, streams: Streams
) -> None:
    from vmha.heartbeat.command.tables import headline, paragraph
    from vmha.heartbeat.forecast import locks
    from vmha.heartbeat.setup import tiebreak, watchdog

    headline(streams, "The cluster runs, and its fencing is proven.", "green")
    if wait_s is not None:
        soon_s = tiebreak.failover_s(site.timers, wait_s)
        paragraph(
            streams,
            "If a node dies, its guests start on the other after about "
            f"{duration(soon_s)}, or {duration(soon_s + wait_s)} if it had the more "
            "important guests. If the two lose each other, the one with these guests "
            "survives.",
        )
    if watchdog.waits_s(site):
        paragraph(
            streams,
            "If a lost node is fenced by its watchdog, its guests start elsewhere "
            f"after about {duration(watchdog.failover_s(site))}, plus the time that a "
            "silent controller is tried. Every node that loses quorum resets itself.",
        )
    for sentence in locks.waits({one: ["guests"] for one in site.locking}):
        paragraph(streams, sentence)
    if not (_has_storage(site, arguments) or any(one.shares for one in site.machines)):
        for line in locks.advice_before_mount():
            streams.line(line)
    if os.path.exists(arguments.file):
        text = f"{arguments.file} is your copy of the cluster's file. On any node,"
        paragraph(streams, f"{text} vmha create or vmha add gives it a guest.")
    paragraph(streams, "To check the cluster, run vmha status on a node.")
