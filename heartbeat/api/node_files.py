"""``vmha node-files``: one step on this host's copy of a guest's definition."""

from __future__ import annotations

import os

from vmha.agents import copied
from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage import guest_files, host_files


def node_files(context: Context, text: str) -> object:
    """Carry out a request in JSON."""
    _admit(context)
    return host_files.CALL.serve(context, text, context.deadline(host_files.STEP_S))


def fetch(context: Context, config: str) -> None:
    """Get the current revision of a definition, unless this host has it."""
    _admit(context)
    host_files.fetch(context, config)


def send_saved(context: Context, config: str) -> None:
    """Give the online hosts a definition that ``save_config_on_stop`` has written."""
    _admit(context)
    try:
        guest_files.send_saved(context, config)
    except OSError as error:
        raise Refused(f"{error.filename or config}: {error.strerror}") from error


def publish(context: Context, path: str) -> None:
    """Give all hosts a definition that a person has edited on this one."""
    _admit(context)
    config = os.path.abspath(path)
    if not copied.is_inside(config):
        raise Refused(f"vmha copies only the definitions below {copied.FOLDER}")
    cib = Configuration(context.cluster.read(context.deadline()))
    if config in host_files.outdated(cib):
        raise Refused(
            f"this host has missed a change of {config}: run vmha node-files --fetch "
            f"{config}, and edit it again"
        )
    try:
        guest_files.commit(context, config)
    except OSError as error:
        raise Refused(f"{error.filename or config}: {error.strerror}") from error


def _admit(context: Context) -> None:
    if context.is_saved or not context.is_root:
        raise Refused("vmha node-files needs root and a running cluster")
