"""Renames a guest's files on the hosts. Each step can be repeated; raises AgentError.

One host after the other does each step. On shared storage the first one does the work,
and the others confirm it. No file of another guest is ever replaced.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Collection

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.definitions import File
from vmha.heartbeat.domain import inventory, renamed
from vmha.heartbeat.guests import node_files
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.renames import Move, Renaming

CACHED_S = 75.0
"""An NFS client may remember a folder's names for 60 s (nfs(5), acdirmax)."""
POLL_S = 2.0
# What the host sees afterwards decides, not the exit code of mv.
_MOVE = """\
stat --cached=never -- {folder} >/dev/null
mv -n -T -- {old} {new} 2>&1 || :
sync -- {folder}"""
_REPLACE = """\
set -eu
umask 077
path=$(readlink -e -- {path})
cat >"$path.vmha-new"
chown --reference="$path" "$path.vmha-new"
chmod --reference="$path" "$path.vmha-new"
sync "$path.vmha-new"
mv "$path.vmha-new" "$path"
sync "$(dirname "$path")"
"""


def move(context: Context, renaming: Renaming, online: Collection[str]) -> None:
    """Give the disks and firmware files their new names."""
    for file in renaming.files:
        for host in _hosts(file, online):
            context.progress(f"renaming {file.old} on {host}")
            _move(context, host, file)


def define(context: Context, renaming: Renaming, online: Collection[str]) -> None:
    """Write the new definition. The old file stays: Pacemaker may probe with it."""
    old, new, _ = renaming.definition
    script = File(new, old).made()
    if old == new:
        script = _REPLACE.format(path=shlex.quote(old))
    for host in _hosts(renaming.definition, online):
        context.progress(f"writing {new} on {host}")
        text = inventory.run(context, host, f"cat -- {shlex.quote(old)}")
        xml = renamed.definition(text, renaming.new, renaming.paths)
        context.nodes.run(host, script, context.deadline(inventory.NODES_S), xml)


def delete_old_definition(
    context: Context, renaming: Renaming, online: Collection[str]
) -> None:
    """Delete the file that no resource names any more, where the new one is there."""
    if renaming.definition.old == renaming.definition.new:
        return
    script = "ls -- {new}; rm -f -- {old}; sync -- {folder}"
    for host in _hosts(renaming.definition, online):
        inventory.run(context, host, _filled(script, renaming.definition))


def _hosts(file: Move, online: Collection[str]) -> list[str]:
    hosts = [host for host in file.hosts if host in online]
    if file.hosts and not hosts:
        raise Refused(f"no online host has {file.old}: bring {file.hosts[0]} back")
    return hosts


def _filled(script: str, file: Move) -> str:
    return script.format(
        old=shlex.quote(file.old),
        new=shlex.quote(file.new),
        folder=shlex.quote(os.path.dirname(file.old)),
    )


def _move(context: Context, host: str, file: Move) -> None:
    deadline = context.deadline(CACHED_S)
    while True:
        complaint = inventory.run(context, host, _filled(_MOVE, file)).strip()
        seen = node_files.find(context, host, (file.old, file.new), False)
        paths = [one.path for one in seen]
        if paths == [file.new]:
            return
        if deadline.expired():
            if file.new in paths:
                complaint = f"{file.new} exists too; move the wrong one away"
            raise Refused(f"{file.old} cannot be renamed on {host}: {complaint}")
        deadline.sleep(POLL_S)
