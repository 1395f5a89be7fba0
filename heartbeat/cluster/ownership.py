"""Which site owns a replicated guest: the record, its ticket and their constraints.

Pure. Changed by ``site.owners``. The constraints follow the records, not the
cluster file, so that no apply and no undo frees a guest of the other site.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.tickets import ID, PROPERTY, STATES, TICKET, granted
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.render.cib import OPTIONS
from vmha.heartbeat.text.record import Record

CONFIRM = "--confirm-off"
HOSTS = "vmha-hosts-of-"
LEASE, HEARD = "vmha-lease-", "vmha-heard-"
"""With a site's name: booth's ticket, and the ticket of its answer (``leases``)."""


def lease_of(site: str) -> str:
    """Return the name of a site's ticket in booth, which accepts neither "." nor "_".

    Two sites must never share a ticket. No site's name begins with "-", so that marks
    an escaped name.
    """
    if "." not in site and "_" not in site:
        return LEASE + site
    escaped = site.replace("-", "--").replace(".", "-d").replace("_", "-u")
    return f"{LEASE}-{escaped}"


class Ownership(NamedTuple):
    """``site`` owns a guest since ``epoch``; ``peer`` is always the other site's name.

    ``is_unilateral``: this site has raised the epoch, and the peer does not know yet.
    ``is_contested``: the peer owns it too. ``is_claimed``: a failover to this site has
    begun. ``has_unsent``: the images here have changes that the peer never got.
    ``lease`` is the booth ticket without which the owner stops the guest, within
    ``stop_s``; 0 if that is not certain. A site that gives a guest up keeps its own
    lease in the record while the peer may rely on it. ``uuid`` is "" until it is known.
    """

    site: str
    epoch: int
    peer: str
    is_unilateral: bool = False
    is_contested: bool = False
    is_claimed: bool = False
    has_unsent: bool = False
    lease: str = ""
    stop_s: int = 0
    uuid: str = ""

    @property
    def is_ours(self) -> bool:
        """Whether the site that stores this record is the owner."""
        return self.site != self.peer

    @property
    def own_lease(self) -> str:
        """The lease, if it is that of the site that stores this record."""
        return "" if self.lease == lease_of(self.peer) else self.lease


class Holding(NamedTuple):
    """What a site has of a guest: its record, and its ticket."""

    record: Ownership | None = None
    is_granted: bool = False


class PeerStatus(NamedTuple):
    """What a site answers to its peer: its records, and the guests that may run.

    ``unproven`` says of those that are not seen running why they may run all the same.
    """

    guests: Mapping[str, Ownership]
    active: tuple[str, ...]
    hosts: tuple[str, ...] = ()
    unproven: Mapping[str, str] = {}


FORMAT = Record("ownership", Ownership, remedy="see docs/how-to/site-resume.md")
PEER_STATUS = Record("answer about ownership", PeerStatus)


def of(cib: Configuration, guest: str) -> Ownership | None:
    """Return a guest's record; raises BadRecord."""
    text = cib.options.get(PROPERTY + guest)
    where = f"the cluster property {PROPERTY}{guest}"
    return None if text is None else FORMAT.read(text, where)


def guests(cib: Configuration) -> list[str]:
    """Return the guests that have a record, also those without a resource here."""
    return [name[len(PROPERTY) :] for name in cib.options if name.startswith(PROPERTY)]


def read(cib: Configuration) -> dict[str, Ownership]:
    """Return all records; raises BadRecord."""
    return {guest: record for guest in guests(cib) if (record := of(cib, guest))}


def readable(cib: Configuration, guest: str) -> Ownership | None:
    """Return a guest's record, None also for a damaged one."""
    try:
        return of(cib, guest)
    except BadRecord:
        return None


def is_away(cib: Configuration, guest: str) -> bool:
    """Return whether the other site owns a guest, so that it is meant to be stopped."""
    record = readable(cib, guest)
    return bool(record and not record.is_ours and not record.is_claimed)


def taken_over(cib: Configuration) -> dict[str, str]:
    """Return the other site for each resource that it is known to own.

    A guest that this site has only given up may have no owner yet.
    """
    sites = {}
    for guest in guests(cib):
        record = readable(cib, guest)
        if record is None or guest not in cib.primitives:
            continue
        if is_away(cib, guest) and not record.is_unilateral:
            sites[guest] = record.peer
    return sites


def left_to(cib: Configuration, peer: str) -> dict[str, Ownership]:
    """Return the records of the guests that this site takes for those of ``peer``."""
    records = {}
    for guest in guests(cib):
        record = readable(cib, guest)
        if record and record.peer == peer and not record.is_ours:
            records[guest] = record
    return records


def why_held(cib: Configuration, guest: str) -> str:
    """Say why this site may not run a guest, and what to do; else ""."""
    try:
        record = of(cib, guest)
    except BadRecord as error:
        return str(error)
    if record is None:
        return ""
    if record.is_claimed:
        return (
            f"its failover from site {record.peer} has not ended: if that was "
            f"interrupted, run vmha site failover {guest} again, or vmha site resume "
            f"{guest} --give-up"
        )
    if not record.is_ours:
        why = f"site {record.peer} owns it: vmha site move {guest} there brings it here"
        if record.is_unilateral:
            why += "; vmha site status shows whether that site has taken it"
        return why
    if TICKET + guest in granted(cib) and not lacks_lease(cib, record):
        return ""
    if record.is_contested:
        return contest(guest, record)
    awaited = f"site {record.peer} confirms that it has not taken it over"
    if lacks_lease(cib, record):
        awaited = f"booth grants {record.lease}"
    return (
        f"it waits until {awaited}: run vmha site resume {guest}, and add {CONFIRM} "
        f"{record.peer} if that site is off"
    )


