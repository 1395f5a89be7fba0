"""The meta attributes of ``vmha move --storage``, as far as an agent needs them.

``heartbeat.records.storage_moves`` has their whole content.
"""

from __future__ import annotations

from collections.abc import Mapping

from vmha.agents.protocol.formats import BadRecord, Format

STORAGE_MOVE = "vmha-storage-move"
FORMER_PATHS = "vmha-former-paths"
BEFORE_SWITCH = "copying"


def may_switch(meta: Mapping[str, str]) -> bool:
    """Return whether a move may still give a guest other disks."""
    text = meta.get(STORAGE_MOVE)
    if not text:
        return False
    try:
        journal = Format("storage move").parse(text, STORAGE_MOVE)
    except BadRecord:
        return True
    return not isinstance(journal, dict) or journal.get("phase") == BEFORE_SWITCH
