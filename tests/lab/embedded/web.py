"""Cockpit in the nodes of a lab: TLS, PAM's login, and a user who may use sudo.

The lab needs ``cockpit=True``. Only ``publish`` opens a port outside the lab's network.
"""

from __future__ import annotations

import secrets
import socket
import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from lab.cockpit import BUS, BUS_VARIABLES, PORT, USER, Site, is_listening
from lab.commands import environment
from lab.errors import LabError
from lab.waiting import until

from . import plan as plans
from . import readme
from .supervisor import BUS_CONF, COCKPIT_CONF

if TYPE_CHECKING:
    from collections.abc import Sequence

    from .lab import Lab
    from .node import Node

LOOPBACK = "127.0.0.1"
NEEDED = ("/usr/lib/cockpit/cockpit-ws", "/usr/share/cockpit/vmha")
# Not the usual address: libvirt and Pacemaker would begin to use the bus.
BUS_ADDRESS = "unix:path=/run/lab/bus"
FILES = {
    str(BUS_CONF): BUS.format(address=BUS_ADDRESS),
    "/etc/environment": "".join(f"{name}={BUS_ADDRESS}\n" for name in BUS_VARIABLES),
    "/etc/sudoers.d/vmha-lab": "Defaults env_keep += DBUS_*\n",
    # Cockpit's own pages would load unseen at each login, and take processor time.
    "/etc/cockpit/systemd.override.json": '{"preload": []}\n',
    # Plain HTTP is for `publish`. Debian 13 leaves the start of a session to systemd.
    str(COCKPIT_CONF): "[WebService]\nAllowUnencrypted = true\nLoginTo = false\n"
    "[Basic]\nCommand = /usr/lib/cockpit/cockpit-session\n",
}
USER_AND_CERTIFICATE = f"""
id {USER} || useradd --create-home --shell /bin/bash --groups sudo {USER}
chpasswd
cd /etc/cockpit/ws-certs.d
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=lab \
    -keyout lab.key -out lab.cert
"""


def serve(lab: Lab) -> Site:
    """Run Cockpit and sshd on every node, also after its next boot."""
    if not all(lab.nodes[0].path(path).exists() for path in NEEDED):
        raise LabError(
            f"the lab {lab.name} has no web page; take it down, and bring it up "
            "with --deb dist/*.deb"
        )
    password = _password(lab)
    readme.start_ssh(lab.nodes)
    for node in lab.nodes:
        if not node.path(str(COCKPIT_CONF)).exists():
            node.run(["sh", "-euc", USER_AND_CERTIFICATE], stdin=f"{USER}:{password}\n")
            for path, text in FILES.items():
                node.path(path).write_text(text)
        node.service("start", "cockpit")
    for node in lab.nodes:
        wait_listening(node)
    addresses = {node.name: node.address for node in lab.nodes}
    return Site(plans.read(lab.name).hub, addresses, password)


def serve_with_systemd(lab: Lab, nodes: Sequence[Node]) -> Site:
    """Add the user on bare machines, where Debian's own units run Cockpit."""
    password = _password(lab)
    for node in nodes:
        node.run(["sh", "-euc", USER_AND_CERTIFICATE], stdin=f"{USER}:{password}\n")
        wait_listening(node)
    addresses = {node.name: node.address for node in nodes}
    return Site(plans.read(lab.name).hub, addresses, password)


def wait_listening(node: Node) -> None:
    """Wait for Cockpit on a node that runs."""
    pid = node.init().pid
    until(15, lambda: is_listening(pid), f"Cockpit on {node.name} does not listen")


def stop(lab: Lab) -> None:
    """End what ``serve`` has started."""
    for node in lab.nodes:
        for path in (str(COCKPIT_CONF), readme.SSHD_CONF):
            node.path(path).unlink()
        for service in ("cockpit", "bus", "sshd"):
            node.service("stop", service)


def publish(site: Site, node: str, port: int) -> str:
    """Relay a port of this machine's loopback (0: any) to a node; return the URL.

    The relay lives in the lab's network namespace, so it ends with the lab.
    """
    try:
        listener = socket.create_server((LOOPBACK, port))
    except (OSError, OverflowError) as error:
        raise LabError(f"port {port} cannot be used: {error}") from error
    relay = [sys.executable, "-I", str(Path(__file__).with_name("relay.py"))]
    detached = ["nsenter", f"--net={site.network}", "--", "setsid", "--fork"]
    with listener:
        subprocess.run(
            [*detached, *relay, site.addresses[node], str(PORT)],
            stdin=listener,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            cwd="/",
            env=environment(),
            timeout=30,
            check=True,
        )
        return f"http://{LOOPBACK}:{listener.getsockname()[1]}/vmha"


def _password(lab: Lab) -> str:
    """One for the life of the lab. It leads to root, so only root may read it."""
    file = lab.directory / "web-password"
    if not file.exists():
        file.touch(0o600)
        file.write_text(secrets.token_urlsafe(16))
    return file.read_text()
