"""The files that each node keeps for itself, and their copy to a node that lacks them.

Called when a server is replaced. The data go from node to node over ssh. No file is
overwritten, and each appears completely or not at all. Functions raise AgentError.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable

from vmha.agents.cib import GUEST_AGENTS, Configuration
from vmha.agents.domainxml import devices, document
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.cluster.remote import Nodes

COPY_S = 3600.0
ANSWERS_S = 60.0
LIBVIRT = "/etc/libvirt"
# Whatever is below a mount of the cluster, or on a shared file system, is not local.
_LOCAL = """\
while IFS= read -r path; do
    [ -e "$path" ] || continue
    case $(stat -Lfc %T "$path") in
    nfs* | cifs | smb* | ceph | gfs* | ocfs2 | fuse*) ;;
    *) find -L "$path" -type f ;;
    esac
done
"""
_MISSING = """\
while IFS= read -r path; do [ -e "$path" ] || printf '%s\\n' "$path"; done
"""
_SEND = """\
set -eu
facts() {{ stat -Lc '%U:%G %a %s' "$1"; }}
while IFS= read -r path; do
    {{ printf '%s\\n' "$path"; facts "${{path%/*}}/"; facts "$path"; cat "$path"; }} |
        {receive}
done
"""
_RECEIVE = """\
set -eu
IFS= read -r path
folder=${path%/*}/
read -r owner mode bytes
umask 022
[ -d "$folder" ] || install -d -o "${owner%:*}" -g "${owner#*:}" -m "$mode" "$folder"
read -r owner mode bytes
umask 077
new=$path.vmha-new
trap 'rm -f "$new"' EXIT
cat >"$new"
[ "$(stat -c %s "$new")" = "$bytes" ] || { echo "$path is incomplete" >&2; exit 1; }
chown "$owner" "$new" 2>/dev/null || :  # without that user, it stays root's
chmod "$mode" "$new"
sync "$new"
mv "$new" "$path"
sync "$folder"
[ ! -r "$folder.." ] || sync "$folder.."
"""
_DEFINED = f"grep -lsFf - {LIBVIRT}/qemu/*.xml {LIBVIRT}/lxc/*.xml || :"
_RELOAD = """\
for unit in libvirtd virtqemud; do
    ! systemctl is-active --quiet $unit || systemctl reload-or-restart $unit || exit
done"""


def passwords(cib: Configuration) -> set[str]:
    """Return the files that the fence devices read."""
    devices = [name for name in cib.primitives if cib.agent(name)[0] == "stonith"]
    return {
        value
        for device in devices
        for key, value in (cib.parameters(device) or {}).items()
        if key.endswith(("_file", "_script")) and value.startswith("/")
    }


def mounts(cib: Configuration) -> set[str]:
    """Return the folders that the cluster mounts."""
    resources = cib.of_agents(("Filesystem",))
    folders = (
        path for name in resources for path in cib.every_value(name, "directory")
    )
    return {os.path.normpath(folder) for folder in folders}


def mounters(cib: Configuration) -> set[str]:
    """Return the resources that mount them, by the ids that constraints name."""
    return {
        str(outer[-1].get("id")) if (outer := cib.outer(name)) else name
        for name in cib.of_agents(("Filesystem",))
    }


def is_below(path: str, folders: Iterable[str]) -> bool:
    """Return whether a path is one of these folders, or inside one."""
    return any(f"{os.path.normpath(path)}/".startswith(f"{top}/") for top in folders)


def copy(nodes: Nodes, source: str, target: str, paths: Iterable[str]) -> list[str]:
    """Copy the local files that the target lacks, also in folders; return them."""
    present = nodes.run(source, _LOCAL, Deadline(ANSWERS_S), _lines(paths))
    listed = _lines(present.splitlines())
    missing = nodes.run(target, _MISSING, Deadline(ANSWERS_S), listed).splitlines()
    if missing:
        ssh = remote.words(target, f"sh -c {shlex.quote(_RECEIVE)}")
        script = _SEND.format(receive=shlex.join(ssh))
        nodes.run(source, script, Deadline(COPY_S), _lines(missing))
    return missing


def copy_definitions(
    nodes: Nodes, source: str, target: str, cib: Configuration
) -> None:
    """Copy the guests' local definitions, and the images in their CD-ROM drives."""
    guests = cib.of_agents(GUEST_AGENTS)
    shared = mounts(cib)
    paths = {path for guest in guests for path in cib.every_value(guest, "config")}
    domains = {name for guest in guests for name in cib.every_value(guest, "domain")}
    if domains:
        marks = (
            f"<{tag}>{name}</{tag}>" for name in domains for tag in ("name", "uuid")
        )
        defined = nodes.run(source, _DEFINED, Deadline(ANSWERS_S), _lines(marks))
        paths.update(defined.splitlines())
    wanted = _lines(path for path in paths if not is_below(path, shared))
    local = nodes.run(source, _LOCAL, Deadline(ANSWERS_S), wanted).splitlines()
    images = []
    for path in local:
        text = nodes.run(source, f"cat {shlex.quote(path)}", Deadline(ANSWERS_S))
        images += devices.isos(document.parse(text, path))
    images = [image for image in images if not is_below(image, shared)]
    copy(nodes, source, target, [*images, *local])
    if domains:
        nodes.run(target, _RELOAD, Deadline(ANSWERS_S))


def _lines(texts: Iterable[str]) -> str:
    return "".join(f"{text}\n" for text in sorted(set(texts)))
