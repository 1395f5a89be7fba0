"""Changes a definition of which each host has a copy (docs/decisions/0063).

All online hosts get the new revision aside. Then one change of the CIB makes it the
current one, for absent hosts too. So a kill leaves the old definition or the new one,
and never a mix. Functions raise AgentError or OSError.
"""

from __future__ import annotations

import copy
import hashlib
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from lxml import etree

from vmha.agents import copied
from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.storage import host_files
from vmha.heartbeat.storage.host_files import CALL, STEP_S, Reply, Request

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context

SET = "vmha-definitions"
Edit = Callable[[etree._Element], etree._Element]
_held: set[str] = set()


def is_copied(cib: Configuration, config: str) -> bool:
    """Return whether the hosts follow the revisions of a definition."""
    return config in copied.revisions(cib)


def commit(
    context: Context, config: str, text: str | None = None, also: Edit | None = None
) -> None:
    """Make ``text``, or this host's file, the definition on all hosts, with its seed.

    ``also`` changes the CIB in the same step. Never use it for a shared file. Before
    the first revision, no absent host may have a file outside of ``copied.FOLDER``.
    """
    cib = _cib(context)
    former = copied.revisions(cib).get(config)
    host_files.fetch(context, config)
    revision = os.urandom(8).hex()
    hosts = online(context, cib)
    files = host_files.packed(config, text)
    on_hosts(context, hosts, Request(host_files.STAGE, config, revision, files))

    def switched(live: etree._Element) -> etree._Element:
        if live.get("have-quorum") in ("0", "false"):  # this CIB would be replaced
            raise Refused(f"{config} is not changed: the cluster has no quorum")
        if copied.revisions(Configuration(live)).get(config) != former:
            raise Refused(f"{config} was changed meanwhile: try again")
        after = with_revision(live, config, revision)
        return also(after) if also else after

    context.cluster.amend(switched, context.deadline(STEP_S))
    requests = dict.fromkeys(hosts, Request(host_files.FETCH, config, revision))
    replies = CALL.ask_each(context, requests, context.deadline(STEP_S))
    for host, reply in replies.items():
        if isinstance(reply, AgentError):
            context.notice(f"warning: {host} gets the new {config} later: {reply}")


def send_saved(context: Context, config: str) -> None:
    """Give the online hosts what the agent has saved, before the guest starts there.

    A change of the CIB would abort a migration, so the revision is left to the timer.
    """
    cib = _cib(context)
    revision = copied.received(config)
    if copied.revisions(cib).get(config) != revision:
        raise Refused(f"this host did not have the current revision of {config}")
    request = Request(host_files.SAVE, config, revision, host_files.packed(config))
    on_hosts(context, online(context, cib), request)


def commit_saved(context: Context, config: str) -> None:
    """Make that revision, unless Pacemaker or a command is at work."""
    if context.holder() or not context.cluster.is_idle(context.deadline()):
        return
    try:
        commit(context, config)
    except Refused:
        if config in host_files.unpublished(_cib(context)):  # no other timer was faster
            raise


def catch_up(context: Context, hosts: Sequence[str], config: str) -> None:
    """Let these hosts fetch a definition that they have missed."""
    on_hosts(context, hosts, Request(host_files.FETCH, config))


def forget(context: Context, config: str) -> None:
    """Drop the revision of a path that no resource names, if it has one."""
    if is_copied(_cib(context), config):
        delete(context, config, ())


def delete(context: Context, config: str, paths: Sequence[str]) -> None:
    """Delete the files of a definition that no resource names, and its revision.

    An absent host keeps its files, until a guest with the same name replaces them.
    """
    request = Request(host_files.DELETE, config, paths=tuple(paths))
    on_hosts(context, online(context, _cib(context)), request)
    deadline = context.deadline(STEP_S)
    context.cluster.amend(lambda live: with_revision(live, config, ""), deadline)


def with_revision(cib: etree._Element, config: str, revision: str) -> etree._Element:
    """Return the CIB with another revision of a definition, "" for none."""
    after = copy.deepcopy(cib)
    section = next(after.iterfind("configuration/crm_config"))
    pairs = section.find(f"cluster_property_set[@id='{SET}']")
    if pairs is None:
        pairs = etree.SubElement(section, "cluster_property_set", id=SET)
    name = copied.PROPERTY + hashlib.sha256(os.fsencode(config)).hexdigest()[:16]
    pairs[:] = [pair for pair in pairs if pair.get("name") != name]
    if revision:  # every apply would remove a pair whose id begins with "vmha-"
        value = f"{revision}:{config}"
        etree.SubElement(pairs, "nvpair", id=f"current-{name}", name=name, value=value)
    if not len(pairs):
        section.remove(pairs)
    return after


@contextmanager
def alone(context: Context, config: str) -> Iterator[None]:
    """Be the only command that makes or deletes a guest's disks; it can be nested.

    Each command locks its own host before it asks the others, so of two that begin
    together at least one is refused.
    """
    if config in _held:
        yield
        return
    with host_files.command_lock(config):
        others = [h for h in online(context, _cib(context)) if h != context.nodes.own]
        replies = on_hosts(context, others, Request(host_files.LOOK, config))
        if busy := [host for host, reply in replies.items() if reply.is_busy]:
            raise Refused(f"a command on {busy[0]} is changing the disks of {config}")
        _held.add(config)
        try:
            yield
        finally:
            _held.discard(config)


def online(context: Context, cib: Configuration) -> list[str]:
    """Return this host and those that are in the cluster."""
    return sorted({context.nodes.own, *connections.online(cib)})


def on_hosts(
    context: Context, hosts: Sequence[str], request: Request
) -> dict[str, Reply]:
    """Let all of these hosts do a step; one with an older vmha refuses."""
    requests = dict.fromkeys(hosts, request)
    answers = CALL.ask_each(context, requests, context.deadline(STEP_S))
    replies = {}
    for host, answer in answers.items():
        if isinstance(answer, AgentError):
            raise Refused(f"{host}: {answer}") from answer
        replies[host] = answer
    return replies


def _cib(context: Context) -> Configuration:
    return Configuration(context.cluster.read(context.deadline()))
