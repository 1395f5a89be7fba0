"""``vmha show``: a guest's hardware, and how the cluster treats it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict
from typing import NamedTuple

from vmha.agents.cib import is_false, times
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.api import obstacles
from vmha.heartbeat.apply.guest_meta import ONLY
from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.guest_settings import KEYS
from vmha.heartbeat.doctor import overview
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.domain import guest_details, next_start
from vmha.heartbeat.domain.guest_details import GuestDetails
from vmha.heartbeat.domain.hardware import Hardware
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import revisions, storage_moves
from vmha.heartbeat.records.storage_moves import StorageMove
from vmha.heartbeat.render import recovery
from vmha.heartbeat.render.backup import backed_up
from vmha.heartbeat.render.model import Backup
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.text.record import SAME_VERSION

READ_S = 120.0
DEFINED = "its next start"  # no resource has this name


class GuestPolicy(NamedTuple):
    """Settings, not observations; a timeout is None if Pacemaker's default applies."""

    guest_class: str | None
    priority: int
    is_managed: bool
    recovery: str
    start_timeout_s: float | None
    stop_timeout_s: float | None


class GuestSettings(NamedTuple):
    """Without ``hardware``, ``problem`` says why. ``storage`` is a name, or empty.

    ``entry`` has the keys of ``vmha set`` in the cluster's file; None is unknown.
    ``classes`` has the limits of each class there. ``obstacles`` add to those of list.
    ``next_start`` is what the running guest gets only then; None is unknown.
    """

    hardware: Hardware | None
    problem: str
    policy: GuestPolicy
    backup: Backup | None
    storage: str = ""
    entry: Mapping[str, object] | None = None
    classes: Mapping[str, Mapping[str, object]] = {}
    move: StorageMove | None = None
    obstacles: Mapping[str, str] = {}
    next_start: Sequence[str] | None = ()

    def as_json(self) -> dict[str, object]:
        """Return the keys that ``show`` adds to those of ``list``."""
        return {
            "hardware": self.hardware and self.hardware.as_json(),
            "hardware_problem": self.problem,
            "policy": self.policy._asdict(),
            "backup_settings": self.backup
            and {**asdict(self.backup), "interval_h": self.backup.interval_h},
            "next_start": self.next_start,
            "storage": self.storage or None,
            "entry": self.entry,
            "class_limits": self.classes,
            "storage_move": self.move
            and {"storage": self.move.storage, "has_switched": self.move.has_switched},
        }


def settings(context: Context, guest: str) -> GuestSettings:
    """Describe a guest as it runs, or else as it would start; raises AgentError."""
    view = context.view(READ_S)
    if guest not in view.guests:
        raise unknown("guest", guest, view.guests)
    details, defined = _details(context, view, guest)
    hardware = details.hardware
    backup = backed_up(view.cib).get(guest)
    disks = hardware.disks if hardware else ()
    written = [disk.source for disk in disks if disk.source and not disk.is_read_only]
    storage = kinds.name_of(view.cib, view.cib.parameters(guest) or {}, written)
    file = context.revisions.glance(view.document) if context.revisions else Section(0)
    entry = file.section("guests").section(guest)
    move = None
    with suppress(AgentError):  # the obstacles name a damaged journal
        move = storage_moves.read(view.cib.meta(guest))
    reasons = obstacles.of_hardware(view, guest)
    if not entry and (file or not revisions.named(view.document)):
        reasons["set class"] = ONLY.format(guest)
    return GuestSettings(
        hardware,
        details.problem,
        _policy(view, guest, entry.get("class", "")),
        backup,
        storage,
        {key: entry[key] for key in KEYS if key in entry} if entry else None,
        {
            name: own.section("limits")
            for name, own in file.section("classes").sections()
        },
        move,
        reasons,
        next_start.changes(details, defined),
    )


def _details(
    context: Context, view: ClusterView, guest: str
) -> tuple[GuestDetails, GuestDetails]:
    """Return the guest as it is, and as it would start."""
    if context.is_saved:
        return GuestDetails("no node is asked about a saved CIB"), GuestDetails()
    home = view.state.where(guest)
    if view.node_states.get(home or "") == "unclean":
        home = None
    node = home or _host_of_stopped(context, view, guest)
    query = guest_details.query(view.cib, guest, is_running=bool(home))
    queries = {guest: query._replace(with_hardware=True)}
    if home:
        queries[DEFINED] = queries[guest]._replace(is_running=False)
    answers = guest_details.ask(context, {node: queries})
    details = answers[guest]
    if details.hardware is None and not details.problem:
        details = GuestDetails(f"{node} has an older vmha: {SAME_VERSION}")
    return details, answers.get(DEFINED, details)


def _host_of_stopped(context: Context, view: ClusterView, guest: str) -> str:
    """Prefer this node, if the guest may run here: else it may lack the storage."""
    allowed = Cib(view.document).allowed(guest)
    nodes = view.state.nodes
    online = [name for name in nodes if name in allowed and nodes[name].is_online]
    own = context.nodes.own
    return own if own in online or not online else online[0]


def _policy(view: ClusterView, guest: str, guest_class: str) -> GuestPolicy:
    classes = {guest: guest_class}
    rows = overview.of(Cib(view.document), view.state, None, classes).guests
    (row,) = [row for row in rows if row.name == guest]
    meta = view.cib.meta(guest)
    state = view.state.resources.get(guest)
    return GuestPolicy(
        guest_class=row.guest_class or None,
        priority=row.priority,
        is_managed=state.is_managed if state else not is_false(meta.get("is-managed")),
        recovery=recovery.policy(meta),
        start_timeout_s=times.timeout_s(view.cib, guest, "start") or None,
        stop_timeout_s=times.timeout_s(view.cib, guest, "stop") or None,
    )
