"""How many failures the running cluster survives now, remembered between two calls.

Called by ``vmha status``, which is to be quick: a forecast of 16 nodes with 500 guests
takes a quarter of a minute. It holds for one configuration and one state of nodes and
guests; after any change it is made anew. A large cluster gets a new one only on
request, and until then its margin is unknown. The file holds digests and one sentence,
nothing of the CIB.
"""

from __future__ import annotations

import copy
import hashlib
import os
import time
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import stopped
from vmha.agents.protocol.errors import Unreachable
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.render import marks
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.record import Record

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.observed import Observed
    from vmha.heartbeat.corosync.quorum import Quorum
    from vmha.heartbeat.doctor.cib import Cib
    from vmha.heartbeat.forecast.failures import Progress
    from vmha.heartbeat.forecast.outcome import Plan

OLDEST_S = 3600.0
LARGE = 30_000
"""Nodes times guests above which a forecast takes minutes."""
SLOW = 16 * 16 * 500
"""With many hosts the number of losses counts too: losses times hosts times guests."""
PRIVATE = 0o600
UNKNOWN = "the number of failures that the cluster survives is unknown"


class Margin(NamedTuple):
    """How many failures are survived; ``text`` names what is lost on the first not.

    It was worked out ``age_s`` ago. Unless it ``is_current``, there is no forecast of
    the cluster as it is now, and ``tolerates`` is 0.
    """

    tolerates: int
    wanted: int
    text: str
    age_s: float = 0.0
    is_current: bool = True

    @property
    def holds(self) -> bool:
        """Return whether as many failures are survived as are wanted."""
        return self.tolerates >= self.wanted

    def unless(self, unknown: str) -> Margin:
        """Return it without its promise if there is a reason against that."""
        if not (unknown and self.tolerates):
            return self
        return Margin(0, self.wanted, f"{UNKNOWN}: {unknown}")


class Remembered(NamedTuple):
    """The last forecast, with digests of the configuration and the state it is for."""

    configured: str
    placed: str
    time: float
    tolerates: int
    text: str
    is_large: bool = False


FORMAT = Record("last forecast", Remembered)


def of(
    cib: Cib,
    observed: Observed,
    votes: Quorum,
    wanted: int,
    deadline: Deadline,
    path: str = "",
    progress: Progress | None = None,
    anew: bool = False,
) -> Margin | None:
    """Return the margin, None for a cluster without guests; raises as the forecast.

    ``path`` is the file in which it is remembered, "" for none. With ``anew`` a
    forecast is made in any case. Without, one that takes too long is left out.
    """
    if not cib.guests or not cib.nodes:
        return None
    configured, placed = basis(cib, observed, votes, wanted)
    known = FORMAT.cached(path) or Remembered("", "", 0.0, 0, "")
    age_s = time.time() - known.time
    is_same = known.configured == configured and 0 <= age_s < OLDEST_S
    if is_same and known.placed == placed and not anew:
        return Margin(known.tolerates, wanted, known.text, age_s)
    if is_large(cib) and not anew:
        return _outdated(known.text, age_s, wanted)
    document = _without_restarts(cib.root)
    try:
        plan = Forecast(document, votes, deadline).promise(max(1, wanted), progress)
    except Unreachable:
        if anew:
            raise
        return _outdated(known.text, age_s, wanted)
    found = summed_up(plan, wanted)
    known = Remembered(configured, placed, time.time(), found.tolerates, found.text)
    _remember(path, known._replace(is_large=is_large(cib)))
    return found


def _without_restarts(document: etree._Element) -> etree._Element:
    """The ban of ``vmha restart`` expires, so no guest stays down because of it."""
    made = copy.deepcopy(document)
    for constraints in made.iterfind("configuration/constraints"):
        for constraint in list(constraints):
            if constraint.get("id", "").startswith(marks.RESTART):
                constraints.remove(constraint)
    return made


