"""Keeps the file of ``vmha setup`` and the cluster's own alike, on any machine."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.api.setup.checklist import Checklist, Result, own_name
from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.apply.cluster_file import NAME
from vmha.heartbeat.clusterfile import comments, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.runner import EXECUTED, Consent, Outcome
from vmha.heartbeat.records.revisions import checksum_of
from vmha.heartbeat.setup import accounts, fencing
from vmha.heartbeat.setup.shells import Shells
from vmha.heartbeat.text.record import Record

PRINT = "vmha edit --print --json"


class Printed(NamedTuple):
    """The cluster's file, and the checksums of its former texts."""

    text: str
    former_texts: tuple[str, ...] = ()


PRINTED = Record("cluster's file", Printed)


def run_with(
    context: Context,
    path: str,
    consent: Consent,
    work: Callable[[str], Outcome[Checklist, Result]],
) -> Outcome[Checklist, Result]:
    """Give ``work`` a path with the current file; an edited copy is never replaced."""
    text = "" if context.is_saved else _newer(context, path)
    if text and consent.is_dry_run:
        with tempfile.TemporaryDirectory(prefix="vmha-") as folder:
            path = os.path.join(folder, cluster_file.USUAL)
            accounts.save(path, text)
            return work(path)
    if text:
        accounts.save(path, text)
        context.notice(f"{path} is now a current copy of {NAME}.")
    return handed_over(context, path, work(path))


def handed_over(
    context: Context, path: str, outcome: Outcome[Checklist, Result]
) -> Outcome[Checklist, Result]:
    """Give the cluster what setup has written after its last apply."""
    if outcome.state != EXECUTED or not os.path.exists(path):
        return outcome
    node, printed = _printed(context, outcome.plan.details.site.names)
    text = reading.read_text(path)
    nodes = Shells(own_name(), context.environ)
    if node and printed.text != comments.without_secrets(text)[0]:
        try:
            if fencing.is_applied(nodes, node, text):
                nodes.run(node, fencing.APPLY, context.deadline(fencing.APPLY_S), text)
        except AgentError as error:
            context.notice(f"warning: {NAME} is not updated from {path}: {error}")
    return outcome


def _newer(context: Context, path: str) -> str:
    """Return the cluster's file if the copy is absent or only outdated, else ""."""
    with suppress(AgentError, BadClusterFile, CannotDo):  # the plan reports these
        if not os.path.exists(path):
            return cluster_file.current(context)[1].text
        text = reading.read_text(path)
        names = [node.name for node in reading.parse(text, path).nodes]
        _, printed = _printed(context, names)
        if text != printed.text and checksum_of(text) in printed.former_texts:
            return printed.text
    return ""


def _printed(context: Context, names: Sequence[str]) -> tuple[str, Printed]:
    """Return the first node that has the cluster's file, "" if none has."""
    nodes = Shells(own_name(), context.environ)
    for node in names:
        with suppress(AgentError):
            return node, PRINTED.read(nodes.run(node, PRINT, context.deadline()), node)
    return "", Printed("")
