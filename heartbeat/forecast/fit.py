"""How many more guests of one size fit while the wanted failures are survived.

Assumed: they are restarted like others, have the lowest priority of all, no rule names
them, and all are placed at once. The answer was tried with Pacemaker's scheduler, and
so was one guest more.
"""

from __future__ import annotations

from vmha.heartbeat.forecast import changes
from vmha.heartbeat.forecast.failures import Forecast

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.forecast.failures import Progress
    from vmha.heartbeat.forecast.outcome import Plan

NAME = "zz-fit-{:06d}"  # sorts behind most names of guests


def fit(
    forecast: Forecast, tolerate: int, cpu: int, memory_mib: int, progress: Progress
) -> int:
    """Return the number; none if the wanted failures are not survived even now."""
    fits = -1
    fails = _most(forecast, cpu, memory_mib) + 1
    while fails - fits > 1:
        middle = 0 if fits < 0 else (fits + fails) // 2
        if holds(forecast, middle, tolerate, (cpu, memory_mib), progress):
            fits = middle
        else:
            fails = middle
    return max(0, fits)


def is_certain(count: int, plan: Plan, forecast: Forecast) -> bool:
    """Return whether the number is known, and holds whatever the guests' names are."""
    by_name = forecast.document.findall("configuration/constraints/*[@rsc-pattern]")
    return not plan.unknown and not (count and by_name)


def holds(
    forecast: Forecast,
    count: int,
    tolerate: int,
    size: tuple[int, int],
    progress: Progress,
) -> bool:
    """Return whether ``count`` more can be started, and every failure survived.

    ``size`` is processors and MiB of each.
    """
    least = min((guest.priority for guest in forecast.guests.values()), default=0)
    names = [NAME.format(number) for number in range(count)]
    cib = changes.with_guests(forecast.document, names, *size, least)
    then = forecast.of(cib).settled()
    if any(then.now.where(name) is None for name in names):
        return False
    return tolerate < 1 or then.plan(tolerate, progress).tolerates >= tolerate


def _most(forecast: Forecast, cpu: int, memory_mib: int) -> int:
    """Return how many fit by sums alone, which is never too few."""
    free = forecast.headroom().values()
    sums = [
        (sum(max(0, left.cpu or 0) for left in free), cpu),
        (sum(max(0, left.memory_mib or 0) for left in free), memory_mib),
    ]
    return min((left // size for left, size in sums if size > 0), default=0)
