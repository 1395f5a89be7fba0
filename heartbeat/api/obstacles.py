"""Which commands a guest cannot take now, and why; for ``vmha list`` and ``show``.

It has no subcommand. It asks the commands' own rules, as far as they need only the
view: no node and no forecast. So a command without an obstacle may still be refused.
A command that would have nothing to do has one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.api import roles
from vmha.heartbeat.api.guest_operation import GuestPlan, require_running
from vmha.heartbeat.cluster import ownership
from vmha.heartbeat.domain.guest import Feature, Guest, Kind
from vmha.heartbeat.domain.power_off import is_stopping
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.rename.plan import against as against_rename
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import storage_moves
from vmha.heartbeat.render import backup
from vmha.heartbeat.snapshot.admission import require_snapshots


def of_guest(view: ClusterView, name: str) -> dict[str, str]:
    """Return a sentence for each command that is ruled out."""
    cib = view.cib
    guest = Guest.of(cib, name)
    meta = cib.meta(name)
    plan = GuestPlan(view, name, view.state.where(name))
    require_running(plan)
    not_running = _first(plan.refusals)
    refusals = list(lifecycle.against(view, name))
    held = _first(refusals)
    if why := ownership.why_held(cib, name):
        held = held or (why if not_running else "")
        not_running = not_running and why
    no_copy = guest.obstacle(Feature.BACKUP)
    no_copy = no_copy or _why(lambda: ownership.require_own_disks(cib, name))
    reasons = {
        "start": held,
        "stop": _first(roles.against_stop(refusals)),
        "power-off": _first(roles.against_power_off(view, name, refusals)),
        "restart": held or not_running,
        "move": held or not_running or _first(lifecycle.against_move(view, name)),
        "reboot": guest.obstacle(Feature.CONTROL) or not_running,
        "clone": no_copy,
        "rename": _first(against_rename(cib, name)),
        "remove": _why(lambda: storage_moves.why_open(meta)),
        "remove --delete-disks": guest.obstacle(Feature.DELETE_DISKS),
        "backup create": no_copy,
        "snapshot create": _why(lambda: require_snapshots(cib, name)),
    }
    obstacles = {command: why for command, why in reasons.items() if why}
    if plan.source and not lifecycle.is_disabled(cib, name):
        obstacles.setdefault("start", f"{name} is started already")
    if not_running and not is_stopping(view.state, name):
        obstacles.setdefault("power-off", f"{name} does not run")
        if roles.is_stopped(plan):
            obstacles.setdefault("stop", f"{name} is stopped already")
    if not backup.configured(meta):
        obstacles.setdefault("backup create", f"backups of {name} are not set up")
    return obstacles


def of_hardware(view: ClusterView, name: str) -> dict[str, str]:
    """Return the same for changes of its hardware; too slow for a list of guests."""
    try:
        from vmha.heartbeat.guests.moving.plan import require_movable
        from vmha.heartbeat.guests.resize.plan import NO_EDITS, place
    except ImportError as absent:
        why = f"vmha-agents is not installed: {absent}"
        return dict.fromkeys(("resize", "limit", "move --storage", "address"), why)

    def against_resize(may_be_stopped: bool) -> str:
        place(name, view, may_be_stopped)
        return _first(view.refusals("a resize", is_idle=True))

    def against_move() -> str:
        require_movable(view.document, name)
        return storage_moves.why_open(view.cib.meta(name))

    def require_control() -> None:
        Guest.of(view.cib, name).require(Feature.CONTROL)
        view.node_of(name)

    reasons = {
        "resize": _why(lambda: against_resize(may_be_stopped=True)),
        "limit": _why(lambda: against_resize(may_be_stopped=False)),
        "move --storage": _why(against_move),
        "address": _why(require_control),
    }
    if Guest.of(view.cib, name).kind is Kind.CONTAINER:
        for option in ("--next-start", "--description", "--connect", "--vlan"):
            reasons[f"resize {option}"] = NO_EDITS.format(name)
        if not view.state.where(name):
            reasons["resize"] = NO_EDITS.format(name)
    return {command: why for command, why in reasons.items() if why}


def _first(refusals: Iterable[Refusal]) -> str:
    """Return the first one that no flag overrides."""
    return _why(lambda: next((r.text for r in refusals if not r.can_force), ""))


def _why(rule: Callable[[], str | None]) -> str:
    """Return what a rule says or raises; a damaged record must not end a list."""
    try:
        return rule() or ""
    except (AgentError, CannotDo) as error:
        return str(error)
