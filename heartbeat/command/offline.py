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


def admitted(
    command: table.Subcommand,
    action: str,
    environ: Mapping[str, str],
    only_reads: bool = False,
) -> Mapping[str, str]:
    """Return the environment for a subcommand; raises CannotDo if it must not run."""
    given = next((name for name in (SHADOW, FILE) if name in environ), None)
    if given is None:
        return environ
    from vmha.heartbeat.api.saved_cib import may_have_guests, shadow_file

    if not environ[given]:
        raise CannotDo(f"{given} is empty: name a saved CIB, or unset it", given)
    why = ""
    if command.saved == table.REFUSES:
        why = "works on the running cluster"
    elif command.saved == table.READING and not only_reads:
        why = "with these arguments works on the running cluster"
    elif command.saved == table.OUTSIDE and action != "list" and may_have_guests():
        why = "works on the guests and disks of this node's cluster"
    if why:
        name = f"{command.name} {action}".rstrip()
        said = f"{given} names a saved configuration, but vmha {name} {why}"
        raise CannotDo(f"{said}: unset {given}", given)
    path = environ[FILE] if given == FILE else shadow_file(environ)
    rest = {name: value for name, value in environ.items() if name != SHADOW}
    return {**rest, FILE: os.path.abspath(path)}  # the tools run in another folder
