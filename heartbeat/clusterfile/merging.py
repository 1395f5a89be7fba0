"""A part of a cluster file, worked into the text of a whole one. Pure.

Called by ``vmha edit --merge``. Mappings are merged, null removes a key, and any other
value replaces the former one. The caller reads the result, which checks the values.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from vmha.heartbeat.clusterfile import document, editing
from vmha.heartbeat.clusterfile.document import Path, Section
from vmha.heartbeat.clusterfile.errors import BadClusterFile, Problem

OF_COMMANDS = {
    **dict.fromkeys(("cpu", "memory_mib"), "vmha resize"),
    **dict.fromkeys(("config", "mirror", "lvm", "rbd"), "vmha move --storage"),
}
"""A guest's keys that follow its hardware. A repeated merge would set them back."""


def parse(text: str, source: str) -> Section:
    """Return the settings in a text; raises BadClusterFile."""
    settings, problems = document.parse(text)
    for path in _unreadable(settings, ()):
        advice = "YAML does not read this as text or a plain number: write it in quotes"
        problems.append(settings.problem(path, advice))
    if problems:
        raise BadClusterFile(source, problems)
    return settings


def merged(text: str, settings: Section, source: str) -> str:
    """Return a file's text with the settings; raises BadClusterFile and Unfit."""
    before = document.content(text)
    # No command could add a line to a new "guests: {}".
    sections = {key: value for key, value in settings.items() if value != {}}
    after = _merged(before, document.plain(sections))
    if problems := list(_of_guests(before, after, settings)):
        raise BadClusterFile(source, problems)
    for path in _differences(before, after):
        text = editing.with_setting(text, path, after)
    if tied := next(_differences(document.content(text), after), None):
        advice = "an anchor ties these settings to others: change them with vmha edit"
        raise BadClusterFile(source, [Problem(0, document.path_text(tied), advice)])
    return text


def _unreadable(value: object, path: Path) -> Iterator[Path]:
    if isinstance(value, document.Other):
        yield path
    elif isinstance(value, dict):
        for key, inner in value.items():
            yield from _unreadable(inner, (*path, key))
    elif isinstance(value, list):
        for index, inner in enumerate(value):
            yield from _unreadable(inner, (*path, index))


def _merged(former: object, settings: Mapping[str, Any]) -> dict[str, Any]:
    result = dict(former) if isinstance(former, dict) else {}
    for key, value in settings.items():
        if value is None:
            result.pop(key, None)
        elif not isinstance(value, dict):
            result[key] = value
        else:
            inner = _merged(result.get(key), value)
            removes_only = value and not inner
            if result.get(key) or not removes_only:
                result[key] = inner
    return result


def _differences(
    before: Mapping[str, Any], after: Mapping[str, Any]
) -> Iterator[tuple[str, ...]]:
    """Yield the changed paths; removals come last, so no mapping is empty between."""
    for key in {**after, **before}:
        old, new = before.get(key), after.get(key)
        if isinstance(old, dict) and isinstance(new, dict):
            yield from ((key, *path) for path in _differences(old, new))
        elif old != new:
            yield (key,)


def _of_guests(
    before: Mapping[str, Any], after: Mapping[str, Any], settings: Section
) -> Iterator[Problem]:
    """Yield the changes of guests that belong to other commands."""
    old = before.get("guests") or {}
    new = after.get("guests")
    if not isinstance(new, dict):
        new = {}
    for name, *keys in _differences(old, new):
        if name not in old:
            advice = (
                "there is no such guest: first make it with vmha create or vmha add"
            )
        elif name not in new:
            advice = "a merge removes no guest: use vmha remove"
        elif keys and keys[0] in OF_COMMANDS:
            advice = f"leave this key out: {OF_COMMANDS[keys[0]]} changes it"
        elif keys == ["backup"] and (lost := _uninherited(before, name, settings)):
            advice = (
                "it replaces the backup of the guest's class as a whole: also give "
                f"{', '.join(lost)}; null chooses the default"
            )
        else:
            continue
        path = document.path_text(("guests", name, *keys))
        line = settings.section("guests").lines.get(name, settings.lines["guests"])
        yield Problem(line, path, advice)


def _uninherited(before: Mapping[str, Any], name: str, settings: Section) -> list[str]:
    """Return what a guest's first own backup omits; a lost keep deletes backups."""
    guest = before["guests"][name]
    given = settings["guests"][name]["backup"]
    if not isinstance(given, dict):
        return []
    of_class = (before.get("classes") or {}).get(guest.get("class")) or {}
    return [key for key in of_class.get("backup") or () if key not in given]
