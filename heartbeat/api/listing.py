"""``vmha list``: every guest with its state, size, addresses and newest backup."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.heartbeat.api import obstacles
from vmha.heartbeat.cluster import lockstep, services
from vmha.heartbeat.doctor import overview
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.domain.guest_details import GuestDetails, GuestQuery
from vmha.heartbeat.forecast.guests import size
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import unknown
from vmha.heartbeat.records import protection
from vmha.heartbeat.records.protection import Protection
from vmha.heartbeat.render import marks

READ_S = 120.0
UNKNOWN = "unknown"


class ListedGuest(NamedTuple):
    """One guest as ``--json`` prints it; None is unknown, and ``problem`` says why.

    ``backup`` is off, none, ok, late or unknown. ``mirror`` is None without one.
    ``obstacles`` says by command why that is ruled out now.
    """

    name: str
    state: str
    node: str | None
    why: str
    kind: str | None
    title: str | None
    description: str | None
    cpu: int | None
    memory_mib: int | None
    addresses: Sequence[str] | None
    address_source: str | None
    has_screen: bool | None
    has_serial: bool | None
    backup: str
    backup_at_s: float | None
    problem: str
    mirror: dict[str, object] | None = None
    lockstep: dict[str, object] | None = None
    service: dict[str, object] | None = None
    activity: str | None = None
    cpu_percent: float | None = None
    uptime_s: int | None = None
    unplugged: Sequence[str] | None = None
    tags: Sequence[str] = ()
    obstacles: Mapping[str, str] = {}

    def as_json(self) -> dict[str, object]:
        """Return it for programs; ``lockstep`` and ``service`` only if it has one."""
        optional = ("lockstep", "service")
        return {k: v for k, v in self._asdict().items() if v or k not in optional}


def guests(context: Context, names: Sequence[str] = ()) -> list[ListedGuest]:
    """Return these guests, or all; raises AgentError if the cluster does not answer."""
    view = context.view(READ_S)
    if missing := set(names) - set(view.guests):
        raise unknown("guest", min(missing), view.guests)
    every = overview.of(Cib(view.document), view.state, None, {}).guests
    rows = sorted(row for row in every if not names or row.name in names)
    by_node: dict[str, dict[str, GuestQuery]] = {}
    if not context.is_saved:
        for row in rows:
            query = guest_details.query(
                view.cib, row.name, bool(row.node), with_addresses=True
            )._replace(with_load=True)
            by_node.setdefault(row.node or context.nodes.own, {})[row.name] = query
    answers = guest_details.ask(context, by_node) if by_node else {}
    notes = {} if context.is_saved else protection.read()
    backups = {backup.guest: backup for backup in protection.of(view.cib, notes)}
    mirrors = {mirror.guest: mirror.as_json() for mirror in context.mirrors(view.cib)}
    pairs = {pair.guest: pair.as_json() for pair in lockstep.of(view.cib, view.state)}
    served = {guest: own.as_json() for guest, own in services.of(view.cib).items()}
    listed = []
    for row in rows:
        own = answers.get(row.name, GuestDetails("no node is asked about a saved CIB"))
        cpu, memory_mib = size(view.cib, row.name)
        last_node = view.state.where(row.name)
        backup = backups.get(row.name)
        listed.append(
            ListedGuest(
                name=row.name,
                state=UNKNOWN if last_node and not row.node else row.state,
                node=last_node,
                why=row.why,
                kind=own.kind or None,
                title=None if own.problem else own.title,
                description=None if own.problem else own.description,
                cpu=own.cpu or cpu or None,
                memory_mib=own.memory_mib or memory_mib or None,
                addresses=(own.addresses or None) if last_node else (),
                address_source=own.address_source or None,
                has_screen=None if own.problem else own.screen is not None,
                has_serial=None if own.problem else own.has_serial,
                backup=_backup(backup, context.now_s()) if backup else "off",
                backup_at_s=(backup.newest.at_s or None) if backup else None,
                problem=own.problem,
                mirror=mirrors.get(row.name),
                lockstep=pairs.get(row.name),
                service=served.get(row.name),
                activity=row.activity,
                cpu_percent=own.cpu_percent,
                uptime_s=own.uptime_s,
                unplugged=own.unplugged,
                tags=marks.tags(view.cib.meta(row.name)),
                obstacles=obstacles.of_guest(view, row.name),
            )
        )
    return listed


def _backup(backup: Protection, now_s: float) -> str:
    if backup.is_unread(now_s) or backup.newest.is_unknown:
        return UNKNOWN
    if not backup.newest.at_s:
        return "none"
    return "late" if backup.is_late(now_s) else "ok"
