"""The rule for a saved CIB: a subcommand that is given one leaves the cluster alone.

Called by ``main`` before any subcommand runs. Pacemaker's tools take a saved CIB from
CIB_file or CIB_shadow; below ``main`` only CIB_file is left. ``table`` says what each
subcommand does with it. ``cluster.remote`` contacts no other node meanwhile.
"""

from __future__ import annotations

import os

from vmha.heartbeat.command import table
from vmha.heartbeat.operation.errors import CannotDo

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

FILE, SHADOW = "CIB_file", "CIB_shadow"
OWN_CIB = "/var/lib/pacemaker/cib/cib.xml"
"""Where Pacemaker keeps this node's configuration, also while it is stopped."""
ANSWERS_S = 30.0


def admitted(
    command: table.Subcommand, action: str, environ: Mapping[str, str]
) -> Mapping[str, str]:
    """Return the environment for a subcommand; raises CannotDo if it must not run."""
    given = next((name for name in (SHADOW, FILE) if name in environ), None)
    if given is None:
        return environ
    if not environ[given]:
        raise CannotDo(f"{given} is empty: name a saved CIB, or unset it", given)
    why = ""
    if command.saved == table.REFUSES:
        why = "works on the running cluster"
    elif command.saved == table.OUTSIDE and action != "list" and _may_have_guests():
        why = "works on the guests and disks of this node's cluster"
    if why:
        name = f"{command.name} {action}".rstrip()
        said = f"{given} names a saved configuration, but vmha {name} {why}"
        raise CannotDo(f"{said}: unset {given}", given)
    path = environ[FILE] if given == FILE else _shadow_file(environ)
    rest = {name: value for name, value in environ.items() if name != SHADOW}
    return {**rest, FILE: os.path.abspath(path)}  # the tools run in another folder


def _shadow_file(environ: Mapping[str, str]) -> str:
    from vmha.agents import pacemaker
    from vmha.agents.protocol.deadline import Deadline

    names = (SHADOW, "CIB_shadow_dir", "HOME")
    passed = {name: environ[name] for name in names if name in environ}
    words = ["crm_shadow", "--file"]
    return pacemaker.answer(words, Deadline(ANSWERS_S), passed).strip()


def _may_have_guests() -> bool:
    """Return whether this machine is a node of a cluster with guests, or may be one."""
    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.errors import Refused
    from vmha.heartbeat.cluster.live import parsed
    from vmha.heartbeat.forecast.guests import AGENTS

    try:
        with open(OWN_CIB, encoding="utf-8", errors="replace") as file:
            return bool(Configuration(parsed(file.read())).of_agents(AGENTS))
    except FileNotFoundError:
        return False
    except (OSError, Refused):
        return True
