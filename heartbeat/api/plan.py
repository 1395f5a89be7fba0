"""``vmha plan``: what each failure does to the guests, and what still fits."""

from __future__ import annotations

from vmha.heartbeat.doctor.assessment import Assessment, assess, read_source
from vmha.heartbeat.forecast.failures import Failures
from vmha.heartbeat.operation.context import Context


def plan(
    context: Context,
    path: str = "",
    tolerate: int | None = None,
    failures: Failures | None = None,
    size: tuple[int, int] | None = None,
) -> Assessment:
    """Forecast the failures, and how many guests of ``size`` (CPUs, MiB) still fit."""
    return assess(context, read_source(context, path, tolerate), failures, size)
