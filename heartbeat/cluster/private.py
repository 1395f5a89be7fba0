"""Files with passwords, which only root may read.

Called for whatever logs in somewhere: messages, off-site copies. The content is never
in an error.
"""

from __future__ import annotations

import os
import re
from typing import NamedTuple

from vmha.agents.protocol import files
from vmha.agents.protocol.errors import BadOnThisNode

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline

OTHERS = 0o077
_ASSIGNMENT = re.compile(r"(?:export\s+)?([A-Za-z_]\w*)(\s*=\s*(.*))")
# What a shell takes literally (POSIX, "Quoting").
_LITERAL = re.compile(r"""=('[^']*'|"[^"$`\\]*"|(?!~)[^\s'"$`\\|&;<>()]*)""")


class Variables(NamedTuple):
    """Environment variables from a file.

    ``ambiguity`` says where a shell would read other values, "" if nowhere. ``warning``
    names the first comment that is part of a value.
    """

    values: dict[str, str]
    ambiguity: str
    warning: str


def lines(path: str, deadline: Deadline) -> list[str]:
    """Return a file's lines without spaces around them; raises AgentError."""
    return [line.strip() for line in _read(path, deadline).text.splitlines()]


def variables(path: str, deadline: Deadline) -> Variables:
    """Read lines of NAME=VALUE, with or without quotes; raises AgentError.

    Nothing is expanded. A comment after a value is part of it, as for systemd and all
    releases: it may be in a password that is in use.
    """
    file = _read(path, deadline)
    values = {}
    ambiguity = ""
    warning = ""
    if not file.is_plain:
        ambiguity = f"a shell misreads {path}: {files.SAVE_PLAIN}"
    for number, line in enumerate(map(str.strip, file.text.splitlines()), 1):
        if not line or line.startswith("#"):
            continue
        place = f"{path}, line {number}"
        match = _ASSIGNMENT.fullmatch(line)
        if match is None:
            raise BadOnThisNode(f"{place} is not NAME=VALUE")
        name, assigned, value = match.groups()
        is_quoted = len(value) > 1 and value[0] == value[-1] and value[0] in "'\""
        if not is_quoted and re.search(r"\s#", assigned):
            warning = warning or (
                f"{place} has a comment, which vmha takes as part of the value. If "
                "that has worked, put value and comment in one pair of single quotes; "
                "if not, move the comment to a line of its own"
            )
        if not ambiguity and not _LITERAL.fullmatch(assigned):
            ambiguity = f"a shell reads {place} differently: write it as NAME='VALUE'"
        values[name] = value[1:-1] if is_quoted else value
    return Variables(values, warning or ambiguity, warning)


def _read(path: str, deadline: Deadline) -> files.TextFile:
    data = files.read_bytes(path, deadline)
    status = os.stat(path)  # cannot hang: the file has just been read
    if status.st_uid not in (0, os.geteuid()) or status.st_mode & OTHERS:
        raise BadOnThisNode(f"{path} can be read or changed by others: chmod 600 it")
    return files.TextFile(data, path)
