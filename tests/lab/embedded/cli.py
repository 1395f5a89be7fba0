"""The command ``tests/lab/lab``: a cluster to try things on, from the shell."""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

from lab.cockpit import USER
from lab.commands import environment
from lab.errors import LabError
from lab.progress import Progress

from . import plan as plans
from . import readme, web
from .lab import Lab

if TYPE_CHECKING:
    from collections.abc import Sequence

    from .node import Node

DESCRIPTION = """\
A real cluster on this one machine: Corosync, Pacemaker, libvirt and QEMU (software
emulation) run in nodes made of Linux namespaces; every node has a real IPMI BMC
(ipmi_sim) whose power switch really kills and boots it. The machine itself is left
alone: each node has its own root, devices, processes and network, and `down` removes
everything again. Needs root, Debian's tools (installed with apt when missing) and
about 1 GB in /var/cache/vmha-lab for the nodes' common root, made once in about two
minutes.
"""
EPILOG = """\
examples:
  lab up --guests 2            three nodes, fencing and two guests
  lab shell node1 pcs status   run a command on a node
  lab cut node1                cut its network: it is fenced, its guests start elsewhere
  lab heal node1               restore its network: the node rejoins
  lab power node2 off          switch it off at once, with its BMC
  lab status                   nodes, power, cables, guests
  lab web node2                serve its web page on this machine's loopback
  lab down                     remove the lab

exit codes: 0 done; 1 it failed (the message says why); 2 wrong usage, or no such node;
4 something took too long; 5 this machine cannot host the lab;
7 the lab or the node is not up. `shell` passes on the command's own exit code.
"""

NAME = "vmha"
NEXT = """\
Try:  sudo tests/lab/lab shell{0} node1    opens a shell on the node; then: vmha status
      sudo tests/lab/lab cut{0} node2      its guests start on another node
      sudo tests/lab/lab heal{0} node2     it returns
      sudo tests/lab/lab status{0}         shows where the guests run
      sudo tests/lab/lab web{0}            serves the web page to this machine
      sudo tests/lab/lab down{0}           removes the lab

The lab is kept simple: `vmha check` shows what a real cluster should add.
You can type docs/tutorial/existing-cluster.md into a node. The files are there.
{1}"""
FENCED = "Skip the three fence-node lines: fencing is set up."
UNFENCED = "In the fence-node lines, use the controllers above and username={0}."


def main(argv: Sequence[str] | None = None) -> int:
    """Run the command; returns its exit code."""
    arguments = parser().parse_args(argv)
    try:
        code: int = arguments.run(arguments)
    except LabError as error:
        print(f"lab: {error}", file=sys.stderr)
        return error.exit_code
    except KeyboardInterrupt:
        print("lab: interrupted; `lab down` clears what is left", file=sys.stderr)
        return 130
    return code


