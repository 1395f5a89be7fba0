"""What each node does about its UPS: vmha-ups.service, and upsmon's SHUTDOWNCMD.

The service follows the state of the UPS, not upsmon's events. So it misses nothing
while a node boots, and the user nut needs no rights. It takes no claim: batteries do
not wait for a drill. Only upsmon switches nodes off, because it also makes the UPS
switch them on again.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import shutdown as record
from vmha.heartbeat.cluster import transition
from vmha.heartbeat.cluster.live import ShutDown
from vmha.heartbeat.cluster.shutdown import (
    BATTERY,
    BYPASS,
    CRITICAL,
    MAINS,
    OFF,
    PARTIAL,
    STARTING,
    STOPPING,
    UNKNOWN,
)
from vmha.heartbeat.nodes.shutdown import guests, hosts, nut
from vmha.heartbeat.operation.context import Context

POLL_S = 3.0
IDLE_S = 60.0  # between two readings of the CIB while nothing is to be done
ORDERED_S = 60.0
"""With a low battery, all guests that are left after this time stop together."""
STOPS_S = 300.0
# upsmon has ended. Its start deletes the flag by which the next shutdown of this node
# would switch the UPS off. A primary has also set FSD in upsd, which keeps it until it
# restarts, and shows it to all nodes as soon as the driver answers again.
WATCH_AGAIN = """\
systemctl try-restart nut-server 2>/dev/null
systemctl --no-block restart nut-monitor"""


class Policy(NamedTuple):
    """Seconds on battery until guests stop, and on mains power until they start."""

    unimportant_s: float
    all_s: float
    start_s: float
    important: int | None = None

    def phase(self, supply: str, lasted_s: float) -> str:
        """Return what to order when the UPS has reported this for so long, or ""."""
        if supply == CRITICAL or (supply == BATTERY and lasted_s >= self.all_s):
            return STOPPING
        if supply == BATTERY and lasted_s >= self.unimportant_s:
            return PARTIAL
        has_power = supply in (MAINS, BYPASS, OFF)
        return STARTING if has_power and lasted_s >= self.start_s else ""


def on_battery(cib: Configuration) -> list[str]:
    """Return the nodes that would stop the guests again."""
    supplies = record.supplies(cib)
    return [node for node in supplies if supplies[node] in (BATTERY, CRITICAL)]


class Service:
    """The service on one node; ``step`` gets each reading of the UPS."""

    def __init__(self, context: Context, policy: Policy) -> None:
        self._context = context
        self._policy = policy
        self._supply = self._timed = self._complaint = ""
        self._since = self._rest = context.deadline(0)

    def step(self, supply: str) -> None:
        """Take the step that is due; after a failure the next call tries again."""
        context = self._context
        if supply != self._supply:
            context.notice(f"the UPS {record.SUPPLIES[supply]}")
            self._supply, self._rest = supply, context.deadline(0)
        # A missed answer does not recharge the battery.
        if supply != self._timed and (self._timed, supply) != (BATTERY, UNKNOWN):
            self._timed, self._since = supply, context.deadline(0)
        if not self._rest.expired():
            return
        try:
            with transition.at_once(transition.Urgent.BATTERY):
                self._act(self._policy.phase(supply, self._since.elapsed_s()))
            self._complaint = ""
        except AgentError as error:
            if str(error) != self._complaint:
                context.notice(str(error))
            self._complaint = str(error)

    def _act(self, phase: str) -> None:
        context = self._context
        try:
            cib = Configuration(context.cluster.read(context.deadline()))
        except ShutDown as down:
            if phase == STARTING and down.shutdown.by_ups:
                self._switch_others_on(down.cib)
            return
        shutdown = record.read(cib)
        # Without a power failure the next reading is early enough. It never waits,
        # because the power may fail meanwhile.
        is_failing = self._supply in (BATTERY, CRITICAL)
        if not is_failing and self._guests_migrate(cib):
            return
        with hosts.noticed(context):
            if record.supplies(cib).get(context.nodes.own, MAINS) != self._supply:
                publish(context, self._supply)
        if phase in (PARTIAL, STOPPING):
            guests.begin(context, phase, by_ups=True)
            guests.step_down(context, self._policy.important)
        elif shutdown and shutdown.by_ups:
            if phase == STARTING and not on_battery(cib):
                guests.turn_round(context, by_ups=True)
                guests.step_up(context)
        elif self._supply != BATTERY:
            self._rest = context.deadline(IDLE_S)

    def _guests_migrate(self, cib: Configuration) -> bool:
        if not transition.under_way(cib):
            return False
        return not self._context.cluster.is_idle(self._context.deadline())

    def _switch_others_on(self, cib: Configuration) -> None:
        """One node does it, because a controller has few sessions."""
        context = self._context
        hosts.name_own(context, cib)
        present = hosts.members(context)
        if context.nodes.own == min(present, default=""):
            missing = hosts.awaited(cib) - hosts.present(context, cib)
            failed = hosts.bring_back(context, cib, missing)
            for node, why in failed.items():
                context.notice(f"{node} cannot be switched on: {why}")
            self._rest = context.deadline(hosts.ASKS_S)


def publish(context: Context, supply: str) -> None:
    """Let ``vmha status`` and the other nodes know what this node's UPS reports."""
    if supply == MAINS:
        context.tools.remove_attribute(record.SUPPLY, context.deadline())
    else:
        context.tools.set_attribute(record.SUPPLY, supply, context.deadline())


def power_off(context: Context) -> None:
    """Stop all guests of the cluster, then switch this node off, whatever fails.

    After a false alarm, upsmon is started again instead.
    """
    hosts.name_own(context, record.stored_cib())
    if _is_false_alarm(context):
        context.notice("no node has seen a power failure: this node stays on")
        context.nodes.run(context.nodes.own, WATCH_AGAIN, context.deadline(STOPS_S))
        return
    try:
        with hosts.noticed(context), transition.at_once(transition.Urgent.BATTERY):
            _stop_guests(context)
    finally:
        hosts.power_off_own(context)


def _is_false_alarm(context: Context) -> bool:
    """Return whether this node knows of mains power, and no other of a failure."""
    try:
        if not nut.is_false_alarm(nut.monitored()):
            return False
    except AgentError:
        return False
    try:
        cib = Configuration(context.cluster.read(context.deadline()))
    except ShutDown as down:
        return not down.shutdown.by_ups
    except AgentError:  # the other nodes act on their own readings
        return True
    shutdown = record.read(cib)
    is_going_down = shutdown and shutdown.by_ups and shutdown.phase != STARTING
    return not (is_going_down or on_battery(cib))


def _stop_guests(context: Context) -> None:
    limit, ordered = context.deadline(STOPS_S), context.deadline(ORDERED_S)
    has_begun = False
    while not limit.expired():
        try:
            if not has_begun:
                guests.begin(context, STOPPING, by_ups=True)
                has_begun = True
            if guests.step_down(context, at_once=ordered.expired()):
                return
        except (guests.Overruled, ShutDown):
            raise
        except AgentError:  # as during an election
            if ordered.expired() or not hosts.has_pacemaker(context):
                raise
        limit.sleep(hosts.PAUSE_S)
