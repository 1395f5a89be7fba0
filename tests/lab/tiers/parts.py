"""The parts of ``--long``, and which tests a name on the command line means.

A part is named by its path below ``tests``, without ``test_`` and ``.py``. The parts
are read from the folders, so a new file is always in one.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from .declared import Tier

LONGEST_MINUTES = 60
# With --long, for a test without a limit of its own: it has the full counts then.
LONG_TEST_S = 1800
# These tiers have a folder for each feature.
BY_FEATURE = ("libvirt", "heartbeat", "cluster", "machines")

# Estimates for two processors and built images; most are generous. To split a
# part, replace its line with those of its folders or files.
MINUTES = {
    "static": 5,
    "unit": 20,
    "contract": 5,
    "libvirt/agent": 20,
    "libvirt/backup": 40,
    "libvirt/containers": 10,
    "libvirt/guests": 45,
    "libvirt/laboratory": 5,
    "libvirt/lockstep": 15,
    "libvirt/migration": 10,
    "libvirt/placement": 5,
    "libvirt/recovery": 10,
    "libvirt/sites": 15,
    "libvirt/storage": 25,
    "libvirt/support": 5,
    "bmc": 15,
    "heartbeat": 45,
    "cluster/agent": 30,
    "cluster/apply": 10,
    "cluster/backup": 35,
    "cluster/containers": 5,
    "cluster/doctor": 5,
    "cluster/drills": 20,
    "cluster/failover/disasters": 5,
    "cluster/failover/endurance": 35,
    "cluster/failover/failover": 10,
    "cluster/failover/strain": 60,
    "cluster/failover/timing": 5,
    "cluster/fencing": 10,
    "cluster/guest_clusters": 20,
    "cluster/guests": 30,
    "cluster/guides/ansible": 20,
    "cluster/guides/first_week": 30,
    "cluster/guides/getting_started": 55,
    "cluster/guides/guide": 25,
    "cluster/health": 10,
    "cluster/laboratory": 5,
    "cluster/lockstep": 15,
    "cluster/maintenance": 25,
    "cluster/migration": 20,
    "cluster/placement": 5,
    "cluster/power": 20,
    "cluster/quorum/joining": 5,
    "cluster/quorum/two_nodes": 15,
    "cluster/quorum/votes": 10,
    "cluster/recovery": 20,
    "cluster/remote/forgotten_host": 15,
    "cluster/remote/host_groups": 10,
    "cluster/remote/remote_attributes": 10,
    "cluster/remote/remote_clocks": 15,
    "cluster/remote/remote_hosts": 25,
    "cluster/remote/remote_joining": 15,
    "cluster/reports": 15,
    "cluster/setup/bridge": 10,
    "cluster/setup/bridge_later": 10,
    "cluster/setup/first_day": 5,
    "cluster/setup/membership": 35,
    "cluster/setup/setup": 45,
    "cluster/sites": 40,
    "cluster/soak/lost_patches": 15,
    "cluster/soak/planted": 35,
    "cluster/soak/soak": 30,
    "cluster/storage": 45,
    "cluster/support": 15,
    "cluster/upgrade/mixed_releases": 5,
    "cluster/upgrade/mixed_versions": 10,
    "cluster/upgrade/offered": 10,
    "cluster/upgrade/release_upgrade": 40,
    "cluster/upgrade/repository": 10,
    "cluster/upgrade/upgrade": 5,
    "cluster/web": 45,
    "packages": 30,
    "machines/agent/load": 10,
    "machines/agent/stock_host": 40,
    "machines/agent/tpm": 10,
    "machines/agent/xen": 25,
    "machines/fencing": 20,
    "machines/lockstep": 20,
    "machines/mirror/bare_pair": 30,
    "machines/mirror/mirror_faults": 60,
    "machines/mirror/tpm": 45,
    "machines/mirror/two_servers": 40,
    "machines/networks/kernel": 15,
    "machines/networks/vlans": 20,
    "machines/setup/bridges": 25,
    "machines/setup/firewalled": 25,
    "machines/sites": 30,
    "machines/storage/drbd": 30,
    "machines/storage/gfs2": 20,
    "machines/storage/lvm": 30,
    "machines/storage/nfs": 30,
    "machines/storage/san": 50,
    "machines/storage/life": 60,
}


class UnknownName(Exception):
    """No tests have this name; the text says so."""


class Part(NamedTuple):
    """A tier, or a folder or file in it: what one pytest runs."""

    name: str
    tier: Tier
    path: Path

    @property
    def is_tier(self) -> bool:
        return self.name == self.tier.name

    def children(self) -> list[Part]:
        """Return the files and folders of tests that are directly in it."""
        children = []
        for path in sorted(self.path.glob("*")):
            if path.match("test_*.py") or any(path.rglob("test_*.py")):
                name = path.stem.removeprefix("test_")
                children.append(Part(f"{self.name}/{name}", self.tier, path))
        return children


def whole(tier: Tier, root: Path) -> Part:
    """Return all of a tier; ``root`` is the top of the checkout."""
    return Part(tier.name, tier, root / tier.folder)


def split(parts: Sequence[Part]) -> list[Part]:
    """Replace each that takes over an hour with --long by its parts."""
    result = []
    for part in parts:
        if any(name.startswith(f"{part.name}/") for name in MINUTES):
            result += split(part.children())
        else:
            result.append(part)
    return result


def named(
    names: Sequence[str], tiers: Sequence[Part], left_out: Sequence[str] = ()
) -> list[Part]:
    """Return what the names mean, each test once and in the order of the tiers.

    A feature means its folder in each tier that is not ``left_out``.
    Raises UnknownName.
    """
    known = _with_descendants(tiers)
    chosen = set()
    for name in names:
        folders = [f"{tier}/{name}" for tier in BY_FEATURE if tier not in left_out]
        meant = {part.path for part in known if part.name in (name, *folders)}
        if not meant:
            raise UnknownName(f"no tier, feature or part is called {name}; see --list")
        chosen |= meant
    return [
        part
        for part in known
        if part.path in chosen and chosen.isdisjoint(part.path.parents)
    ]


def features(parts: Sequence[Part]) -> list[str]:
    """Name the features that have tests in these parts."""
    return sorted(
        {
            part.name.split("/")[1]
            for part in _with_descendants(parts)
            if part.tier.name in BY_FEATURE and not part.is_tier
        }
    )


def _with_descendants(parts: Sequence[Part]) -> list[Part]:
    result = []
    for part in parts:
        result += [part, *_with_descendants(part.children())]
    return result
