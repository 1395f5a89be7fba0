"""``vmha guest-fence`` and ``node-fence``: the requests of ``fence_vmha_guest``.

Fencing takes no claim and asks no forecast: a guest cluster stands still until it is
done. Every request can be repeated, so a killed one needs no journal. The request comes
from a guest, and is not trusted.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, guest_clusters
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import fence_keys, transition
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.fencing import decision, hold, host
from vmha.heartbeat.guests.fencing.decision import (
    DONE,
    OFF,
    ON,
    REFUSED,
    UNABLE,
    UNKNOWN,
    FenceAnswer,
)
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import event

ACTIONS = {f"fence-{a}": a for a in ("monitor", "status", "off", "reboot", "on")}
CIB_S = 10.0
POLL_S = 1.0
Later = Callable[[Callable[[], None]], None]
"""Runs work that the caller does not wait for."""


class FenceRequest(NamedTuple):
    """``caller`` is the UUID of the guest that asks, "" if it has not named one."""

    action: str
    guest: str
    caller: str
    version: str


def guest_fence(context: Context, key: str, words: str, later: Later) -> FenceAnswer:
    """Answer a request that has come with the key of this digest."""
    given = ["" if word == "-" else word for word in words.split()]
    if len(given) < len(FenceRequest._fields) or given[0] not in ACTIONS:
        return FenceAnswer(REFUSED, "this key is only for fence_vmha_guest")
    request = FenceRequest(ACTIONS[given[0]], *given[1:4])
    try:
        return _answer(context, key, request, later)
    except AgentError as error:
        return FenceAnswer(UNABLE, str(error))


def node_fence(context: Context, step: str, guest: str) -> FenceAnswer:
    """Look for a guest on this host, end a fenced one, or install the keys."""
    if step != "keys":
        return host.here(context, step, guest)
    fence_keys.install(context.tools.read(context.deadline()))
    return FenceAnswer(DONE, "")


def _answer(
    context: Context, key: str, request: FenceRequest, later: Later
) -> FenceAnswer:
    view = context.view(CIB_S)
    guest = request.guest
    if not view.state.has_quorum:  # its CIB may be outdated, so it decides nothing
        return FenceAnswer(UNABLE, "this host has no quorum")
    group = decision.group_of(view.cib, key)
    if not group:
        return FenceAnswer(REFUSED, "the key belongs to no guest cluster, or to two")
    if request.action == "monitor":
        if why := _why_stranger(context, view, group, request):
            return FenceAnswer(REFUSED, why)
        reasons = (
            decision.why_unfenceable(view.cib, view.state, member)
            or decision.why_elsewhere(view.cib, member)
            for member in group
        )
        return FenceAnswer(DONE, next(filter(None, reasons), ""))
    if guest not in group:
        return FenceAnswer(REFUSED, f"this key may fence only {', '.join(group)}")
    if why := decision.why_unfenceable(view.cib, view.state, guest):
        return FenceAnswer(REFUSED, why)
    if request.action == ON:
        return _on(context, view, guest, later)
    if why := decision.why_elsewhere(view.cib, guest):
        return FenceAnswer(REFUSED, why)
    if request.action == "status":
        return _status(context, view, guest)
    return _off(context, view, group, request)


def _status(context: Context, view: ClusterView, guest: str) -> FenceAnswer:
    """Only "off" needs a proof, so the hosts are not asked about a guest that runs."""
    held = guest_clusters.hold(view.cib, guest)
    if not held and (where := decision.running(view.state, guest)):
        answer = FenceAnswer(ON, f"{guest} runs on {where}")
    else:
        answer = host.ask(context, view.cib, view.state, host.LOOK, guest)
    return answer._replace(hold=held, version=decision.version(view.cib))


def _off(
    context: Context, view: ClusterView, group: Sequence[str], request: FenceRequest
) -> FenceAnswer:
    """Of two guests that fence each other, the first hold in the CIB wins."""
    guest = request.guest
    left = decision.survivors(view.cib, view.state, group)
    if not {*left} - {guest}:
        text = f"{guest} is not fenced, because no other guest of its cluster would run"
        return FenceAnswer(REFUSED, text)
    if why := _why_stranger(context, view, left, request):
        return FenceAnswer(REFUSED, why)

    def held(live: etree._Element) -> etree._Element:
        cib = Configuration(live)
        if {decision.version(cib), decision.version(view.cib)} != {request.version}:
            raise Refused("the configuration has changed since the last reading")
        if guest_clusters.hold(cib, guest) in (OFF, request.action):
            return live
        until_s = None if request.action == OFF else context.now_s() + hold.REBOOT_S
        return hold.placed(live, guest, until_s)

    try:
        with transition.at_once(transition.Urgent.GUEST_FENCING):
            context.cluster.amend(held, context.deadline(CIB_S))
    except Refused as error:
        return FenceAnswer(UNKNOWN, str(error))
    if guest in left:
        context.record(event.COMMAND, guest, text="guest-fence", result=event.STOP)
    answer = host.ask(context, view.cib, view.state, host.STOP, guest)
    return answer._replace(result=DONE if answer.result == OFF else UNKNOWN)


def _why_stranger(
    context: Context, view: ClusterView, guests: Sequence[str], request: FenceRequest
) -> str:
    """Return a refusal if the caller is known to be none of these guests.

    That stops accidents, such as a clone with the key on its disk; only the key
    authenticates. The target's host is asked last, because it may be dead.
    """
    if not request.caller:
        return ""
    for guest in sorted(guests, key=request.guest.__eq__):
        if where := decision.running(view.state, guest):
            query = {where: {guest: guest_details.query(view.cib, guest, True)}}
            if guest_details.ask(context, query)[guest].uuid in ("", request.caller):
                return ""
    return (
        "the machine that asks is fenced itself, or its UUID is not that of a running "
        "guest of this guest cluster"
    )


def _on(context: Context, view: ClusterView, guest: str, later: Later) -> FenceAnswer:
    """End the hold and nothing else; it expires if the rest is killed."""

    def expiring(live: etree._Element) -> etree._Element:
        if guest_clusters.hold(Configuration(live), guest) != OFF:
            return live
        return hold.placed(live, guest, context.now_s() + hold.REBOOT_S)

    with transition.at_once(transition.Urgent.GUEST_FENCING):
        made = context.cluster.amend(expiring, context.deadline(CIB_S))
    if end := guest_clusters.hold_end(Configuration(made), guest):
        later(partial(_release, context, guest, end))
    if lifecycle.is_disabled(view.cib, guest):
        text = f"an administrator has stopped {guest}: run vmha start {guest} on a host"
        return FenceAnswer(REFUSED, text)
    return FenceAnswer(DONE, "")


def _release(context: Context, guest: str, end: str) -> None:
    """Lift the hold after Pacemaker's own stop, unless the guest was fenced anew.

    A start or a migration that the fencing has broken must not count against a host.
    """

    def lifted(live: etree._Element) -> etree._Element:
        is_same = guest_clusters.hold_end(Configuration(live), guest) == end
        return hold.lifted(live, guest) if is_same else live

    def is_stopped() -> bool:
        return decision.is_stopped(context.state(context.deadline()), guest)

    with suppress(AgentError):
        if context.deadline(hold.REBOOT_S).until(is_stopped, POLL_S):
            failures = context.state(context.deadline()).failures
            if any(failure.resource == guest for failure in failures):
                lifecycle.forget_failures(context, guest)
    context.cluster.amend(lifted, context.deadline())
