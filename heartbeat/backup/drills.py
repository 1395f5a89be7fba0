"""The drills of one run: which guests, whether the node has room, and the record."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from vmha.agents.cib import Configuration
from vmha.agents.hypervisor.connection import connect
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.backup import schedule, verification
from vmha.heartbeat.backup.create.node import runs_here
from vmha.heartbeat.backup.hold import held
from vmha.heartbeat.backup.store import Store
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.domain.guest import Feature, Guest
from vmha.heartbeat.domain.sandbox.boot import LOCK, Trials, available_mib
from vmha.heartbeat.domain.sandbox.life import Result, Sign
from vmha.heartbeat.domain.sandbox.network import Enclosure
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.forecast.spare import spare_mib
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import trials
from vmha.heartbeat.records.copies import DEFINITION, Copy
from vmha.heartbeat.records.trials import FAILED, POSTPONED, Trial
from vmha.heartbeat.text.sizes import of_mib

ANSWERS_S = 60.0
FORECAST_S = 600.0
OVERHEAD_MIB = 256  # of an emulator


def run(
    context: Context,
    stores: Mapping[str, Store],
    sign: Sign,
    are_named: bool,
    only_due: bool,
) -> list[Trial]:
    """Drill the guests if they are named, else those of this node, or its due ones."""
    done = []
    stores = _machines(context, stores, are_named, only_due)
    if not stores:
        return []
    with locked(LOCK, "another restore drill runs on this node"):
        engine = Trials(connect(SYSTEM, context.deadline(ANSWERS_S)), Enclosure())
        engine.clear()
        guests = [n for n in stores if (are_named and not only_due) or runs_here(n)]
        if only_due:
            known = {name: stores[name].trials(context.notice) for name in guests}
            due = schedule.due_for_trial(guests, known, context.now_s())
            guests = [name for name in due if stores[name].up_to()]
        for guest in guests:
            done.append(_tried(stores[guest], engine, sign, context))
            context.conclude(f"{guest}: {done[-1].outcome}: {done[-1].text}", done[-1])
    return done


def _machines(
    context: Context, stores: Mapping[str, Store], are_named: bool, only_due: bool
) -> dict[str, Store]:
    """Leave out the guests that cannot be drilled."""
    machines = {}
    for guest, store in stores.items():
        obstacle = Guest(guest, store.parameters).obstacle(Feature.BACKUP_DRILL)
        if not obstacle:
            machines[guest] = store
        elif not only_due:
            if are_named:
                raise Refused(obstacle)
            context.notice(obstacle)
    return machines


def _tried(store: Store, engine: Trials, sign: Sign, context: Context) -> Trial:
    """Boot the newest verified copy of a guest, and record the result."""
    began_s = context.now_s()
    guest = store.guest
    folder = store.folder
    copy = store.up_to()
    if copy is None:
        result = Result(FAILED, store.unknown or "there is no verified backup")
    else:
        try:
            result = _booted(copy, folder, engine, sign, context)
        except (AgentError, OSError) as error:
            result = Result(POSTPONED, str(error))
    took_s = round(context.now_s() - began_s, 1)
    name = copy.name if copy else ""
    host = os.uname().nodename
    trial = Trial(guest, name, began_s, host, *result, took_s, store.cluster)
    if store.owner.uuid is None:
        return trial
    trial = trial._replace(uuid=store.owner.uuid)
    try:
        trials.add(folder, trial)
    except (AgentError, OSError) as error:
        context.notice(f"{guest}: the result cannot be recorded: {error}")
    return trial


def _booted(
    copy: Copy, folder: Path, engine: Trials, sign: Sign, context: Context
) -> Result:
    """Boot a copy if this node has the memory; raises Refused if it has not."""
    definition = verification.definition(copy, folder / copy.name)
    needs_mib = sizes.of_xml(definition, DEFINITION).memory_mib + OVERHEAD_MIB
    context.progress(f"{copy.guest}: asking for memory that no other guest may need")
    free_mib = lendable_mib(context)
    if needs_mib > free_mib:
        raise Refused(
            f"it needs {of_mib(needs_mib)}, and this node can spare "
            f"{of_mib(free_mib)} if another node fails"
        )
    with held(folder, copy.name):
        return engine.run(copy, folder, sign, context.progress)


def lendable_mib(context: Context) -> int:
    """Return the memory of this node that is free also after the loss of another."""
    deadline = context.deadline(FORECAST_S)
    document = context.cluster.read(deadline)
    votes = context.votes(Configuration(document), deadline)
    own = os.uname().nodename if context.is_saved else context.nodes.own
    return spare_mib(Forecast(document, votes, deadline), own, available_mib())
