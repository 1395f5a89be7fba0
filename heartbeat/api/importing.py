"""``vmha import``: a cluster file from a cluster that exists."""

from __future__ import annotations

import os
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.files import read_text
from vmha.heartbeat.cluster import saved
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.clusterfile.writing import text_of
from vmha.heartbeat.corosync import reading
from vmha.heartbeat.corosync.reading import Section
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.importing import cluster as imported_cluster
from vmha.heartbeat.importing import file as importing
from vmha.heartbeat.importing.acceptable import Unacceptable
from vmha.heartbeat.importing.sizes import Sizes
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.output import write_output

PRIVATE = 0o640
NO_NODE = (
    "the configuration has no node, so nothing can be imported: give the CIB of a "
    "cluster (cibadmin --query)"
)


class ImportedFile(NamedTuple):
    """The file's text, and what it leaves out: one by one, and grouped for people."""

    text: str
    left_out: list[str]
    grouped: list[str]


def imported(
    context: Context,
    cib_path: str | None,
    corosync: str | None,
    capacity: tuple[int, int] | None,
    output: str | None,
    timeout_s: float,
) -> ImportedFile:
    """Return the file for the cluster or a saved CIB; write it if there is a path."""
    deadline = context.deadline(timeout_s)
    if cib_path is None:
        cib = context.cluster.read(deadline)
    else:
        cib = parsed(saved.text(cib_path, deadline), cib_path)
    if cib.find("configuration/nodes/node") is None:
        raise CannotDo(NO_NODE, "--cib")
    # A saved CIB is not of this node, and its guests may be others' namesakes.
    is_saved = cib_path is not None or context.is_saved
    conf = _corosync(corosync, is_saved, deadline)
    seen = imported_cluster.read(cib, deadline)
    try:
        sizes = Sizes(asks_libvirt=not is_saved)
        made = importing.imported(cib, seen, conf, capacity, sizes)
    except Unacceptable as error:
        raise CannotDo(
            f"it cannot be converted to a cluster file: {error}", "--cib"
        ) from error
    left_out = [_line(line) for line in made.left_out]
    shown = _grouped(left_out)
    head = "".join(f"# not taken over: {line}\n" for line in shown)
    text = head + text_of(made.file)
    if output is not None:
        write_output(output, text, PRIVATE)
    return ImportedFile(text, left_out, shown)


def _grouped(lines: list[str]) -> list[str]:
    """Say once what is true of several; --json lists each."""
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
    if path is None and (is_saved or not os.path.exists(reading.PATH)):
        return reading.Section()
    try:
        return reading.parse(read_text(path or reading.PATH, deadline))
    except AgentError as error:
        raise CannotDo(str(error), "--corosync") from error
    except reading.BadConf as error:
        said = f"{path or reading.PATH} cannot be used: {error}"
        raise CannotDo(said, "--corosync") from error
