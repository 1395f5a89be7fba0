"""A move from its beginning to its end. Functions raise AgentError or OSError.

    journal -> new copy -> data -> pause, pivot -> SWITCH -> stored -> resume -> retire

``conclude`` leads from any point to an end, by the journal and by the disks that the
guest has. It follows a failure and Ctrl-C. After a kill the guard calls it, and after
the loss of the host the next command does.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import partial

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.cib.storage_moves import why_held
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for, read_text
from vmha.heartbeat.cluster import arming, precedence, remote, transition
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain.errors import GaveWay
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.guests import lifecycle
from vmha.heartbeat.guests.moving import copies, journal, resource, stopped
from vmha.heartbeat.guests.moving.plan import MovePlan, checksum, require_movable
from vmha.heartbeat.guests.moving.resource import Switch
from vmha.heartbeat.guests.moving.running import RunningGuest
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.storage_moves import Phase, StorageMove

LOCKS = "/run/vmha/moves"
GUARD_S = 15.0  # for which the guard of a killed command may have the lock
READY_S = 180.0
POLL_S = 1.0
LEAD_S = 3.0  # the switch is prepared while QEMU copies for about so long
FRESH_S = 5.0  # after which its checks are repeated


def alone(context: Context, guest: str) -> AbstractContextManager[int]:
    """Be the only command on this host that works on a guest's move."""
    busy = (
        f"another command on {context.nodes.own} is moving the disks of {guest}: "
        "vmha tasks shows it, and can cancel it"
    )
    path = f"{LOCKS}/{name_for(guest)}"
    return locked(path, busy, deadline=context.deadline(GUARD_S))


def carry_out(
    context: Context, plan: MovePlan, bytes_per_s: int, check: Callable[[], None]
) -> float:
    """Move the disks, while ``alone``; return for how long the guest was paused.

    ``check`` raises if other work on the guest rules out the switch.
    """
    name = plan.move.guest
    with _guarded(context, name):
        try:
            unchanged = partial(_unchanged, context, plan.move)
            plan = plan._replace(move=journal.begin(context, plan.move, unchanged))
            context.progress(f"making room for {name} on {plan.move.storage}")
            plan = copies.make(context, plan)
            if plan.is_live:
                paused_s = _move_running(context, plan, bytes_per_s, check)
            else:
                paused_s = 0.0
                _move_stopped(context, plan, check)
            if move := journal.read(context, name):
                _retire(context, move)
        except (AgentError, OSError, KeyboardInterrupt):
            with uninterrupted():
                _conclude_failed(context, plan.move)
            raise
    return paused_s


@contextmanager
def _guarded(context: Context, guest: str) -> Iterator[None]:
    """Have another process conclude the move if this one dies."""
    nodes = context.nodes
    ident = f"move-{os.urandom(4).hex()}"
    environ = [f"{n}={value}" for n, value in remote.passed(context.environ).items()]
    ending = shlex.join(["env", *environ, "vmha", "move", "--abort", "--", guest])
    nodes.run(nodes.own, arming.guarded(ending, ident, os.getpid()), context.deadline())
    yield  # after an error the guard stays, and tries once more
    with suppress(AgentError):  # it then finds nothing to do
        nodes.run(nodes.own, arming.dismissed(ident), context.deadline())


def _move_running(
    context: Context, plan: MovePlan, bytes_per_s: int, check: Callable[[], None]
) -> float:
    move = plan.move
    guest = RunningGuest.find(context, move.guest)
    if guest is None:
        raise GaveWay(f"{move.guest} has left {move.node}")
    switch = Switch(context, move, plan.text, plan.definition(), is_live=True)
    if move.helpers:
        add = partial(resource.with_helpers, move=move)
        context.cluster.amend(add, context.deadline())
        _await_harmless(context, switch)
    if plan.target.volumes:
        plan.target.volumes.open_for_guest()
    with precedence.taken(guest.record.name):
        guest.begin(plan, bytes_per_s)
        copies.keep(plan)
        guest.follow(plan, LEAD_S)
        check()
        move = journal.announce(context, move)
        _await_switchable(context, move, switch)
        fresh = context.deadline(FRESH_S)
        guest.follow(plan)
        context.await_migrations()
        if fresh.expired():
            check()
            _await_switchable(context, move, switch)
        guest.follow(plan)
        context.progress(f"switching {move.guest} to its new disks")
        with uninterrupted(), guest.locked():
            pause = context.deadline()
            try:
                guest.pivot(plan)
                journal.await_stored(context, _commit(context, move, guest, switch))
            except (AgentError, OSError):
                _end_pause(context, move, guest)  # before a migration gets the lock
                raise
            guest.resume()
    return pause.elapsed_s()


def _move_stopped(context: Context, plan: MovePlan, check: Callable[[], None]) -> None:
    move = plan.move
    proof = StopProof(context, move.guest)
    stopped.copy(context, plan, proof)
    copies.keep(plan)
    check()
    move = journal.announce(context, move)
    switch = Switch(context, move, plan.text, plan.definition(), is_live=False)

    def switched(live: etree._Element) -> etree._Element:
        # Pacemaker takes the patch only if nothing has happened since ``live``.
        proof.confirm()
        if not lifecycle.is_disabled(Configuration(live), move.guest):
            raise GaveWay(f"{move.guest} is being started")
        return switch.made(_unchanged(context, move, live))

    journal.await_stored(
        context, journal.advance(context, move, Phase.SWITCHED, switched)
    )


def _await_switchable(context: Context, move: StorageMove, switch: Switch) -> None:
    context.await_migrations()
    _await_harmless(context, switch)
    _unchanged(context, move, context.cluster.read(context.deadline()))


