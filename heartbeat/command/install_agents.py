"""``vmha install-agents``: the last step of an installation with pip."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Install vmha's resource agents and fence agents where Pacemaker finds them. This is
necessary only after an installation with pip. The agents use the virtual environment
of this command: if you move it, repeat the command."""
EXAMPLES = """\
  vmha install-agents                                  # on a node, as root
  vmha install-agents --root /tmp/ocf --sbin /tmp/sbin # into other folders"""

OCF_ROOT = "/usr/lib/ocf"
SBIN = "/usr/sbin"


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--root",
        type=Path,
        default=Path(OCF_ROOT),
        metavar="DIR",
        help="the OCF root; the resource agents are installed in "
        f"DIR/resource.d/vmha (default: {OCF_ROOT})",
    )
    parser.add_argument(
        "--sbin",
        type=Path,
        metavar="DIR",
        help=f"the folder of the fence agents (default: {SBIN} for the default root, "
        "else DIR/sbin of --root)",
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Write the executables and name them; raise CannotDo before the first if not."""
    from vmha.heartbeat.api.install_agents import install_agents

    root: Path = arguments.root
    is_system = root == Path(OCF_ROOT)
    sbin: Path = arguments.sbin or (Path(SBIN) if is_system else root / "sbin")
    installed = install_agents(root, sbin, is_system)
    if arguments.json:
        streams.json({"interpreter": sys.executable, "installed": installed})
        return 0
    for path in installed:
        streams.line(path)
    return 0
