"""The warnings of this node's timers, which the sender of alerts reads.

A timer stores all that holds now, and the senders find out what is new. So a warning is
sent once for the whole cluster, also if a sender was not running when it began.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.agents.protocol.files import name_for, write_atomically
from vmha.heartbeat.text.record import Record

FOLDER = "/var/lib/vmha/warnings"
FORMAT = Record("warnings", dict[str, str])


def warn(topic: str, texts: Mapping[str, str]) -> None:
    """Replace the warnings of a topic by these, by key; raises OSError.

    A key is sent once, whatever its text becomes, and again only after no node has
    had it. The first sentence of the text is the subject of the message.
    """
    if texts != of(topic):
        Path(FOLDER).mkdir(mode=0o755, parents=True, exist_ok=True)
        write_atomically(str(_path(topic)), FORMAT.text(dict(texts)))


def of(topic: str) -> dict[str, str]:
    """Return the warnings of a topic, by key."""
    return FORMAT.cached(_path(topic)) or {}


def read() -> dict[str, str]:
    """Return the warnings of all topics; each key begins with its topic."""
    return {
        f"{path.stem} {key}": text
        for path in sorted(vfs.glob(Path(FOLDER), "*.json"))
        for key, text in (FORMAT.cached(path) or {}).items()
    }


def _path(topic: str) -> Path:
    return Path(FOLDER, f"{name_for(topic)}.json")