def _await_harmless(context: Context, switch: Switch) -> None:
    """New volumes may need a moment until Pacemaker knows that they are usable."""
    deadline = context.deadline(READY_S)
    while problem := switch.disturbance(context.view()):
        if deadline.expired():
            raise Refused(problem)
        context.show_wait("Pacemaker would leave all guests running", deadline)
        deadline.sleep(POLL_S)


def _unchanged(
    context: Context, move: StorageMove, live: etree._Element
) -> etree._Element:
    """Return the CIB; raises Refused unless the guest is as the plan has found it."""
    require_movable(live, move.guest)
    parameters = Configuration(live).parameters(move.guest) or {}
    is_same = move.old.parameters.items() <= parameters.items()
    if not is_same or checksum(_text(context, move.old.config)) != move.checksum:
        raise GaveWay(f"the definition of {move.guest} has changed meanwhile")
    return live


def _text(context: Context, config: str) -> str:
    return read_text(config, context.deadline())


def _commit(
    context: Context, move: StorageMove, guest: RunningGuest, switch: Switch
) -> StorageMove:
    def switched(live: etree._Element) -> etree._Element:
        # A later start follows a stop, whose record makes Pacemaker refuse the patch.
        guest.require_pivoted(move.disks)
        return switch.made(_unchanged(context, move, live))

    with transition.at_once(transition.Urgent.PAUSED):
        return journal.advance(context, move, Phase.SWITCHED, switched)


def _end_pause(context: Context, move: StorageMove, guest: RunningGuest) -> None:
    """Resume the guest once it has the disks of its resource; or else power it off."""
    if not guest.is_switching:
        return
    try:
        guest.settle(move.disks)
        if guest.pivoted(move.disks):
            move = journal.read(context, move.guest) or move
            if move.phase is Phase.ABANDONED:
                raise Refused("another host has abandoned the move")
            if move.phase is Phase.COPYING:
                old = _text(context, move.old.config)
                new = _text(context, move.new.config)
                switch = Switch(context, move, old, new, is_live=True)
                move = _commit(context, move, guest, switch)
            journal.await_stored(context, move)
    except (AgentError, OSError) as error:
        context.notice(f"warning: {move.guest} restarts on its current disks: {error}")
        guest.power_off()
    else:
        guest.resume()


def _conclude_failed(context: Context, planned: StorageMove) -> None:
    name = planned.guest
    try:
        with suppress(AgentError):  # at once: the target may be filling up
            if guest := RunningGuest.find(context, name):
                guest.end_jobs(planned.disks)
        move = journal.read(context, name)
        if move and move.node == context.nodes.own:  # else another host was first
            conclude(context, move)
    except (AgentError, OSError) as error:
        context.notice(f"warning: {error}; to clean up, run vmha move {name} --abort")


def conclude(
    context: Context, move: StorageMove, is_forced: bool = False
) -> StorageMove | None:
    """Finish a move that has pivoted, and take any other back; only while ``alone``.

    Returns its journal if the guest has moved. ``is_forced``: a new copy that cannot be
    deleted is forgotten.
    """
    if move.phase is Phase.UNCONFIRMED:
        return move
    guest = RunningGuest.find(context, move.guest)
    if guest and guest.is_switching:
        with guest.locked():
            _end_pause(context, move, guest)
        move = journal.read(context, move.guest) or move
    if move.is_held:
        _release(context, move, is_forced)
        return None
    if move.phase is Phase.SWITCHED:
        return _retire(context, journal.outrank(context, move, Phase.SWITCHED))
    move = journal.outrank(context, move, Phase.ABANDONED)
    context.progress(f"deleting the unfinished copy of {move.guest}")
    with _excused(context, is_forced):
        if guest := RunningGuest.find(context, move.guest):
            guest.end_jobs(move.disks)
            _require_old_disks(guest, move)
        copies.delete_new(context, move)
    journal.end(context, move, partial(resource.without_helpers, helpers=move.helpers))
    return None


def _release(context: Context, move: StorageMove, is_forced: bool) -> None:
    """Take a person's word for the copy in the resource. The other one stays."""
    name = move.guest
    if not is_forced:
        raise Refused(why_held(journal.configuration(context).meta(name), name))
    if guest := RunningGuest.find(context, name):
        guest.end_jobs(move.disks)
    journal.end(context, journal.outrank(context, move, move.phase))
    other = move.old if move.has_switched else move.new
    context.notice(
        f"warning: {other.config} and its disks stay, and vmha forgets them; if {name} "
        f"is down, run vmha start {name}"
    )


def _require_old_disks(guest: RunningGuest, move: StorageMove) -> None:
    if pivoted := guest.pivoted(move.disks):
        raise Refused(
            f"somebody has switched disk {pivoted[0]} of {move.guest} by hand, so the "
            f"new copy may have its data: copy it back to {move.disks[pivoted[0]]}"
        )


def _retire(context: Context, move: StorageMove) -> StorageMove:
    try:
        copies.retire(context, move)
    except (AgentError, OSError) as error:  # the confirmation tries again
        context.notice(f"warning: the old copy is not put aside everywhere: {error}")
    return journal.advance(context, move, Phase.UNCONFIRMED)


def confirm(context: Context, move: StorageMove, is_forced: bool) -> None:
    """Delete the old copy and the journal; only while ``alone``."""
    with _excused(context, is_forced):
        copies.require_new_volumes(context, move)
        copies.require_unused(context, move)
        copies.retire(context, move)
        copies.delete_old(context, move)
    journal.end(context, move)


@contextmanager
def _excused(context: Context, is_forced: bool) -> Iterator[None]:
    try:
        yield
    except (AgentError, OSError) as error:
        if not is_forced:
            raise Refused(f"{error}; --force leaves that copy where it is") from error
        context.notice(f"warning: that copy stays, and vmha forgets it: {error}")
