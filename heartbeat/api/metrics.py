"""``vmha metrics``: the cluster in numbers, for Prometheus; and the ledger's timer.

vmha-ledger.timer runs ``vmha metrics --write`` each minute on every node. Whatever
fails, the file is written: a Pacemaker that is down is a value in it.
"""

from __future__ import annotations

import os
from contextlib import suppress

from vmha.agents.cib import Configuration
from vmha.agents.health.node import published
from vmha.agents.protocol import vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster import connections, fence_keys, migrations, mirrors, pauses
from vmha.heartbeat.cluster.lockstep import by_scores
from vmha.heartbeat.doctor import lookout
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.forecast.guests import meant_to_run
from vmha.heartbeat.history import recorder
from vmha.heartbeat.history.ledger import Ledger
from vmha.heartbeat.history.metrics import DOWN, RUNNING, SILENT, Facts, text
from vmha.heartbeat.history.recorder import Observation
from vmha.heartbeat.nodes import held_starts
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import lags, outlook, protection, replicas
from vmha.heartbeat.records.protection import Protection
from vmha.heartbeat.render.backup import backed_up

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


def metrics(context: Context) -> str:
    """Return the text for Prometheus, and write nothing."""
    return text(_facts(context, False, []))


def write_metrics(context: Context, path: str = "") -> list[str]:
    """Keep the ledger and write the metrics; return what has failed."""
    problems: list[str] = []
    facts = _facts(context, True, problems)
    if path := path or _default_path():
        try:
            write_atomically(path, text(facts), 0o644)
        except OSError as error:
            problems.append(f"{path} cannot be written: {error.strerror}")
    return problems


def _default_path() -> str:
    """Return the file in the node exporter's folder, "" if there is none."""
    folders = [folder for folder in FOLDERS if os.path.isdir(folder)]
    return os.path.join(folders[0], "vmha.prom") if folders else ""


def _facts(context: Context, is_kept: bool, problems: list[str]) -> Facts:
    """Return what the metrics show; what fails is added to the problems."""
    ledger = Ledger()
    deadline = context.deadline(ANSWERS_S)
    now_s = context.now_s()
    try:
        cib = context.tools.read(deadline.part(OF_CIB_S))
        seen = recorder.see(cib, _own_name(context, deadline))
    except AgentError as silence:
        is_silent = isinstance(silence, Unreachable)
        state = SILENT if is_silent else DOWN
        return Facts(now_s, state, ledger.read(), copied_s=ledger.copied_s())
    try:
        if is_kept and seen.is_dc and cib.remote_hosts:
            migrations.forget(context.cluster, deadline)
        has_held = is_kept and seen.is_dc and held_starts.refused(cib)
        if has_held and context.cluster.is_idle(deadline):
            held_starts.release(context, cib)
    except AgentError as error:
        problems.append(str(error))
    try:
        if is_kept:
            recorder.keep(ledger, seen, context.environ, deadline, now_s)
        if is_kept and seen.is_dc:
            note_margin(context, ledger, cib, seen)
    except OSError as error:
        problems.append(f"the ledger cannot be written: {error}")
    except AgentError as error:
        problems.append(str(error))
    if is_kept:
        _fetch_file(context, cib)
        _look_ahead(context, cib, seen, problems)
    tolerates = ledger.remembered().get("tolerates") if seen.is_dc else None
    mirrored = context.mirrors(cib)
    if tolerates and mirrors.unprotected(mirrored):
        tolerates = 0
    return Facts(
        now_s,
        RUNNING,
        ledger.read(),
        tuple(connections.hosts(cib)),
        published.read(cib.attributes(seen.own).get(published.REASONS, "")),
        ledger.copied_s(),
        tolerates if isinstance(tolerates, int) else None,
        protected=_protected(context, cib, is_kept, problems),
        paused=_paused(cib),
        mirrors=mirrored,
        replicas=_lags(cib, is_kept),
        lockstep=_in_lockstep(cib),
        outlook=None if context.is_saved else outlook.read(),
    )


