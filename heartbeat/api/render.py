"""``vmha render``: the configuration that a cluster file means, for other tools."""

from __future__ import annotations

import os

from vmha.heartbeat.cluster import options
from vmha.heartbeat.clusterfile import reading
from vmha.heartbeat.corosync import conf
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.output import write_output
from vmha.heartbeat.render import cib, crm, pcs, rendering
from vmha.heartbeat.render.model import ClusterFile

ASKED_S = 10.0
READABLE = 0o644


def render(context: Context, path: str, form: str, output: str | None = None) -> str:
    """Return a cluster file in another form, and write it to ``output`` if given."""
    file = reading.read(path)
    for sentence in file.warnings:
        context.notice(f"warning: {sentence}")
    text = _rendered(file, form, context)
    if output is not None:
        write_output(output, text, READABLE)
    return text


def _rendered(file: ClusterFile, form: str, context: Context) -> str:
    """Return the text of one form."""
    if form == "corosync":
        return conf.text(file, next(filter(os.path.isdir, conf.LOG_FOLDERS), ""))

    made = options.spelt(
        rendering.configuration(file), options.known(context.deadline(ASKED_S))
    )
    for first, guests in sorted(rendering.awaited(file).items()):
        context.notice(
            f"note: {first} must exist first, because {', '.join(guests)} "
            "starts after it"
        )
    if form == "pcs":
        return pcs.text(made)
    if form == "crm" and (misread := ", ".join(crm.misread(made))):
        context.notice(
            f"warning: crm can misread {misread}: a value has a character outside "
            "ASCII, or a backslash at its end or before a quote; use vmha apply"
        )
    return crm.text(made) if form == "crm" else cib.text(made)
