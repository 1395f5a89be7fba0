"""Lets a release write one record of each of its JSON formats, with every field set.

This covers the formats and fields that no lab produces, and the requests and answers.
Each value is another one, so that a reader cannot confuse two fields unnoticed. With
the release checked out in OLD:

    PYTHONPATH=OLD/tests/path:tests python3 -m lab.releases.stored_records COMMIT
"""

import itertools
import json
import pkgutil
import sys
from collections.abc import Mapping
from enum import Enum
from importlib import import_module
from typing import Union, get_args, get_origin

from lab.releases import stored
from vmha import heartbeat
from vmha.heartbeat.text.record import Record, _fields

FOLDER = stored.FOLDER / "records"
OWN_WRITER = "alert news"  # ``stored_recorder`` has a sample of it


def declared():
    """Return the JSON formats of the imported vmha, by their names."""
    modules = pkgutil.walk_packages(heartbeat.__path__, f"{heartbeat.__name__}.")
    return {
        record.name: record
        for module in modules
        for record in vars(import_module(module.name)).values()
        if isinstance(record, Record)
    }


def _filled(kind, numbers):
    """Return a value of a type; no boolean in it has its default."""
    if fields := _fields(kind):
        values = {name: _filled(inner, numbers) for name, inner in fields.items()}
        defaults = kind._field_defaults.items()
        return kind(**values | {name: False for name, on in defaults if on is True})
    if isinstance(kind, type(Enum)):
        return list(kind)[-1]
    if origin := get_origin(kind):
        kinds = [inner for inner in get_args(kind) if inner not in (..., type(None))]
        items = [_filled(inner, numbers) for inner in kinds]
        if origin in (dict, Mapping):
            return {items[0]: items[1]}
        return items[0] if origin is Union else items
    number = next(numbers)
    return {bool: True, int: number, float: number + 0.5}.get(kind, f"text{number}")


def main(commit):
    """Record one release."""
    lines = [
        f"{json.dumps(name)}: {record.text(_filled(record.kind, itertools.count(10)))}"
        for name, record in sorted(declared().items())
        if name != OWN_WRITER
    ]
    FOLDER.mkdir(exist_ok=True)
    (FOLDER / f"{commit}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
