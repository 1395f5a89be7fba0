"""Why nothing may be done now: reasons that hold for every operation. Pure.

Called by each capability before anybody is asked for consent; it adds its own reasons.
Each is one sentence that also says what to do.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.shutdown import Shutdown
from vmha.heartbeat.cluster.sleepers import ASLEEP
from vmha.heartbeat.clusterfile.guesses import Guesser, listed

ONLINE = "online"


@dataclass(frozen=True)
class Refusal:
    """A reason against an operation; ``override`` is the flag that accepts it."""

    code: str
    text: str
    override: str = ""
    facts: Mapping[str, object] = field(default_factory=dict, compare=False)

    @property
    def can_force(self) -> bool:
        """Return whether the administrator may accept it."""
        return bool(self.override)

    def as_json(self) -> dict[str, object]:
        """Return it as ``--json`` lists it."""
        return {"code": self.code, "text": self.text, "can_force": self.can_force}


def of_cluster(
    what: str,
    nodes: Mapping[str, str],
    has_quorum: bool,
    is_maintained: bool,
    is_idle: bool,
    shutdown: Shutdown | None = None,
) -> Iterator[Refusal]:
    """Yield what speaks against ``what`` ("a drill"); ``nodes`` has a word for each.

    Nodes that ``vmha power`` has switched off are not missing.
    """
    if shutdown:
        yield Refusal("shut-down", shutdown.text)
    if not has_quorum:
        yield Refusal("no-quorum", "the cluster has no quorum: vmha check says why")
    if is_maintained:
        text = (
            "Pacemaker is in maintenance mode and would restart nothing: end it first"
        )
        yield Refusal("maintenance", text)
    away = {n: word for n, word in nodes.items() if word not in (ONLINE, ASLEEP)}
    if away:
        said = ", ".join(f"{name} is {word}" for name, word in sorted(away.items()))
        text = f"{said}: {what} needs all nodes in service"
        yield Refusal("not-whole", text, facts={"nodes": away})
    if not is_idle:
        text = "Pacemaker has an operation under way: wait until it has finished"
        yield Refusal("not-idle", text)


def unknown(kind: str, name: str, known: Collection[str]) -> Refused:
    """Return the error for a "node" or "guest" that the cluster does not have."""
    guess = Guesser().meant(name, known)
    return Refused(f"there is no {kind} {name}{guess} (known: {listed(known)})")
