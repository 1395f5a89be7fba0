"""Starts the ``keeper`` of an image on this host, and passes on its report.

Called by the agent, and through ``request``. Functions raise AgentError or OSError.
"""

from __future__ import annotations

import json
import os
import socket
import sys
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.agents.restore.overlay import PORT, Overlay

FOLDER = "/run/vmha/restores"
KEEPER = "from vmha.agents.restore.keeper import main; main()"
# systemd would end it with the timer or the login that has started it, and at a
# shutdown before Pacemaker has moved the guest.
SCOPE = (
    *("/usr/bin/systemd-run", "--quiet", "--collect", "--scope"),
    "--property=DefaultDependencies=no",
    "--description=vmha's server of a backup for a live restore",
)
STARTS_S = 15.0
POLL_S = 0.02


class Report(NamedTuple):
    """How far the copy is, and why it waits. ``damaged`` is the folder of a backup."""

    done_bytes: int = 0
    total_bytes: int = 0
    problem: str = ""
    damaged: str = ""
    is_complete: bool = False


def folder_of(image: Overlay) -> str:
    """Return the folder with the lock and the report of an image's keeper."""
    return os.path.join(FOLDER, image.token)


def provide(image: Overlay, resource: str, domain: str, deadline: Deadline) -> None:
    """Return when libvirt's guest ``domain`` can open the image on this host."""
    folder = folder_of(image)
    os.makedirs(folder, mode=0o700, exist_ok=True)
    os.close(os.open(f"{folder}/wanted", os.O_WRONLY | os.O_CREAT, 0o600))
    code = f"import sys; sys.path[:] = {sys.path!r}; {KEEPER}"
    argv = [sys.executable, "-I", "-c", code, *image, resource, domain]
    first = [*SCOPE, *argv] if os.path.isdir("/run/systemd/system") else argv
    for attempt in (first, argv):
        if not daemon.holder(folder):
            daemon.begin(attempt)
        if deadline.part(STARTS_S).until(lambda: _listens(image), POLL_S):
            return
    raise Refused(
        f"the backup of {image.path} cannot be served at {image.address}:{PORT}: see "
        "vmha-restore in the system log"
    )


def was_wanted(image: Overlay) -> bool:
    """Return whether ``provide`` was called since the keeper has last asked."""
    with suppress(OSError):
        os.unlink(f"{folder_of(image)}/wanted")
        return True
    return False


def publish(image: Overlay, report: Report) -> None:
    """Store the keeper's report."""
    write_atomically(f"{folder_of(image)}/report", json.dumps(report._asdict()))


def published(image: Overlay) -> Report:
    """Return the keeper's report; it may be that of another release."""
    try:
        with open(f"{folder_of(image)}/report", "rb") as file:
            pairs = json.load(file)
    except FileNotFoundError:
        return Report()
    return Report(**{name: pairs[name] for name in Report._fields if name in pairs})


def _listens(image: Overlay) -> bool:
    with socket.socket() as client:
        client.settimeout(1.0)
        return client.connect_ex((image.address, PORT)) == 0
