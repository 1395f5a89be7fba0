"""Reads the cluster after each change, and seldom while nothing changes."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.api.watch.losses import Forecaster
from vmha.heartbeat.api.watch.reading import Reading, read
from vmha.heartbeat.cluster.changes import Changes
from vmha.heartbeat.cluster.live import ShutDown
from vmha.heartbeat.doctor.unproven import Memory
from vmha.heartbeat.operation import tasks
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.node import PACEMAKER_LOG

TICK_S = 0.2
SIGN_S = 5.0
QUIET_S = 1.0  # before a forecast: it must not take the processors from a failover
# The CIB does not show all: the ages of backups, a witness's vote, a failed fencing.
UNCLEAN_S = 3.0
SHORTEST_REST_S = 30.0
LONGEST_REST_S = 300.0
REST_PER_READING = 200


def watch(context: Context) -> Iterator[Reading | None]:
    """Yield a reading after each change, and None every few seconds without one.

    Raises AgentError when the cluster does not answer.
    """
    try:
        yield from _readings(context)
    except ShutDown as error:  # the page then offers the startup
        context.progress(error.shutdown.state, shut_down=True)
        raise


def _readings(context: Context) -> Iterator[Reading | None]:
    changes = Changes(
        lambda: context.cluster.version(context.deadline()),
        context.deadline,
        context.environ.get("CIB_file", PACEMAKER_LOG),
        [str(tasks.FOLDER)],
    )
    memory = Memory()
    forecaster = Forecaster(context)
    shown = ""
    rest = sign = quiet = context.deadline(0.0)
    while True:
        revision = changes.revision()
        if forecaster.has_ended() or revision != shown or rest.expired():
            if shown and revision != shown:
                quiet = context.deadline(QUIET_S)
            began_s = context.now_s()
            reading = read(context, memory, forecaster, revision)
            shown = revision
            rest = context.deadline(_rest_s(reading, context.now_s() - began_s))
            sign = context.deadline(SIGN_S)
            yield reading
        elif sign.expired():
            sign = context.deadline(SIGN_S)
            yield None
        elif quiet.expired():
            forecaster.begin()
        context.deadline().sleep(TICK_S)


def _rest_s(reading: Reading, took_s: float) -> float:
    if any(node.state == "unclean" for node in reading.status.overview.nodes):
        return UNCLEAN_S
    if reading.status.overview.replicas:  # a lag is a matter of minutes
        return SHORTEST_REST_S
    return min(max(SHORTEST_REST_S, REST_PER_READING * took_s), LONGEST_REST_S)
