"""Settings of one guest, typed as KEY=VALUE, put into a cluster file's text. Pure.

Called by ``vmha set``. The caller reads the result, which checks the values.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from vmha.heartbeat.clusterfile import document, editing, flow

LISTS = ("tags", "prefer", "after")
KEYS = (*LISTS, "class", "priority", "ha", "recovery", "answers", "start", "backup")
"""The others describe its definition, its disks or its place, and need more care."""


def changed(text: str, guest: str, settings: Mapping[str, str]) -> str:
    """Return the text with values at paths such as backup.at; raises Unfit.

    An empty value removes its key. A guest's backup replaces that of its class as a
    whole, so it begins as a copy of that.
    """
    before = document.content(text)
    wanted = document.content(text)
    entry = wanted["guests"][guest]
    for path in sorted(settings, key=lambda path: path != "class"):
        of_class = (before.get("classes") or {}).get(entry.get("class"), {})
        is_inherited = path.startswith("backup.") and "backup" not in entry
        if is_inherited:
            entry["backup"] = document.plain(of_class.get("backup", {}))
        _put(entry, path.split("."), _value(path, settings[path]))
        if is_inherited and entry.get("backup") == of_class.get("backup"):
            entry.pop("backup", None)
    for key in KEYS:
        if entry.get(key) != before["guests"][guest].get(key):
            text = editing.without_value(text, guest, key)
            if key in entry:
                text = editing.with_value(text, guest, key, flow.text(entry[key]))
    if document.content(text) != wanted:  # anchors and merge keys tie entries together
        raise editing.Unfit(f"guests.{guest}")
    return text


def _value(path: str, text: str) -> flow.Value | None:
    if path in LISTS:
        return list(dict.fromkeys(text.replace(",", " ").split())) or None
    if path == "ha" and text in ("true", "false"):
        return text == "true"
    if path != "class" and re.fullmatch(r"-?[0-9]{1,18}", text):
        return int(text)
    return text or None


def _put(section: dict[str, Any], path: list[str], value: flow.Value | None) -> None:
    key, *rest = path
    if rest:
        inner = section.get(key)
        if not isinstance(inner, dict):
            if value is None:
                return
            inner = {}
        _put(inner, rest, value)
        value = inner or None
    if value is None:
        section.pop(key, None)
    else:
        section[key] = value
