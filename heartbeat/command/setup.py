"""``vmha setup``: makes bare Debian servers a cluster whose fencing is proven."""

from __future__ import annotations

import argparse
import os
import re
from pathlib import Path

from vmha.heartbeat.command import (
    accounts,
    checklist,
    consent,
    leaving,
    undoing,
    witness,
)
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import of_mib

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.accounts import Accounts
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.setup.plan import Site
    from vmha.heartbeat.setup.steps import Steps

DESCRIPTION = """\
Make bare Debian servers a cluster: packages, names, keys, Corosync over all networks
that they share, accounts on the management controllers, fence devices. vmha first shows
what is missing, and asks for confirmation. Then each server is switched off once by
another one, which proves the fencing; vmha asks before each. The result is an ordinary
cluster for pcs, and its cluster file.

The servers must accept root's ssh key from here. If the command was interrupted, run it
again: it does only what is still missing.

With --join or --leave a running cluster gets a node, or loses one. With --witness it
gets a vote from a machine outside. Its guests run on.

Exit codes: 0 the cluster runs, and the fencing of each node was proven; 1 refused, not
proven, or with --dry-run something is missing; 2 bad input, or a server does not
answer."""
EXAMPLES = """\
  vmha setup node1 node2
  vmha setup node1 node2 --controllers controllers.txt --yes
  vmha setup --join node3      # vmha.yaml has the nodes of the cluster
  vmha setup --leave node1
  vmha setup --witness nas
  vmha setup --undo node1 node2

A line of the file for --controllers, which only its owner may be able to read:
  node1 192.0.2.11 fence PASSWORD"""

NO = 1
LEAST = 2
NAME = re.compile(r"[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "node", metavar="NODE", nargs="*", help="the servers, by their host names"
    )
    _add_forms(parser)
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
        help="the folder of vmha's .deb files (default: this one)",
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
    consent.add(parser)
    parser.add_argument("--dry-run", action="store_true", help="show what is missing")
    parser.add_argument("--json", action="store_true", help="print JSON")


