"""Whether this host's copy of a definition is current (docs/decisions/0063).

Without a shared folder, each host has a copy of a guest's definition and seed. A
cluster property names their current revision, and each host records the one that it has
received. ``vmha node-files`` fetches a missed one: see ``storage.host_files``.
"""

from __future__ import annotations

import os

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import name_for, write_atomically

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline

FOLDER = "/var/lib/libvirt/images/vmha-guests"
"""It has a folder for each storage."""
RECORDS = "/var/lib/vmha/definitions"
RECEIVED = "received"
SAVED = "saved"
PROPERTY = "vmha-definition-"
"""With a digest of the definition's path. The value is REVISION:PATH."""
FETCH = ("vmha", "node-files", "--fetch")
SEND = ("vmha", "node-files", "--saved")
_OF_COMMAND = ("CIB_file", "SSH_AUTH_SOCK")


def revisions(cib: Configuration) -> dict[str, str]:
    """Return the current revision of each copied definition, by its path."""
    values = (text for key, text in cib.options.items() if key.startswith(PROPERTY))
    return {path: revision for revision, _, path in (v.partition(":") for v in values)}


def is_inside(path: str) -> bool:
    """Return whether a file is where vmha puts those that it copies."""
    return path.startswith(f"{FOLDER}/")


def records_of(config: str) -> str:
    """Return the folder with this host's records of a definition."""
    return f"{RECORDS}/{name_for(config)}"


def received(config: str) -> str:
    """Return the revision that this host has, "" if that is unknown."""
    return _recorded(config, RECEIVED)


def saved_on(config: str) -> str:
    """Return the last revision that ``save_config_on_stop`` has changed, or ""."""
    return _recorded(config, SAVED)


def mark_saved(config: str) -> None:
    """Have the recovery timer make a revision of this host's file; raises OSError."""
    write_atomically(f"{records_of(config)}/{SAVED}", received(config), 0o644)


def send_saved(config: str, environ: Mapping[str, str], deadline: Deadline) -> None:
    """Give the online hosts this host's file; raises AgentError."""
    _run([*SEND, config], environ, deadline)


def _recorded(config: str, name: str) -> str:
    try:
        with open(f"{records_of(config)}/{name}", "rb") as file:
            return file.read().decode(errors="replace")
    except OSError:
        return ""


def require_current(
    config: str, environ: Mapping[str, str], deadline: Deadline
) -> None:
    """Fetch the definition if this host has lost it or missed a change; raises Refused.

    For a definition that is not copied, nobody is asked.
    """
    if not (is_inside(config) or (config and os.path.isdir(records_of(config)))):
        return
    from contextlib import suppress

    from vmha.agents import pacemaker

    try:
        # The whole CIB is too much for the probe of each guest.
        current = revisions(pacemaker.Cluster(environ).read_options(deadline))
        if current.get(config) not in (None, received(config)):
            _run([*FETCH, config], environ, deadline)
        elif config in current and not os.path.exists(config):
            with suppress(AgentError):  # the caller finds it missing; a restore goes on
                _run([*FETCH, config], environ, deadline)
    except AgentError as error:
        raise Refused(f"{config} may be outdated on this host: {error}") from error


def _run(argv: list[str], environ: Mapping[str, str], deadline: Deadline) -> None:
    from vmha.agents import pacemaker

    passed = {name: environ[name] for name in _OF_COMMAND if name in environ}
    pacemaker.answer(argv, deadline, passed)
