"""``vmha metrics``: the cluster in numbers, for Prometheus; and the ledger's minute.

vmha-ledger.timer runs ``vmha metrics --write`` each minute on every node. Whatever
fails, the file is written: a Pacemaker that is down is a value in it.
"""

from __future__ import annotations

import argparse
import os
import time
from typing import TYPE_CHECKING

from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.command.streams import Streams

if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.history.keeping import Seen
    from vmha.heartbeat.history.ledger import Ledger
    from vmha.heartbeat.history.metrics import Facts
    from vmha.heartbeat.records.protection import Protection

DESCRIPTION = """\
Print metrics for Prometheus: outages and what the SLA has left, the last failover, the
last proof of each node's fencing, the age of backups, how many nodes may fail. With
--write, as each minute by vmha-ledger.timer, vmha also keeps the ledger of outages.

Exit codes: 0 success, 1 the ledger or the file could not be written."""
EXAMPLES = """\
  vmha metrics
  vmha metrics --write
  vmha metrics --write /var/lib/node_exporter/vmha.prom"""
ANSWERS_S = 45.0
OF_CIB_S = 10.0
FOLDER_S = 60.0
FORECAST_S = 600.0
SELDOM_S = 3600.0
FOLDERS = (
    "/var/lib/prometheus/node-exporter",  # Debian
    "/var/lib/node_exporter/textfile_collector",
)
"""Where node exporters look for text files."""


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    parser.add_argument(
        "--write",
        metavar="FILE",
        nargs="?",
        const="",
        help="keep the ledger, and write the metrics to FILE (default: vmha.prom in "
        "the folder of the node exporter, if there is one)",
    )


def run(arguments: argparse.Namespace, streams: Streams) -> int:
    """Look at this node; print what was seen, or write it down."""
    from vmha.agents.protocol.deadline import Deadline
    from vmha.agents.protocol.files import write_atomically
    from vmha.heartbeat.history import metrics
    from vmha.heartbeat.history.ledger import Ledger

    ledger = Ledger()
    problems: list[str] = []
    is_kept = arguments.write is not None
    facts = look(ledger, streams, Deadline(ANSWERS_S), is_kept, problems)
    if not is_kept:
        streams.out.write(metrics.text(facts))
    path = (arguments.write or default_path()) if is_kept else ""
    if path:
        try:
            write_atomically(path, metrics.text(facts), 0o644)
        except OSError as error:
            problems.append(f"{path} cannot be written: {error.strerror}")
    for problem in problems:
        streams.say(f"vmha metrics: {problem}")
    return 1 if problems else 0


def default_path() -> str:
    """Return the file in the node exporter's folder, "" if there is none."""
    folders = [folder for folder in FOLDERS if os.path.isdir(folder)]
    return os.path.join(folders[0], "vmha.prom") if folders else ""


def look(
    ledger: Ledger,
    streams: Streams,
    deadline: Deadline,
    is_kept: bool,
    problems: list[str],
) -> Facts:
    """Return what the metrics show; what fails is added to the problems."""
    from vmha.agents import pacemaker
    from vmha.agents.health.node import published
    from vmha.heartbeat.history import keeping, metrics

    now_s = time.time()
    try:
        cluster = pacemaker.Cluster(streams.environ)
        cib: Configuration = cluster.read(deadline.part(OF_CIB_S))
        seen = keeping.see(cib, cluster.node_name(deadline.part(OF_CIB_S)))
    except AgentError as silence:
        is_silent = isinstance(silence, Unreachable)
        state = metrics.SILENT if is_silent else metrics.DOWN
        found, copied_s = ledger.read(), ledger.copied_s()
        return metrics.Facts(now_s, state, found, copied_s=copied_s)
    try:
        if is_kept:
            keeping.keep(ledger, seen, streams.environ, deadline, now_s)
        if is_kept and seen.is_dc:
            _forecast(ledger, cib, seen, streams, now_s)
    except OSError as error:
        problems.append(f"the ledger cannot be written: {error}")
    except AgentError as error:
        problems.append(str(error))
    tolerates = ledger.remembered().get("tolerates") if seen.is_dc else None
    return metrics.Facts(
        now_s,
        metrics.RUNNING,
        ledger.read(),
        tuple(cib.members),
        published.read(cib.attributes(seen.own).get(published.REASONS, "")),
        ledger.copied_s(),
        tolerates if isinstance(tolerates, int) else None,
        protected=_protected(cib, is_kept, problems, now_s),
        paused=_paused(cib),
    )


def _paused(configuration: Configuration) -> tuple[tuple[str, bool], ...]:
    """Return each guest, and whether a node of the cluster reports it as paused."""
    from vmha.heartbeat.cluster import pauses
    from vmha.heartbeat.doctor.cib import Cib

    cib = Cib(configuration.root)
    online = [node for node in cib.nodes if node not in cib.down]
    paused = {one.guest for one in pauses.reported(configuration, online)}
    return tuple((guest.id, guest.id in paused) for guest in cib.guests)


def _protected(
    cib: Configuration, is_kept: bool, problems: list[str], now_s: float
) -> tuple[Protection, ...]:
    """Return how old the guests' copies are; as the timer, look into their folders."""
    from vmha.heartbeat.records import protection
    from vmha.heartbeat.render.backup import backed_up

    folders = {one.folder for one in backed_up(cib).values()}
    notes = protection.read()
    if is_kept and protection.is_due(folders, notes, now_s):
        from vmha.agents.protocol.deadline import Deadline
        from vmha.heartbeat.backup import store

        owners = store.owners(store.stores(cib), Deadline(FOLDER_S))
        try:
            notes = protection.look(folders, owners, FOLDER_S)
        except OSError as error:
            problems.append(f"the ages of copies cannot be noted: {error}")
    return protection.of(cib, notes)


def _forecast(
    ledger: Ledger, known: Configuration, seen: Seen, streams: Streams, now_s: float
) -> None:
    """Note how many nodes may fail, if it may have changed or an hour is over.

    If the forecast fails, the former number is dropped.
    """
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster import observed
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.command.status import margin_of
    from vmha.heartbeat.doctor import margin, sizes
    from vmha.heartbeat.doctor.cib import Cib

    notes = ledger.remembered()
    passing = margin.transient(known)
    state = f"{seen.digest} {seen.configured} {passing} {now_s // SELDOM_S:.0f}"
    if notes.get("forecast") == state:
        return
    result: dict[str, object] = {"forecast": "", "tolerates": None}
    try:
        deadline = Deadline(FORECAST_S)
        cib = Cib(Cluster(streams.environ).read(deadline))
        now = observed.look(deadline, streams.environ)
        found = margin_of(cib, now, 1, streams, deadline, True)
        found = found and found.unless(sizes.unknown(sizes.look(cib)))
        result = {"forecast": state, "tolerates": found and found.tolerates}
    finally:
        ledger.remember({**notes, **result})
