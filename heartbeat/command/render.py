"""``vmha render``: the configuration that a cluster file means, for other tools."""

from __future__ import annotations

import argparse
import os

from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.render.model import ClusterFile

DESCRIPTION = """\
Write the configuration for a cluster file: as commands for pcs, as text for crm, as a
CIB, or as corosync.conf. The cluster is not changed; "vmha apply" does that."""

EXAMPLES = """\
  vmha render vmha.yaml --as corosync -o corosync.conf
  vmha render vmha.yaml --as pcs
  vmha render vmha.yaml --as crm -o vmha.crm && crm configure load update vmha.crm
  vmha render vmha.yaml --as cib | crm_verify --xml-pipe"""

FORMS = ("cib", "pcs", "crm", "corosync")
ASKED_S = 10.0
READABLE = 0o644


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
    from vmha.heartbeat.clusterfile.reading import read

    file = read(arguments.file)
    for sentence in file.warnings:
        streams.say(f"warning: {sentence}")
    text = rendered(file, arguments.form, streams)
    if arguments.output is None:
        streams.out.write(text)
        return 0
    from vmha.agents.protocol.files import write_atomically

    try:
        write_atomically(os.path.abspath(arguments.output), text, READABLE)
    except OSError as error:
        said = f"{arguments.output} cannot be written: {error.strerror}"
        raise CannotDo(said, "--output") from error
    return 0


def rendered(file: ClusterFile, form: str, streams: Streams) -> str:
    """Return the text of one form."""
    if form == "corosync":
        from vmha.heartbeat.corosync import conf

        return conf.text(file, next(filter(os.path.isdir, conf.LOG_FOLDERS), ""))
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster import options
    from vmha.heartbeat.render import cib, crm, pcs, rendering

    made = options.spelt(
        rendering.configuration(file), options.known(Deadline(ASKED_S))
    )
    for first, guests in sorted(rendering.awaited(file).items()):
        streams.say(
            f"note: {first} must exist first, because {', '.join(guests)} "
            "starts after it"
        )
    if form == "pcs":
        return pcs.text(made)
    if form == "crm" and (misread := ", ".join(crm.misread(made))):
        streams.say(
            f"warning: crm can misread {misread}: a value has a character outside "
            "ASCII, or a backslash at its end or before a quote; use vmha apply"
        )
    return crm.text(made) if form == "crm" else cib.text(made)
