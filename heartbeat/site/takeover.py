"""Taking guests from the other site: claim, prove that it cannot run them, own.

The claim comes first. A site that returns later finds it and starts nothing; one that
has returned earlier fails the proof.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.cluster import fence_agent, ownership
from vmha.heartbeat.cluster.ownership import PEER_STATUS, Holding, Ownership, PeerStatus
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.clusterfile import endpoints
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.render import replica
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.site import agreement, booth, leases
from vmha.heartbeat.site.connection import SiteConnection
from vmha.heartbeat.site.owners import Owners

HANDED_OVER, POWERED_OFF, LEASE = "handed-over", "powered-off", "lease"
UNPROVEN, ALIVE = "unproven", "alive"
PATIENCE_S = 15.0
CONTROLLERS_S = 30.0
NOTES_S = 45.0  # the peer's timer asks every 15 seconds
ASKS_EVERY_S = 5.0


class Proof(NamedTuple):
    """What is known of the other site and one guest; ``epoch`` is of a hand-over.

    ``sheds_lease``: the guest needs this site's lease, which booth has not granted.
    ``awaits_peer``: the other site answers, and has yet to stop relying on that lease.
    """

    kind: str
    text: str
    epoch: int = 0
    sheds_lease: bool = False
    awaits_peer: bool = False

    @property
    def is_proven(self) -> bool:
        """Whether the guest cannot run there once it is taken."""
        return self.kind in (HANDED_OVER, POWERED_OFF, LEASE)

    @property
    def needs_confirmation(self) -> bool:
        """Whether only a person can know."""
        return self.kind == UNPROVEN


def ask(paired: Pairing, cib: Configuration) -> PeerStatus:
    """Return the other site's records; raises AgentError."""
    hosts = replica.sites(cib).get(paired.site, OtherSite()).hosts
    with SiteConnection(paired, hosts, patience_s=PATIENCE_S) as connection:
        peer_status = PEER_STATUS.of(
            connection.ask("standing", {}), f"site {paired.site}"
        )
    for record in peer_status.guests.values():
        if record.peer != paired.own or record.site not in (paired.own, paired.site):
            raise Refused(f"site {paired.site} answers for other sites: pair it again")
    return peer_status


def of_answer(peer_status: PeerStatus, peer: str, guest: str) -> Proof:
    """Return what a site's own answer proves. Pure."""
    theirs = peer_status.guests.get(guest)
    if theirs is None:
        return Proof(UNPROVEN, f"site {peer} answers, but has no record of {guest}")
    if agreement.is_released(theirs, guest in peer_status.active):
        return Proof(HANDED_OVER, f"site {peer} has handed {guest} over", theirs.epoch)
    if theirs.is_ours:
        text = (
            f"site {peer} answers and owns {guest}: run vmha site move {guest} there, "
            f"or vmha site resume {guest} --give-up if it cannot send the disks"
        )
        return Proof(ALIVE, text)
    if guest in peer_status.unproven and not theirs.is_claimed:
        return Proof(ALIVE, f"at site {peer}, {peer_status.unproven[guest]}")
    doing = f"is taking {guest} over" if theirs.is_claimed else f"still runs {guest}"
    return Proof(ALIVE, f"site {peer} {doing}: see vmha status there")


def proofs(
    context: Context, paired: Pairing, guests: Collection[str]
) -> dict[str, Proof]:
    """Return for each guest whether the other site can run it; changes nothing."""
    owners = Owners(context, paired)
    cib = owners.cib()
    try:
        peer_status = ask(paired, cib)
    except AgentError as error:
        return of_silence(context, paired, guests, error)
    answered = {guest: of_answer(peer_status, paired.site, guest) for guest in guests}
    unleased = _unleased(context, paired, cib, guests)
    for guest, ours in owners.all(cib).items():
        # A failover takes long enough for a lease to go to the peer and to come back.
        if guest in unleased or (guest in guests and not ours.is_ours):
            answered[guest] = answered[guest]._replace(
                sheds_lease=guest in unleased,
                awaits_peer=agreement.may_rely(peer_status.guests.get(guest), ours),
            )
    return answered


