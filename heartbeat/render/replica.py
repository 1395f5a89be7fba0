"""Other sites as cluster properties, replicas as meta attributes of guests, and back.

Pure. Pacemaker ignores both. They are in the CIB so that every node has them, and
replication goes on wherever the guest runs.
"""

from __future__ import annotations

from collections.abc import Mapping
from urllib.parse import quote, unquote

from vmha.agents.cib import Configuration, number
from vmha.heartbeat.render.marks import PREFIX
from vmha.heartbeat.render.model import OtherSite, Replication

SITE, EVERY, RPO = (f"{PREFIX}replica-{key}" for key in ("site", "every-s", "rpo-s"))
ATTRIBUTES = (SITE, EVERY, RPO)
PROPERTY = f"{PREFIX}site-"
"""With the site's name, and one of these:"""
_HOSTS, _BANDWIDTH, _NETWORKS = "-hosts", "-bandwidth-mbit-s", "-networks"
_CONTROLLERS = "-controllers"


def attributes(replica: Replication | None) -> dict[str, str]:
    """Return a guest's meta attributes."""
    if replica is None:
        return {}
    rpo = {RPO: str(replica.rpo_s)} if replica.rpo_s else {}
    return {SITE: replica.site, EVERY: str(replica.every_s), **rpo}


def configured(meta: Mapping[str, str]) -> Replication | None:
    """Return how a guest is replicated; an ``invalid`` value counts as the default."""
    if not meta.get(SITE):
        return None
    every_s = _count(meta.get(EVERY, "")) or Replication.every_s
    return Replication(meta[SITE], every_s, _count(meta.get(RPO, "")))


def invalid(meta: Mapping[str, str]) -> tuple[str, ...]:
    """Return the settings that cannot be read, as NAME=VALUE."""
    given = [name for name in (EVERY, RPO) if meta.get(name)]
    return tuple(f"{name}={meta[name]}" for name in given if not _count(meta[name]))


def _count(text: str) -> int:
    return number(text) if text.isdecimal() else 0


def replicated(cib: Configuration) -> dict[str, Replication]:
    """Return the guests that are replicated, and how."""
    if cib.root.find(f"configuration//meta_attributes/*[@name='{SITE}']") is None:
        return {}
    guests = sorted(cib.guests("vmha", "VirtualMachine"))
    return {name: how for name in guests if (how := configured(cib.meta(name)))}


def properties(others: Mapping[str, OtherSite]) -> dict[str, str]:
    """Return the cluster properties for the other sites."""
    given = {}
    for name, site in others.items():
        networks = ",".join(map(":".join, sorted(site.networks.items())))
        given[f"{PROPERTY}{name}{_HOSTS}"] = ",".join(site.hosts)
        given[f"{PROPERTY}{name}{_BANDWIDTH}"] = str(site.bandwidth_mbit_s or "")
        given[f"{PROPERTY}{name}{_NETWORKS}"] = networks
        given[f"{PROPERTY}{name}{_CONTROLLERS}"] = ",".join(
            f"{host}:{key}:{quote(value)}"
            for host, controller in sorted(site.controllers.items())
            for key, value in sorted(controller.items())
        )
    return {name: text for name, text in given.items() if text}


def _controllers(text: str) -> dict[str, dict[str, str]]:
    controllers: dict[str, dict[str, str]] = {}
    for host, key, value in (
        s.split(":") for s in text.split(",") if s.count(":") == 2
    ):
        controllers.setdefault(host, {})[key] = unquote(value)
    return controllers


def sites(cib: Configuration) -> dict[str, OtherSite]:
    """Return the sites of the cluster file. One that only receives needs none."""
    options = cib.options
    others = {}
    for name in sorted(options):
        if name.startswith(PROPERTY) and name.endswith(_HOSTS):
            stem = name.removesuffix(_HOSTS)
            pairs = options.get(stem + _NETWORKS, "").split(",")
            others[stem.removeprefix(PROPERTY)] = OtherSite(
                tuple(filter(None, options[name].split(","))),
                _count(options.get(stem + _BANDWIDTH, "")),
                dict(pair.partition(":")[::2] for pair in pairs if ":" in pair),
                _controllers(options.get(stem + _CONTROLLERS, "")),
            )
    return others
