"""How guests are backed up, as meta attributes of their resources, and back.

Pure. Called by ``rendering``, the import, and everything that backs up or watches over
copies. Pacemaker ignores the attributes. They are in the CIB so that every node has
them, and the schedule goes on wherever the guest runs. ``pcs resource meta`` and
``crm resource meta`` change them without a restart of the guest.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import fields

from vmha.agents.cib import Configuration, number
from vmha.heartbeat.render.marks import PREFIX
from vmha.heartbeat.render.model import Backup

NAMELESS = "vmha"
"""Stands for the name of a cluster that has none."""
FOLDER = f"{PREFIX}backup-folder"
COMPRESSIONS = ("none", "zstd")
_TIME_OF_DAY = r"([01]?[0-9]|2[0-3]):[0-5][0-9]"


def attributes(backup: Backup | None) -> dict[str, str]:
    """Return the meta attributes; what a default supplies is left out."""
    if backup is None:
        return {}
    given = {one.name: getattr(backup, one.name) for one in fields(Backup)}
    defaults = {one.name: one.default for one in fields(Backup)}
    return {_name(n): str(v) for n, v in given.items() if v != defaults[n]}


def _name(field: str) -> str:
    return f"{PREFIX}backup-{field.replace('_', '-')}"


def configured(meta: Mapping[str, str]) -> Backup | None:
    """Return how a guest is backed up according to its meta attributes.

    None without a folder. An invalid value, and 0 hours, count as the default; see
    ``invalid``.
    """
    if not meta.get(FOLDER):
        return None
    found: dict[str, str | int] = {}
    for one in fields(Backup):
        text = meta.get(_name(one.name), "")
        if isinstance(one.default, int):
            if _is_number(one.name, text):
                found[one.name] = number(text)
        elif text and _is_text(one.name, text):
            found[one.name] = text
    return Backup(**found)  # type: ignore[arg-type]


def _is_number(field: str, text: str) -> bool:
    may_be_0 = field.startswith("keep") and field != "keep_last"
    return text.isdecimal() and number(text) >= (0 if may_be_0 else 1)


def _is_text(field: str, text: str) -> bool:
    if field == "compression":
        return text in COMPRESSIONS
    if field == "at":
        return re.fullmatch(_TIME_OF_DAY, text) is not None
    return True


def invalid(meta: Mapping[str, str]) -> tuple[str, ...]:
    """Return the settings that cannot be read, as NAME=VALUE.

    These are invalid values, and misspelt rules for keeping copies. While there is
    one, no copy of the guest is deleted.
    """
    numbers = {
        _name(f.name): f.name for f in fields(Backup) if isinstance(f.default, int)
    }
    texts = {
        _name(f.name): f.name for f in fields(Backup) if isinstance(f.default, str)
    }
    found = []
    for name, text in sorted(meta.items()):
        if name in numbers:
            is_valid = text in ("", "0") or _is_number(numbers[name], text)
        elif name in texts:
            is_valid = not text or _is_text(texts[name], text)
        else:
            is_valid = not name.startswith(_name("keep"))
        if not is_valid:
            found.append(f"{name}={text}")
    return tuple(found)


def backed_up(cib: Configuration) -> dict[str, Backup]:
    """Return the guests that are backed up, and how."""
    guests = sorted(cib.guests("vmha", "VirtualMachine"))
    found = {name: configured(cib.meta(name)) for name in guests}
    return {name: one for name, one in found.items() if one is not None}