def of_silence(
    context: Context, paired: Pairing, guests: Collection[str], error: AgentError
) -> dict[str, Proof]:
    """Return what is proven of a site that gives no answer.

    It cannot learn that a guest sheds its lease, so only a person may decide that.
    """
    cib = Owners(context, paired).cib()
    silent = _of_booth_and_controllers(context, paired, cib, guests, error)
    for guest, ours in _unleased(context, paired, cib, guests).items():
        text = (
            f"{silent[guest].text}; booth has not granted {ours.lease}, and site "
            f"{paired.site} may take that as proof that {guest} is stopped here"
        )
        silent[guest] = Proof(UNPROVEN, text, sheds_lease=True)
    return silent


def _of_booth_and_controllers(
    context: Context,
    paired: Pairing,
    cib: Configuration,
    guests: Collection[str],
    error: AgentError,
) -> dict[str, Proof]:
    records = Owners(context, paired).all(cib)
    peer = paired.site
    ended = {}
    for guest in guests:
        if (record := records.get(guest)) and record.lease and not record.own_lease:
            ended[guest] = _of_lease(context, cib, record)
    proven = {guest: proof for guest, proof in ended.items() if proof.is_proven}
    if len(proven) == len(guests):
        return proven
    doubts = [str(error), *sorted({p.text for p in ended.values() if not p.is_proven})]
    if isinstance(error, Unreachable):  # else a host lives, whatever controllers say
        doubts.append(_against_power_off(context, cib, peer))
    proof = Proof(UNPROVEN, "; ".join(doubts))
    if not doubts[-1]:
        proof = Proof(POWERED_OFF, f"the controllers of site {peer} show it as off")
    return {guest: proven.get(guest, proof) for guest in guests}


def _of_lease(context: Context, cib: Configuration, record: Ownership) -> Proof:
    if why := leases.against_proof(context, cib, record):
        return Proof(UNPROVEN, why)
    text = (
        f"booth has ended the lease of site {record.peer}, so its guests are stopped "
        f"unless somebody has used {ownership.CONFIRM} there"
    )
    return Proof(LEASE, text)


def _unleased(
    context: Context, paired: Pairing, cib: Configuration, guests: Collection[str]
) -> dict[str, Ownership]:
    """Return the records of the guests that can start only without their lease."""
    records = Owners(context, paired).all(cib)
    tied = {g: records[g] for g in guests if g in records and records[g].own_lease}
    return {} if tied and booth.holds(context, cib, paired.own) else tied


def _against_power_off(context: Context, cib: Configuration, site: str) -> str:
    """Read the controller of each host, and switch nothing; "" if all are off."""
    given = replica.sites(cib).get(site, OtherSite()).controllers
    hosts = ownership.hosts_of(cib, site)
    deadline = context.deadline(CONTROLLERS_S)
    if not given:
        return "its controllers are not configured"
    if not hosts:
        return "it has never reported its hosts"
    if missing := sorted({*hosts} - {*given}):
        return f"sites.{site}.controllers lacks {', '.join(missing)}"
    for host, controller in sorted(given.items()):
        if device := _own_device(cib, controller):
            return f"{host}: its controller is that of this cluster's device {device}"

    def status(host: str) -> int:
        options = dict(given[host])
        action = {"action": fence_agent.STATUS}
        agent = options.pop("agent", "")
        return fence_agent.call(host, agent, options, action, deadline).exit_code

    codes = together({host: partial(status, host) for host in given}, deadline)
    if powered := [host for host in sorted(codes) if codes[host] == 0]:
        return f"{', '.join(powered)}: the power is on"
    unread = ", ".join(h for h in sorted(codes) if codes[h] != fence_agent.IS_OFF)
    return unread and f"{unread}: the controller cannot be read"


