"""``ocf:vmha:GuestWatch``: connects Pacemaker's operations with the actions.

Called by the executable in ``resource.d``. With the argument ``listen``, which only
``start`` uses, the same executable is the listener; with ``fork`` its fork server.
"""

from __future__ import annotations

import os
import sys

from vmha.agents.protocol.agent import Action, Agent, Operation, Outcome, execute
from vmha.agents.watch.parameters import LONGDESC, NAME, PARAMETERS, SHORTDESC

LISTEN, FORK = "listen", "fork"


def main() -> int:
    """Run the action, or the listener, and end the process."""
    if sys.argv[1:] == [LISTEN]:
        from vmha.agents.watch.listener import listen

        listen(os.environ, [os.path.abspath(sys.argv[0]), FORK])
    if sys.argv[1:] == [FORK]:
        from vmha.agents.watch.forks import serve

        serve()
        return 0
    return execute(AGENT)


def _start(operation: Operation) -> Outcome:
    from vmha.agents.watch import actions

    return actions.start(operation, [os.path.abspath(sys.argv[0]), LISTEN])


def _stop(operation: Operation) -> Outcome:
    from vmha.agents.watch import actions

    return actions.stop(operation)


def _monitor(operation: Operation) -> Outcome:
    from vmha.agents.watch import actions

    return actions.monitor(operation)


def _validate(operation: Operation) -> Outcome:
    from vmha.agents.watch import actions

    return actions.validate(operation)


# The monitor's interval and time limit ensure that a frozen listener is replaced
# within 15 s.
AGENT = Agent(
    NAME,
    SHORTDESC,
    LONGDESC,
    PARAMETERS,
    (
        Action("start", 20, _start),
        Action("stop", 20, _stop),
        Action("monitor", 10, _monitor, interval_s=5, depth=0),
        Action("validate-all", 10, _validate, depth=0),
        Action("meta-data", 5),
    ),
)
