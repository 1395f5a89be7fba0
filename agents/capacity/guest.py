"""Checks whether one guest of the cluster could run on this node.

Called by ``watch``. It checks what a start would need, and changes nothing. It has a
time limit; files are checked by a child process that can be abandoned. A guest that
runs here is checked as well, for the log: something that it needs may have been
removed.
"""

from __future__ import annotations

from vmha.agents.capacity.judgement import Finding
from vmha.agents.domainxml import devices, document, needs
from vmha.agents.hypervisor import hosting
from vmha.agents.network import node
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import (
    AgentError,
    BadOnThisNode,
    BadParameter,
    NotInstalled,
    Unreachable,
)
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.claims import Claims
from vmha.agents.vm.presence.record import MOVES, STARTS, RecordStore
from vmha.agents.vm.presence.states import Presence

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable

    from vmha.agents.cib import Configuration
    from vmha.agents.domainxml.needs import Needs
    from vmha.agents.hypervisor.connection import Connection
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.parameters import Values
    from vmha.agents.vm.presence.identity import Known
    from vmha.agents.vm.presence.observation import Observation, Observer

STAT = "/usr/bin/stat"
FILES_ANSWER_S = 3.0
LIBVIRT_ANSWERS_S = 5.0  # for the first machine check libvirt starts emulators


class Impossible(Exception):
    """The guest could not run here; the text says why."""


class Missing(Impossible):
    """A resource that starts before the guest may provide what is missing."""


class Look:
    """The result of a check: a Finding and the clause that explains it."""

    __slots__ = ("finding", "reason")

    def __init__(self, finding: Finding, reason: str = "") -> None:
        self.finding = finding
        self.reason = reason


class Guest:
    """A VirtualMachine resource in the cluster's configuration.

    ``has_prerequisites``: other resources start before it on its node. One of them may
    mount its disk, which is then missing on the other nodes by design.
    """

    __slots__ = ("has_prerequisites", "resource", "values")

    def __init__(self, resource: str, values: Values, has_prerequisites: bool) -> None:
        self.resource = resource
        self.values = values
        self.has_prerequisites = has_prerequisites


class Site:
    """This node: its observer, its records, and its machine types.

    ``renew`` makes the observer read everything again. ``configuration`` is the
    cluster's.
    """

    __slots__ = ("configuration", "machines", "observer", "renew", "store")

    def __init__(
        self,
        observer: Observer,
        store: RecordStore,
        renew: Callable[[], None],
        configuration: Configuration,
    ) -> None:
        self.configuration = configuration
        self.observer = observer
        self.store = store
        self.renew = renew
        self.machines: dict[tuple[str, ...], str] = {}

    def claims(self, guest: Guest, deadline: Deadline) -> Claims:
        """Return the claims of other resources, as a guest's resource sees them."""
        configuration = self.configuration
        return Claims(self.store, guest.resource, lambda _: configuration, deadline)


def look(guest: Guest, site: Site, deadline: Deadline) -> Look:
    """Check whether a guest runs here, and whether it could.

    Whether it runs is checked before and after, because it may arrive during the check.
    """
    is_here, known, seen = _find(guest, site, deadline)
    if is_here is None:
        return Look(Finding.UNDECIDED, "it is unknown whether it runs here")
    finding, reason = _check_needs(guest, site, known, seen, deadline)
    if not is_here and finding in (Finding.IMPOSSIBLE, Finding.UNANSWERED):
        site.renew()
        is_here, _, _ = _find(guest, site, deadline)
    if is_here is None:
        return Look(Finding.UNDECIDED, reason)
    return Look(Finding.HERE if is_here else finding, reason)


def _find(
    guest: Guest, site: Site, deadline: Deadline
) -> tuple[bool | None, Known, Observation | None]:
    """Return whether it runs here (None: unknown), its identity, and what was seen."""
    values, instance = guest.values, guest.resource
    observer, store = site.observer, site.store
    known = site.claims(guest, deadline).resolve(values, deadline)
    seen = [observer.look(i, deadline) for i in known.identities]
    held = any(store.is_held(instance, action) for action in (STARTS, MOVES))
    if held or any(s.presence is Presence.RUNNING for s in seen):
        return True, known, seen[0] if seen else None
    if any(s.presence is Presence.UNKNOWN for s in seen):
        return None, known, seen[0]
    is_unnamed = not seen and known.problem is not None
    if is_unnamed and _may_be_unrecorded(guest, site, deadline):
        return None, known, None
    return False, known, seen[0] if seen else None


