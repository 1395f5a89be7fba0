"""``vmha backup drill``: boots copies where they reach nobody, and keeps the results.

Called by ``backup``, by hand or by vmha-restore-drill.timer (--due).
"""

from __future__ import annotations

import argparse
import os
import time
from pathlib import Path

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.command import amounts
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records import trials
from vmha.heartbeat.records.trials import FAILED, POSTPONED, Trial
from vmha.heartbeat.text.sizes import of_mib
from vmha.heartbeat.text.times import moment

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.backup.drill.life import Result, Sign
    from vmha.heartbeat.backup.drill.trial import Trials
    from vmha.heartbeat.backup.store import Store
    from vmha.heartbeat.command.streams import Streams
    from vmha.heartbeat.records.copies import Copy

ANSWERS_S = 60.0
FORECAST_S = 600.0
LONGEST_S = 24 * 3600
HYPERVISOR = "qemu:///system"
OVERHEAD_MIB = 256  # of an emulator


def add(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments."""
    due = "only the guests of this node without a successful drill for a month"
    ways = parser.add_mutually_exclusive_group()
    ways.add_argument("--due", action="store_true", help=due)
    ways.add_argument("--list", action="store_true", help="only show earlier drills")
    script = (
        "a program that returns 0 when the guest is well; it is repeated until then "
        "(default: the guest agent is asked)"
    )
    parser.add_argument("--script", metavar="PATH", default="", help=script)
    parser.add_argument(
        "--timeout",
        metavar="SECONDS",
        type=amounts.whole(1, LONGEST_S),
        default=600,
        help="how long to wait for the sign of life (default: %(default)s)",
    )


def run(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Boot the newest copy of each guest; 1 if one shows no sign of life."""
    from vmha.agents.hypervisor.connection import connect
    from vmha.heartbeat.backup.drill import trial
    from vmha.heartbeat.backup.drill.enclosure import Enclosure
    from vmha.heartbeat.backup.drill.life import Sign

    if os.geteuid() != 0:
        raise CannotDo("a restore drill needs root: it reads the copies")
    if arguments.script and not os.access(arguments.script, os.X_OK):
        raise CannotDo(f"{arguments.script} cannot be run", "--script")
    sign = Sign(os.path.abspath(arguments.script) if arguments.script else "")
    sign = sign._replace(timeout_s=arguments.timeout)
    done = []
    with trial.alone():
        connection = connect(HYPERVISOR, Deadline(ANSWERS_S))
        engine = trial.Trials(connection, Enclosure())
        engine.clear()
        for guest in _wanted(chosen, arguments, streams):
            done.append(_tried(chosen[guest], engine, sign, streams))
            if not arguments.json:
                streams.line(f"{guest}: {done[-1].outcome}: {done[-1].text}")
    if arguments.json:
        streams.json({"trials": [one._asdict() for one in done]})
    elif not done and not arguments.due:
        streams.say("no guest with backups runs on this node: name the guests to test")
    return int(any(one.outcome == FAILED for one in done))


def history(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> int:
    """Show the earlier drills of each guest, the newest first."""
    found = [one for store in chosen.values() for one in store.trials(streams.say)]
    if arguments.json:
        streams.json({"trials": [one._asdict() for one in found]})
        return 0
    for one in found:
        at = moment(one.at_s)
        streams.line(f"{at}  {one.guest} on {one.node}: {one.outcome}: {one.text}")
    if not found:
        streams.line("There was no restore drill yet. To run one: vmha backup drill")
    return 0


def _wanted(
    chosen: Mapping[str, Store], arguments: argparse.Namespace, streams: Streams
) -> list[str]:
    """Return the guests that were named, else those of this node, or the due ones."""
    from vmha.heartbeat.backup import schedule
    from vmha.heartbeat.backup.create import node

    if arguments.guests and not arguments.due:
        return list(chosen)
    here = [name for name in chosen if node.runs_here(name)]
    if not arguments.due:
        return here
    known = {name: chosen[name].trials(streams.say) for name in here}
    due = schedule.due_for_trial(here, known, time.time())
    return [name for name in due if chosen[name].up_to()]


def _tried(store: Store, engine: Trials, sign: Sign, streams: Streams) -> Trial:
    """Boot the newest verified copy of a guest, and record the result."""
    from vmha.heartbeat.backup.drill.life import Result

    began_s, guest, folder = time.time(), store.guest, store.folder
    copy = store.up_to()
    if copy is None:
        result = Result(FAILED, store.unknown or "there is no verified copy")
    else:
        try:
            result = _booted(copy, folder, engine, sign, streams)
        except (AgentError, OSError) as error:
            result = Result(POSTPONED, str(error))
    took_s = round(time.time() - began_s, 1)
    name, host = copy.name if copy else "", os.uname().nodename
    trial = Trial(guest, name, began_s, host, *result, took_s, store.cluster)
    if store.owner.uuid is None:
        return trial
    trial = trial._replace(uuid=store.owner.uuid)
    try:
        trials.add(folder, trial)
    except (AgentError, OSError) as error:
        streams.say(f"{guest}: the result cannot be recorded: {error}")
    return trial


def _booted(
    copy: Copy, folder: Path, engine: Trials, sign: Sign, streams: Streams
) -> Result:
    """Boot a copy if this node has the memory; raises Refused if it has not."""
    from vmha.heartbeat.backup import verification
    from vmha.heartbeat.backup.hold import held
    from vmha.heartbeat.clusterfile import sizes
    from vmha.heartbeat.records.copies import DEFINITION

    definition = verification.definition(copy, folder / copy.name)
    needs_mib = sizes.of_xml(definition, DEFINITION).memory_mib + OVERHEAD_MIB
    streams.progress(f"{copy.guest}: asking for memory that no other guest may need")
    spare_mib = _spare_mib(streams)
    if needs_mib > spare_mib:
        raise Refused(
            f"it needs {of_mib(needs_mib)}, and this node can spare "
            f"{of_mib(spare_mib)} if another node fails"
        )
    with held(folder, copy.name):
        return engine.run(copy, folder, sign, streams.progress)


def _spare_mib(streams: Streams) -> int:
    """Return the memory of this node that is free also after the loss of another."""
    from vmha.agents import pacemaker
    from vmha.agents.cib import Configuration
    from vmha.heartbeat.backup.drill.trial import available_mib
    from vmha.heartbeat.cluster.live import Cluster
    from vmha.heartbeat.corosync import qdevice
    from vmha.heartbeat.forecast.failures import Forecast
    from vmha.heartbeat.forecast.spare import spare_mib

    deadline = Deadline(FORECAST_S)
    document = Cluster(streams.environ).read(deadline)
    is_saved = bool(streams.environ.get("CIB_file"))
    members = set(Configuration(document).members) if is_saved else None
    votes = qdevice.own_quorum(deadline, members)
    own = os.uname().nodename
    if not is_saved:
        own = pacemaker.Cluster(streams.environ).node_name(deadline)
    return spare_mib(Forecast(document, votes, deadline), own, available_mib())
