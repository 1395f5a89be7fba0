"""The meta attributes of ``vmha move --storage``, as far as an agent needs them.

``heartbeat.records.storage_moves`` has their whole content.
"""

from __future__ import annotations

from collections.abc import Mapping

from vmha.agents.protocol.formats import BadRecord, Format

STORAGE_MOVE = "vmha-storage-move"
FORMER_PATHS = "vmha-former-paths"
SETTLED = "unconfirmed"
_UNREADABLE = {"may_switch": True}


def is_unsettled(meta: Mapping[str, str]) -> bool:
    """Return whether members may differ in which copy of a guest is current."""
    journal = _journal(meta)
    return bool(journal.get("may_switch")) and journal.get("phase") != SETTLED


def why_held(meta: Mapping[str, str], guest: str) -> str:
    """Say why a person must choose between the copies of a guest; else ""."""
    if not (is_unsettled(meta) and _journal(meta).get("is_held")):
        return ""
    return (
        f"{guest} may have run on its other disks: the cluster was unblocked during "
        "their move. Bring the absent members back, and see "
        "docs/how-to/moving-disks.md; "
        f"vmha move {guest} --abort --force accepts the disks of its present config"
    )


def _journal(meta: Mapping[str, str]) -> Mapping[str, object]:
    text = meta.get(STORAGE_MOVE)
    if not text:
        return {}
    try:
        journal = Format("storage move").parse(text, STORAGE_MOVE)
    except BadRecord:
        return _UNREADABLE
    return journal if isinstance(journal, dict) else _UNREADABLE
