"""The one reader and writer of JSON that vmha stores or sends to another node.

The annotations of a NamedTuple are the schema. A field with a default may be absent,
and so a new field must have one. Unknown fields are ignored, and are kept when a record
is written over its former text. ``agents.protocol.formats`` has the rules for versions.
"""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Callable, Mapping
from enum import Enum
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Generic, TypeVar, Union, get_type_hints

from vmha.agents.protocol.files import write_atomically
from vmha.agents.protocol.formats import KEY, BadRecord, Format

Content = TypeVar("Content")
SAME_VERSION = "install the same version of vmha on all nodes"
"""The remedy for an answer that cannot be read."""


class Record(Format, Generic[Content]):
    """A format whose content has the type ``kind``; readers raise BadRecord.

    ``rows`` are the NamedTuples that are stored as arrays, not as objects. ``migrate``
    gives the JSON of older writers today's form. Version 1 is written only if it
    ``is_stamped``: released readers of most formats refuse a key that is new to them.
    """

    def __init__(
        self,
        name: str,
        kind: type[Content],
        version: int = 1,
        *,
        key: str = KEY,
        remedy: str = "",
        rows: tuple[type, ...] = (),
        migrate: Callable[[Any], Any] | None = None,
        is_stamped: bool = False,
    ) -> None:
        super().__init__(name, version, key, remedy)
        self.kind: Any = kind
        self.rows = rows
        self._migrate = migrate
        self._stamp = {key: version} if is_stamped or version > 1 else {}

    def read(self, text: str | bytes, where: object, **defaults: object) -> Content:
        """Return the content of a text; ``defaults`` are for fields that it lacks."""
        return self.of(self.parse(text, where), where, **defaults)

    def of(self, raw: Any, where: object, **defaults: object) -> Content:
        """Return the content of JSON's objects."""
        version = None
        if isinstance(raw, dict):
            raw = {**defaults, **raw}
            # Where the keys are names, a guest may be called "format".
            if _fields(self.kind) or isinstance(raw.get(self.key), int):
                version = raw.pop(self.key, None)
        if self.check(version, where) < self.version and not self._migrate:
            raise self.damaged(where, f"its {self.key} is not {self.version}")
        try:
            raw = self._migrate(raw) if self._migrate else raw
            content: Content = self._decoded(self.kind, raw, "it")
        except (ValueError, TypeError, LookupError, OverflowError) as error:
            raise self.damaged(where, error) from error
        return content

    def load(self, path: Path | str) -> Content | None:
        """Return the content of a file, None only if the file does not exist."""
        text = _stored(path)
        return None if text is None else self.read(text, path)

    def cached(self, path: Path | str) -> Content | None:
        """Return the content of a cache, None if it has to be rebuilt."""
        try:
            return self.load(path)
        except BadRecord:
            return None

    def as_json(self, content: Content, former: Any = None) -> Any:
        """Return JSON's objects, with the unknown fields of the ``former`` ones."""
        raw = self._encoded(content, former)
        return {**self._stamp, **raw, **self._stamp} if self._stamp else raw

    def text(self, content: Content) -> str:
        """Return a new record as one line."""
        return json.dumps(self.as_json(content), separators=(",", ":"))

    def save(
        self,
        path: Path | str,
        content: Content,
        mode: int = 0o600,
        indent: int | None = None,
    ) -> None:
        """Write a file and keep its unknown fields; also raises OSError.

        A newer or damaged file is not replaced.
        """
        former = None
        if (text := _stored(path)) is not None:
            former = self.parse(text, path)
            self.of(former, path)
        written = json.dumps(self.as_json(content, former), indent=indent)
        write_atomically(str(path), f"{written}\n", mode)

    def _decoded(self, kind: Any, raw: Any, field: str) -> Any:
        """Return a value of a type; raises ValueError with the name of the field."""
        actual = type(raw)
        if kind is float:
            if actual in (int, float) and math.isfinite(raw):
                return float(raw)
        elif kind is actual or kind is object or kind is Any:
            return raw
        elif _fields(kind):
            if actual in ((list, tuple) if kind in self.rows else (dict,)):
                return self._named(kind, raw)
        elif hasattr(kind, "__origin__"):
            return self._composed(kind, raw, field)
        elif issubclass(kind, Enum):
            return kind(raw)
        raise ValueError(f"{field} has a wrong type")

    def _named(self, kind: Any, raw: Any) -> Any:
        pairs = raw if isinstance(raw, dict) else dict(zip(kind._fields, raw))
        values = []
        for field, inner in _fields(kind).items():
            if field in pairs:
                value = pairs[field]
                # A shortcut for plain values: status reads the whole ledger.
                if type(value) is not inner or (
                    inner is float and not math.isfinite(value)
                ):
                    value = self._decoded(inner, value, field)
                values.append(value)
            elif field in kind._field_defaults:
                values.append(kind._field_defaults[field])
            else:
                raise ValueError(f"{field} is missing")
        return kind._make(values)

    def _composed(self, kind: Any, raw: Any, field: str) -> Any:
        origin, inner = kind.__origin__, kind.__args__
        if origin is Union:  # only the first alternative may be more than a plain type
            chosen = type(raw) if type(raw) in inner else inner[0]
            return self._decoded(chosen, raw, field)
        if origin in (dict, Mapping) and isinstance(raw, dict):
            return {n: self._decoded(inner[1], value, n) for n, value in raw.items()}
        if origin in (list, tuple) and isinstance(raw, (list, tuple)):
            if origin is list or inner[-1] is ...:
                inner = inner[:1] * len(raw)
            if len(raw) >= len(inner):
                return origin(self._decoded(*pair, field) for pair in zip(inner, raw))
        raise ValueError(f"{field} has a wrong type")

    def _encoded(self, value: Any, former: Any) -> Any:
        pairs = former if isinstance(former, dict) else {}
        items = former if isinstance(former, list) else []
        if type(value) in self.rows:
            padded = [*items, *[None] * len(value)]
            return [*map(self._encoded, value, padded), *items[len(value) :]]
        if hasattr(value, "_asdict"):
            return {**pairs, **self._encoded(value._asdict(), pairs)}
        if isinstance(value, Mapping):
            return {n: self._encoded(item, pairs.get(n)) for n, item in value.items()}
        if isinstance(value, (list, tuple)):
            return [self._encoded(item, self._same(item, items)) for item in value]
        return value

    def _same(self, item: Any, formers: list[Any]) -> Any:
        """Return the former JSON of a list's item, which may have moved or changed.

        An item is identified by its fields without a default, or else by all.
        """
        kind: Any = type(item)
        names = [name for name in _fields(kind) if name not in kind._field_defaults]
        names = names or list(_fields(kind))
        if not names:
            return None
        for former in formers:
            before = self._named(kind, former)
            if all(getattr(before, name) == getattr(item, name) for name in names):
                return former
        return None


@cache
def _fields(kind: Any) -> dict[str, Any]:
    """Return the types of a NamedTuple's fields, nothing for any other type."""
    if not hasattr(kind, "_fields"):
        return {}
    # Python 3.9 cannot evaluate "float | None".
    texts = {
        name: f"Union[{getattr(hint, '__forward_arg__', hint).replace('|', ',')}]"
        for name, hint in kind.__annotations__.items()
    }
    names = {**vars(sys.modules[kind.__module__]), "Union": Union, "Mapping": Mapping}
    return get_type_hints(SimpleNamespace(__annotations__=texts), names)


def _stored(path: Path | str) -> bytes | None:
    try:
        return Path(path).read_bytes()
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise BadRecord(f"{path} cannot be read: {error.strerror}") from error
