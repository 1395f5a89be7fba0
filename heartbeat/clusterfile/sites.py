"""The section ``sites`` and the key ``replica``: reading, checking and writing."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import asdict, fields
from itertools import chain
from typing import Any

from vmha.heartbeat.clusterfile import addresses, endpoints
from vmha.heartbeat.clusterfile.controllers import Switch, switches
from vmha.heartbeat.clusterfile.document import Path, Section, path_text
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.clusterfile.exclusions import written_options
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.render.model import ClusterFile, GuestEntry, OtherSite, Replication

SECTION, KEY = "sites", "replica"
_CONTROLLER = ("agent", "ip", "username", "password_file")


def read(root: Section) -> dict[str, OtherSite]:
    """Return the other sites by name."""
    return {
        name: OtherSite(
            tuple(site["hosts"]),
            site.get("bandwidth_mbit_s", 0),
            dict(site.section("networks")),
            {h: _controller(c) for h, c in site.section("controllers").sections()},
        )
        for name, site in sorted(root.section(SECTION).sections())
    }


def _controller(device: Section) -> dict[str, str]:
    own = {key: device[key] for key in _CONTROLLER if key in device}
    return {**own, **written_options(device.section("options"))}


def _written_controller(given: Mapping[str, str]) -> dict[str, Any]:
    options = {key: value for key, value in given.items() if key not in _CONTROLLER}
    own = {key: given[key] for key in _CONTROLLER if key in given}
    return {**own, "options": options} if options else own


def replica(entry: Section, of_class: Replication | None = None) -> Replication | None:
    """Return how a guest or a class is replicated; false overrides the class."""
    if KEY not in entry:
        return of_class
    return Replication(**entry[KEY]) if isinstance(entry[KEY], Section) else None


def written(given: OtherSite | Replication | None) -> Any:
    """Return the value for the file, without what a default supplies."""
    if given is None:
        return False
    defaults = {key.name: key.default for key in fields(given)}
    own = {k: v for k, v in asdict(given).items() if v and v != defaults[k]}
    for host, controller in own.get("controllers", {}).items():
        own["controllers"][host] = _written_controller(controller)
    return {k: list(v) if isinstance(v, tuple) else v for k, v in own.items()}


def problems(root: Section, file: ClusterFile) -> Iterator[Problem]:
    """Yield the sites and replicas that cannot work."""
    for path, why in (*_of_sites(file), *_of_replicas(root, file)):
        yield root.problem(path, why)


def warnings(file: ClusterFile) -> Iterator[str]:
    """Yield the mistakes that a release has accepted: its files must still open."""
    for name, site in file.sites.items():
        for host, given in site.controllers.items():
            if node := _own_node(file, given):
                yield (
                    f"{path_text((SECTION, name, 'controllers', host))} is a "
                    f"controller that fences this cluster's node {node}, so it cannot "
                    f"prove that {host} is off: give that of {host}."
                )
        for at, host in enumerate(site.hosts):
            if addresses.has_impossible_port(host):
                yield (
                    f"{path_text((SECTION, name, 'hosts', at))} cannot be reached, "
                    "nor be seen to be down: give a port from 1 to 65535."
                )


def _own_node(file: ClusterFile, controller: Mapping[str, str]) -> str:
    """Return a node whose fence device may use a controller, "" for none."""
    given = endpoints.of_parameters(controller)
    for node in file.nodes:
        for device in chain.from_iterable(node.fencing):
            own = endpoints.of_parameters(
                {"plug": device.plug or node.name, **device.options}
            )
            if endpoints.overlap(given, own):
                return node.name
    return ""


def _of_sites(file: ClusterFile) -> Iterator[tuple[Path, str]]:
    for name, site in file.sites.items():
        if name == file.name:
            why = "this cluster has that name: give the name of the other cluster"
            yield (SECTION, name), why
        hosts: dict[Switch, str] = {}
        for host, given in site.controllers.items():
            own = switches(given["agent"], given)
            for other in sorted({hosts.setdefault(s, host) for s in own} - {host}):
                why = f"this is the controller of {other}: give each host its own"
                yield (SECTION, name, "controllers", host), why
        for at, host in enumerate(site.hosts):
            if advice := addresses.accepted(addresses.without_port(host)):
                why = f"{host!r} is not accepted: {advice}"
                yield (SECTION, name, "hosts", at), why


def _of_replicas(root: Section, file: ClusterFile) -> Iterator[tuple[Path, str]]:
    for part in ("classes", "guests"):
        for name, entry in root.section(part).sections():
            how = replica(entry)
            path = (part, name, KEY)
            if entry.get(KEY) is True:
                yield path, "true names no site: give {site: NAME}"
            elif how and how.site not in file.sites:
                yield path, f"sites has no {how.site!r} (known: {listed(file.sites)})"
            elif how and how.allowed_lag_s <= how.every_s:
                yield path, f"rpo_s must be longer than every_s, which is {how.every_s}"
    for guest in file.guests:
        if guest.replica and (why := _unfit(guest)):
            is_own = KEY in root["guests"][guest.name]
            where = ("guests", guest.name, KEY if is_own else "class")
            yield where, f"{why}: give this guest replica: false"


def _unfit(guest: GuestEntry) -> str:
    uri = guest.hypervisor or guest.options.get("hypervisor") or "qemu"
    if not uri.startswith("qemu"):
        return "only guests of QEMU and KVM can be replicated"
    if not guest.ha:
        return "Pacemaker cannot keep a guest with ha: false from running at both sites"
    return ""
