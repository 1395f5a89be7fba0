"""Writes the file that a command's --output names."""

from __future__ import annotations

import os

from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.operation.errors import CannotDo


def write_output(path: str, text: str, mode: int) -> None:
    """Write the file that --output names; raises CannotDo."""
    try:
        write_atomically(os.path.abspath(path), text, mode)
    except OSError as error:
        problem = f"{path} cannot be written: {error.strerror}"
        raise CannotDo(problem, "--output") from error
