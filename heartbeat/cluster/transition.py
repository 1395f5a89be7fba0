"""No change of the CIB while a guest migrates: the rule, and its exceptions.

Pacemaker aborts its transition after any change of the configuration, of a ticket or of
a node attribute that is not private, and when history is deleted. It lets a running
``migrate_to`` end and plans anew. If it then chooses another target, it restarts the
guest. An abort before ``migrate_to`` has begun is harmless. Source: te_update_diff in
controld_te_callbacks.c, and the partial migration in pcmk_sched_primitive.c.

``live.Cluster`` and setup's ``Shells`` obey the rule for their callers. Who runs a tool
of ``WRITES`` in another way calls ``Context.await_migrations`` first;
tests/architecture/test_cib_writers.py checks that.

A cancelled command waits like any other: removing the constraint of a move is the very
change that restarts its guest. A migration that hangs ends at its own timeout, and
Pacemaker would act on no change before.
"""

from __future__ import annotations

import re
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration, number
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.text.durations import at_most, duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence
    from xml.etree.ElementTree import Element

    from vmha.agents.protocol.deadline import Deadline

WAITS_S = 4 * 3600.0
"""Large guests migrate for an hour, and a clean-up that gives up leaves one down."""
POLL_S = 1.0
PENDING = "-1"  # the op-status of an action that runs
WRITES = re.compile(
    r"\b(cibadmin(?! (--query|-Q)\b)|crm_resource|crm_attribute|attrd_updater"
    r"|crm_ticket|crm_standby|crm_failcount|crm_node --force|vmha apply -"
    r"|pcs (resource|stonith|constraint|property|node|cluster (node|start|stop)))\b"
)
"""Finds the command lines that may change the CIB."""


class Urgent(Enum):
    """The changes that do not wait, each with what is worse than a restart."""

    OWNERSHIP = "a guest that another site owns must stop, or it runs twice"
    FAILOVER = "the guests of a lost site are down until they are registered here"
    GUEST_FENCING = "a guest cluster stands still until its member is held off"
    BATTERY = "the battery may be empty before the migration ends"
    PAUSED = "a guest stands still until the cluster knows of its new disks"
    UNBLOCK = "all guests are down, and a lost node never ends its migration"


_urgent: ContextVar[Urgent | None] = ContextVar("urgent", default=None)


@contextmanager
def at_once(reason: Urgent) -> Iterator[None]:
    """Let the changes that this thread makes in the block wait for no migration."""
    token = _urgent.set(reason)
    try:
        yield
    finally:
        _urgent.reset(token)


class Migration(NamedTuple):
    """A guest on its way."""

    guest: str
    source: str
    target: str


def described(migrations: Sequence[Migration]) -> str:
    """Say which guests migrate."""
    return ", ".join(
        f"{one.guest} migrates from {one.source} to {one.target}" for one in migrations
    )


def under_way(cib: Configuration) -> list[Migration]:
    """Return the migrations that have begun and that can still succeed. Pure."""
    found = []
    for state in cib.root.iterfind("status/node_state"):
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            if target := _target(history):
                guest = history.get("id", "")
                source = state.get("uname", "")
                found.append(Migration(guest, source, target))
    if not found:
        return []
    guests, online = set(cib.of_agents(GUEST_AGENTS)), set(connections.online(cib))
    return [m for m in found if m.guest in guests and {m.source, m.target} <= online]


def _target(history: Element) -> str:
    """Return where a resource goes if its newest action on this node is migrate_to."""
    actions = [one for one in history if one.get("interval", "0") == "0"]
    if not actions:
        return ""
    newest = max(actions, key=_age)
    is_well = newest.get("op-status") == PENDING or newest.get("rc-code") == "0"
    if newest.get("operation") == "migrate_to" and is_well:
        return newest.get("migrate_target", "")
    return ""


def _age(action: Element) -> tuple[bool, int]:
    return action.get("op-status") == PENDING, number(action.get("call-id", ""))


def in_the_way(cib: Configuration, is_idle: Callable[[], bool]) -> list[Migration]:
    """Return the migrations for which a change must wait now.

    Maintenance mode can leave half a migration on record for good. Pacemaker is idle
    then, so there is no transition to abort.
    """
    if _urgent.get() is not None:
        return []
    migrations = under_way(cib)
    return [] if migrations and is_idle() else migrations


def wait(
    look: Callable[[], Sequence[Migration]],
    tell: Callable[[str], None],
    deadline: Deadline,
) -> None:
    """Wait until ``look`` finds nothing ``in_the_way``; raises Refused if too late."""
    shown: Sequence[Migration] = ()
    while migrations := look():
        if deadline.expired():
            raise Refused(
                f"{described(migrations)}, and a change of the cluster could restart "
                f"it; waited {duration(WAITS_S)}: try again when no guest migrates"
            )
        if migrations != shown:
            limit = at_most(round(deadline.remaining_s()))
            tell(f"waiting while {described(migrations)}, at most {limit}")
            shown = migrations
        deadline.sleep(POLL_S)
