"""The comments of a valid cluster file, and its text without the secrets in them. Pure.

``secrets`` refuses a password as a value. A line that was commented out may still have
one, and so may an unused ``x-`` key. These must not
be copied to other nodes.
"""

from __future__ import annotations

import re
from bisect import bisect
from collections.abc import Iterator
from typing import Any

from vmha.heartbeat.clusterfile.document import ANCHORS
from vmha.heartbeat.clusterfile.secrets import is_secret

WITHHELD = "(withheld)"
_NAMED = re.compile(r"""(?<![\w-])(?:([\w-]+)["']?(?:\s*[:=]| is )|(-[\w-]+) )\s*""")
_SHORT = ("pw", "pwd", "pass", "-P")
_URL = re.compile(r"://(\S+)")
_TOKEN = re.compile(r":[^/]*@|\?.*=|hook|ntfy|[A-Za-z0-9]{20}|[0-9a-f-]{32}")


def masked(remark: str) -> str:
    """Return free text up to the first thing that looks like a secret."""
    starts = [url.start(1) for url in _URL.finditer(remark) if _TOKEN.search(url[1])]
    for match in _NAMED.finditer(remark):
        name = match[1] or match[2]
        rest = remark[match.end() :]
        is_named = is_secret(name) or name in _SHORT or name.lower() in _SHORT
        if is_named and rest and not rest.startswith("["):  # such as the rule pin
            starts.append(match.end())
    return remark[: min(starts)] + WITHHELD if starts else remark


def of(text: str) -> list[re.Match[str]]:
    """Return the comments: each # outside of a scalar begins one."""
    import yaml

    if "#" not in text:
        return []
    edges = [
        mark.index
        for token in yaml.scan(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader))
        if isinstance(token, yaml.ScalarToken)
        for mark in (token.start_mark, token.end_mark)
    ]
    comments = []
    at = 0
    pattern = re.compile("#[^\r\n\x85\u2028\u2029]*")
    while match := pattern.search(text, at):
        after = bisect(edges, match.start())
        at = edges[after] if after % 2 else match.end()
        comments += [] if after % 2 else [match]
    return comments


def without_secrets(text: str) -> tuple[str, list[int]]:
    """Return the text with its secrets masked, and the lines that were changed."""
    edits = {comment.span(): masked(comment[0]) for comment in of(text)}
    edits.update(_unused(text) if ANCHORS in text else ())
    lines: list[int] = []
    for (start, end), shown in sorted(edits.items(), reverse=True):
        if shown != text[start:end]:
            text = text[:start] + shown + text[end:]
            lines.insert(0, text.count("\n", 0, start) + 1)
    return text, lines


def _unused(text: str) -> Iterator[tuple[tuple[int, int], str]]:
    """Yield place and replacement of the secrets that only ``x-`` keys have."""
    import yaml

    pairs = yaml.compose(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader)).value
    used = {
        scalar
        for key, value in pairs
        if not key.value.startswith(ANCHORS)
        for scalar in _scalars(value)
    }
    for key, value in pairs:
        for scalar in {*_scalars(value)} - used:
            is_named = scalar is value and value.value and is_secret(key.value)
            if is_named or masked(scalar.value) != scalar.value:
                start = scalar.start_mark.index
                written = text[start : scalar.end_mark.index].rstrip()
                anchor = f"{written.split()[0]} " if written.startswith("&") else ""
                yield (start, start + len(written)), anchor + WITHHELD


def _scalars(node: Any) -> Iterator[Any]:
    if node.id == "scalar":
        yield node
        return
    for child in node.value:
        yield from _scalars(child[1] if node.id == "mapping" else child)
