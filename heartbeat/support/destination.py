"""The path of a bundle or a report. No existing file is replaced."""

from __future__ import annotations

import os

from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.text.times import stamp

FOLDER = "/var/tmp"  # noqa: S108 as sos; the file is made under another name, and renamed


def chosen(context: Context, given: str, kind: str, suffix: str) -> str:
    """Return the given file, or a new name in the given folder; raises CannotDo."""
    path = os.path.abspath(given or FOLDER)
    if os.path.isdir(path):
        name = f"vmha-{kind}-{context.host_name}-{stamp(context.now_s())}.{suffix}"
        path = os.path.join(path, name)
    if os.path.lexists(path):
        raise CannotDo(f"{path} exists already: name a new file", "--output")
    folder = os.path.dirname(path)
    if not (os.path.isdir(folder) and os.access(folder, os.W_OK)):
        raise CannotDo(f"{folder} is no folder that can be written", "--output")
    return path
