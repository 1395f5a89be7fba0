"""All declared formats are treated alike, and are in docs/reference/formats.md."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from enum import Enum
from importlib import import_module
from pathlib import Path
from typing import Any, Union, get_args, get_origin

import pytest
from lab.checkout.source import ROOT, production

from vmha.agents.protocol.formats import Damaged, Format, Newer
from vmha.heartbeat.text.record import Record, _fields

FORMATS = {
    declared.name: declared
    for module in production()
    if re.search(r"^[A-Z_]+ = (\w+\.)?(Record|Format)\(", module.text, re.MULTILINE)
    for declared in vars(import_module(module.name)).values()
    if isinstance(declared, Format)
}
# Alert news are compressed, and the result of a command has no one shape.
RECORDS = {
    name: record
    for name, record in FORMATS.items()
    if isinstance(record, Record) and name not in ("alert news", "result of a command")
}
STAMPED = (
    "storage move",
    "former paths",
    "files of a snapshot",
    "files request",
    "files answer",
    "backup",
    "events answer",
    "files of a new guest",
    "files of a removed guest",
    "mirror's link",
    "revision of the cluster file",
)
each_record = pytest.mark.parametrize("record", RECORDS.values(), ids=RECORDS)
PLAIN = {str: "größe", int: 7, float: 1.5, bool: True, object: "any"}


def sample(record: Record, kind: Any, is_extended: bool = False) -> Any:
    """Return JSON for a type; if extended, with an unknown field at every level."""
    if kind in PLAIN:
        return PLAIN[kind]
    if fields := _fields(kind):
        pairs = {n: sample(record, inner, is_extended) for n, inner in fields.items()}
        pairs |= {"later": {"a": [1]}} if is_extended else {}
        return list(pairs.values()) if kind in record.rows else pairs
    if isinstance(kind, type(Enum)):
        return next(iter(kind)).value
    kinds = [inner for inner in get_args(kind) if inner not in (..., type(None))]
    items = [sample(record, inner, is_extended) for inner in kinds]
    if get_origin(kind) in (dict, Mapping):
        return {"db1": items[1]}
    return items[0] if get_origin(kind) is Union else items


def whole(record: Record, is_extended: bool = False) -> Any:
    raw = sample(record, record.kind, is_extended)
    is_stamped = record.version > 1 or record.name in STAMPED
    return {record.key: record.version, **raw} if is_stamped else raw


@each_record
def test_unknown_fields_of_an_indented_file_are_ignored_and_kept(
    record, tmp_path: Path
):
    file, extended = tmp_path / "record", whole(record, is_extended=True)
    file.write_text(json.dumps(extended, indent=2), "utf-8-sig")
    content = record.load(file)
    assert json.loads(record.text(content)) == whole(record)
    record.save(file, content)
    assert json.loads(file.read_text()) == extended


@each_record
def test_a_newer_or_damaged_file_is_named_and_not_replaced(record, tmp_path: Path):
    file, text = tmp_path / "record", json.dumps(whole(record))
    content = record.read(text, "")
    cases = dict.fromkeys(("", text[:-1], "null", "\xff", "[" * 100_000), Damaged)
    cases[json.dumps({record.key: record.version + 1})] = Newer
    for value, wrong in ((json.dumps(PLAIN[str]), "5"), ("1.5", "NaN"), ("7", "true")):
        if value in text:
            cases[text.replace(value, wrong)] = Damaged
    for bad, error in cases.items():
        file.write_text(bad, "latin-1")
        with pytest.raises(error, match=re.escape(str(file))):
            record.load(file)
        with pytest.raises(error):
            record.save(file, content)
        assert file.read_text("latin-1") == bad


@pytest.mark.parametrize(
    ("name", "count"),
    [
        ("failed backups", 3),
        ("account", 4),
        ("maintenance", 12),
        ("resize", 54),
        ("timing answer", 16),
        ("hardware request", 31),
        ("hardware answer", 36),
    ],
)
def test_no_field_is_added_where_a_released_reader_refuses_it(name: str, count: int):
    """The counts are those of the values in the types of 2b4736ed."""
    assert json.dumps(whole(RECORDS[name])).count(",") + 1 == count


def test_the_manual_lists_each_format_with_its_version() -> None:
    page = (ROOT / "docs/reference/formats.md").read_text("utf-8")
    rows = re.findall(r"^\| ([^|]+) \| (\d+) \|", page, re.MULTILINE)
    assert dict(rows) == {name: str(known.version) for name, known in FORMATS.items()}
