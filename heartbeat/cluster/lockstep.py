"""Whether the guests that should run in lockstep do so. Pure.

The primary's node publishes it, and does so late if the secondary fails. So it counts
only while the secondary's node agrees.
"""

from __future__ import annotations

import shlex
from typing import NamedTuple

from vmha.agents.cib import LOCKSTEP, Configuration, is_false, is_true, number
from vmha.agents.cib.constraints import locations
from vmha.agents.lockstep import published, validation
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Collection

    from vmha.heartbeat.cluster.observed import Observed

_UNMANAGED = "Pacemaker does not manage it, so nothing would take over"


class GuestPair(NamedTuple):
    """A running guest; without a ``secondary`` it is unprotected, because of ``why``.

    ``since_s`` is None if unknown. ``origin`` is how the primary began, "" if unknown.
    """

    guest: str
    primary: str
    secondary: str | None = None
    since_s: float | None = None
    origin: str = ""
    why: str = ""

    @property
    def label(self) -> str:
        """Return the state in a few words."""
        if self.secondary:
            return "in lockstep"
        since = f" since {moment(self.since_s)}" if self.since_s else ""
        return f"unprotected{since}"

    @property
    def text(self) -> str:
        """Return the state as a sentence that begins with the guest's name."""
        nodes = f"primary on {self.primary}, secondary on {self.secondary}"
        return f"{self.guest} is {self.label}: {self.why or nodes}"

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        is_protected = self.secondary is not None
        return {**self._asdict(), "protected": is_protected, "label": self.label}


def of(cib: Configuration, seen: Observed) -> tuple[GuestPair, ...]:
    """Return the guests whose primary runs; the others are down or stopped."""
    online = {n for n, s in seen.nodes.items() if s.is_online and not s.is_unclean}
    pairs = []
    for guest in sorted(cib.of_agents((LOCKSTEP,))):
        state = seen.resources.get(guest)
        node = seen.where(guest)
        if state and node and node in online and not state.is_failed:
            pair = reported(cib, guest, node, online & {*state.unpromoted})
            if pair.secondary and not state.is_managed:
                pair = GuestPair(guest, node, origin=pair.origin, why=_UNMANAGED)
            pairs.append(pair)
    return tuple(pairs)


def reported(
    cib: Configuration, guest: str, primary: str, ready: Collection[str]
) -> GuestPair:
    """Judge what a primary publishes; only nodes that are ``ready`` could take over."""
    said = published.parse(cib.attributes(primary).get(published.ATTRIBUTE + guest, ""))
    if said is None:
        return GuestPair(guest, primary, why=f"{primary} has not reported its state")
    if not said.is_in_lockstep:
        why = said.detail.rstrip(".") or "it has no secondary"
        return GuestPair(guest, primary, None, said.since_s, said.origin, why)
    if why := _obstacle(cib, guest, primary, said.detail):
        return GuestPair(guest, primary, origin=said.origin, why=why)
    if said.detail in ready and score(cib, guest, said.detail) == published.SECONDARY:
        return GuestPair(guest, primary, said.detail, said.since_s, said.origin)
    why = f"its secondary on {said.detail} is not ready to take over"
    return GuestPair(guest, primary, origin=said.origin, why=why)


def by_scores(
    cib: Configuration, guest: str, online: Collection[str]
) -> list[GuestPair]:
    """Judge each primary by the CIB alone; a guest that is down has none."""
    primaries = [n for n in online if score(cib, guest, n) == published.PRIMARY]
    return [reported(cib, guest, node, online) for node in primaries]


def _obstacle(cib: Configuration, guest: str, primary: str, secondary: str) -> str:
    """Return what in the configuration prevents a takeover, or ""."""
    if setting := validation.missing_fencing(cib, guest):
        return f"with {setting} nothing would take over"
    meta = cib.meta(guest)
    holds = [cib.node_attributes(n).get("maintenance") for n in (primary, secondary)]
    holds += [cib.options.get("maintenance-mode"), meta.get("maintenance")]
    if any(map(is_true, holds)) or is_false(meta.get("is-managed")):
        return _UNMANAGED
    for place in locations(cib, ignored=()).get(guest, ()):
        if place.node == secondary and place.score < -published.SECONDARY:
            name = f"constraint {place.constraint}" if place.constraint else "opt-in"
            return f"{name} forbids its secondary on {secondary} to take over"
    return ""


def has_secondary(cib: Configuration, guest: str, primary: str, node: str) -> bool:
    """Return whether a promotion there is a takeover, also in a simulated CIB."""
    if not cib.is_lockstep(guest) or score(cib, guest, node) != published.SECONDARY:
        return False
    is_simulated = published.ATTRIBUTE + guest not in cib.attributes(primary)
    return is_simulated or bool(reported(cib, guest, primary, [node]).secondary)


def score(cib: Configuration, guest: str, node: str) -> int:
    """Return a node's promotion score, which tells what it has of the guest."""
    return number(cib.attributes(node).get(published.SCORE + guest, "0"))


def placed_as(cib: Configuration, guest: str) -> str:
    """Return the id that a location constraint for any guest must name."""
    clones = cib.outer(guest) if cib.is_lockstep(guest) else ()
    return next((str(clone.get("id")) for clone in clones), guest)


def how_to_vacate(cib: Configuration, seen: Observed, guest: str, node: str) -> str:
    """Return the step that takes a guest's half off a node without a restart."""
    for pair in of(cib, seen):
        if (pair.guest, pair.primary, pair.secondary) == (guest, node, None):
            return "wait until it is in lockstep, or stop it"
    words = shlex.join([placed_as(cib, guest), node])
    return f"run pcs resource ban {words}, and later pcs resource clear {words}"
