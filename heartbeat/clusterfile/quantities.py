"""Sizes and durations with a unit, such as 4G and 30s, in the unit of their key.

Called by ``reading``. The schema's keyword ``unit`` says which keys take them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any

from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.sizes import Configs, NoSize
from vmha.heartbeat.text import durations, sizes

_SECONDS = {"ms": durations.MILLISECOND, "s": durations.SECOND, "h": durations.HOUR}
_MEMORY = "memory_mib"


def convert(section: Section, schema: Mapping[str, Any]) -> None:
    """Replace each quantity by its number; the schema refuses what stays a text."""
    for key, value in section.items():
        part = schema.get("properties", {}).get(key, schema.get("additionalProperties"))
        if part and isinstance(value, Section):
            convert(value, part)
        elif part and "unit" in part and isinstance(value, str):
            number = _number(value, part["unit"])
            if number is not None:
                section[key], section.written[key] = number, value


def _number(text: str, unit: str) -> int | None:
    if not text[-1:].isalpha():
        return None
    try:
        if unit == "MiB":
            return sizes.read_mib(text)
        number = durations.read_in(text, _SECONDS[unit])
    except ValueError:
        return None
    return int(number) if number.is_integer() else None


def warnings(root: Section) -> Iterator[str]:
    """Name memory that was probably meant in GiB: every plan with it is wrong."""
    owners = {f"guests.{name}": g for name, g in root.section("guests").sections()}
    for name, node in root.section("nodes").sections():
        owners |= {f"nodes.{name}.{key}": part for key, part in node.sections()}
    configs = Configs()
    for path, owner in sorted(owners.items()):
        mib = owner.get(_MEMORY, 0)
        if not 0 < mib <= sizes.MEANT_AS_GIB or owner.written[_MEMORY][-1].isalpha():
            continue
        with suppress(NoSize):
            if "config" in owner and configs.size(owner["config"]).memory_mib == mib:
                continue
        yield f"{path}.{_MEMORY} is {mib} MiB: write {mib}G, or {mib}M if you mean it."