def _may_be_unrecorded(guest: Guest, site: Site, deadline: Deadline) -> bool:
    """Return whether an unidentified guest runs here that may be this one."""
    uri = identities.uri_if_any(guest.values)
    ours = site.claims(guest, deadline)
    return site.observer.unclaimed(uri, ours, deadline) != []


def _check_needs(
    guest: Guest,
    site: Site,
    known: Known,
    seen: Observation | None,
    deadline: Deadline,
) -> tuple[Finding, str]:
    """Check everything that a start here would need."""
    try:
        _require_all(guest, site, known, seen, deadline)
    except Missing as problem:
        brought = "; a resource that starts before it may provide it"
        if guest.has_prerequisites:
            return Finding.UNDECIDED, f"{problem}{brought}"
        return Finding.IMPOSSIBLE, str(problem)
    except Impossible as problem:
        return Finding.IMPOSSIBLE, str(problem)
    except BadParameter as problem:  # wrong on every node
        return Finding.UNDECIDED, str(problem)
    except AgentError as silence:
        return Finding.UNANSWERED, str(silence)
    return Finding.POSSIBLE, ""


def _require_all(
    guest: Guest,
    site: Site,
    known: Known,
    seen: Observation | None,
    deadline: Deadline,
) -> None:
    """Raise what prevents a start: Impossible, Missing, or an AgentError."""
    try:
        if known.problem is not None:
            raise known.problem
        if seen is not None:
            _require(guest, site, seen, deadline)
    except NotInstalled as problem:
        raise Missing(str(problem)) from problem
    except BadOnThisNode as problem:
        raise Impossible(str(problem)) from problem


def _require(guest: Guest, site: Site, seen: Observation, deadline: Deadline) -> None:
    """Raise for the first missing requirement."""
    connection = seen.connection
    if connection is None:
        raise Unreachable(seen.silence)
    if seen.sight.stranger:
        other = seen.sight.stranger.label
        raise Impossible(f"{other} runs here, which has its name or its UUID")
    bound = deadline.part(LIBVIRT_ANSWERS_S)
    definition = _definition(guest, seen, connection, bound)
    wanted = needs.of(definition)
    _require_in_libvirt(guest, site, wanted, connection, bound)
    _require_paths(wanted.paths, deadline.part(FILES_ANSWER_S))
    obstacles = node.obstacles(devices.vlans(definition), deadline.part(FILES_ANSWER_S))
    if obstacles:
        raise Missing(obstacles[0])


def _definition(
    guest: Guest, seen: Observation, connection: Connection, deadline: Deadline
) -> document.Document:
    who = seen.identity
    domain = seen.sight.domain
    values = guest.values
    if values.given("config"):
        other = hosting.other_of_that_name(connection, deadline, who.name, who.uuid)
        if other:
            raise Impossible(f"another guest of its name is defined here: {other}")
        return document.parse(identities.read_definition(values, deadline), who.source)
    if domain is None:
        raise Missing(f"domain {who.source} is not defined here")
    marked = hosting.is_autostarted(connection, deadline, domain)
    if marked and values.text("autostart") == "refuse":
        raise Impossible("it is marked autostart here, and autostart=refuse is set")
    return document.parse(hosting.definition(connection, deadline, domain), who.source)


def _require_paths(paths: list[str], deadline: Deadline) -> None:
    """Check files and devices in a child process, which a dead mount may block."""
    if not paths:
        return
    result = process.run([STAT, "-L", "--printf", r"%n\0", "--", *paths], deadline)
    there = set(result.stdout.split("\0"))
    missing = [path for path in paths if path not in there]
    if missing:
        more = f" and {len(missing) - 1} more" if missing[1:] else ""
        raise Missing(f"{missing[0]}{more}: {_reason(result.stderr)}")


def _reason(complaints: str) -> str:
    """Return the system's message at the end of stat's first error."""
    first = complaints.splitlines()[:1] or [""]
    return first[0].rpartition(": ")[2] or "it does not exist"


def _require_in_libvirt(
    guest: Guest, site: Site, wanted: Needs, connection: Connection, deadline: Deadline
) -> None:
    must_run = not guest.values.flag("start_resources")
    machine = (connection.uri, *wanted.machine)
    if machine not in site.machines:
        ask = hosting.impossible_machine
        site.machines[machine] = ask(connection, deadline, wanted.machine)
    if site.machines[machine]:
        raise Impossible(site.machines[machine])
    missing = (
        hosting.missing_network(connection, deadline, wanted.networks, must_run)
        or hosting.missing_pool(connection, deadline, wanted.pools, must_run)
        or hosting.missing_volume(connection, deadline, wanted.volumes)
        or hosting.missing_secret(connection, deadline, wanted.secrets)
    )
    if missing:
        raise Missing(missing)
