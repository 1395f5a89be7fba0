"""Start, stop, monitor and validate-all of GuestWatch.

Called by ``main``. They manage only the listener's process. A lost connection to
libvirt is no failure: the listener connects again by itself, and a restart would not
help.
"""

from __future__ import annotations

from vmha.agents.protocol import daemon, exitcodes
from vmha.agents.protocol.agent import Operation, Outcome
from vmha.agents.protocol.errors import Refused
from vmha.agents.vm.watch_socket import FOLDER, SOCKET, ask

ANSWERS_S = 2.0
AGAIN_S = 0.05


def start(operation: Operation, listener: list[str]) -> Outcome:
    """Start the listener by its command line, and wait until it answers."""
    operation.values.require_good()
    if not daemon.holder(FOLDER):
        daemon.begin(listener)
    while not (answer := ask(SOCKET, b"", ANSWERS_S)):
        if operation.deadline.expired():
            raise Refused("the listener was started but does not answer: see the log")
        operation.deadline.sleep(AGAIN_S)
    return Outcome(exitcodes.OK, f"the listener runs: {answer.decode()}")


def stop(operation: Operation) -> Outcome:
    """End the listener; monitors then check their guests themselves.

    It never fails: Pacemaker would fence the node with all its guests.
    """
    pid = daemon.end(FOLDER, operation.deadline)
    if pid:
        operation.log.warning(
            f"the listener, process {pid}, was killed but still exists"
        )
    return Outcome(exitcodes.OK, "the listener has ended")


def monitor(operation: Operation) -> Outcome:
    """Ask the listener; a frozen one has failed, and Pacemaker replaces it."""
    pid = daemon.holder(FOLDER)
    if not pid:
        return Outcome(exitcodes.NOT_RUNNING, "no listener runs here")
    if operation.is_probe:
        return Outcome(exitcodes.OK, "a listener runs here")
    answer = ask(SOCKET, b"", min(ANSWERS_S, operation.deadline.remaining_s() / 2))
    if not answer:
        return Outcome(
            exitcodes.GENERIC, f"the listener, process {pid}, does not answer"
        )
    return Outcome(exitcodes.OK, f"the listener runs: {answer.decode()}")


def validate(operation: Operation) -> Outcome:
    """Check the parameter."""
    operation.values.require_good()
    return Outcome(exitcodes.OK, "the parameters are valid")