def parser() -> argparse.ArgumentParser:
    """The command's words."""
    top = argparse.ArgumentParser(
        prog="lab",
        description=DESCRIPTION,
        epilog=EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument(
        "--name",
        default=NAME,
        help="which lab; several can run side by side (default: %(default)s)",
    )
    commands = top.add_subparsers(required=True, metavar="COMMAND")

    def command(name: str, text: str) -> argparse.ArgumentParser:
        return commands.add_parser(name, parents=[common], help=text, description=text)

    _up(command("up", "start the lab; one that runs already stays as it is"))
    status = command("status", "show the nodes, their power, cables and guests")
    status.add_argument("--json", action="store_true", help="for programs")
    status.set_defaults(run=_status)
    shell = command("shell", "open a shell in a node, or run a command in it")
    shell.add_argument("node")
    shell.add_argument("command", nargs=argparse.REMAINDER, metavar="CMD")
    shell.set_defaults(run=_shell)
    for verb, text in (
        ("cut", "cut a node's network"),
        ("heal", "restore a node's network"),
    ):
        one = command(verb, text)
        one.add_argument("node")
        one.set_defaults(run=_cable, verb=verb)
    power = command("power", "switch a node's power, or say whether it is on")
    power.add_argument("node")
    power.add_argument("power", choices=("on", "off", "status"))
    power.set_defaults(run=_power)
    page = command("web", "serve a node's web page on loopback, until the lab is down")
    page.add_argument("node", nargs="?", default="node1", help="default: %(default)s")
    page.add_argument("--port", type=int, default=0, help="default: a free one")
    page.set_defaults(run=_web)
    down = command("down", "remove the lab: processes, namespaces, mounts, files")
    down.set_defaults(run=_down)
    return top


def _up(up: argparse.ArgumentParser) -> None:
    up.add_argument("--nodes", type=int, default=3, metavar="N", help="default: 3")
    up.add_argument(
        "--guests",
        type=int,
        default=0,
        metavar="N",
        help="configure fencing and N guests (web1 ...): with vmha's agents if --deb "
        "is given, else with VirtualDomain and fence_ipmilan",
    )
    up.add_argument(
        "--suite",
        choices=("bookworm", "trixie"),
        default="bookworm",
        help="the nodes' Debian: 12 (default) or 13",
    )
    up.add_argument(
        "--deb",
        action="extend",
        nargs="+",
        type=Path,
        default=[],
        metavar="FILE",
        help="packages to install in the nodes, for instance dist/*.deb",
    )
    up.set_defaults(run=_run_up)


def _run_up(arguments: argparse.Namespace) -> int:
    lab = Lab(
        arguments.name,
        arguments.nodes,
        arguments.suite,
        arguments.deb,
        progress=Progress(),
        cockpit=any(deb.name.startswith("vmha-cockpit") for deb in arguments.deb),
    )
    lab.up()
    readme.prepare(lab)
    if arguments.guests:
        names = [f"web{number}" for number in range(1, arguments.guests + 1)]
        with lab.progress.step(f"configuring fencing and {', '.join(names)}"):
            lab.configure(names, peers=not lab.has_suite())
    name = "" if arguments.name == NAME else f" --name {arguments.name}"
    fencing = FENCED if arguments.guests else UNFENCED.format(lab.nodes[0].bmc.user)
    print(f"\n{table(lab.status())}\n\n{NEXT.format(name, fencing)}")
    return 0


def _status(arguments: argparse.Namespace) -> int:
    lab = Lab.find(arguments.name)
    found = lab.status()
    if arguments.json:
        print(json.dumps(found, indent=2))
        return 0
    print(f"lab {lab.name}: {found['suite']}, DC {found['dc'] or 'none'}\n")
    print(table(found))
    return 0


def table(found: dict[str, Any]) -> str:
    """What `lab status` shows of the nodes and their controllers."""
    rows = [("node", "address", "power", "cable", "cluster", "guests", "controller")]
    for node in found["nodes"]:
        rows.append(
            (
                node["name"],
                node["address"],
                node["power"],
                "cut" if node["cut"] else "in",
                "online" if node["online"] else "offline",
                " ".join(node["guests"]) or "-",
                node["bmc"],
            )
        )
    widths = [max(map(len, column)) for column in zip(*rows)]
    lines = [
        "  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip()
        for row in rows
    ]
    login = f"user {found['bmc_user']}, password {found['bmc_password']}"
    return "\n".join([*lines, "", f"The controllers speak IPMI 2.0: {login}"])


def _shell(arguments: argparse.Namespace) -> int:
    node = _node(arguments)
    wanted = arguments.command
    if wanted[:1] == ["--"]:
        wanted = wanted[1:]
    terminal = os.environ.get("TERM", "dumb")
    done = subprocess.run(
        node.command(wanted or ["/bin/bash", "-l"]),
        env=environment({"TERM": terminal}),
        check=False,
    )
    return done.returncode if done.returncode >= 0 else 128 - done.returncode


def _cable(arguments: argparse.Namespace) -> int:
    node = _node(arguments)
    if arguments.verb == "cut":
        node.cut()
    else:
        node.heal()
    cable = "cut" if node.is_cut() else "in"
    print(f"{node.name}: cable {cable}. In a few seconds, `status` shows what follows.")
    return 0


def _power(arguments: argparse.Namespace) -> int:
    node = _node(arguments)
    if arguments.power == "off":
        node.power_off()
    elif arguments.power == "on":
        node.power_on()
    print(f"{node.name}: power {node.power()}")
    return 0


def _web(arguments: argparse.Namespace) -> int:
    node = _node(arguments)
    site = web.serve(Lab.find(arguments.name))
    print(f"address   {web.publish(site, node.name, arguments.port)}")
    print(f"user      {USER}\npassword  {site.password}\n")
    print('Log in, press "Limited access", and give the password again.')
    return 0


def _down(arguments: argparse.Namespace) -> int:
    plans.check(arguments.name, 1)
    Lab(arguments.name, progress=Progress()).down()
    return 0


def _node(arguments: argparse.Namespace) -> Node:
    return Lab.find(arguments.name).node(arguments.node)
