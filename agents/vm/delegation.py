"""Has an action run by GuestWatch's fork server, which has loaded the agent already.

Called by ``listener.main`` before the agent is loaded: that takes two thirds of the
processor time of a start. The action runs exactly once. Before this process has sent
GO, the other one does nothing; after that, this one runs the action only if it hears
NOT_BEGUN. If this process is killed, the kernel kills the other one (decision 0044).
"""

from __future__ import annotations

import os
import sys

SOCKET = "/run/vmha/watch/forks"
ACTIONS = ("start", "stop", "migrate_to", "migrate_from")
READY = b"ready"
GO = b"go"
NOT_BEGUN = b"not begun"
READY_S = 0.5
LEAST_TIMEOUT_MS = 30_000  # READY_S is then a third of the margin before the timeout
PARENT = "VMHA_PARENT_PID"
"""The variable with the id of the process that has called the agent."""
MOST_REPLY = 16  # bytes
LOST = b"ocf-exit-reason:the process that ran this action was killed\n"


def is_worthwhile(action: str, timeout_ms: str) -> bool:
    """Return whether an action with this timeout is delegated."""
    is_number = timeout_ms.isascii() and timeout_ms.isdigit()
    return action in ACTIONS and is_number and int(timeout_ms) >= LEAST_TIMEOUT_MS


def delegated(action: str, path: str = SOCKET) -> int | None:
    """Return the action's exit code; None if it has not begun, and never will."""
    import _socket  # ``socket`` costs 5 ms

    environ = {**os.environb, PARENT.encode(): b"%d" % os.getppid()}
    words = [os.fsencode(__file__), action.encode()]
    request = b"\0".join([*words, *(b"%b=%b" % pair for pair in environ.items())])
    end = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    lifeline, held = os.pipe()
    given = b"".join(n.to_bytes(4, sys.byteorder) for n in (0, 1, 2, lifeline))
    try:
        try:
            if os.stat(path).st_uid != os.geteuid():
                return None
            end.settimeout(READY_S)
            end.connect(path)
            end.send(request)
            if end.recv(MOST_REPLY) != READY:
                return None
            end.sendmsg([GO], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, given)])
        except OSError:
            return None
        end.settimeout(None)  # the action has its own deadline
        try:
            reply = end.recv(MOST_REPLY)
            return None if reply == NOT_BEGUN else int(reply)
        except (OSError, ValueError):
            os.write(2, LOST)
            return 1  # Pacemaker recovers as after an agent that was killed
    finally:
        end.close()
        os.close(lifeline)
        os.close(held)
