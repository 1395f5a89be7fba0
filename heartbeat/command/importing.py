"""``vmha import``: writes a cluster file from a cluster that exists."""

from __future__ import annotations

import argparse
import os

from vmha.heartbeat.command import amounts, difference
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.corosync.reading import Section

DESCRIPTION = """\
Write a cluster file from an existing cluster, however it was configured: guests of
ocf:heartbeat:VirtualDomain and ocf:vmha:VirtualMachine, fence devices and levels,
utilization, constraints. What a cluster file cannot express is left out and listed at
its head and on standard error; so are passwords. The cluster is not changed. To let
vmha manage it afterwards, see "vmha diff FILE --adopt"."""

EXAMPLES = """\
  vmha import -o vmha.yaml
  vmha import --cib saved.xml --corosync corosync.conf -o vmha.yaml
  vmha import --cib saved.xml --json             # for programs
  vmha import --capacity 32,65536 -o vmha.yaml   # for nodes that have no size"""

PRIVATE = 0o640
NO_NODE = (
    "the configuration has no node, so nothing can be imported: give the CIB of a "
    "cluster (cibadmin --query)"
)


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--cib", metavar="XML", help="a saved CIB instead of the running cluster"
    )
    parser.add_argument(
        "--corosync",
        metavar="CONF",
        help="default: this node's, or none with a saved CIB",
    )
    parser.add_argument(
        "--capacity",
        metavar="CPU,MEMORY",
        type=amounts.cpu_and_mib,
        help="the size of nodes that have none in the CIB",
    )
    parser.add_argument("-o", "--output", metavar="PATH", help="write to this file")
    parser.add_argument("--json", action="store_true", help="print JSON")
    difference.add_timeout(parser)


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Write the file; 0 also where something could not be taken over, and is listed."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.clusterfile.writing import text_of
    from vmha.heartbeat.importing import cluster as imported_cluster
    from vmha.heartbeat.importing import file as importing
    from vmha.heartbeat.importing.acceptable import Unacceptable
    from vmha.heartbeat.importing.sizes import Sizes

    deadline = Deadline(arguments.timeout)
    cib = difference.configuration(arguments, streams, deadline)
    if cib.find("configuration/nodes/node") is None:
        raise CannotDo(NO_NODE, "--cib")
    # A saved CIB is not of this node, and its guests may be others' namesakes.
    is_saved = arguments.cib is not None or "CIB_file" in streams.environ
    conf = _corosync(arguments.corosync, is_saved, deadline)
    seen = imported_cluster.read(cib, deadline)
    try:
        sizes = Sizes(asks_libvirt=not is_saved)
        made = importing.imported(cib, seen, conf, arguments.capacity, sizes)
    except Unacceptable as error:
        raise CannotDo(
            f"it cannot be converted to a cluster file: {error}", "--cib"
        ) from error
    left_out = [_line(line) for line in made.left_out]
    shown = _grouped(left_out)
    head = "".join(f"# not taken over: {line}\n" for line in shown)
    text = head + text_of(made.file)
    if arguments.output is not None:
        _write(text, arguments.output)
    if arguments.json:
        path = arguments.output
        answer = {"path": path, "text": None if path else text}
        streams.json({**answer, "not_taken_over": left_out})
        return 0
    for line in shown:
        streams.say(f"not taken over: {line}")
    if arguments.output is None:
        streams.out.write(text)
    return 0


def _grouped(lines: list[str]) -> list[str]:
    """Say once what is true of several; --json lists each."""
    from vmha.heartbeat.forecast.notes import listed

    alike: dict[str, list[str]] = {}
    for line in lines:
        subject, _, said = line.partition(": ")
        alike.setdefault(said, []).append(subject)
    return [
        f"{listed(subjects)}: {said}" if said else subjects[0]
        for said, subjects in alike.items()
    ]


def _line(text: str) -> str:
    """Return a sentence that stays in one comment of YAML, whatever names it holds."""
    plain = "".join(sign if sign.isprintable() else " " for sign in text)
    return " ".join(plain.split())


def _corosync(path: str | None, is_saved: bool, deadline: Deadline) -> Section:
    """Read corosync.conf; a saved CIB is not of this node, so there is none then."""
    from vmha.agents.protocol.errors import AgentError
    from vmha.agents.protocol.files import read_text
    from vmha.heartbeat.corosync import reading

    if path is None and (is_saved or not os.path.exists(reading.PATH)):
        return reading.Section()
    try:
        return reading.parse(read_text(path or reading.PATH, deadline))
    except AgentError as error:
        raise CannotDo(str(error), "--corosync") from error
    except reading.BadConf as error:
        said = f"{path or reading.PATH} cannot be used: {error}"
        raise CannotDo(said, "--corosync") from error


def _write(text: str, path: str) -> None:
    from vmha.agents.protocol.files import write_atomically

    try:
        write_atomically(os.path.abspath(path), text, PRIVATE)
    except OSError as error:
        said = f"{path} cannot be written: {error.strerror}"
        raise CannotDo(said, "--output") from error
