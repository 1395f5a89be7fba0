"""Whether the service of each guest answers, by what the members have observed. Pure.

Called by status, list, drills, the ledger and ``heartbeat.service``. Each member has
one transient attribute for each guest with ``answers``. An observation counts only for
the run of the guest in which it was made, and for the text that was probed.

A guest's own host may reach it over the local bridge while no client can. So the other
members decide, if the service has ever answered over the network: they are its *peers*.
"""

from __future__ import annotations

import zlib
from typing import NamedTuple

from vmha.agents.cib import GUEST_AGENTS, Configuration, number
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.transition import PENDING

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping
    from xml.etree.ElementTree import Element

META = "vmha-answers"
ATTRIBUTE = "vmha-service-"
ANSWERS, SILENT, UNKNOWN = "answers", "silent", "unknown"

# The results of a probe, beside ANSWERS. With FAILS the network has worked.
FAILS, UNREACHABLE = "fails", "unreachable"
NO_ADDRESS, NO_NAME, UNTRUSTED = "no-address", "no-name", "untrusted"
NO_COMMAND, INVALID, NOT_PROBED = "no-command", "invalid", "not-probed"
_WHY_UNKNOWN = {
    NO_ADDRESS: "the guest's address is unknown: write it as tcp/ADDRESS:PORT",
    NO_NAME: "its host name cannot be resolved",
    UNTRUSTED: "the nodes do not trust its certificate",
    NO_COMMAND: "its command cannot be run",
    INVALID: f"{META} is not valid",
}
NOT_OBSERVED = "vmha-recover.timer has no result since the guest started or moved"
LOCALLY, REMOTELY = "locally", "remotely"
UP, DOWN = "up", "down"
LAST_FAILURE = "_last_failure_0"
PROMOTED = "8"  # OCF_RUNNING_PROMOTED
DEGRADED = {"190": "0", "191": PROMOTED}  # stored like failures, and count as these


class Run(NamedTuple):
    """A guest's stay on a node. ``id`` is new after each start, migration and refresh.

    ``is_boot``: it began with a start.
    """

    node: str
    id: str
    since_s: int
    is_boot: bool


class Observation(NamedTuple):
    """What one member knows of one service."""

    probe: str = ""  # the ``digest`` of the text
    run: str = ""
    result: str = ""
    since_s: int = 0
    address: str = ""  # the guest's, from libvirt
    gateway: str = ""  # UP or DOWN; it is asked only while the network is suspect
    reached: str = ""  # whether it ever had an answer: LOCALLY only, or REMOTELY
    moved_run: str = ""  # the run that this member has tried to end by a move
    moved_s: int = 0

    @property
    def is_silent(self) -> bool:
        """Return whether there was no answer, and the member itself is not cut off."""
        return self.result in (FAILS, UNREACHABLE) and self.gateway != DOWN

    def text(self) -> str:
        """Return the value of the attribute."""
        fields = self._asdict().items()
        return ",".join(f"{name}={value}" for name, value in fields if value)


class Service(NamedTuple):
    """A guest's service: ``state`` is ANSWERS, SILENT or UNKNOWN, and ``why`` says why.

    ``since_s`` is None if unknown, and ``run`` while the guest is down or migrates.
    ``has_answered``: at any time. ``is_cut_off``: its peers agree that the network
    does not lead to the guest.
    """

    guest: str
    answers: str
    state: str = UNKNOWN
    since_s: float | None = None
    why: str = ""
    run: Run | None = None
    has_answered: bool = False
    is_cut_off: bool = False

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        names = ("answers", "state", "since_s", "why")
        return {name: getattr(self, name) for name in names}


def declared(cib: Configuration) -> dict[str, str]:
    """Return the text of ``answers`` for each guest that has one."""
    texts = {guest: cib.meta(guest).get(META) for guest in cib.of_agents(GUEST_AGENTS)}
    return {guest: text for guest, text in texts.items() if text}


def is_in_use(cib: Configuration) -> bool:
    """Return whether there is a service to probe, or an observation to remove."""
    names = (name for node in cib.members for name in cib.attributes(node))
    return bool(declared(cib)) or any(name.startswith(ATTRIBUTE) for name in names)


def of(cib: Configuration) -> dict[str, Service]:
    """Return the service of each guest that names one."""
    texts = declared(cib)
    if not texts:
        return {}
    running = runs(cib)
    observed = observations(cib)
    return {
        guest: judged(Service(guest, text, run=running.get(guest)), observed[guest])
        for guest, text in texts.items()
    }


def digest(text: str) -> str:
    """Return a short name for a text."""
    return f"{zlib.crc32(text.encode()):08x}"


def read(value: str) -> Observation:
    """Read an attribute; a newer vmha may add fields."""
    fields = dict(field.partition("=")[::2] for field in value.split(","))
    return Observation._make(
        number(fields.get(name, "")) if name.endswith("_s") else fields.get(name, "")
        for name in Observation._fields
    )


def observations(cib: Configuration) -> dict[str, dict[str, Observation]]:
    """Return by guest what each online member has published, of any run."""
    members = [node for node in connections.online(cib) if node in cib.members]
    attributes = {node: cib.attributes(node) for node in members}
    by_guest: dict[str, dict[str, Observation]] = {}
    for guest, text in declared(cib).items():
        by_guest[guest] = {}
        for node in members:
            observation = read(attributes[node].get(ATTRIBUTE + guest, ""))
            if observation.probe == digest(text):
                by_guest[guest][node] = observation
    return by_guest


