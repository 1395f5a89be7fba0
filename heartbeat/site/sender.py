"""Which guests this site sends, which node sends each one, and a cycle from end to end.

Called by ``vmha site send``. A running guest is sent by its node. A stopped one is sent
by the node where it ran last, which has its newest UEFI variables and TPM state.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from typing import Callable, NamedTuple

from vmha.agents.cib import Configuration, guest_clusters, number
from vmha.agents.cib.stopped import why_unproven
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import canonical_uuid
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.vm.presence.record import Record, RecordStore
from vmha.heartbeat.cluster.observed import Observed
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.domain.stopped import history
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import lags, replicas
from vmha.heartbeat.render import backup, recovery, replica
from vmha.heartbeat.render.marks import BEFORE, EXCHANGE, is_held
from vmha.heartbeat.render.model import OtherSite, Replication
from vmha.heartbeat.render.scores import CPU, MEMORY
from vmha.heartbeat.render.start_order import AFTER, DELAY, ORDER
from vmha.heartbeat.site import cycle, turns
from vmha.heartbeat.site.connection import SiteConnection
from vmha.heartbeat.site.owners import Owners, lacks_quorum
from vmha.heartbeat.site.running import RunningGuest
from vmha.heartbeat.site.stopped import CHANGED, StoppedGuest
from vmha.heartbeat.storage import kinds

VERIFIES_S = 7 * 86400
"""The cycles of so long a time compare each block once."""


class Outgoing(NamedTuple):
    """A replicated guest, the ``parameters`` of its resource, and what travels."""

    guest: str
    how: Replication
    other: OtherSite
    parameters: Mapping[str, str]
    entry: Mapping[str, object]


def of_cluster(cib: Configuration) -> list[Outgoing]:
    """Return a cluster's replicated guests, whichever site owns them."""
    sites = replica.sites(cib)
    guests = []
    groups = guest_clusters.groups(cib)
    for guest, how in replica.replicated(cib).items():
        group = next((name for name in groups if guest in groups[name]), "")
        other = sites.get(how.site, OtherSite())
        meta = cib.meta(guest)
        parameters = cib.parameters(guest) or {}
        needs = cib.utilization(guest) or {}
        role = meta.get(BEFORE if is_held(meta) else "target-role", "")
        entry = {
            "parameters": parameters,
            "cpu": number(needs.get(CPU, "0")),
            "memory_mib": number(needs.get(MEMORY, "0")),
            "priority": number(meta.get("priority", "0")),
            "start_order": number(meta[ORDER]) if ORDER in meta else None,
            "after": [*filter(None, meta.get(AFTER, "").split(","))],
            "start_delay_s": number(meta.get(DELAY, "0")),
            "is_stopped": role.lower() == "stopped",
            "every_s": how.every_s,
            "rpo_s": how.rpo_s,
            "networks": dict(other.networks),
            "has_backups": backup.configured(meta) is not None,
            "recovery": recovery.policy(meta),
            "answers": meta.get(recovery.ANSWERS, ""),
            "guest_cluster": group,
            "partners": [name for name in groups.get(group, ()) if name != guest],
        }
        guests.append(Outgoing(guest, how, other, parameters, entry))
    return guests


def of_server(context: Context, paired: replicas.Pairing) -> list[Outgoing]:
    """Return the guests that a single server has taken over; raises AgentError."""
    stored, unreadable = replicas.read(paired, context.deadline())
    for sentence in unreadable:
        context.notice(sentence)
    owners = Owners(context, paired).all()
    guests = []
    for taken in stored:
        if taken.is_promoted and taken.guest in owners and owners[taken.guest].is_ours:
            every_s = number(str(taken.entry.get("every_s", 0))) or Replication.every_s
            how = Replication(paired.site, every_s)
            entry = {**taken.entry, "networks": {}}
            config = {"config": str(paired.place(taken.uuid) / replicas.CONFIG)}
            guests.append(Outgoing(taken.guest, how, OtherSite(), config, entry))
    return guests


def sending_node(cib: Configuration, state: Observed, guest: str) -> str:
    """Return the one node that sends a guest, "" if none is online."""
    online = sorted(name for name, node in state.nodes.items() if node.is_online)
    newest_first = [node for _, node, _ in reversed(history(cib, guest))]
    choices = (node for node in (*newest_first, *online) if node in online)
    return state.where(guest) or next(choices, "")


