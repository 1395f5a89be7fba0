"""The clusters that are soaked, and what can happen to each.

``build(suite, debs, guests, progress)`` is a context manager that yields a cluster;
``embedded.Cluster`` and ``node.Host`` show what the rounds ask of one.
"""

from __future__ import annotations

from functools import partial
from typing import Callable, NamedTuple

from . import embedded, mirrored
from .faults import FAULTS, LOST_PATCHES
from .operations import COMMANDS
from .schedule import GUESTS


class Shape(NamedTuple):
    """``slowness`` stretches all times, for machines that need it."""

    build: Callable
    hosts: tuple[str, ...]
    faults: tuple[str, ...]
    commands: tuple[str, ...]
    guests: tuple[str, ...] = GUESTS
    slowness: int = 1


def _but(kinds, *left_out):
    return tuple(kind for kind in kinds if kind not in left_out)


_FAULTS = _but(FAULTS, "line", "absent-disk", *LOST_PATCHES)
_COMMANDS = _but(COMMANDS, "site-move")
_WITH_BACKUPS = ("backup", "restore", "live-restore", "snapshot", "clone", "acceptance")
_THREE = ("node1", "node2", "node3")
SHAPES = {
    "three": Shape(partial(embedded.one_site, 3, 0), _THREE, _FAULTS, _COMMANDS),
    "remote": Shape(
        partial(embedded.one_site, 3, 2),
        (*_THREE, "node4", "node5"),
        _FAULTS,
        _COMMANDS,
    ),
    # Three members keep trying to reach a lost host. One gives up, and starts guests.
    "one-member": Shape(
        partial(embedded.one_site, 1, 1), _THREE[:2], _FAULTS, _COMMANDS
    ),
    "sites": Shape(
        embedded.sites,
        ("north1", "north2", "south1"),
        (*_FAULTS, "line"),
        # Acceptance cannot migrate its guest at a site with one node.
        (*_but(COMMANDS, "rename", "acceptance"), "site-move"),
        GUESTS[:2],
    ),
    # Its volumes are not thin, and it has no third machine for backups.
    "mirrors": Shape(
        mirrored.pair,
        _THREE[:2],
        _but(_FAULTS, "full-storage"),
        _but(_COMMANDS, *_WITH_BACKUPS, "rename", "storage-move"),
        GUESTS[:1],
        slowness=4,
    ),
}
