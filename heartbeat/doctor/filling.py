"""When storage will be full, and whether that is worth a message. Pure.

Called by ``node.outlook``. A trend is growth that repeats: an imported disk is none,
and neither are backups that are written and pruned again. packaging/monitoring has
rules with the same limits.
"""

from __future__ import annotations

from collections.abc import Mapping

from vmha.heartbeat.records.outlook import Outlook, Space

HIGH, URGENT = "high", "urgent"
HIGH_LEVEL = 0.85
URGENT_LEVEL = 0.95
RELIEF = 0.03
"""A stage ends this far below its level, so that it is not announced each hour."""
HOUR_S = 3600
DAY_S = 86400
DAY_H, WEEK_H = 24, 168
URGENT_S = 7 * DAY_S
GROWING_DAYS = 3
"""One long copy can reach into two days."""
GROWING_HOURS = 6


def judged(seen: Outlook, before: Outlook) -> Outlook:
    """Add the past week's usage to a look, and to each space its trend and stage."""
    now_h = int(seen.at_s // HOUR_S)
    usage = {
        key: {hour: used for hour, used in pairs if 0 <= now_h - hour <= WEEK_H}
        for key, pairs in before.usage.items()
    }
    stages = {space.key: space.stage for space in before.spaces}
    spaces = []
    for space in seen.spaces:
        used = usage.setdefault(space.key, {})
        used.setdefault(now_h, space.used_bytes)
        timed = space._replace(full_in_s=_full_in_s(space.free_bytes, used, now_h))
        spaces.append(timed._replace(stage=_stage(timed, stages.get(space.key, ""))))
    kept = {key: tuple(used.items()) for key, used in usage.items() if used}
    return seen._replace(spaces=tuple(spaces), usage=kept)


def _full_in_s(free_bytes: int, used: Mapping[int, int], now_h: int) -> float | None:
    estimates = []
    days = sorted(_growths(used, now_h, DAY_H, WEEK_H), reverse=True)
    if len(days) >= GROWING_DAYS:
        # The sum takes off what was deleted on the other days.
        daily = min(days[GROWING_DAYS - 1], sum(days) / GROWING_DAYS)
        if daily > 0:
            estimates.append(free_bytes / daily * DAY_S)
    hours = _growths(used, now_h, 1, GROWING_HOURS)
    # Some hours say nothing about the next week, only about the next day.
    if len(hours) == GROWING_HOURS and min(hours) * DAY_H > free_bytes:
        estimates.append(free_bytes / min(hours) * HOUR_S)
    return min(estimates, default=None)


def _growths(
    used: Mapping[int, int], now_h: int, period_h: int, window_h: int
) -> list[int]:
    """Return the growth in each period of which both ends were measured."""
    return [
        used[end] - used[end - period_h]
        for end in range(now_h, now_h - window_h, -period_h)
        if end in used and end - period_h in used
    ]


def _stage(space: Space, before: str) -> str:
    urgent_level = URGENT_LEVEL
    urgent_s = URGENT_S
    if before == URGENT:
        urgent_level = URGENT_LEVEL - RELIEF
        urgent_s = 2 * URGENT_S
    is_soon = space.full_in_s is not None and space.full_in_s <= urgent_s
    if is_soon or space.level >= urgent_level:
        return URGENT
    high_level = HIGH_LEVEL - RELIEF if before else HIGH_LEVEL
    return HIGH if space.level >= high_level else ""