def send_here(
    context: Context, outgoing: Outgoing, is_due: bool, proves: bool = False
) -> cycle.Sent:
    """Run a cycle on this node, and note how it has ended; raises AgentError."""
    guest = outgoing.guest
    paired = replicas.pairing(outgoing.how.site)
    with turns.turn(guest, is_due, context.progress) as check:
        sending = _Sending(context, outgoing, paired)
        try:
            sent = sending.run(is_due, proves, check)
        except OSError as error:
            reason = f"{error.filename or 'its storage'}: {error.strerror}"
            lags.note_failure(paired, guest, reason, sending.uuid)
            raise Refused(reason) from error
        except AgentError as error:
            lags.note_failure(paired, guest, str(error), sending.uuid)
            raise
        lags.note_failure(paired, guest, "")
    if sent.repaired:
        context.notice(
            f"warning: {guest}: the replica of {', '.join(sent.repaired)} was damaged, "
            "and is repaired: check the storage at both sites"
        )
    return sent


class _Sending:
    def __init__(
        self, context: Context, outgoing: Outgoing, paired: replicas.Pairing
    ) -> None:
        self._context = context
        self._outgoing = outgoing
        self._paired = paired
        self._guest = outgoing.guest
        self._owners = Owners(context, paired)
        self.uuid = ""  # until the definition has been read

    def run(self, is_due: bool, proves: bool, check: Callable[[], None]) -> cycle.Sent:
        guest, how, other, parameters, entry = self._outgoing
        say = (lambda _: None) if is_due else self._context.progress
        definition = definition_of(guest, parameters)
        if definition.attribute("type") not in ("kvm", "qemu"):
            raise Refused("only guests of QEMU can be replicated")
        if not (uuid := canonical_uuid(definition.text_at("uuid"))):
            raise Refused("its definition needs a <uuid>, which names its replica")
        self.uuid = uuid
        cycle.require_plain(definition)
        epoch = self._owners.sending(guest)
        with ExitStack() as stack:
            source: cycle.Source
            if record := self._record(definition, uuid):
                self.uuid = uuid = record.uuid
                source = RunningGuest(guest, record, definition.xml(), say).moment
            else:
                source = self._stopped(definition).moment
                self._open_volumes(stack, proves)
            share = stack.enter_context(turns.bandwidth(self._paired, guest, other))
            connection = stack.enter_context(
                SiteConnection(self._paired, other.hosts, share())
            )

            def pace() -> None:
                connection.limit(share())

            sample = how.every_s / VERIFIES_S
            order = cycle.Order(guest, uuid, epoch, entry, sample, proves)
            return cycle.send(order, source, connection, say, check, pace)

    def _record(self, definition: Document, uuid: str) -> Record | None:
        """Return the guest if it runs on this node."""
        if not self._paired.is_single:
            record = RecordStore().read(self._guest)
            if record and (record.pending or not record.name):
                raise GaveWay("it is starting")
            return record
        if self._guest not in self._owners.domains():
            return None
        return Record(definition.text_at("name"), uuid, "qemu", SYSTEM, "")

    def _stopped(self, definition: Document) -> StoppedGuest:
        before = self._stopped_history()

        def confirm() -> None:
            if self._stopped_history() != before:
                raise GaveWay(CHANGED)

        ran_here = self._paired.is_single or (
            bool(before) and before[-1][1] == self._context.nodes.own
        )
        return StoppedGuest(definition, confirm, ran_here)

    def _stopped_history(self) -> list[tuple[int, str, str]]:
        """Raise GaveWay unless the guest runs nowhere and its disks belong together."""
        if self._paired.is_single:  # QEMU's locks and the files' times show a start
            return []
        cib = self._owners.cib()
        state = self._context.state(self._context.deadline())
        now = state.resources.get(self._guest)
        if now is None or now.nodes or now.pending:
            raise GaveWay("the cluster is starting, moving or stopping it")
        if lacks_quorum(cib):
            raise GaveWay("it may run on a node that does not answer")
        if why := why_unproven(cib, self._guest):
            raise GaveWay(why)
        command = cib.meta(self._guest).get(EXCHANGE, "")
        if command and not command.startswith("site "):  # a move only holds it
            raise GaveWay(f"vmha {command} is exchanging its disks")
        return history(cib, self._guest)

    def _open_volumes(self, stack: ExitStack, proves: bool) -> None:
        storage = kinds.of_parameters(self._context, self._outgoing.parameters)
        if volumes := storage.volumes:
            if volumes.is_exclusive and not proves:
                raise Refused(
                    f"it is stopped, and reading its {volumes.noun} would hinder a "
                    f"start: run vmha site send {self._guest} --verify while it stays "
                    "stopped"
                )
            stack.enter_context(volumes.opened())