def _look_ahead(
    context: Context, cib: Configuration, seen: Observation, problems: list[str]
) -> None:
    deadline = context.deadline(lookout.LOOK_S)
    try:
        nodes = context.nodes if seen.is_dc and cib.remote_hosts else None
        lookout.keep(Cib(cib.root), seen.own, context.now_s(), deadline, nodes)
    except (OSError, AgentError) as error:
        problems.append(f"the early warnings cannot be noted: {error}")


def _own_name(context: Context, deadline: Deadline) -> str:
    if context.is_saved:  # crm_node would ask the running cluster
        return os.uname().nodename
    return context.tools.node_name(deadline.part(OF_CIB_S))


def _lags(cib: Configuration, is_kept: bool) -> tuple[lags.Lag, ...]:
    """Return how far the replicas are behind; as the timer, ask both sites."""
    notes = lags.read()
    if is_kept and (notes or vfs.exists(replicas.sites_folder()) or lags.of(cib, {})):
        from vmha.heartbeat.site import survey

        notes = survey.look(cib)
    return lags.of(cib, notes)


def _fetch_file(context: Context, cib: Configuration) -> None:
    """Catch up on the file and its keys; ``vmha check`` names a node that cannot."""
    if context.revisions:
        with suppress(AgentError):
            fence_keys.install(cib)
        with suppress(AgentError, OSError):
            context.revisions.catch_up(cib.root, context.now_s())


def _paused(configuration: Configuration) -> tuple[tuple[str, bool], ...]:
    """Return each guest, and whether a node of the cluster reports it as paused."""
    cib = Cib(configuration.root)
    online = [node for node in cib.nodes if node not in cib.down]
    paused = {entry.guest for entry in pauses.reported(configuration, online)}
    return tuple((guest.id, guest.id in paused) for guest in cib.guests)


def _in_lockstep(configuration: Configuration) -> tuple[tuple[str, bool], ...]:
    """Return each lockstep guest that should run, and whether it is protected."""
    cib = Cib(configuration.root)
    online = [node for node in cib.nodes if node not in cib.down]
    return tuple(
        (guest, any(pair.secondary for pair in by_scores(configuration, guest, online)))
        for guest in filter(configuration.is_lockstep, meant_to_run(configuration))
    )


def _protected(
    context: Context, cib: Configuration, is_kept: bool, problems: list[str]
) -> tuple[Protection, ...]:
    """Return how old the guests' copies are; as the timer, look into their folders."""
    folders = {entry.folder for entry in backed_up(cib).values()}
    notes = protection.read()
    if is_kept and protection.is_due(folders, notes, context.now_s()):
        from vmha.heartbeat.backup import store

        owners = store.owners(store.stores(cib), context.deadline(FOLDER_S))
        try:
            notes = protection.look(folders, owners, FOLDER_S)
        except OSError as error:
            problems.append(f"the ages of backups cannot be noted: {error}")
    return protection.of(cib, notes)


def note_margin(
    context: Context, ledger: Ledger, known: Configuration, seen: Observation
) -> None:
    """Note how many nodes may fail, if it may have changed or an hour is over.

    If the forecast fails, the former number is dropped.
    """
    from vmha.heartbeat.doctor import margin, sizes

    notes = ledger.remembered()
    now_s = context.now_s()
    passing = margin.transient(known)
    state = f"{seen.digest} {seen.configured} {passing} {now_s // SELDOM_S:.0f}"
    if notes.get("forecast") == state:
        return
    result: dict[str, object] = {"forecast": "", "tolerates": None}
    try:
        view = context.view(FORECAST_S)
        progress = context.forecast_progress
        cib = Cib(view.document)
        place = margin.place(context.environ)
        survives = margin.of(
            cib,
            view.state,
            view.votes,
            1,
            view.deadline.part(FORECAST_S),
            place,
            progress,
            anew=True,
        )
        survives = survives and survives.unless(sizes.unknown(sizes.look(cib)))
        result = {"forecast": state, "tolerates": survives and survives.tolerates}
    finally:
        ledger.remember({**notes, **result})