def runs(cib: Configuration) -> dict[str, Run]:
    """Return the run of each guest that is on one online node and has not failed."""
    online = set(connections.online(cib))
    found: dict[str, list[Run]] = {guest: [] for guest in cib.of_agents(GUEST_AGENTS)}
    for state in cib.root.iterfind("status/node_state"):
        node = state.get("uname", "")
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            guest = history.get("id", "").partition(":")[0]
            if node not in online or guest not in found:
                continue
            if run := _run(node, history, cib.is_lockstep(guest)):
                found[guest].append(run)
    return {guest: own[0] for guest, own in found.items() if len(own) == 1}


def _run(node: str, history: Element, is_lockstep: bool) -> Run | None:
    """Read a node's history of a guest; a healthy recurring monitor changes nothing."""
    actions = [
        action
        for action in history
        if action.get("interval", "0") == "0" or _is_failure(action)
    ]
    if not actions or any(action.get("op-status") == PENDING for action in actions):
        return None
    newest = max(actions, key=lambda action: number(action.get("call-id", "")))
    code = newest.get("rc-code", "")
    outcome = (newest.get("operation"), DEGRADED.get(code, code))
    if is_lockstep:
        running = [("promote", "0"), ("monitor", PROMOTED)]
    else:
        running = [("start", "0"), ("migrate_from", "0"), ("monitor", "0")]
    if outcome not in running:
        return None
    since_s = number(newest.get("last-rc-change", ""))
    ident = digest(f"{node} {newest.get('call-id')} {since_s}")
    return Run(node, ident, since_s, outcome[0] in ("start", "promote"))


def newest_code(actions: Iterable[Element]) -> str:
    """Return the exit code of the newest action in a resource's history; "0" if none.

    Pacemaker stores a degraded monitor as the last failure, which stays when the same
    monitor succeeds again (pcmk__create_history_xml).
    """
    results = [
        (
            number(action.get("call-id", "")),
            number(action.get("last-rc-change", "")),
            action.get("rc-code", ""),  # within one second a failure wins
        )
        for action in actions
    ]
    return max(results)[2] if results else "0"


def _is_failure(action: Element) -> bool:
    is_kept = action.get("id", "").endswith(LAST_FAILURE)
    return is_kept and action.get("rc-code") not in DEGRADED


def peers(run: Run, observed: Mapping[str, Observation]) -> list[str]:
    """Return the other members that should reach a service; none behind NAT."""
    if not any(seen.reached == REMOTELY for seen in observed.values()):
        return []
    return [n for n, seen in observed.items() if n != run.node and seen.reached]


def judged(service: Service, observed: Mapping[str, Observation]) -> Service:
    """Return a service with the state that the members' observations prove."""
    service = service._replace(has_answered=any(o.reached for o in observed.values()))
    run = service.run
    if run is None:
        return service._replace(why="the guest is down, starts or migrates")
    current = {node: seen for node, seen in observed.items() if seen.run == run.id}
    host = current.get(run.node, Observation())
    expected = peers(run, observed)
    votes = {node: current[node] for node in expected if node in current}

    answered_s = [seen.since_s for seen in votes.values() if seen.result == ANSWERS]
    if host.result == ANSWERS and not expected:
        answered_s = [host.since_s]
    # A peer whose timer has stopped keeps its last answer.
    has_failed_since = host.result == FAILS and bool(host.reached)
    if answered_s and not (has_failed_since and host.since_s > max(answered_s)):
        return service._replace(state=ANSWERS, since_s=min(answered_s))

    silent = {node: seen for node, seen in votes.items() if seen.is_silent}
    # One peer alone may be cut off itself, unless it reaches its gateway.
    is_agreed = len(silent) > 1 or any(
        seen.gateway == UP or seen.result == FAILS for seen in silent.values()
    )
    is_reached = any(seen.result == FAILS for seen in silent.values())
    if host.result == FAILS and (not silent or service.answers.startswith("/")):
        is_reached = True  # on a peer, a command cannot tell service from network
    if host.is_silent:
        silent[run.node] = host
    elif not is_agreed and (host.result, host.gateway) == (ANSWERS, UP):
        return service._replace(state=ANSWERS, since_s=host.since_s)
    elif not is_agreed:
        return service._replace(why=_why_unknown(current))
    if is_reached:
        why = f"it fails when asked from {', '.join(sorted(silent))}"
    else:
        names = sorted(n for n, seen in silent.items() if seen.result == UNREACHABLE)
        why = f"{', '.join(names)} cannot reach it on {run.node}"
    return service._replace(
        state=SILENT,
        since_s=min(seen.since_s for seen in silent.values()),
        why=why,
        is_cut_off=is_agreed and not is_reached,
    )


def _why_unknown(current: Mapping[str, Observation]) -> str:
    for seen in current.values():
        if seen.result in _WHY_UNKNOWN:
            return _WHY_UNKNOWN[seen.result]
    failing = [n for n, seen in current.items() if seen.result in (FAILS, UNREACHABLE)]
    if failing:
        return f"no answer reaches {', '.join(failing)}, but the fault may be there"
    return NOT_OBSERVED
