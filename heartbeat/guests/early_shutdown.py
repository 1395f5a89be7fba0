"""Lets guests shut down before Pacemaker is told to stop them (decision 0062).

Pacemaker begins nothing new while a stop runs, so a slow guest would delay all others.
Here nothing is decided or proven. Whatever goes otherwise ends this wait, and the
ordinary stop does the rest.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.cib import Configuration, is_true, times
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster import transition
from vmha.heartbeat.domain import power_off
from vmha.heartbeat.domain.waiting import WaitProgress
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.render import guest_nodes
from vmha.heartbeat.text.record import SAME_VERSION, Record

RUNS, POWER_OFF = "runs", "power-off"  # of agents.vm.early_shutdown.Progress
NODE_S = 30.0
WATCHES_S = 3.0
POLL_S = 0.2
FIRST_REPEAT_S = 5.0  # a booting guest ignores the button
FORCE_S = 5.0  # so that the whole takes about as long as the stop's timeout
OF_THE_STOP = ("force_stop", "save_config_on_stop", "sync_config_on_stop")


class ShutdownRequest(NamedTuple):
    """``modes`` has each guest's shutdown_mode; it had the button ``earlier`` times."""

    modes: dict[str, str]
    earlier: int
    presses: bool


class ShutdownAnswer(NamedTuple):
    """Each guest's progress."""

    guests: dict[str, str]


def candidates(view: ClusterView, guests: Sequence[str]) -> dict[str, str]:
    """Return those of these stopping guests that may go first, with their nodes."""
    nodes = {}
    for guest in guests:
        state = view.state.resources.get(guest)
        if state is None or len(state.nodes) != 1 or state.pending or state.is_failed:
            continue
        if len(guests) > 1 and _is_ordered(view, guest):
            continue
        if _needs_only_the_button(view.cib, guest):
            nodes[guest] = state.nodes[0]
    return nodes


def _needs_only_the_button(cib: Configuration, guest: str) -> bool:
    parameters = cib.parameters(guest)
    if parameters is None or power_off.obstacle(cib, guest):
        return False
    if guest in guest_nodes.by_guest(cib):  # its connection must end first
        return False
    if cib.has_on_fail(guest):  # after a kill its end counts as a failure
        return False
    if any(is_true(parameters.get(name)) for name in OF_THE_STOP):
        return False
    return times.timeout_s(cib, guest, "stop") > FORCE_S


def _is_ordered(view: ClusterView, guest: str) -> bool:
    """Return whether another guest may have to stop before this one."""
    paths = (
        "configuration/constraints/rsc_order[@first=$guest]",
        "configuration/constraints/rsc_order[@then=$guest][@first-action='stop']",
        "configuration/constraints/rsc_order/*/resource_ref[@id=$guest]",
        "configuration/tags/tag/obj_ref[@id=$guest]",
        "configuration/resources/group/primitive[@id=$guest]",
        "configuration/resources/primitive[@id=$guest][@template]",
    )
    return bool(view.document.xpath("|".join(paths), guest=guest))


def shut_down(
    context: Context, cib: Configuration, nodes: Mapping[str, str]
) -> Iterator[dict[str, bool]]:
    """Yield after each look the guests whose stop is due, and whether to cut it short.

    While a guest migrates no stop can be ordered, so the marks are kept fresh.
    """
    if not nodes:
        return
    waiting = dict(nodes)
    limits_s = {name: times.timeout_s(cib, name, "stop") - FORCE_S for name in nodes}
    deadline = context.deadline(max(limits_s.values()))
    verb = "has" if len(nodes) == 1 else "have"
    progress = WaitProgress(context, f"{listed([*nodes])} {verb} shut down", deadline)
    patience = context.deadline(transition.WAITS_S)
    earlier = 0
    while waiting:
        with suppress(AgentError):
            progress.show(context.state(context.deadline()))
        presses = deadline.elapsed_s() >= FIRST_REPEAT_S * (2**earlier - 1)
        states = _ask(context, cib, waiting, earlier, presses)
        if presses:
            earlier += 1
        due = {}
        late = []
        for guest in waiting:
            if states.get(guest) != RUNS:
                due[guest] = states.get(guest) == POWER_OFF
            elif deadline.elapsed_s() >= limits_s[guest]:
                late.append(guest)
                due[guest] = True
        if due and _is_migrating(context) and not patience.expired():
            patience.sleep(WATCHES_S)
            continue
        for guest in late:
            context.notice(f"{guest} has not shut down in time: it is powered off")
        waiting = {guest: node for guest, node in waiting.items() if guest not in due}
        yield due


def _is_migrating(context: Context) -> bool:
    limit = context.deadline()
    with suppress(AgentError):
        cib = Configuration(context.cluster.read(limit))
        return bool(transition.in_the_way(cib, lambda: context.cluster.is_idle(limit)))
    return False


def _ask(
    context: Context,
    cib: Configuration,
    nodes: Mapping[str, str],
    earlier: int,
    presses: bool,
) -> dict[str, str]:
    """Return the progress of the guests whose node has answered."""
    requests = {node: ShutdownRequest({}, earlier, presses) for node in nodes.values()}
    for guest, node in nodes.items():
        parameters = cib.parameters(guest) or {}
        requests[node].modes[guest] = parameters.get("shutdown_mode", "")
    states: dict[str, str] = {}
    for answer in CALL.ask_each(context, requests, context.deadline(NODE_S)).values():
        if not isinstance(answer, AgentError):
            states |= answer.guests
    return states


def _handle(
    context: Context, request: ShutdownRequest, deadline: Deadline
) -> ShutdownAnswer:
    """Answer as soon as one guest no longer simply runs, or after a few seconds."""
    from vmha.agents.vm.early_shutdown import EarlyShutdown, Progress
    from vmha.agents.vm.presence.observation import Observer
    from vmha.agents.vm.presence.record import RecordStore

    states = dict.fromkeys(request.modes, Progress.IMPOSSIBLE)
    shutdowns = {}
    for guest, modes in request.modes.items():
        # A connection for each: libvirtd serves only five open requests of one.
        shutdown = EarlyShutdown(guest, RecordStore(), Observer(), context.tools)
        try:
            if not request.earlier:
                shutdown.begin(deadline)
            shutdown.renew(deadline)
            if request.presses:
                methods = modes.replace(",", " ").split()
                shutdown.press(methods, request.earlier, deadline)
        except (AgentError, OSError):
            continue
        shutdowns[guest] = shutdown
    watch = deadline.part(WATCHES_S)
    while True:
        for guest, shutdown in shutdowns.items():
            try:
                states[guest] = shutdown.progress(deadline)
            except AgentError:
                states[guest] = Progress.IMPOSSIBLE
        if watch.expired() or set(states.values()) != {Progress.RUNS}:
            return ShutdownAnswer({name: state.value for name, state in states.items()})
        watch.sleep(POLL_S)


REQUEST = Record("shutdown request", ShutdownRequest, remedy=SAME_VERSION)
ANSWER = Record("shutdown answer", ShutdownAnswer, remedy=SAME_VERSION)
CALL = NodeCall(["node-stop", "--early"], REQUEST, ANSWER, _handle)