def _add_forms(parser: argparse.ArgumentParser) -> None:
    one = parser.add_mutually_exclusive_group()
    one.add_argument(
        "--join", metavar="NODE", help="add a server to the cluster of the cluster file"
    )
    one.add_argument(
        "--leave",
        metavar="NODE",
        help="take a node out of that cluster; its guests move away live",
    )
    one.add_argument(
        "--witness",
        metavar="HOST",
        help="give that cluster a vote from a Debian machine outside (a quorum device)",
    )
    one.add_argument("--no-witness", action="store_true", help="remove that vote")
    one.add_argument(
        "--undo",
        action="store_true",
        help="delete the cluster of the servers, which must have no guests",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Do the form of the command that the options ask for."""
    if arguments.leave is not None:
        return leaving.run(arguments, streams)
    if arguments.witness is not None or arguments.no_witness:
        return witness.run(arguments, streams)
    names = _names(arguments)
    _check(names)
    if arguments.undo:
        return undoing.run(names, arguments, streams)
    return _set_up(names, arguments, streams)


def _set_up(
    names: Sequence[str], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Do what is missing, then prove the fencing."""
    from vmha.heartbeat.setup import plan, tiebreak
    from vmha.heartbeat.setup.steps import Steps

    nodes = checklist.shells(names, streams)
    debs = sorted(arguments.packages.glob("vmha*.deb"))
    steps = Steps(nodes, names, arguments.name, debs, arguments.join or "")
    site = steps.look()
    against = plan.obstacles(site, bool(debs))
    if against:
        return checklist.refuse(against, arguments, streams)
    missing = plan.steps(site)
    if not arguments.json:
        _show(site, streams)
    checklist.show(missing, arguments, streams)
    if arguments.dry_run:
        return NO if missing else 0
    if missing:
        known = accounts.find(site, missing, arguments, streams)
        accounts.check_current(arguments.file, site, nodes)
        if not consent.is_given("Make these changes?", arguments, streams):
            streams.say("nothing was changed")
            return NO
        site = _work(steps, nodes, known, arguments, streams)
    unproven = _prove(site, steps, nodes, arguments, streams)
    for name in (one.name for one in site.machines if one.is_held):
        if unproven:
            streams.say(f"{name} stays on standby until then.")
        else:
            steps.release(name)
    wait_s = None if unproven else tiebreak.settle(nodes, names, arguments.file)
    if arguments.json:
        done = [one._asdict() for one in missing]
        found = {"done": done, "file": arguments.file, "unproven": unproven}
        mounted = [one._asdict() for one in site.locking]
        streams.json({**found, "tie_break_s": wait_s, "shares": mounted})
    elif not unproven:
        _outcome(site, wait_s, arguments, streams)
    return NO if unproven else 0


def _names(arguments: argparse.Namespace) -> tuple[str, ...]:
    """Return the servers: those of the cluster file come before one that joins."""
    if arguments.join is None:
        return tuple(arguments.node)
    if arguments.node:
        raise BadUsage("the other nodes are those of the cluster file", "--join")
    if arguments.join == os.uname().nodename.partition(".")[0]:
        text = f"run this on another machine: {arguments.join} is switched off once"
        raise BadUsage(text, "--join")
    return (*accounts.others(arguments.file, arguments.join), arguments.join)


def _check(names: Sequence[str]) -> None:
    """Raise BadUsage for names that cannot be those of a cluster's nodes."""
    for name in names:
        if not NAME.fullmatch(name):
            accepted = "give a host name without a domain, such as node1"
            raise BadUsage(f"{name!r} is not accepted: {accepted}", "NODE")
    if len(set(names)) < max(LEAST, len(names)):
        raise BadUsage("name at least two servers, each once", "NODE")


def _show(site: Site, streams: Streams) -> None:
    """Tell what was found."""
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.forecast import locks
    from vmha.heartbeat.setup import notes

    for one in site.machines:
        facts = [
            one.system.capitalize(),
            f"{one.cpus} processors",
            of_mib(one.memory_mib),
            *([f"runs the guests {', '.join(one.guests)}"] if one.guests else []),
        ]
        paragraph(streams, f"{one.name}: {', '.join(facts)}")
    for note in notes.of_site(site):
        paragraph(streams, note)
    for share in site.locking:
        for line in locks.advice(share, "guests"):
            streams.line(line)


def _work(
    steps: Steps,
    nodes: Nodes,
    known: Accounts,
    arguments: argparse.Namespace,
    streams: Streams,
) -> Site:
    """Do what is missing, step by step; each time the servers are looked at again."""
    from vmha.heartbeat.setup import detection, plan

    done: set[str] = set()
    while True:
        site = steps.look()
        missing = plan.steps(site)
        if not missing:
            return site
        # Somebody else may have configured something meanwhile.
        for one in plan.obstacles(site, has_packages=True):
            raise CannotDo(one.text)
        step = missing[0]
        if step.kind in done:
            raise CannotDo(f"this was done, but is still missing: {step.text}")
        if step.kind == plan.FENCING:
            steps.warn(site, plan.unproven(site))
            if detection.is_open(site):
                with checklist.timed(detection.STEP, arguments, streams):
                    detection.fit(nodes, site)
                site = steps.look()
        with checklist.timed(step, arguments, streams):
            if step.kind == plan.FENCING:
                _fence(site, nodes, known, arguments, streams)
            else:
                steps.take(step, site)
        done.add(step.kind)


def _fence(
    site: Site,
    nodes: Nodes,
    known: Accounts,
    arguments: argparse.Namespace,
    streams: Streams,
) -> None:
    """Write the nodes that the cluster file lacks, and configure its fence devices."""
    from vmha.heartbeat.setup import notes
    from vmha.heartbeat.setup.fencing import Fencing, check_addresses

    found = accounts.ready(site, nodes, known)
    for note in notes.of_controllers(site, {n: c.address for n, c in found.items()}):
        streams.say(note)
    file, text = accounts.file_of(site, known, found, arguments.file)
    check_addresses(file, site.machines)
    passwords = {name: one.password for name, one in found.items()}
    fencing = Fencing(nodes, site.names, file)
    fencing.log_in(passwords)
    fencing.give_passwords(passwords)
    fencing.reach()
    if text:
        checklist.save(arguments.file, text)
    fencing.apply()


def _prove(
    site: Site,
    steps: Steps,
    nodes: Nodes,
    arguments: argparse.Namespace,
    streams: Streams,
) -> list[str]:
    """Switch each node off that never was; return those that are not proven."""
    from vmha.heartbeat.setup import plan
    from vmha.heartbeat.setup.proof import Proof

    left = plan.unproven(site)
    steps.warn(site, left)
    # This machine comes last: the command ends with it.
    for name in sorted(left, key=lambda name: name == nodes.own):
        if not _is_agreed(name, steps, nodes.own, arguments, streams):
            continue
        proof = Proof(nodes, site.names, site.machines[0].cib)
        proven = proof.of(name, streams.progress)
        left.remove(name)
        steps.warn(steps.look(), left)
        if not arguments.json:
            back = f"back after {duration(round(proven.back_s))}"
            streams.line(f"{name}: off after {duration(proven.off_s)}, {back}")
    if left:
        streams.say(
            f"The fencing of {', '.join(left)} is not proven: do not rely on it."
        )
        streams.say("Run vmha setup again when a server may be off for some minutes.")
    return left


def _is_agreed(
    name: str,
    steps: Steps,
    own: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> bool:
    """Ask whether a node may go off, and again if its guests have changed since."""
    from vmha.heartbeat.setup.proof import at_risk

    agreed = None
    while True:
        guests = at_risk(steps.look(), name)
        if guests == agreed:
            return True
        if not _may_switch_off(name, guests, own, arguments, streams):
            return False
        agreed = guests


def _may_switch_off(
    name: str,
    guests: dict[str, tuple[str, ...]],
    own: str,
    arguments: argparse.Namespace,
    streams: Streams,
) -> bool:
    """Ask a person; --yes speaks only if no guest can stop."""
    for node, running in guests.items():
        swapped = f"if the controller given for {name} is really that of {node}"
        when = "when it is switched off" if node == name else swapped
        streams.say(f"{node} runs {', '.join(running)}. They stop {when}.")
    if guests:
        return consent.is_agreed(f"Switch {name} off all the same?", streams)
    if name == own:
        streams.say(
            f"{name} is this machine, and this command ends with it. Afterwards run it "
            "again: it says whether all is well."
        )
    question = f"Switch {name} off and on again, to prove its fencing?"
    return consent.is_given(question, arguments, streams)


def _outcome(
    site: Site, wait_s: int | None, arguments: argparse.Namespace, streams: Streams
) -> None:
    from vmha.heartbeat.command.tables import headline, paragraph
    from vmha.heartbeat.forecast import locks
    from vmha.heartbeat.setup import tiebreak

    headline(streams, "The cluster runs, and its fencing is proven.", "green")
    if wait_s is not None:
        soon_s = tiebreak.failover_s(site.timers, wait_s)
        paragraph(
            streams,
            "If a server dies, its guests start on the other after about "
            f"{duration(soon_s)}, or {duration(soon_s + wait_s)} if it had the more "
            "important guests. If the two lose each other, the one with these guests "
            "survives.",
        )
    for sentence in locks.waits({one: ["guests"] for one in site.locking}):
        paragraph(streams, sentence)
    if not any(one.shares for one in site.machines):
        for line in locks.advice_before_mount():
            streams.line(line)
    if os.path.exists(arguments.file):
        text = f"Its cluster file is {arguments.file}: copy it to a node, and run"
        paragraph(streams, f"{text} vmha add FILE.xml there for each guest.")
    paragraph(streams, "To check the cluster, run vmha status on a node.")
