"""``vmha console``: a guest's serial console or screen, from any node."""

from __future__ import annotations

from collections.abc import Callable

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.interruption import ended_by_hangup
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.domain.guest_details import GuestDetails
from vmha.heartbeat.guests import console
from vmha.heartbeat.operation.context import Context

STDIN, STDOUT = 0, 1


def locate(context: Context, name: str, is_screen: bool) -> tuple[str, GuestDetails]:
    """Return a guest with its node; raises Refused if it has no such console now."""
    if not context.is_root:
        raise Refused("vmha console needs root: it gives full control of a guest")
    view = context.view()
    node = view.node_of(name)
    query = guest_details.query(view.cib, name, True)
    guest = guest_details.ask(context, {node: {name: query}})[name]
    if guest.problem:
        raise Refused(f"the console of {name} cannot be opened: {guest.problem}")
    if is_screen and guest.screen is None:
        text = f"{name} has no screen (<graphics type='vnc'>)"
        if guest.has_serial:
            text += ": leave out --vnc for its serial console"
        raise Refused(text)
    if not is_screen and not guest.has_serial:
        text = f"{name} has no serial console (<console type='pty'>)"
        if guest.screen is not None:
            text += ": add --vnc for its screen"
        raise Refused(text)
    return node, guest


def serial(context: Context, name: str, takes_over: bool) -> bool:
    """Connect this terminal; return whether the session has ended without error."""
    node, guest = locate(context, name, is_screen=False)
    context.notice(f"Console of {name} on {node}. Enter shows a prompt; Ctrl-] leaves.")
    return console.serial(context.nodes, node, guest, takes_over)


def screen(
    context: Context, name: str, reads: int = STDIN, writes: int = STDOUT
) -> None:
    """Relay RFB until the viewer leaves, or the guest stops or migrates."""
    console.screen(context.nodes, *locate(context, name, is_screen=True), reads, writes)


def screen_here(uri: str, uuid: str, index: int) -> None:
    """Relay RFB for another node."""
    console.relay(uri, uuid, index, STDIN, STDOUT)


def serve(context: Context, name: str, announce: Callable[[str, str], None]) -> None:
    """Offer the screen until a signal comes; ``announce`` gets this node and a socket.

    The guest is looked for anew for each viewer, since it may have moved.
    """

    def connect(viewer: int) -> None:
        try:
            screen(context, name, viewer, viewer)
        except AgentError as error:
            context.notice(str(error))

    locate(context, name, is_screen=True)
    with ended_by_hangup():
        console.serve(lambda path: announce(context.nodes.own, path), connect)
