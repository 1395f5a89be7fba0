"""``vmha nodes``: one line for each node, with its versions."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import tables, terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
List the nodes with their installed versions of vmha, Pacemaker, libvirt and QEMU, their
running kernel, their system and their processor. It asks all nodes over ssh as root.

Exit codes: 0 all nodes that are awake have answered; 1 one has not; 2 the cluster does
not answer."""
EXAMPLES = """\
  vmha nodes
  vmha nodes --json"""
COLUMNS = ("node", "state", "vmha", "Pacemaker", "libvirt", "QEMU", "kernel")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """List the nodes."""
    from vmha.heartbeat.api.nodes import nodes
    from vmha.heartbeat.forecast.notes import listed

    answer = nodes(terminal.context(arguments, streams))
    code = terminal.NO if answer.unknown else 0
    if arguments.json:
        streams.json(answer.as_json())
        return code
    rows = []
    machines: dict[str, list[str]] = {}
    for node in answer.nodes:
        versions = (node.vmha, node.pacemaker, node.libvirt, node.qemu, node.kernel)
        rows.append((node.name, node.state, *(text or "unknown" for text in versions)))
        if machine := ", ".join(filter(None, (node.system, node.processor))):
            machines.setdefault(machine, []).append(node.name)
    tables.show(streams, tables.Table("", COLUMNS, rows))
    for machine, names in machines.items():
        tables.paragraph(streams, f"{listed(names)}: {machine}")
    for name, reason in answer.unknown.items():
        streams.say(f"warning: the versions of {name} are unknown: {reason}")
    return code
