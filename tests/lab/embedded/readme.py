"""What the example of README.md and its tutorial expects of every node of the lab.

Root's access to the other nodes over SSH, the definition of the guest ``web``, and the
BMCs' passwords. Called by the command ``lab up``; tests make what they need themselves.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from lab.errors import NotUp

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from .lab import Lab
    from .node import Node

DEFINITION = "/srv/guests/web.xml"
PASSWORD = "/etc/pacemaker/bmc-{0}"
SSHD_CONF = "/etc/ssh/sshd_config.d/vmha-lab.conf"
"""The supervisor starts sshd at boot if it exists."""


def prepare(lab: Lab) -> None:
    """Write it to every node; a lab that has it, or a node that is off, stays as is."""
    if (lab.nodes[0].disk / SSHD_CONF[1:]).exists():
        return
    if not all(node.init() for node in lab.nodes):
        raise NotUp(f"a node of the lab {lab.name} is off; switch it on first")
    definition = lab.guest("web").xml()
    for node in lab.nodes:
        _write(node.path(DEFINITION), definition)
        for other in lab.nodes:
            password = f"{other.bmc.password}\n"
            _write(node.path(PASSWORD.format(other.name)), password, 0o600)
    start_ssh(lab.nodes)


def start_ssh(nodes: Sequence[Node]) -> None:
    """Let root reach every node from every node, also after a boot."""
    share_keys(nodes)
    for node in nodes:
        _write(node.path(SSHD_CONF), "UsePAM no\n")
        node.service("start", "sshd")


def share_keys(nodes: Sequence[Node]) -> None:
    """Let root log in from every node to every node, and know them by their keys."""
    make = (
        "mkdir -p -m 700 /root/.ssh; ssh-keygen -q -A; "
        "test -e /root/.ssh/id || ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id"
    )
    for node in nodes:
        node.run(["sh", "-c", make])
    secret = nodes[0].path("/root/.ssh/id").read_text()
    public = nodes[0].path("/root/.ssh/id.pub").read_text()
    keys = [node.path("/etc/ssh/ssh_host_ed25519_key.pub") for node in nodes]
    known = [f"{node.name} {key.read_text()}" for node, key in zip(nodes, keys)]
    for node in nodes:
        _write(node.path("/root/.ssh/id_ed25519"), secret, 0o600)
        _write(node.path("/root/.ssh/authorized_keys"), public)
        _write(node.path("/root/.ssh/known_hosts"), "".join(known))


def _write(file: Path, text: str, mode: int = 0o644) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.touch(mode)
    file.chmod(mode)
    file.write_text(text)