def _own_device(cib: Configuration, controller: Mapping[str, str]) -> str:
    """Return a fence device of this cluster that may use a controller, "" for none."""
    given = endpoints.of_parameters(controller)
    for name in cib.primitives:
        if cib.agent(name)[0] == "stonith":
            own = endpoints.of_values(partial(cib.every_value, name), cib.hosts)
            if endpoints.overlap(given, own):
                return name
    return ""


@contextmanager
def taking(
    context: Context, paired: Pairing, epochs: Mapping[str, int], is_confirmed: bool
) -> Iterator[None]:
    """Make this site the owner of guests, which the block prepares; raises AgentError.

    ``epochs`` are those of their replicas. After a kill, or an error in the block, the
    claim stays: the replicas may have been promoted.
    """
    owners = Owners(context, paired)
    before = owners.all()

    def claimed(guest: str, held: Holding) -> Holding:
        record = held.record or Ownership(paired.site, 1, paired.site)
        if record.is_ours:
            return held
        epoch = max(record.epoch, epochs[guest])
        return Holding(record._replace(epoch=epoch, is_claimed=True))

    def unclaimed(_: str, held: Holding) -> Holding:
        record = held.record and held.record._replace(is_claimed=False)
        return held._replace(record=record)

    def owned(guest: str, held: Holding) -> Holding:
        if not held.record or not (held.record.is_claimed or held.record.is_ours):
            raise Refused(f"{guest} has been left to site {paired.site} meanwhile")
        if not held.record.is_ours and held.record.epoch > claims[guest].epoch:
            raise Refused(f"site {paired.site} has resumed {guest} meanwhile")
        return _taken(held.record, paired.own, proven[guest])

    if clashes := {*epochs} & {*owners.cib().primitives} - {*before}:
        raise Refused(f"site {paired.own} has another guest named {min(clashes)}")
    claims = owners.all(owners.change(epochs, claimed))
    try:
        proven = _proven(context, paired, epochs, is_confirmed)
    except (AgentError, KeyboardInterrupt):
        new = [g for g in epochs if not (g in before and before[g].is_claimed)]
        with suppress(AgentError):  # status shows a claim that is left
            owners.change(new, unclaimed)
        raise
    yield
    owners.change(epochs, owned)


def resume(
    context: Context, paired: Pairing, guests: Collection[str], is_confirmed: bool
) -> None:
    """Grant the tickets of this site's own guests, which need no claim."""
    proven = _proven(context, paired, guests, is_confirmed)

    def resumed(guest: str, held: Holding) -> Holding:
        if not held.record or not held.record.is_ours:
            raise Refused(f"site {paired.site} has taken {guest} meanwhile")
        return _taken(held.record, paired.own, proven[guest])

    Owners(context, paired).change(guests, resumed)


def _taken(record: Ownership, site: str, proof: Proof) -> Holding:
    if proof.sheds_lease:
        record = agreement.without_lease(record)
    return agreement.taken(record, site, proof.epoch)


def _proven(
    context: Context, paired: Pairing, guests: Collection[str], is_confirmed: bool
) -> dict[str, Proof]:
    """Raise Refused unless all can be taken. The peer's timer notes a lease's end."""
    deadline = context.deadline(NOTES_S)
    while True:
        proven = proofs(context, paired, guests)
        for proof in proven.values():
            if not (proof.is_proven or (is_confirmed and proof.needs_confirmation)):
                raise Refused(f"nothing was started: {proof.text}")
        waiting = [guest for guest, proof in proven.items() if proof.awaits_peer]
        if not waiting:
            return proven
        if deadline.expired():
            raise Refused(
                f"nothing was started: site {paired.site} still relies on this site's "
                "lease; run vmha site resume there, and try again"
            )
        Owners(context, paired).change(waiting, _announced)
        context.show_wait(f"site {paired.site} does without the lease", deadline)
        deadline.sleep(ASKS_EVERY_S)


def _announced(_: str, held: Holding) -> Holding:
    return held._replace(record=held.record and held.record._replace(stop_s=0))
