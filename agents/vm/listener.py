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
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

FOLDER = "/run/vmha/watch"
SOCKET = f"{FOLDER}/socket"
ANSWERS_S = 0.5
RUNS = b"it runs"
STARTED, WATCHED = b"started\0", b"it is watched"
"""Begins the environment of a start; the promise to check its guest after STAYS_S."""
STAYS_S = 0.5  # a guest must keep running for this time after its start
PEER = b"OCF_RESOURCE_INSTANCE=?\0"
"""Begins a question for another node, and its reply. An older listener takes it for the
monitor of no resource."""
ACCEPTED, ACCEPTED_S = b"accepted", 0.25  # is repeated so often, until that reply
MOST_ANSWER = 1000  # bytes
_TIMEOUT = "OCF_RESKEY_CRM_meta_timeout"
_INTERVAL = "OCF_RESKEY_CRM_meta_interval"


def main() -> int:
    """Run the action; GuestWatch may answer a monitor, and run other actions."""
    if is_recurring(sys.argv, os.environ):
        answer = ask(SOCKET, question(os.environb))
        if answer == RUNS and needs_state_only(os.environ):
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

    action, timeout_ms = "".join(sys.argv[1:2]), os.environ.get(_TIMEOUT, "")
    is_wanted = delegation.is_worthwhile(action, timeout_ms)
    return delegation.delegated(action) if is_wanted else None


def is_recurring(argv: Sequence[str], environ: Mapping[str, str]) -> bool:
    """Return whether this is a recurring monitor; a probe has the interval 0."""
    is_monitor = argv[1:2] in (["monitor"], ["status"])
    return is_monitor and environ.get(_INTERVAL, "0") not in ("", "0")


def needs_state_only(environ: Mapping[str, str]) -> bool:
    """Return whether the monitor only checks the guest's state (see ``monitor``)."""
    level = environ.get("OCF_CHECK_LEVEL", "")
    has_scripts = bool(environ.get("OCF_RESKEY_monitor_scripts"))
    is_known = environ.get("OCF_RA_VERSION_MAJOR", "1") == "1"
    return is_known and (level == "0" or (not level and not has_scripts))


def question(environ: Mapping[bytes, bytes]) -> bytes:
    """Return the variables that OCF defines, as the listener expects them."""
    pairs = [b"%b=%b" % pair for pair in environ.items() if pair[0][:4] == b"OCF_"]
    return b"\0".join(pairs)


def ask(
    path: str, text: bytes, timeout_s: float = ANSWERS_S, later_s: float = 0.0
) -> bytes:
    """Return the listener's answer, b"" if there is none.

    The reply may take ``later_s``, as long as the listener keeps saying that it works.

    A socket of another user is not used. ``connect`` precedes ``bind``: our address is
    visible to every user, and a connected socket accepts datagrams only from its peer
    (unix(7)).
    """
    import _socket  # ``socket`` costs 5 ms

    end = _socket.socket(_socket.AF_UNIX, _socket.SOCK_DGRAM)
    try:
        if os.stat(path).st_uid != os.geteuid():
            return b""
        end.settimeout(timeout_s)
        end.connect(path)
        end.bind("")  # the kernel chooses an address, to which the answer is sent
        end.send(text)
        ends_s = time.monotonic() + later_s
        while (answer := end.recv(MOST_ANSWER)) == ACCEPTED:
            if time.monotonic() > ends_s:
                return b""
        return answer
    except OSError:
        return b""
    finally:
        end.close()
