"""What will happen to guests, as sentences: starts, stops, restarts and moves. Pure."""

from __future__ import annotations

from vmha.agents.cib import is_true, times
from vmha.heartbeat.domain.guest import Guest, Kind
from vmha.heartbeat.forecast.effects import MIGRATE, RESTART, START, STOP
from vmha.heartbeat.text.durations import at_most

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from vmha.agents.cib import Configuration
    from vmha.heartbeat.api.lifecycle import GuestPlan
    from vmha.heartbeat.forecast.effects import Effect

PACEMAKERS_TIMEOUT_S = 20.0  # of an operation for which none is configured
FORECASTS = {
    START: "{0} will start on {2}.",
    STOP: "{0} will stop on {1}.",
    RESTART: "{0} will stop on {1}, and start on {2}.",
    MIGRATE: "{0} will move live from {1} to {2}.",
}


def of_plans(plans: Sequence[GuestPlan]) -> Iterator[str]:
    """Yield a line for each resource that is affected."""
    for plan in plans:
        for effect in plan.effects:
            if effect.action:
                yield _of_effect(plan, effect)


def _of_effect(plan: GuestPlan, effect: Effect) -> str:
    name, action, source, target = effect
    place = target or "a free node, and stop again"
    if action not in (STOP, RESTART) or name not in plan.view.guests:
        return FORECASTS[action].format(name, source or "its node", place)
    if source is None:
        return f"{name} is not seen on any node, and will be kept from starting."
    is_own = name == plan.guest
    sentence = _of_stop(plan.view.cib, name, source, is_own and plan.powers_off)
    if action == RESTART:
        return f"{sentence} It then starts on {place}."
    if is_own and not plan.powers_off:  # a power-off says that with what is lost
        return f"{sentence} It stays stopped until you start it."
    return sentence


def _of_stop(cib: Configuration, name: str, node: str, powers_off: bool) -> str:
    """Say how a guest ends. Force comes shortly before the timeout of its stop."""
    guest = Guest.of(cib, name)
    forced = "killed" if guest.kind is Kind.CONTAINER else "powered off"
    if powers_off or is_true(guest.parameters.get("force_stop")):
        return f"{name} will be {forced} on {node} at once, without a shutdown."
    if guest.parameters.get("snapshot") and name in cib.guests(
        "heartbeat", "VirtualDomain"
    ):
        return f"{name} will save its memory, and stop on {node}."
    operation = "demote" if guest.kind is Kind.LOCKSTEP else "stop"
    limit = at_most(times.timeout_s(cib, name, operation) or PACEMAKERS_TIMEOUT_S)
    return (
        f"{name} will be asked to shut down on {node}. If it does not, it is {forced} "
        f"after at most {limit}."
    )
