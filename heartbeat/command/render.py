"""``vmha render``: the configuration that a cluster file means, for other tools."""

from __future__ import annotations

import argparse

from vmha.heartbeat.command import terminal
from vmha.heartbeat.command.streams import Streams

DESCRIPTION = """\
Write the configuration for a cluster file: as commands for pcs, as text for crm, as a
CIB, or as corosync.conf. The cluster is not changed; "vmha apply" does that."""

EXAMPLES = """\
  vmha render vmha.yaml --as corosync -o corosync.conf
  vmha render vmha.yaml --as pcs
  vmha render vmha.yaml --as crm -o vmha.crm && crm configure load update vmha.crm
  vmha render vmha.yaml --as cib | crm_verify --xml-pipe"""

FORMS = ("cib", "pcs", "crm", "corosync")


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument("file", metavar="FILE", help="the cluster file (vmha.yaml)")
    parser.add_argument(
        "--as", dest="form", choices=FORMS, default="cib", help="default: cib"
    )
    parser.add_argument(
        "-o",
        "--output",
        metavar="PATH",
        help="write to this file instead of standard output",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Write the configuration."""
    from vmha.heartbeat.api.render import render

    context = terminal.context(arguments, streams)
    text = render(context, arguments.file, arguments.form, arguments.output)
    if arguments.output is None:
        streams.out.write(text)
    return 0
