"""validate-all and reload-agent: are the parameters valid and the node suitable?

Called by ``main``, and by start. Check level 0 covers the parameters only; from level
10 on, and without a level, as with ``crm_resource --validate``, the node is checked as
well (OCF 1.1, "Check levels").
"""

from __future__ import annotations

from vmha.agents.hypervisor import definitions
from vmha.agents.protocol import exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import BadConfiguration, BadOnThisNode
from vmha.agents.vm import leftovers, scripts
from vmha.agents.vm.declared import combinations
from vmha.agents.vm.migration import options
from vmha.agents.vm.presence import identity as identities
from vmha.agents.vm.presence.observation import LIBVIRT_ANSWERS_S, Observer, host_name

LOCAL_LEVEL = 10


def validate(operation: Operation, observer: Observer) -> Outcome:
    """Check the parameters, and the definition and libvirt on this node."""
    require_usable(operation)
    refuse_clone(operation)
    if operation.has_level and operation.check_level < LOCAL_LEVEL:
        identities.source_of(operation.values)
        return Outcome(exitcodes.OK, "the parameters are valid")
    scripts.refuse_missing(operation)
    guest = identities.from_parameters(operation.values, operation.deadline)
    bound = operation.deadline.part(LIBVIRT_ANSWERS_S)
    connection = observer.connect(guest.uri, bound)
    found = definitions.find(connection, bound, guest.name, guest.uuid)
    why = leftovers.clash(operation, found, guest)
    if why:
        raise BadOnThisNode(f"{guest} could not be started on {host_name()}: {why}")
    leftovers.notice(operation, connection, guest, host_name())
    return Outcome(exitcodes.OK, f"{guest} can be managed on {host_name()}")


def require_usable(operation: Operation) -> None:
    """Raise BadParameter for any invalid value, even if it is not used yet.

    Values that a migration would refuse are refused here, because a failed migration
    restarts the guest.
    """
    operation.values.require_good()
    combinations.check(operation.values)
    warn_of_deprecated(operation)
    options.MigrationOptions(operation).transfer()  # logs what has no effect


def refuse_clone(operation: Operation) -> None:
    """Raise BadConfiguration (6) if the resource is a clone.

    Call it only after the other nodes were checked for a running copy: after exit code
    6 Pacemaker stops the whole clone, including a guest that ran before it was cloned.
    """
    if operation.is_cloned:
        name = operation.instance.partition(":")[0]
        raise BadConfiguration(
            "a guest cannot be a clone, because it would run on every node; run pcs "
            f"resource unclone {name}"
        )


def reload_agent(operation: Operation) -> Outcome:
    """Apply changed parameters; the guest keeps running.

    Always returns 0: after a failed reload Pacemaker restarts the guest, which is worse
    than a typo in a parameter. Problems are logged.
    """
    for problem in operation.values.problems():
        operation.log.error(f"{problem}; actions that need it will fail")
    warn_of_deprecated(operation)
    return Outcome(exitcodes.OK, "the parameters are applied; the guest keeps running")


def warn_of_deprecated(operation: Operation) -> None:
    """Log every deprecated parameter that is given, with what to use instead."""
    for parameter in operation.values.deprecated():
        operation.log.warning(f"parameter {parameter.name}: {parameter.deprecated}")
