"""Lets a host open a guest's images in Ceph, before a start or a migration.

QEMU may not read a keyring, so libvirt hands it the key from a secret. Each host fills
that secret from its own keyring, each time: the key never leaves the host, and a new
host or a new key needs no command. It is a script, because a target runs it over ssh.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from vmha.agents.domainxml.rbd import Image, Login
from vmha.agents.hypervisor import secret
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused

SHELL = ("/bin/sh", "-c")
WAITING_SHARE = 0.8  # of the time; Ceph's clients themselves wait for ever

_FUNCTIONS = """\
refuse() { printf '%s\\n' "$1"; exit 0; }
read_key() {
    command -v ceph-conf >/dev/null || refuse "install the package ceph-common"
    [ -f "$2" ] || refuse "$2 is missing"
    [ -n "$(find -L "$2" -perm -004)" ] || refuse "QEMU cannot read $2: chmod o+r $2"
    rings=$(ceph-conf --conf "$2" --name "$1" --show-config-value keyring | tr ',;' ' ')
    for ring in $rings; do
        key=$(ceph-authtool --print-key --name "$1" "$ring" 2>/dev/null) && return
    done
    refuse "no keyring has the key of $1: put it into ${rings%% *}"
}
open_image() {
    said=$(timeout "$3" qemu-img info -f raw "$1" 2>&1)
    case $?:$said in
        0:*) ;;
        124:*) refuse "Ceph has not answered for $3 s" ;;
        *"Unknown protocol"* | *"Unknown driver"*)
            refuse "install QEMU's driver: qemu-block-extra, or qemu-kvm-block-rbd" ;;
        *"reading header"*"No such file"*) [ -z "$2" ] || refuse "$2 does not exist" ;;
        *) refuse "Ceph cannot be used: ${said##*"': "}" ;;
    esac
}
"""
_NO_IMAGE = "vmha-no-such-image"


def script(images: Sequence[Image], uri: str, deadline: Deadline) -> str:
    """Return the script that prints why a host cannot open images, or nothing.

    The libvirt at ``uri`` gets the keys; with "" nothing is changed. An image without a
    name stands for its pool.
    """
    wait_s = max(1, int(deadline.remaining_s() * WAITING_SHARE))
    lines = [_FUNCTIONS]
    for login in dict.fromkeys(image.login for image in images):
        lines += _with_key(login, uri)
    for image in images:
        path = image._replace(name=image.name or _NO_IMAGE).path
        needed = f"the image {image.pool}/{image.name}" if image.name else ""
        lines.append(shlex.join(["open_image", path, needed, str(wait_s)]))
    return "\n".join(lines)


def obstacle(
    images: Sequence[Image],
    uri: str,
    deadline: Deadline,
    shell: Sequence[str] = SHELL,
) -> str:
    """Return why a host cannot open images, or ""; raises AgentError."""
    result = process.run([*shell, script(images, uri, deadline)], deadline)
    if result.exit_code:
        last = result.stderr.rpartition("\n")[2]
        raise Refused(last or f"exit code {result.exit_code}")
    return " ".join(result.stdout.split())


def provide(images: Sequence[Image], uri: str, deadline: Deadline) -> None:
    """Prepare this host; raises AgentError. libvirt would hang if Ceph does."""
    if why := obstacle(images, uri, deadline):
        raise Refused(f"this host cannot open the disks in Ceph: {why}")


def _with_key(login: Login, uri: str) -> list[str]:
    lines = [shlex.join(["read_key", f"client.{login.user}", login.conf])]
    if uri:
        store = secret.storing(uri, login.usage)
        lines.append(f'said=$(exec 2>&1; {store}) || refuse "libvirt: $said"')
    return lines
