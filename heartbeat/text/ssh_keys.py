"""Public SSH keys as people save them. Pure.

Sources: RFC 4253 (6.6), RFC 4716, and OpenSSH's PROTOCOL.u2f and sshd(8).
"""

from __future__ import annotations

import base64
import re

# A key consists of fields with a length; the first one is its type.
_FIELDS = {
    "ssh-ed25519": 2,
    "ssh-rsa": 3,
    "ssh-dss": 5,
    "ecdsa-sha2-nistp256": 3,
    "ecdsa-sha2-nistp384": 3,
    "ecdsa-sha2-nistp521": 3,
    "sk-ssh-ed25519@openssh.com": 3,
    "sk-ecdsa-sha2-nistp256@openssh.com": 4,
}
_FIRST_OPTION = (
    r"(?i:no-|permit|restrict|command=|environment=|expiry-time=|from=|principals="
    r"|tunnel=|cert-authority|verify-required|pty|user-rc|(?:agent|port|x11)-forward)"
)
_OPTIONS = rf'{_FIRST_OPTION}(?:[^\s"]|"(?:\\.|[^"\\])*")*'
_KEY = re.compile(rf"(?:{_OPTIONS}\s+)?((?:ssh|ecdsa|sk)-\S+)\s+(AAAA\S*)")
_BLOCK = re.compile(
    r"(?ms)^---- BEGIN SSH2 PUBLIC KEY ----\s*$(.*?)^---- END SSH2 PUBLIC KEY ----"
)
_HEADER = re.compile(r"(?m)^[^:\n]+:(.*\\\n)*.*$")


def is_whole(kind: str, encoded: str) -> bool:
    """Return whether ``encoded`` is all of a key of this type."""
    fields = _fields(encoded)
    if len(fields) < 2 or fields[0] != kind.encode():
        return False
    return len(fields) == _FIELDS.get(kind, len(fields))


def in_line(line: str) -> tuple[str, str] | None:
    """Return the key's type and data, None if it is no line of authorized_keys."""
    match = _KEY.match(line)
    return (match[1], match[2]) if match else None


def as_lines(text: str) -> str:
    """Return a text with each key of RFC 4716 as one line; line numbers stay."""

    def as_line(block: re.Match[str]) -> str:
        encoded = "".join(_HEADER.sub("", block[1]).split())
        if not (fields := _fields(encoded)):
            return block[0]
        kind = fields[0].decode(errors="replace")
        return f"{kind} {encoded}" + "\n" * block[0].count("\n")

    return _BLOCK.sub(as_line, text)


def _fields(encoded: str) -> list[bytes]:
    """Return none if the last one is cut off."""
    try:
        blob = base64.b64decode(encoded, validate=True)
    except ValueError:
        return []
    fields = []
    end = 0
    while end < len(blob):
        start = end + 4
        end = start + int.from_bytes(blob[end:start], "big")
        fields.append(blob[start:end])
    return fields if end == len(blob) else []
