"""Asks the node's listener (``ocf:vmha:GuestWatch``) before the agent is loaded.

If the listener knows that the guest runs, a recurring monitor ends here, and costs
little more than the start of Python. In all other cases the agent checks the guest
itself: without a listener, without an answer in time, and after any other answer. So
the result is never "not running" here.

Every recurring monitor sends its environment, even if it needs more than the guest's
state: the listener uses it to repeat the monitor after an event.
"""

from __future__ import annotations

import os
import sys

from vmha.agents.vm.watch_socket import NOTHING_INSIDE, RUNS, SOCKET, ask, question

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

_TIMEOUT = "OCF_RESKEY_CRM_meta_timeout"
_INTERVAL = "OCF_RESKEY_CRM_meta_interval"


def main() -> int:
    """Run the action; GuestWatch may answer a monitor, and run other actions."""
    if is_recurring(sys.argv, os.environ):
        answer = ask(SOCKET, question(os.environb))
        if answer == NOTHING_INSIDE or (
            answer == RUNS and needs_state_only(os.environ)
        ):
            os._exit(0)  # without destructors, as the agent itself ends
    elif (code := _delegated()) is not None:
        os._exit(code)
    from vmha.agents.vm.main import main as run_agent

    return run_agent()


def _delegated() -> int | None:
    """Return the exit code of an action that GuestWatch has run, else None."""
    if not os.path.exists(SOCKET):
        return None
    from vmha.agents.vm import delegation

    action = "".join(sys.argv[1:2])
    timeout_ms = os.environ.get(_TIMEOUT, "")
    is_wanted = delegation.is_worthwhile(action, timeout_ms)
    return delegation.delegated(action) if is_wanted else None


def is_recurring(argv: Sequence[str], environ: Mapping[str, str]) -> bool:
    """Return whether this is a recurring monitor; a probe has the interval 0."""
    is_monitor = argv[1:2] in (["monitor"], ["status"])
    return is_monitor and environ.get(_INTERVAL, "0") not in ("", "0")


def may_skip_inside(environ: Mapping[str, str]) -> bool:
    """Return whether the listener may answer NOTHING_INSIDE; level 10 always checks."""
    is_plain = needs_state_only({**environ, "OCF_CHECK_LEVEL": ""})
    return is_plain and environ.get("OCF_CHECK_LEVEL") == "20"


def needs_state_only(environ: Mapping[str, str]) -> bool:
    """Return whether the monitor only checks the guest's state (see ``monitor``)."""
    level = environ.get("OCF_CHECK_LEVEL", "")
    has_scripts = bool(environ.get("OCF_RESKEY_monitor_scripts"))
    is_known = environ.get("OCF_RA_VERSION_MAJOR", "1") == "1"
    return is_known and (level == "0" or (not level and not has_scripts))
