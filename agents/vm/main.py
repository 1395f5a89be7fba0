"""``ocf:vmha:VirtualMachine``: connects Pacemaker's operations with the actions.

Called by the executable in ``resource.d``. Each handler imports what it needs:
meta-data imports neither libvirt nor lxml, a recurring monitor no lxml.
"""

from __future__ import annotations

from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Action, Agent, Operation, Outcome, execute
from vmha.agents.vm.parameters import LONGDESC, NAME, PARAMETERS, SHORTDESC

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import RecordStore

TESTS_S = 0.01  # GuestWatch tests a lock for much less
ACCOUNTS_AT = 10  # the check level from which a monitor looks at the guest's size


def main() -> int:
    """Run the action and end the process."""
    return execute(AGENT)


def _start(operation: Operation) -> Outcome:
    from vmha.agents.vm.presence import claims
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import RecordStore
    from vmha.agents.vm.start import start

    observer = Observer()
    ours = claims.of(operation, RecordStore())
    outcome = start(operation, observer, ours)
    return _accounted(operation, observer, ours.store, outcome, ours.recent())


def _stop(operation: Operation) -> Outcome:
    from vmha.agents.vm.presence.emulator import ProcessTable
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import STOPS, RecordStore
    from vmha.agents.vm.stop import stop

    table = ProcessTable()
    store = RecordStore()
    tries = 5
    try:
        # GuestWatch then reports no failure. It may test the lock at this moment.
        while store.hold(operation.instance, STOPS) is None and tries:
            operation.deadline.sleep(TESTS_S)
            tries -= 1
    except OSError as error:
        operation.log.warning(f"GuestWatch cannot see this stop: {error}")
    outcome = stop(operation, Observer(table), store, table)
    if outcome.exit_code == exitcodes.OK:
        from vmha.agents.vm import tpm

        tpm.release(operation)
    if operation.values.given("mirror") and outcome.exit_code == exitcodes.OK:
        from vmha.agents.vm import role

        role.release(operation)
    return outcome


def _monitor(operation: Operation) -> Outcome:
    from vmha.agents.vm.monitor import monitor
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import RecordStore

    observer = Observer()
    store = RecordStore()
    outcome = monitor(operation, observer, store)
    is_deep = operation.check_level >= ACCOUNTS_AT and not operation.is_probe
    if is_deep and outcome.exit_code == exitcodes.OK:
        from vmha.agents.vm import tpm
        from vmha.agents.vm.utilization import account_if_changed

        account_if_changed(operation, observer, store)
        return tpm.monitored(operation, outcome)
    return outcome


def _migrate_to(operation: Operation) -> Outcome:
    from vmha.agents.vm.migration.migrate_to import migrate_to
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import RecordStore

    return migrate_to(operation, Observer(), RecordStore())


def _migrate_from(operation: Operation) -> Outcome:
    from vmha.agents.vm.migration.migrate_from import migrate_from
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import RecordStore

    observer = Observer()
    store = RecordStore()
    outcome = migrate_from(operation, observer, store)
    return _accounted(operation, observer, store, outcome)


def _validate(operation: Operation) -> Outcome:
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.validate import validate

    return validate(operation, Observer())


def _reload_agent(operation: Operation) -> Outcome:
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import RecordStore
    from vmha.agents.vm.validate import reload_agent

    return _accounted(operation, Observer(), RecordStore(), reload_agent(operation))


def _accounted(
    operation: Operation,
    observer: Observer,
    store: RecordStore,
    outcome: Outcome,
    recent: Configuration | None = None,
) -> Outcome:
    """Update the utilization if the action has found or made the guest running."""
    if outcome.exit_code == exitcodes.OK:
        from vmha.agents.vm.utilization import account

        account(operation, observer, store, recent)
    return outcome


# VirtualDomain's advertised timeouts, so that a switched resource keeps them.
AGENT = Agent(
    NAME,
    SHORTDESC,
    LONGDESC,
    PARAMETERS,
    (
        Action("start", 90, _start),
        Action("stop", 90, _stop),
        Action("status", 30, _monitor, interval_s=10, depth=0),
        Action("monitor", 30, _monitor, interval_s=10, depth=0),
        Action("monitor", 30, _monitor, interval_s=60, depth=10),
        Action("monitor", 60, _monitor, interval_s=300, depth=20),
        Action("migrate_to", 120, _migrate_to),
        Action("migrate_from", 60, _migrate_from),
        Action("reload-agent", 20, _reload_agent),
        Action("validate-all", 10, _validate, depth=0),
        Action("meta-data", 5),
    ),
)
