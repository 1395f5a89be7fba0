"""Keeps a stopped guest from starting while qemu-img writes to its images.

Two writers destroy a qcow2 image, and the storage may have no locks. So the guest has a
mark that makes the agent refuse a start, and the images have other names, which also
stops virsh. The mark is the command that undoes both, and names the node that writes.

After a kill the claim's guard runs that command, and after the loss of the node the
timer of ``vmha snapshot expire`` does. No time limit ends it: only proof that the
writer has ended. A killed qemu-img leaves a usable image (docs/decisions/0036).
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress

from vmha.agents.cib import Configuration
from vmha.agents.cib.stopped import unproven_hosts
from vmha.agents.protocol import durable
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.downtime import LONGEST_S, RELEASE, Downtime
from vmha.heartbeat.domain.lookup import definition_of
from vmha.heartbeat.domain.snapshot import QCOW2
from vmha.heartbeat.domain.stopped import StopProof
from vmha.heartbeat.operation.claim import Terms
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.runner import claimed
from vmha.heartbeat.operation.turn import Turn
from vmha.heartbeat.render.marks import EXCHANGE
from vmha.heartbeat.snapshot.stored import ASIDE

LOCKS = "/run/vmha/snapshots"
ENDS_S = 60
# What the writer has left in its node's cache must not arrive after a start elsewhere.
FLUSH = 'for image; do [ ! -e "$image" ] || sync "$image" || exit; done'


def writer(cib: Configuration, guest: str) -> str:
    """Return the node whose snapshot command holds a guest, "" for none."""
    mark = cib.meta(guest).get(EXCHANGE, "")
    return mark.split()[-1] if mark.startswith(RELEASE) else ""


@contextmanager
def raised(
    context: Context,
    proof: StopProof,
    paths: Sequence[str],
    check: Callable[[], None] = lambda: None,
) -> Iterator[str]:
    """Put the images ASIDE, and yield the lock for their writer; raises AgentError.

    It waits for its turn. ``check`` repeats the caller's checks after that.
    """
    guest = proof.guest.name
    own = context.nodes.own
    words = [*RELEASE.split(), guest, "--from", own]
    mark = " ".join(words)
    terms = Terms(LONGEST_S, ending=shlex.join(["vmha", *words]))
    downtime = Downtime(context, guest)
    busy = f"another command changes the snapshots of {guest}"
    claim = claimed(context, "snapshot", terms, Turn(context))
    with claim, locked(_lock(guest, "command"), busy):
        proof.confirm()  # the claim may have taken long
        check()
        for path in paths:
            _require_free(path, path + ASIDE)
        try:
            downtime.forbid_start(mark)
            with uninterrupted(with_children=True):
                for path in paths:
                    _rename(path, path + ASIDE)
                proof.confirm(mark)  # a start may have opened an image just before
                yield _lock(guest, "writer")
        finally:
            with uninterrupted(with_children=True):
                if downtime.ban() == mark:
                    if not _has_ended(context, own, guest, paths, ["writer"]):
                        raise _still_writing(guest, own)
                    _lower(context, guest, paths)


def release(context: Context, guest: str, node: str = "") -> bool:
    """Undo what a killed command (of ``node``) has left; return whether there was one.

    Raises AgentError while it may still write.
    """
    if not writer(_cib(context), guest):
        return False
    with claimed(context, "snapshot", Terms(10 * ENDS_S), Turn(context)):
        cib = _cib(context)
        host = writer(cib, guest)
        if not host or node not in ("", host):
            return False
        definition = definition_of(guest, cib.parameters(guest) or {})
        chosen, _ = disks.chosen(definition)
        paths = [d.source for d in chosen if d.kind == QCOW2 and (d.source or d.pool)]
        context.begin_wait(f"{host} has finished writing to {guest}", ENDS_S)
        try:
            has_ended = _has_ended(context, host, guest, paths, ["command", "writer"])
        except AgentError:  # only a node that is fenced or has left may be silent
            may_be_up = {*connections.online(cib), *unproven_hosts(cib, guest)}
            has_ended = host not in may_be_up
        if not has_ended:
            raise _still_writing(guest, host)
        with uninterrupted(with_children=True):
            _lower(context, guest, paths)
    return True


def _has_ended(
    context: Context, host: str, guest: str, paths: Sequence[str], kinds: Sequence[str]
) -> bool:
    """Return whether these locks are free there, and the images are flushed."""
    words = []
    for kind in kinds:
        words += ["flock", _lock(guest, kind)]
    words += ["sh", "-c", FLUSH, "flush", *(path + ASIDE for path in paths)]
    # Not the deadline: a host whose storage hangs must answer, or it looks dead.
    waiting = f"timeout -s KILL {ENDS_S} {shlex.join(words)} >/dev/null 2>&1"
    script = f"mkdir -p {shlex.quote(LOCKS)}; if {waiting}; then echo ended; fi"
    return "ended" in context.nodes.run(host, script, context.deadline(ENDS_S + 30))


def _lower(context: Context, guest: str, paths: Sequence[str]) -> None:
    for path in paths:
        # NFS may hide another node's rename for a minute, unless the folder is opened
        # (Linux, fs/nfs/dir.c: nfs_check_verifier and nfs_lookup_verify_inode).
        with suppress(OSError):  # then the rename says what is wrong
            os.close(os.open(os.path.dirname(path), os.O_RDONLY))
        if os.path.lexists(path + ASIDE) or not os.path.lexists(path):
            _rename(path + ASIDE, path)
    Downtime(context, guest).allow_start()


def _require_free(old: str, new: str) -> None:
    if os.path.lexists(new):
        raise Refused(f"both {old} and {new} exist: move the wrong one away")


def _rename(old: str, new: str) -> None:
    _require_free(old, new)
    try:
        durable.rename(old, new)
    except OSError as error:
        raise Refused(f"{old} cannot be renamed: {error.strerror}") from error


def _still_writing(guest: str, host: str) -> Refused:
    return Refused(
        f"{guest} stays stopped, because {host} may still write to its images: check "
        f"that node and its storage, then run vmha {RELEASE} {guest}"
    )


def _lock(guest: str, kind: str) -> str:
    return f"{LOCKS}/{name_for(guest)}.{kind}"


def _cib(context: Context) -> Configuration:
    return Configuration(context.cluster.read(context.deadline()))
