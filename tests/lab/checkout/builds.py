"""Packages of this tree, and of one that differs in every module.

Called by the tests of upgrades, here and in the embedded cluster.
"""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

from lab.images.cache import hold, outside_the_tests_limit
from vmha.agents.protocol.version import VERSION

ROOT = Path(__file__).resolve().parents[3]
BUILD = [str(ROOT / "packaging/build-deb"), "--no-install", "--output"]
NAMES = (
    "vmha",
    "vmha-agents",
    "vmha-cluster",
    "vmha-cockpit",
    "vmha-common",
    "vmha-fence",
    "vmha-lockstep",
)
OTHER = "9.9.9"  # a later version
FLOORS = ("agents", "fence", "heartbeat")
SHOWN = ("README.md", "CHANGELOG.md", "LICENSE", "packaging", "docs")
# Each module knows its own build; a process that saw two of them would tell.
MARK = "\n_VMHA_BUILD = {build!r}\n"


def built(tree: Path, folder: Path) -> dict[str, Path]:
    """Build the packages of a tree into a folder; return them by name."""
    shown = subprocess.run(
        [str(tree / "packaging/build-deb"), *BUILD[1:], str(folder)],
        stdout=subprocess.PIPE,
        text=True,
        check=True,
        timeout=300,
    )
    paths = [Path(line) for line in shown.stdout.splitlines()]
    return {path.name.partition("_")[0]: path for path in paths}


@outside_the_tests_limit()
def built_once(own: Path) -> dict[str, Path]:
    """Return this tree's packages; all workers of a pytest run share one build.

    ``own`` is the temporary folder of the caller's process.
    """
    run = own.parent if "PYTEST_XDIST_WORKER" in os.environ else own
    with hold(run / "debs.lock", 600):
        if not (run / "debs").exists():
            built(ROOT, run / "building")
            (run / "building").rename(run / "debs")
    return {deb.name.partition("_")[0]: deb for deb in sorted(run.glob("debs/*.deb"))}


def marked(tree: Path, build: str) -> list[Path]:
    """Copy this tree with another version and a mark in every module; build it."""
    ignore = shutil.ignore_patterns("__pycache__")
    for name in (*FLOORS, *SHOWN):
        source = ROOT / name
        if source.is_dir():
            shutil.copytree(source, tree / name, ignore=ignore)
        else:
            shutil.copy(source, tree / name)
    for floor in FLOORS:
        for module in (tree / floor).rglob("*.py"):
            module.write_text(module.read_text() + MARK.format(build=build))
    place = tree / "agents/protocol/version.py"
    place.write_text(place.read_text().replace(f'"{VERSION}"', f'"{build}"'))
    return list(built(tree, tree / "dist").values())
