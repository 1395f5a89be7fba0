"""This site's records of ownership and its tickets, read and changed in one step each.

A cluster has them in its CIB, and changes them only with quorum. A single server has a
file and no tickets: nothing starts a guest there but ``vmha site failover``.
``agreement`` decides; this module never asks the other site.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, is_false, stopped, tickets
from vmha.agents.cib.constraints import last_result
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol import durable, process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import answers, locks, ownership, transition
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.cluster.ownership import Holding, Ownership, PeerStatus
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.operation import stored_cib
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.site import agreement, identities
from vmha.heartbeat.text.record import Record

FILE = "owners.json"
NAME = re.compile(r"[^\W\d][\w.-]{0,200}")
RUNNING = frozenset({stopped.ACTIVE, stopped.BUSY})
"""The reasons that come from a guest's operations; with others, the host is unknown."""
DEFINITIONS_S = 10.0
_RUNS = ("0", "8", "190", "191")  # OCF: running, promoted, and each of them degraded


class ServerOwners(NamedTuple):
    """The records of a single server."""

    guests: Mapping[str, Ownership]


FORMAT = Record("list of owners", ServerOwners)


class Owners:
    """The guests that this site shares with one peer. All methods raise AgentError."""

    def __init__(self, context: Context, paired: Pairing) -> None:
        self._context = context
        self._paired = paired
        self._site = paired.own
        self._peer = paired.site

    def cib(self) -> Configuration:
        """Return the CIB; on a single server an empty one with its records."""
        if self._paired.is_single:
            return Configuration(self._of_server())
        return Configuration(self._context.cluster.read(self._context.deadline()))

    def all(self, cib: Configuration | None = None) -> dict[str, Ownership]:
        """Return the records."""
        records = ownership.read(cib or self.cib())
        return {g: record for g, record in records.items() if record.peer == self._peer}

    def get(self, guest: str) -> Ownership | None:
        """Return a guest's record."""
        return self._holding(self.cib(), guest).record

    def peer_status(self) -> PeerStatus:
        """Return the answer to the peer. Without quorum the CIB may be an old one."""
        cib = self.cib()
        records = self.all(cib)
        if self._paired.is_single:
            return PeerStatus(records, tuple(self.domains()), (self._site,))
        self._quorate(cib)
        granted = tickets.granted(cib)
        active = []
        unproven = {}
        # A resource of another name has no ticket, so it outlasts the loss of one.
        leaving = {
            guest: record
            for guest, record in records.items()
            if not record.is_ours and (record.is_unilateral or record.has_unsent)
        }
        twins = _twins(cib, leaving, self._context.deadline(DEFINITIONS_S))
        for guest in records:
            if tickets.TICKET + guest in granted:
                active.append(guest)
                continue
            names = [guest, *twins.get(guest, ())]
            if doubtful := [n for n in names if stopped.unproven_hosts(cib, n)]:
                active.append(guest)
                if not _is_seen_running(cib, guest):
                    unproven[guest] = stopped.why_unproven(cib, doubtful[0])
        return PeerStatus(records, tuple(active), tuple(sorted(cib.hosts)), unproven)

    def domains(self) -> dict[str, str]:
        """Return the UUID of each guest that runs on this single server."""
        stored, unreadable = replicas.read(self._paired, self._context.deadline())
        if unreadable:
            raise Refused(unreadable[0])
        promoted = {r.guest: r.uuid for r in stored if r.is_promoted}
        listed = self.run(virsh.active(SYSTEM)) if promoted else ""
        return {g: uuid for g, uuid in promoted.items() if virsh.lists(listed, uuid)}

    def run(self, script: str, limit_s: float = 30.0) -> str:
        """Run a script on this single server."""
        result = process.run(["/bin/sh", "-c", script], self._context.deadline(limit_s))
        if result.exit_code:
            raise Refused(f"libvirt at site {self._site}: {answers.reason(result)}")
        return result.stdout

    def sending(self, guest: str) -> int:
        """Return the epoch for a cycle. The first one makes this site the owner."""
        first = Ownership(self._site, 1, self._peer)
        cib = self.cib()
        uuid = self.uuid(cib, guest)
        for other in ownership.guests(cib):  # with two records, neither would start
            known = ownership.readable(cib, other)
            if uuid and known and known.uuid == uuid and other != guest:
                raise Refused(f"{guest} is not sent: {tickets.renamed(other)}")

        def owned(_: str, held: Holding) -> Holding:
            record = held.record or first
            if uuid and record.is_ours:  # the guest may have been created anew
                record = record._replace(uuid=uuid)
            return Holding(record, held.is_granted or not held.record)

        cib = self.change([guest], owned)
        record = self.all(cib)[guest]
        if why := ownership.why_held(cib, guest):
            raise Refused(f"{guest} is not sent: {why}")
        return record.epoch

    def with_uuids(self) -> Configuration:
        """Return the CIB, after the records of an older vmha have got their UUIDs."""
        cib = self.cib()
        lacking = [guest for guest, record in self.all(cib).items() if not record.uuid]
        uuids = {guest: uuid for guest in lacking if (uuid := self.uuid(cib, guest))}

        def completed(guest: str, held: Holding) -> Holding:
            if held.record is None or held.record.uuid:
                return held
            return held._replace(record=held.record._replace(uuid=uuids[guest]))

        return self.change(uuids, completed) if uuids else cib

    def note_uuids(self, uuids: Mapping[str, str]) -> None:
        """Record who these guests of this site are now."""

        def noted(guest: str, held: Holding) -> Holding:
            if held.record is None or not held.record.is_ours:
                return held
            return held._replace(record=held.record._replace(uuid=uuids[guest]))

        self.change(uuids, noted)

    def uuid(self, cib: Configuration, guest: str) -> str:
        """Return the UUID of a guest's resource, "" if this node cannot read it."""
        with suppress(AgentError):
            if parameters := cib.parameters(guest):
                return declared_uuid(definition_of(guest, parameters))
        return ""

    def admit(self, guest: str, epoch: int, uuid: str = "") -> None:
        """Raise Refused unless the peer may write a guest's replica; note its epoch."""
        cib = self.cib()
        if self._paired.is_single:  # a replica on which a guest runs refuses by itself
            unproven = ""
        else:
            self._quorate(cib)
            unproven = stopped.why_unproven(cib, guest)

        def noted(_: str, held: Holding) -> Holding:
            record = held.record or Ownership(self._peer, 1, self._peer)
            objections = {
                "has another guest of that name": guest in cib.primitives
                and not held.record,
                "owns that guest": record.is_ours,
                "is taking that guest over": record.is_claimed,
                f"knows epoch {record.epoch}, not {epoch}": record.epoch > epoch,
                f"has not stopped that guest yet ({unproven})": bool(unproven),
                "has yet to keep the changes that it never sent": record.has_unsent,
            }
            if why := next(filter(objections.get, objections), ""):
                raise Refused(
                    f"site {self._site} takes no replica of {guest}: it {why}"
                )
            return held._replace(record=agreement.admitted(record, epoch, uuid))

        self.change([guest], noted)

    def give_up(self, guest: str, has_unsent: bool = False) -> None:
        """Leave a guest to the peer, or end a claim. Pacemaker stops it if it runs."""
        self.amend([guest], lambda record: agreement.given_up(record, has_unsent))
        if not self._paired.is_single:  # the peer must not hear it from a lone member
            record = self.cib().options.get(tickets.PROPERTY + guest, "")
            subject = f"the new owner of {guest}"
            stored_cib.await_spread(self._context, "value", record, subject)

    def kept(self, guest: str) -> None:
        """Note that the images here may be overwritten."""
        self.change(
            [guest],
            lambda _, held: held._replace(
                record=held.record and held.record._replace(has_unsent=False)
            ),
        )

    def release(self, guest: str) -> None:
        """Drop a guest's record and ticket, unless it could then start here."""

        def dropped(_: str, held: Holding) -> Holding:
            if why := self.against_release(guest):
                raise Refused(why)
            return Holding()

        self.change([guest], dropped)

    def against_release(self, guest: str) -> str:
        """Say why a guest's record must stay; else ""."""
        cib = self.cib()
        why = ownership.problem(cib, guest, False) or ownership.why_held(cib, guest)
        if not why:
            return ""
        if guest in cib.primitives:
            return f"{guest} would be free to start here, but {why}"
        if twins := _twins(cib, self.all(cib)).get(guest):
            return (
                f"{twins[0]} has the UUID of {guest}, and would be free to start here "
                f"although site {self._peer} may run it: remove that resource first, "
                f"or name it {guest}"
            )
        return ""

    def note_hosts(self, hosts: tuple[str, ...]) -> None:
        """Remember the peer's hosts: proof by controllers must cover them all."""

        def made(live: etree._Element) -> etree._Element:
            self._quorate(Configuration(live))
            return ownership.with_hosts(live, self._peer, hosts)

        self._amended(made)

    def amend(
        self, guests: Collection[str], decide: Callable[[Ownership], Holding]
    ) -> None:
        """Change guests that must have a record."""

        def decided(guest: str, held: Holding) -> Holding:
            if held.record is None:
                raise Refused(f"{guest} is not replicated with site {self._peer}")
            return decide(held.record)

        self.change(guests, decided)

    def change(
        self, guests: Collection[str], decide: Callable[[str, Holding], Holding]
    ) -> Configuration:
        """Replace holdings in one step; after another's change, decide again."""

        def made(live: etree._Element) -> etree._Element:
            cib = Configuration(live)
            before = {guest: self._holding(cib, guest) for guest in guests}
            after = {guest: decide(guest, held) for guest, held in before.items()}
            new = {g: held for g, held in after.items() if held != before[g]}
            wanted = ownership.changed(live, new)
            is_same = etree.tostring(wanted) == etree.tostring(live)
            if not is_same and not self._paired.is_single:
                self._quorate(cib)
            return wanted

        if self._paired.is_single:
            return self._change_server(made)
        return self._amended(made)

    def _amended(
        self, make: Callable[[etree._Element], etree._Element]
    ) -> Configuration:
        deadline = self._context.deadline()
        with transition.at_once(transition.Urgent.OWNERSHIP):
            return Configuration(self._context.cluster.amend(make, deadline))

    def _holding(self, cib: Configuration, guest: str) -> Holding:
        if not NAME.fullmatch(guest):
            raise Refused(f"{guest[:40]!r} is not the name of a guest")
        record = ownership.of(cib, guest)
        if record and record.peer != self._peer:
            raise Refused(
                f"site {self._site} shares {guest} with site {record.peer}: run vmha "
                f"site forget {guest} there first"
            )
        return Holding(record, tickets.TICKET + guest in tickets.granted(cib))

    def _quorate(self, cib: Configuration) -> Observed:
        state = self._context.state(self._context.deadline())
        # Until its first election, a node shows the DC and quorum that it had stored.
        is_led = state.dc in state.nodes and state.nodes[state.dc].is_online
        if lacks_quorum(cib) or not (is_led or self._context.is_saved):
            raise Refused(f"site {self._site} has no quorum: vmha check there says why")
        return state

    def _of_server(self) -> etree._Element:
        if not vfs.exists(self._paired.root / replicas.MARK):
            raise replicas.unmounted(self._paired)
        stored = FORMAT.load(self._paired.root / FILE) or ServerOwners({})
        holdings = {g: Holding(r, r.is_ours) for g, r in stored.guests.items()}
        return ownership.changed(etree.Element("cib"), holdings)

    def _change_server(
        self, make: Callable[[etree._Element], etree._Element]
    ) -> Configuration:
        self._of_server()  # the lock must not create a folder that is not mounted
        path = self._paired.root / FILE
        deadline = self._context.deadline()
        try:
            with locks.locked(f"{path}.lock", f"{path} is locked", deadline=deadline):
                before = self._of_server()
                after = Configuration(make(before))
                if self.all(after) != self.all(Configuration(before)):
                    FORMAT.save(path, ServerOwners(self.all(after)))
                else:  # the command that wrote it may have died before its flush
                    durable.sync_name(path)
        except OSError as error:
            raise Refused(f"{path} cannot be written: {error.strerror}") from error
        return after


def _twins(
    cib: Configuration, records: Mapping[str, Ownership], limit: Deadline | None = None
) -> dict[str, list[str]]:
    """Return for each guest the resources of other names that have its UUID."""
    uuids = {guest: record.uuid for guest, record in records.items() if record.uuid}
    known = identities.of_resources(cib, limit) if uuids else []
    return {
        guest: [i.resource for i in known if i.uuid == uuid and i.resource != guest]
        for guest, uuid in uuids.items()
    }


def _is_seen_running(cib: Configuration, guest: str) -> bool:
    """A failed probe or start, and the stop that follows it, show no running guest."""
    for host, reason in stopped.unproven_hosts(cib, guest).items():
        if reason in RUNNING and (result := last_result(cib, guest, host)):
            operation, code = result
            if operation == "stop" and code != "0":
                return True
            if operation != "stop" and code in _RUNS:
                return True
    return False


def lacks_quorum(cib: Configuration) -> bool:
    """Return whether Pacemaker starts no guest in this partition."""
    is_ignored = cib.options.get("no-quorum-policy") == "ignore"
    return is_false(cib.root.get("have-quorum")) and not is_ignored
