"""What a cluster file cannot express of a cluster's resources, as sentences.

Pure. Called by ``importing``. Nothing of it is changed by an import; what vmha would
set otherwise, once it is given the guests (``--adopt``), is said with it.
"""

from __future__ import annotations

from collections import defaultdict

from lxml import etree

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.cib.storage_moves import FORMER_PATHS, STORAGE_MOVE
from vmha.agents.cib.times import seconds
from vmha.heartbeat.forecast.guests import AGENTS, CPU, MEMORY
from vmha.heartbeat.importing.cluster import hosts
from vmha.heartbeat.render import (
    backup,
    guest_nodes,
    health,
    listener,
    lockstep,
    marks,
    recovery,
    replica,
    tiebreak,
    timeouts,
)
from vmha.heartbeat.render.marks import MARK, is_marked
from vmha.heartbeat.render.placement import SIZE
from vmha.heartbeat.render.start_order import AFTER, DELAY, FORMER_ORDER, ORDER
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

CARRIED = frozenset(
    (
        *("priority", "is-managed", "allow-migrate", "resource-stickiness", "critical"),
        *(MARK, SIZE, ORDER, FORMER_ORDER, AFTER, DELAY, health.EXEMPT),
        *guest_nodes.ATTRIBUTES,
        *replica.ATTRIBUTES,
        *(recovery.POLICY, recovery.ANSWERS, marks.TAGS, marks.FORMER_NAMES),
        *(STORAGE_MOVE, FORMER_PATHS),
        *(guest_clusters.NAME, guest_clusters.KEYS),
    )
)
"""Meta attributes that a file says, or that vmha sets by its own rules."""
_RETRIES = (f"{tiebreak.RETRY_S}s", f"{timeouts.DEVICE_RETRY_S}s")
_SIZES = (CPU, *MEMORY)
_OWN_AGENTS = (listener.AGENT, health.AGENT, health.GUARD)


def settings(cib: etree._Element, sizes: Mapping[str, int]) -> list[str]:
    """Return what is left as it is; ``sizes`` are the guests' memory in MiB."""
    known = Configuration(cib)
    guests = set(known.of_agents(AGENTS))
    found: defaultdict[str, list[str]] = defaultdict(list)
    for ident in known.primitives:
        is_device = known.agent(ident)[0] == "stonith"
        if ident in guests or is_device:
            kind = "device" if is_device else "guest"
            for setting in _settings(known, ident, is_device, sizes.get(ident, 0)):
                found[setting].append(f"{kind} {ident}")
    alike = [f"{', '.join(names)}: {text}" for text, names in sorted(found.items())]
    return [*_strangers(known, guests), *alike]


def _strangers(known: Configuration, guests: set[str]) -> Iterator[str]:
    """Yield the resources that are no guests, and guests inside of something."""
    remote = {*hosts(known)} & {*known.remote_hosts}
    helpers = kinds.helpers()  # another resource with dlm's agent is the user's
    own_agents = {*_OWN_AGENTS, *(a for a in helpers.values() if ":vmha:" in a)}
    for ident, one in known.primitives.items():
        if one.get("template"):
            yield f"resource {ident}: it is made from a template"
        if one.find("meta_attributes/rule") is not None:
            yield f"resource {ident}: its meta attributes depend on a rule"
        agent = known.agent(ident)
        if ident in guests:
            if agent[1] not in ("vmha", "heartbeat"):
                name = ":".join(agent)
                yield f"guest {ident}: its agent {name}, which vmha would replace"
            if not known.is_lockstep(ident):
                for outer in known.outer(ident):
                    yield f"guest {ident}: it is in the {outer.tag} {outer.get('id')}"
        elif ident in remote:
            if port := (known.parameters(ident) or {}).get("port"):
                yield f"remote host {ident}: its port {port}"
        elif ident in helpers:
            continue
        elif agent[0] != "stonith" and ":".join(agent) not in own_agents:
            yield f"resource {ident} ({':'.join(filter(None, agent))}) is not a guest"


def _settings(
    known: Configuration, ident: str, is_device: bool, memory: int
) -> Iterator[str]:
    copied = (
        {} if is_device else backup.attributes(backup.configured(known.meta(ident)))
    )
    for name, value in _pairs(known, ident, "meta_attributes"):
        is_retry = is_device and name == "failure-timeout" and value in _RETRIES
        if known.is_lockstep(ident) and lockstep.META.get(name) == value:
            continue
        is_default = (name, value) == (recovery.THRESHOLD, recovery.CRASHES)
        if is_default and not is_device and is_marked(known.primitives[ident]):
            continue
        if name not in CARRIED and name not in copied and not is_retry:
            yield f"meta attribute {name}={value}"
    for name, value in _pairs(known, ident, "utilization"):
        if name not in _SIZES:
            yield f"utilization {name}={value}, which vmha would remove"
    if is_marked(known.primitives[ident]):
        return
    for owner in known.sources(ident):
        if owner is None:
            continue
        for operation in owner.iterfind("operations/op"):
            if is_device:
                yield from _of_device(operation)
            else:
                yield from _operation(operation, memory)


def _pairs(known: Configuration, ident: str, tag: str) -> list[tuple[str, str]]:
    """Return names and values, also those that a rule makes conditional."""
    sets = reversed(known.sets(known.sources(ident), tag))
    return sorted(
        {name: text for one in sets for name, text in known.nvpairs(one)}.items()
    )


def _operation(operation: etree._Element, memory: int) -> Iterator[str]:
    """Yield what is longer than vmha would set it, or of another kind."""
    name = str(operation.get("name"))
    given_s = seconds(operation.get("timeout"))
    ours_s = {
        "stop": timeouts.stop_s(memory),
        "migrate_to": timeouts.migrate_to_s(memory),
        "migrate_from": timeouts.MIGRATE_FROM_S,
    }.get(name)
    if ours_s is not None and given_s is not None and given_s > ours_s:
        yield (
            f"operation {name} has a timeout of {duration(given_s, exact=True)}, and "
            f"vmha would set {duration(ours_s, exact=True)}"
        )
    if operation.get("on-fail"):
        yield f"operation {name} has on-fail={operation.get('on-fail')}"


def _of_device(operation: etree._Element) -> Iterator[str]:
    """Yield how a device is watched, where vmha would do it more often or shorter."""
    interval_s = seconds(operation.get("interval"))
    ours_s = timeouts.DEVICE_MONITOR_INTERVAL_S
    if interval_s is not None and interval_s > ours_s:
        yield (
            f"a monitor every {duration(interval_s, exact=True)}, and vmha would set "
            f"{duration(ours_s, exact=True)}"
        )
    if operation.get("timeout"):
        name = operation.get("name")
        yield f"operation {name} has a timeout of {operation.get('timeout')}"