def lacks_lease(cib: Configuration, record: Ownership) -> bool:
    """Return whether a guest of this site waits for booth."""
    return bool(record.lease) and record.lease not in granted(cib)


def require_own_disks(cib: Configuration, guest: str) -> None:
    """Raise Refused if a change of a guest's images here would damage its replica."""
    record = of(cib, guest)
    if record and not record.is_ours:
        raise Refused(
            f"site {record.peer} owns {guest}, and its disks here are the replica: do "
            "that there, or move the guest here first"
        )


def hosts_of(cib: Configuration, site: str) -> tuple[str, ...]:
    """Return the hosts that another site had when it last answered."""
    return tuple(cib.options.get(HOSTS + site, "").split())


def with_hosts(live: etree._Element, site: str, hosts: Sequence[str]) -> etree._Element:
    """Return the CIB that remembers another site's hosts."""
    cib = copy.deepcopy(live)
    _write(cib, HOSTS + site, " ".join(hosts))
    return cib


def with_ticket(live: etree._Element, ticket: str) -> etree._Element:
    """Return the CIB in which a ticket is granted."""
    cib = copy.deepcopy(live)
    _grant(cib, ticket)
    return cib


def contest(guest: str, record: Ownership) -> str:
    """Say that both sites own a guest, and the way out."""
    return (
        f"both {record.site} and {record.peer} own it, so it may run twice and is not "
        f"replicated: run vmha site resume {guest} --give-up at the site that is to "
        "stop it, which keeps a copy of its disks"
    )


def problem(cib: Configuration, guest: str, is_running: bool) -> str:
    """Say what is wrong with a guest's ownership; else ""."""
    record = readable(cib, guest)
    if record and record.is_contested:
        return contest(guest, record)
    if record and is_away(cib, guest):
        if is_running:
            return f"it still runs here although site {record.peer} owns it"
        return ""
    return why_held(cib, guest)


def changed(live: etree._Element, holdings: Mapping[str, Holding]) -> etree._Element:
    """Return the CIB with these records and tickets.

    They arrive in one patch with the constraints, so a running guest never lacks one.
    """
    cib = copy.deepcopy(live)
    for guest, (record, is_granted) in holdings.items():
        _write(cib, PROPERTY + guest, FORMAT.text(record) if record else "")
        if is_granted:
            _grant(cib, TICKET + guest)
        else:
            _remove(cib, f"{STATES}[@id='{TICKET}{guest}']")
    enforce(cib)
    return cib


def assume_granted(cib: etree._Element) -> None:
    """Give a made-up status the tickets of this site's guests."""
    known = Configuration(cib)
    for guest in guests(known):
        if (record := readable(known, guest)) and record.is_ours:
            for ticket in filter(None, (TICKET + guest, record.lease)):
                _grant(cib, ticket)


def _grant(cib: etree._Element, ticket: str) -> None:
    tickets = _child(_child(cib, "status"), "tickets")
    _child(tickets, "ticket_state", id=ticket).set("granted", "true")


def _write(cib: etree._Element, name: str, value: str) -> None:
    options = _child(_child(cib, "configuration"), "crm_config")
    path = f"*/nvpair[@name='{name}']"
    if not value:
        _remove(options, path)
        return
    pair = options.find(path)
    if pair is None:
        pairs = _child(options, "cluster_property_set", id=OPTIONS)
        pair = _child(pairs, "nvpair", id=ID + name.removeprefix("vmha-"), name=name)
    pair.set("value", value)


def enforce(cib: etree._Element) -> None:
    """Give each resource that has a record its constraints, and remove the others."""
    known = Configuration(cib)
    wanted = {}
    for guest in guests(known):
        if guest in known.primitives:
            wanted[f"{ID}ticket-{guest}"] = (guest, TICKET + guest)
            record = readable(known, guest)
            if record and record.is_ours and record.lease:
                wanted[f"{ID}lease-{guest}"] = (guest, record.lease)
    for constraint in cib.findall("configuration/constraints/rsc_ticket"):
        if is_own(constraint) and constraint.get("id") not in wanted:
            next(constraint.iterancestors()).remove(constraint)
    for ident, (guest, ticket) in wanted.items():
        constraints = _child(_child(cib, "configuration"), "constraints")
        # "fence" would take the node's other guests down. A failed stop fences anyway.
        terms = {"rsc": guest, "ticket": ticket, "loss-policy": "stop"}
        _child(constraints, "rsc_ticket", id=ident).attrib.update([*terms.items()])


def is_own(element: etree._Element) -> bool:
    """Return whether an element is a record, or follows from one."""
    return str(element.get("id")).startswith(ID)


def _child(parent: etree._Element, tag: str, **attributes: str) -> etree._Element:
    for child in parent.iterfind(tag):
        if all(child.get(name) == value for name, value in attributes.items()):
            return child
    return etree.SubElement(parent, tag, attributes)


def _remove(root: etree._Element, path: str) -> None:
    for element in root.findall(path):
        next(element.iterancestors()).remove(element)
