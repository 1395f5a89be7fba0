"""What the agent and its collectors remember until the node is booted again.

One small JSON file each, on a tmpfs. Times in them are of the monotonic clock. So a
record from before the boot, where /run has survived it, is ignored.
"""

from __future__ import annotations

import json
import os

from vmha.agents.protocol import files
from vmha.agents.protocol.formats import BadRecord, Format

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

FOLDER = "/run/vmha/health"
FORMAT = Format("health readings")
BOOT = "/proc/sys/kernel/random/boot_id"


class Records:
    """The records in a folder."""

    __slots__ = ("_boot", "folder")

    def __init__(self, folder: str = FOLDER, boot: str = BOOT) -> None:
        self.folder = folder
        with open(boot, encoding="ascii") as file:
            self._boot = file.read().strip()

    def read(self, name: str) -> dict[str, Any]:
        """Return a record, empty if there is none of this boot."""
        try:
            with open(self._path(name), encoding="utf-8") as file:
                record = FORMAT.pairs(file.read(), name)
        except (OSError, ValueError, BadRecord):
            return {}
        is_ours = record.pop("boot", "") == self._boot
        return record if is_ours else {}

    def write(self, name: str, record: dict[str, Any]) -> None:
        """Replace a record; raises OSError."""
        os.makedirs(self.folder, mode=0o700, exist_ok=True)
        text = json.dumps({"boot": self._boot, **record})
        files.write_atomically(self._path(name), text)

    def _path(self, name: str) -> str:
        return os.path.join(self.folder, f"{name}.json")
