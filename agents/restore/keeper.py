"""The process that serves the backup of one image on this host, and has it copied.

Started by ``service``. It ends by itself when nobody needs it. Its first thread only
reports, and so goes on while a storage or libvirt hangs.
"""

from __future__ import annotations

import os
import sys
import threading
from contextlib import suppress
from functools import partial

from vmha.agents.protocol import daemon
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.log import Log
from vmha.agents.restore import clients, service
from vmha.agents.restore.overlay import Overlay
from vmha.agents.restore.server import Server
from vmha.agents.restore.service import Report

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.restore.stream import Stream

LOOKS_S = 0.5
IDLE_S = 600.0  # from the last request or client; a start or a migration may be slow


def main() -> None:
    """Be the keeper; the arguments are those of ``service.provide``."""
    path, token, resource, domain = sys.argv[1:]
    daemon.detach()
    os.chdir("/")
    log = Log(f"vmha-restore({resource})", os.environ)
    daemon.log_errors(log)
    image = Overlay(path, token)
    daemon.take_lock(service.folder_of(image))
    needs = image.needs()
    if needs is None:
        return
    server = Server(image, needs, partial(clients.is_allowed, domain=domain))
    threading.Thread(target=server.run).start()
    # The guest's start waits for the server, and need not wait for libvirt's import.
    from vmha.agents.restore.stream import Stream

    stream = Stream(image, resource)
    threading.Thread(target=_drive, args=(server, stream)).start()
    _report(server, stream, log)
    os._exit(0)  # a thread may hang in a storage


def _drive(server: Server, stream: Stream) -> None:
    while True:
        if server.finds_repair():
            stream.hurry()
        stream.advance()
        Deadline(LOOKS_S).sleep(LOOKS_S)


def _report(server: Server, stream: Stream, log: Log) -> None:
    """Publish each change, for as long as the keeper is needed."""
    image = server.image
    idle = Deadline(IDLE_S)
    published = None
    while True:
        if service.was_wanted(image) or server.sessions:
            idle = Deadline(IDLE_S)
        elif stream.is_over or idle.expired():
            return
        report = _present(server, stream)
        if report != published:
            with suppress(OSError):  # a full /run must not take the guest's disk away
                service.publish(image, report)
                if report.problem not in ("", published and published.problem):
                    log.error(f"the copy into {image.path} waits: {report.problem}")
                published = report
        idle.sleep(LOOKS_S)


def _present(server: Server, stream: Stream) -> Report:
    if damage := server.damage.copy():
        (layer, _), text = min(damage.items())
        return stream.report._replace(problem=text, damaged=os.path.dirname(layer.file))
    return stream.report._replace(problem=server.unreadable() or stream.report.problem)
