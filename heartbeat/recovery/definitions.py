"""Keeps a retry from the hosts that cannot read the guest's definition.

A start would fail there. Worse, the agent could not tell the guest from any other QEMU
that no resource owns. Its probe and its stop would fail, and the host would be fenced.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from functools import partial

from vmha.agents import copied
from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.heartbeat.cluster import connections, parallel
from vmha.heartbeat.forecast.retries import Retry
from vmha.heartbeat.operation.context import Context

ANSWERS_S = 25.0
# Prints the files that are whole; tr is for UTF-16. A mount may hang.
WHOLE = """\
timeout -s KILL 10 sh -c 'for file; do
    ! tr -d "\\000" <"$file" | grep -aq "</domain" || printf "%s\\n" "$file"
done' - {paths} 2>/dev/null || :"""
# A remote host has no timer that would fetch a copied definition.
FETCH = """\
timeout -s KILL 10 sh -c 'for file; do
    [ -e "$file" ] || vmha node-files --fetch "$file"
done' - {paths} >/dev/null 2>&1
"""


def where_readable(
    context: Context, cib: Configuration, retries: Sequence[Retry]
) -> list[Retry]:
    """Return the retries, each sparing such hosts.

    A host that ssh does not reach is taken to be like this one: a cluster that migrates
    by TLS needs no ssh.
    """
    paths = {retry: _definitions(cib, retry.resource) for retry in retries}
    if not any(paths.values()):
        return list(retries)
    every = set[str]().union(*paths.values())
    script = WHOLE.format(paths=shlex.join(sorted(every)))
    if fetched := sorted(every & copied.revisions(cib).keys()):
        script = FETCH.format(paths=shlex.join(fetched)) + script
    deadline = context.deadline(ANSWERS_S)
    questions = {
        host: partial(context.nodes.run, host, script, deadline)
        for host in connections.online(cib)
    }
    whole = {
        host: set(answer.splitlines())
        for host, answer in parallel.together(questions, deadline).items()
        if isinstance(answer, str)
    }
    here = whole.get(context.nodes.own, set())
    found = []
    for retry, own in paths.items():
        lacking = [h for h in questions if own and not own & whole.get(h, here)]
        found.append(retry._replace(spared=tuple(lacking)))
    return found


def _definitions(cib: Configuration, resource: str) -> set[str]:
    """Return none if the storage follows the guest, so that most hosts lack them."""
    if cib.agent(resource)[2] not in GUEST_AGENTS or cib.has_prerequisites(resource):
        return set()
    return cib.every_value(resource, "config")
