"""How vmha knows what it wrote into a CIB: by ids, and by a mark on resources.

Pure. ``apply`` changes and removes only this; ``importing`` reads it back exactly.
"""

from __future__ import annotations

from vmha.agents.cib import constraints, membership
from vmha.agents.protocol.formats import Format

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from lxml import etree

PREFIX = "vmha-"
MARK, MARKED = "written-by", "vmha"
FORMAT = Format("configuration", 3, "vmha-format", "delete it")
"""Versions 1 and 2 differ in their scores. Only 3, with named storages, is stated."""
MAINTENANCE = "vmha-maintenance"
"""The attribute of a node on which ``vmha maintain`` has not ended."""
POWER = membership.POWER
PROVEN = "vmha-fencing-proof"
"""The attribute of a node that went down when its fence devices were used."""
WATCHDOG_PROVEN = "vmha-watchdog-proof"
"""The attribute of a node that its watchdog has reset: DRIVER:TIMEOUT."""
PROOFS = (PROVEN, WATCHDOG_PROVEN)
RESIZE = "vmha-resize"
"""The attribute of a node on which ``vmha resize`` has not ended."""
MIGRATION = "moved-by-vmha-"
"""Begins the constraint of a move. With "vmha-", ``vmha apply`` would remove it."""
RESTART = constraints.RESTART
"""With a guest's name: the expiring constraint of ``vmha restart``."""
BEFORE = "vmha-role-before"
"""A guest's target-role from before vmha stopped it to exchange its disks."""
EXCHANGE = "vmha-exchange"
"""The command that exchanges a guest's disks. The agent refuses a start meanwhile."""
MOVE = "site move"
"""With the guest's name: that command while the guest leaves for another site."""
RENAME = "vmha-rename"
"""The journal of a guest's unfinished ``vmha rename``, which also sets EXCHANGE."""
FORMER_NAMES = "vmha-former-names"
"""What a renamed guest and its files were called."""
LIVE_RESTORE = "vmha-live-restore"
"""The record of a guest whose images still need a backup (``live_restores``)."""
RESTORING = "it still needs its backup; let it run until its live restore has ended"
TAGS = "vmha-tags"
"""The words by which commands can select a guest, separated by commas."""


def tags(meta: Mapping[str, str]) -> tuple[str, ...]:
    """Return the tags of a guest with these meta attributes."""
    return tuple(meta.get(TAGS, "").replace(",", " ").split())


def is_moving(meta: Mapping[str, str]) -> bool:
    """Return whether a move to another site may be what holds a guest stopped."""
    return is_held(meta) and meta.get(EXCHANGE, MOVE).startswith(MOVE)


def why_moving(meta: Mapping[str, str]) -> str:
    """Say how a guest's move to another site ends, "" if none is open."""
    command = meta.get(EXCHANGE, "")
    if not command.startswith(MOVE):
        return ""
    return (
        "it is stopped for its move to another site; if that command was killed, run "
        f"vmha {command}, or vmha {command} --abort"
    )


def why_renaming(meta: Mapping[str, str]) -> str:
    """Say how a guest's rename ends, "" if none is open."""
    if not (meta.get(RENAME) and meta.get(EXCHANGE)):
        return ""
    return f"it is being renamed; if that command was killed, run vmha {meta[EXCHANGE]}"


def why_restoring(meta: Mapping[str, str]) -> str:
    """Say that a guest's disks are incomplete, "" if no live restore is under way."""
    return RESTORING if meta.get(LIVE_RESTORE) else ""


def is_held(meta: Mapping[str, str]) -> bool:
    """Return whether a guest with these meta attributes waits for such a command."""
    is_stopped = meta.get("target-role", "").lower() == "stopped"
    return bool(meta.get(EXCHANGE) or (meta.get(BEFORE) and is_stopped))


def is_own(element: etree._Element) -> bool:
    """Return whether vmha wrote an element, by its id."""
    return str(element.get("id") or "").startswith(PREFIX)


def is_marked(primitive: etree._Element) -> bool:
    """Return whether vmha wrote this resource, which is named after its guest."""
    pairs = primitive.iterfind("meta_attributes/nvpair")
    return any(p.get("name") == MARK and p.get("value") == MARKED for p in pairs)


def check_format(cib: etree._Element) -> None:
    """Raise BadRecord if a newer vmha wrote the configuration."""
    for pair in cib.iterfind(f"configuration/crm_config/*/*[@name='{FORMAT.key}']"):
        FORMAT.check(pair.get("value"), f"the cluster property {FORMAT.key}")
