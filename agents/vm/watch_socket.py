"""The socket of ``ocf:vmha:GuestWatch``: its messages, and how the agent asks it."""

from __future__ import annotations

import os
import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

FOLDER = "/run/vmha/watch"
SOCKET = f"{FOLDER}/socket"
ANSWERS_S = 0.5
RUNS = b"it runs"
NOTHING_INSIDE = b"it runs, and needs no check inside"
STARTED = b"started\0"
WATCHED = b"it is watched"
"""Begins the environment of a start; the promise to check its guest after STAYS_S."""
STAYS_S = 0.5  # a guest must keep running for this time after its start
PEER = b"OCF_RESOURCE_INSTANCE=?\0"
"""Begins a question for another node, and its reply. An older listener takes it for the
monitor of no resource."""
ACCEPTED, ACCEPTED_S = b"accepted", 0.25  # is repeated so often, until that reply
MOST_ANSWER = 1000  # bytes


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