def basis(cib: Cib, observed: Observed, votes: Quorum, wanted: int) -> tuple[str, str]:
    """Return digests of the configuration and the state that a forecast depends on."""
    failing = fencing.known_to_fail(cib.configuration)
    forgotten = stopped.forgotten_hosts(cib.configuration, [g.id for g in cib.guests])
    configuration = etree.tostring(cib.root[0])
    configured = _digest(configuration, votes, wanted, failing, forgotten)
    return configured, _state(cib, observed)


def is_large(cib: Cib) -> bool:
    """Return whether a forecast is made only on request."""
    hosts, guests = len(cib.configuration.hosts), len(cib.guests)
    is_slow = bool(cib.configuration.remote_hosts) and hosts * hosts * guests > SLOW
    return is_slow or hosts * guests > LARGE


def preview(path: str) -> str:
    """Return a large cluster's last forecast, else "": even reading it takes long."""
    last = FORMAT.cached(path)
    if last is None or not last.is_large:
        return ""
    age = duration(round(max(0.0, time.time() - last.time)))
    return f"Forecast of {age} ago, not yet compared with the cluster: {last.text}."


def _outdated(last: str, age_s: float, wanted: int) -> Margin:
    """Return a margin that promises nothing; ``last`` is the last result, or ""."""
    age_s = max(0.0, age_s) if last else 0.0
    why = "this node has no forecast"
    if last:
        why = f"the forecast of {duration(round(age_s))} ago ({last}) is out of date"
    remedy = "A new one can take minutes: run vmha status with --forecast"
    return Margin(0, wanted, f"{UNKNOWN}: {why}. {remedy}", age_s, is_current=False)


def summed_up(plan: Plan, wanted: int) -> Margin:
    """Sum up a forecast in one sentence."""
    text = "there is no second node for a failover"
    failed = next((one for one in plan.failures if one.down()), None)
    if plan.unknown:
        text = f"{UNKNOWN}: {plan.unknown}"
    elif plan.tolerates >= wanted:
        count = "one node" if wanted == 1 else f"{wanted} nodes"
        text = f"any {count} may fail, and all guests would run again"
    elif failed is not None:
        verb = "fail" if failed.lost[1:] else "fails"
        text = f"if {' and '.join(failed.lost)} {verb}, {failed.cost()}"
        singles = [one for one in plan.failures if len(one.lost) == 1]
        others = [one.lost[0] for one in singles if one.down() and one is not failed]
        if others:
            text += f". Guests also stay down without {listed(others)}"
    return Margin(plan.tolerates, wanted, text)


def _state(cib: Cib, observed: Observed) -> str:
    """Return a digest of what the scheduler reads besides the configuration."""
    return _digest(
        sorted(observed.resources.items()),
        sorted((name, node.word) for name, node in observed.nodes.items()),
        transient(cib.configuration),
    )


def transient(cib: Configuration) -> str:
    """Return a digest of tickets, and of attributes such as health and fail counts."""
    return _digest(
        [sorted(cib.attributes(node).items()) for node in cib.hosts],
        [sorted(one.items()) for one in cib.root.iterfind("status/tickets/*")],
    )


def _digest(*parts: object) -> str:
    return hashlib.sha256(repr(parts).encode()).hexdigest()


def place(environ: Mapping[str, str]) -> str:
    """Return where it is remembered: below /run, which a reboot empties.

    "" for a saved CIB, whose forecast must not replace that of the cluster.
    """
    if environ.get("CIB_file"):
        return ""
    own = environ.get("XDG_RUNTIME_DIR", "")
    folder = "/run/vmha" if os.geteuid() == 0 else own
    return folder and f"{folder}/margin.json"


def _remember(path: str, known: Remembered) -> None:
    try:
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
        write_atomically(path, FORMAT.text(known), PRIVATE)
    except OSError:
        return  # it is worked out again the next time
