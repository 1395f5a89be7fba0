"""The version of everything that vmha stores or sends to another node.

Each format is declared once, beside its writer, and has a row in
docs/reference/formats.md. A new field needs no new version: readers ignore it and keep
it. The version rises only if an older reader would misread the record. An absent
version is 1.

The agents use this module alone, because it loads nothing. The command reads typed
values with ``heartbeat.text.record``.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

KEY = "format"
MOST_DIGITS = 9


class BadRecord(Refused):
    """A record exists and cannot be read. It must stay as it is."""


class Newer(BadRecord):
    """A record has the format of a newer vmha."""


class Damaged(BadRecord):
    """A record is not what its version says."""


class Format:
    """A format with the newest version that this vmha knows, in the field ``key``.

    ``remedy`` says what to do about a damaged record. In all methods ``where`` names
    the record for people: its path, or "the attribute X of node1".
    """

    def __init__(
        self, name: str, version: int = 1, key: str = KEY, remedy: str = ""
    ) -> None:
        self.name = name
        self.version = version
        self.key = key
        self.remedy = remedy

    def damaged(self, where: object, reason: object) -> Damaged:
        """Return the error for a damaged record."""
        remedy = f"; {self.remedy}" if self.remedy else ""
        return Damaged(f"{where} is damaged and cannot be read ({reason}){remedy}")

    def check(self, version: object, where: object) -> int:
        """Return a record's version, given as a number or text; raises BadRecord."""
        digits = "1" if version is None else str(version)
        if not digits.isdecimal() or len(digits) > MOST_DIGITS or not int(digits):
            raise self.damaged(where, f"{self.key} is not a version number")
        if int(digits) > self.version:
            raise Newer(f"{where} is from a newer vmha: upgrade this node")
        return int(digits)

    def parse(self, text: str | bytes, where: object) -> Any:
        """Return JSON's objects without a look at them; raises Damaged."""
        import json  # 3 ms, which no guest's monitor pays

        try:
            text = text.decode() if isinstance(text, bytes) else text
            return json.loads(text.removeprefix("\ufeff"))
        except (ValueError, RecursionError) as error:
            raise self.damaged(where, "it is not JSON") from error

    def pairs(self, text: str | bytes, where: object) -> dict[str, Any]:
        """Return a JSON object of a known version; raises BadRecord."""
        pairs = self.parse(text, where)
        if not isinstance(pairs, dict):
            raise self.damaged(where, "it is not a JSON object")
        self.check(pairs.get(self.key), where)
        return pairs

    def split(self, text: str, where: object) -> list[str]:
        """Return the fields between colons; raises BadRecord for one like format=2."""
        fields = text.split(":")
        for field in fields:
            if field.startswith(f"{self.key}="):
                self.check(field.partition("=")[2], where)
        return fields
