"""Which accounts ``vmha setup`` uses on the management controllers: it finds out, or
asks, before the first change.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from typing import NamedTuple

from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.render.model import ClusterFile
    from vmha.heartbeat.setup.controllers import Controller
    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Site, Step

READS_S = 30.0


class Accounts(NamedTuple):
    """How the controllers are reached: by an existing cluster file, as ``given``, or
    with ``username`` on all that are found from inside; without one, each gets a new
    account. ``unknown`` are the nodes that are not in the file.
    """

    file: ClusterFile | None = None
    unknown: tuple[str, ...] = ()
    given: Mapping[str, Controller] = {}
    username: str = ""
    password: str = ""


def find(
    site: Site,
    missing: Sequence[Step],
    arguments: argparse.Namespace,
    streams: Streams,
) -> Accounts:
    """Find out what fencing will need; raises CannotDo."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.setup import controllers, plan

    if plan.FENCING not in {step.kind for step in missing}:
        return Accounts()
    given = {}
    if arguments.controllers is not None:
        deadline = Deadline(READS_S)
        given = controllers.read(arguments.controllers, site.names, deadline)
    file = existing(arguments.file, site) if os.path.exists(arguments.file) else None
    if file and site.newcomer:
        check_guests(file, site)
    known = [node.name for node in file.nodes] if file else []
    unknown = tuple(name for name in site.names if name not in known)
    rest = [one for one in site.machines if one.name in {*unknown} - {*given}]
    found = Accounts(file, unknown, given)
    if rest and not (arguments.yes or arguments.json) and sys.stdin.isatty():
        found = _asked(rest, found, streams)
    else:
        for one in rest:
            if not one.has_controller:
                raise CannotDo(controllers.NONE.format(one.name), "--controllers")
    new = [one.name for one in rest if one.name not in found.given]
    if new and not (found.username or arguments.json):
        _announce(new, streams)
    return found


def others(path: str, name: str) -> tuple[str, ...]:
    """Return the nodes of a cluster file without one; raises CannotDo."""
    from vmha.heartbeat.clusterfile import editing, reading

    if not os.path.exists(path):
        text = (
            f"{path} is not here: name the cluster's file, or write it on a node with "
            "vmha import"
        )
        raise CannotDo(text, "--file")
    names = [node.name for node in reading.read(path).nodes]
    try:
        editing.with_entry(reading.read_text(path), "any: {}", "nodes")
    except editing.Unfit as error:
        raise CannotDo(str(error), "--file") from error
    return tuple(one for one in names if one != name)


def ready(site: Site, nodes: Nodes, accounts: Accounts) -> dict[str, Controller]:
    """Return the controller of each machine, after making the accounts that are to be
    made; raises Refused.
    """
    from vmha.heartbeat.setup import controllers

    found = dict(accounts.given)
    for one in site.machines:
        if one.name in found or one.name not in accounts.unknown:
            continue
        if accounts.username:
            account = accounts.username, accounts.password
            found[one.name] = controllers.of_machine(one, *account)
        else:
            found[one.name] = controllers.with_new_account(nodes, one.name)
    return found


def file_of(
    site: Site, accounts: Accounts, found: Mapping[str, Controller], path: str
) -> tuple[ClusterFile, str]:
    """Return the cluster file with all nodes, and its text if that must be written."""
    from vmha.heartbeat.clusterfile import reading, writing
    from vmha.heartbeat.setup import controllers

    if accounts.file is None:
        file = controllers.cluster_file(site, found, path)
        return file, writing.text_of(file)
    if not accounts.unknown:
        return accounts.file, ""
    former = reading.read_text(path)
    text = controllers.with_newcomer(former, site, found[site.newcomer])
    return reading.parse(text, path), text


def existing(path: str, site: Site) -> ClusterFile:
    """Return the cluster file; raises CannotDo if it is of other nodes."""
    from vmha.heartbeat.clusterfile.reading import read

    file = read(path)
    names = {node.name for node in file.nodes}
    if names not in ({*site.names}, {*site.names} - {site.newcomer}):
        found = ", ".join(node.name for node in file.nodes)
        text = f"{path} exists, and is of the nodes {found}: name another file"
        raise CannotDo(text, "--file")
    return file


def check_guests(file: ClusterFile, site: Site) -> None:
    """Raise CannotDo if the file, which is to be applied, would add a guest."""
    from vmha.agents import cib as cibs

    text = site.machines[0].cib
    present = {*cibs.parse(text).primitives} if text else set()
    more = [guest.name for guest in file.guests if guest.name not in present]
    if more:
        raise CannotDo(
            f"{file.path} would start {', '.join(more)}, which the cluster does not "
            "have: fetch the current file, or apply this one first",
            "--file",
        )


def check_current(path: str, site: Site, nodes: Nodes) -> None:
    """Raise CannotDo if the file would change more than the node that is to join.

    A run that was killed has asked that already, and the next one must end its work.
    """
    from vmha.heartbeat.clusterfile import editing, reading
    from vmha.heartbeat.setup import fencing, plan

    first = site.machines[0]
    if site.newcomer in ("", *(plan.cluster_of(first) or ())):
        return
    text = editing.without_entry(reading.read_text(path), site.newcomer, "nodes")
    if not fencing.is_applied(nodes, first.name, text):
        raise CannotDo(fencing.DIFFERS.format(path), "--file")


def _asked(rest: Sequence[Machine], known: Accounts, streams: Streams) -> Accounts:
    """Ask a person for what no machine can tell, and whether there is an account."""
    from getpass import getpass

    from vmha.heartbeat.setup.controllers import NONE, Controller

    streams.end_progress()
    asked = dict(known.given)
    for one in rest:
        if not one.has_controller:
            question = f"Address of the management controller of {one.name}: "
            address = input(question).strip()
            if not address:
                raise CannotDo(NONE.format(one.name), "--controllers")
            username = input("Its user for fencing [fence]: ").strip() or "fence"
            asked[one.name] = Controller(address, username, getpass("Its password: "))
    if all(one.name in asked for one in rest):
        return known._replace(given=asked)
    username = input("Existing user on the controllers (Enter creates one): ").strip()
    password = getpass("Its password: ") if username else ""
    return known._replace(given=asked, username=username, password=password)


def _announce(names: Sequence[str], streams: Streams) -> None:
    from vmha.heartbeat.command.tables import paragraph
    from vmha.heartbeat.forecast.notes import listed

    text = (
        f"New account for fencing on the management controller of {listed([*names])}: "
        "its privilege is operator, which can switch the power. IPMI over LAN is "
        "switched on if it is off. Existing accounts stay as they are."
    )
    paragraph(streams, text, "  ")
