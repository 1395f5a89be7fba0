"""Passes a start's question about a second copy on to another node.

Called by the listener, in a thread for each question. Every question goes to the other
node; only the login is shared (``hypervisor.logins``).
"""

from __future__ import annotations

import os
import socket
import threading
from contextlib import suppress

from vmha.agents.hypervisor.connection import Pending
from vmha.agents.hypervisor.logins import Logins
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.vm import peers
from vmha.agents.vm.presence.states import Presence
from vmha.agents.vm.watch_socket import ACCEPTED, ACCEPTED_S, MOST_ANSWER, PEER


def begin(logins: Logins, end: socket.socket, text: bytes, address: bytes) -> None:
    """Have a question answered in the background, with signs of life until then."""

    def answer() -> None:
        reply = Pending(relayed, (logins, text))
        with suppress(OSError):  # the start has ended
            while not reply.wait(ACCEPTED_S):
                end.sendto(ACCEPTED, address)
            end.sendto(reply.outcome() or b"", address)

    threading.Thread(target=answer, daemon=True).start()


def relayed(logins: Logins, text: bytes) -> bytes:
    """Return the reply to a question: URI, time limit, and pairs of name and UUID."""
    try:
        uri, seconds, *words = os.fsdecode(text.removeprefix(PEER)).split("\0")
        bound = Deadline(float(seconds))
        keys = list(zip(words[::2], words[1::2]))
    except ValueError:  # of a newer agent, which then asks the node itself
        return b""
    if not keys:
        return b""
    try:
        answer = logins.ask(
            uri, lambda there, limit: peers.look(there, uri, keys, limit), bound
        )
    except AgentError as error:
        answer = peers.Answer(uri, Presence.UNKNOWN, str(error))
    reply = PEER + os.fsencode(f"{answer.presence.name}\0{answer.detail}")
    return reply[:MOST_ANSWER]
