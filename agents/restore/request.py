"""Asks another host about the images of a live restore; both ends of that.

This module runs there over ssh, and needs only the agents' package. An exit code other
than 0 means that the answer is unknown, as on a host whose vmha lacks the module.

    check FILE...                   prints why this host cannot read a backup's files
    provide RESOURCE DOMAIN IMAGE   serves its backup, or prints why it cannot
    rehearse RESOURCE DOMAIN IMAGE  only prints that
    look RESOURCE IMAGE             replaces a dead keeper, and prints a report
"""

from __future__ import annotations

import json
import os
import shlex
import sys
from collections.abc import Sequence

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.restore import blocks, overlay, service
from vmha.agents.restore.overlay import Needs
from vmha.agents.restore.service import Report

CHECK, PROVIDE, REHEARSE, LOOK = "check", "provide", "rehearse", "look"
_CODE = (
    "import sys; from vmha.agents.restore.request import main; "
    "sys.exit(main(sys.argv[1:]))"
)
PROGRAM = ("/usr/bin/python3", "-I", "-c", _CODE)
ANSWERS_S = 40.0


def script(*arguments: str) -> str:
    """Return the command line for the other host's shell."""
    return shlex.join([*PROGRAM, *arguments])


def main(arguments: Sequence[str]) -> int:
    """Answer a request."""
    action, *given = arguments or [""]
    try:
        if action == CHECK:
            for path in (overlay.QEMU_IMG, *given):
                os.stat(path)
        elif (action, len(given)) in ((PROVIDE, 3), (REHEARSE, 3)):
            _provide(action, *given)
        elif (action, len(given)) == (LOOK, 2):
            sys.stdout.write(json.dumps(_report(*given)._asdict()))
        else:
            sys.stderr.write("this vmha does not know that request\n")
            return 2
    except (AgentError, OSError) as error:
        sys.stdout.write(reason(error))
    return 0


def require_readable(needs: Needs) -> None:
    """Raise Refused unless QEMU could open the backup; it would wait for ever."""
    try:
        for layer in needs.layers:
            blocks.check_block(layer, 0)
    except (blocks.Mismatch, OSError) as error:
        raise Refused(f"its live restore needs the backup: {reason(error)}") from error


def reason(error: Exception) -> str:
    """Return an error as a part of a sentence."""
    if isinstance(error, OSError):
        return ": ".join(str(part) for part in (error.filename, error.strerror) if part)
    return str(error)


def _provide(action: str, resource: str, domain: str, path: str) -> None:
    unfinished = overlay.unfinished(path)
    if unfinished is None:
        raise Refused(f"{path} is missing or another image there")
    image, needs = unfinished
    require_readable(needs)
    if action == PROVIDE:
        service.provide(image, resource, domain, Deadline(ANSWERS_S))


def _report(resource: str, path: str) -> Report:
    from vmha.agents.vm.presence.record import (
        RecordStore,  # not in the command's package
    )

    record = RecordStore().read(resource)
    if record is None:  # it has just left
        return Report()
    try:
        if not overlay.is_qcow2(path):
            raise Refused(f"the header of {path} is damaged")
        image = overlay.at(path)
        if image is None:  # an administrator has replaced it
            return Report(is_complete=True)
        if image.needs():
            service.provide(image, resource, record.name, Deadline(ANSWERS_S))
            return service.published(image)
        if image.has_backing():
            raise Refused(f"the record in {image.folder} is missing")
        image.tidy()
    except (AgentError, OSError) as error:
        return Report(problem=reason(error))
    return Report(is_complete=True)
