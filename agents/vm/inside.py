"""The checks of a running guest beyond its state: scripts, and ``checkup``.

Called by a recurring monitor; the check level chooses them. A guest that vmha itself
has frozen fails none of them.
"""

from __future__ import annotations

from vmha.agents.hypervisor.state import State
from vmha.agents.protocol import crashes, exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.vm.presence.observation import Observation
from vmha.agents.vm.presence.record import HEALTH, STILL, RecordStore

INSIDE_LEVEL = 10
SCRIPTS_LEVEL = 20
THAWED_S = 5.0  # a container gets so long to answer again


def is_due(operation: Operation) -> bool:
    """Return whether this monitor checks that the guest is alive inside."""
    return not operation.is_probe and operation.check_level >= INSIDE_LEVEL


def check(
    operation: Operation, store: RecordStore, seen: Observation, sentence: str
) -> Outcome:
    """Run the checks of the check level; ``sentence`` says that the guest runs."""
    if not _stood_still(operation, store):
        outcome = _check(operation, store, seen, sentence)
        if outcome.exit_code == exitcodes.OK or not _stood_still(operation, store):
            return outcome
    store.forget(operation.instance, HEALTH)
    text = f"{sentence}; it is frozen for a backup, snapshot or mirror"
    return Outcome(exitcodes.OK, text)


def _stood_still(operation: Operation, store: RecordStore) -> bool:
    """Return whether a container, or a mirror, was frozen during this monitor."""
    is_checked = is_due(operation) or operation.values.given("monitor_scripts")
    if operation.values.given("mirror") and is_checked:
        from vmha.agents.vm import role

        if role.was_frozen(operation):
            return True
    since_s = operation.deadline.elapsed_s() + THAWED_S
    return store.is_marked_since(operation.instance, STILL, since_s)


def _check(
    operation: Operation, store: RecordStore, seen: Observation, sentence: str
) -> Outcome:
    """Run the scripts first: they fail if time is short, and ``checkup`` does not."""
    scripts = not operation.has_level or operation.check_level >= SCRIPTS_LEVEL
    if scripts and operation.values.given("monitor_scripts"):
        from vmha.agents.vm.scripts import run_scripts

        outcome = run_scripts(operation, seen, sentence)
        if outcome.exit_code != exitcodes.OK:
            return outcome
    if not (is_due(operation) and seen.state is State.RUNNING):
        return Outcome(exitcodes.OK, sentence)
    from vmha.agents.vm.checkup import check_up
    from vmha.agents.vm.health import worst

    found = check_up(operation, seen, store)
    code = worst(found)
    hangs = [finding.clause for finding in found if finding.is_hang]
    others = [finding.clause for finding in found if not finding.is_hang]
    # A hang comes first: ``vmha history`` reads its "for N s" in the cut exit reason.
    sentence = "; ".join([*hangs, sentence, *others])
    if hangs:
        sentence = crashes.labelled(crashes.HANG, sentence)
    if found and code == exitcodes.OK:
        operation.log.warning(sentence)
    return Outcome(code, sentence)
