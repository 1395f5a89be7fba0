"""Scripts that wait until a member has a CIB on its disk, and fail after 5 s. Pure.

Pacemaker answers a change before it writes it. It flushes the new file and then its
digest, and renames them in that order (cib_file_write_with_digest).
"""

from __future__ import annotations

import shlex

_AWAIT = """\
cib={path}
for _ in $(seq 250); do
    if {condition} && [ ! "$cib" -nt "$cib.sig" ]; then
        exec sync "$cib" "$(dirname "$cib")"
    fi
    sleep 0.02
done
echo "Pacemaker has not written $cib" >&2
exit 1
"""
_ADMIN_EPOCH = r"""$(sed -n '/<cib /{s/.* admin_epoch="\([0-9]*\)".*/\1/p;q}' "$cib")"""


def awaiting_text(path: str, text: str) -> str:
    """Return the script for a CIB that contains this text."""
    condition = f'grep -qF {shlex.quote(text)} "$cib"'
    return _AWAIT.format(path=shlex.quote(path), condition=condition)


def awaiting_admin_epoch(path: str, least: int) -> str:
    """Return the script for a CIB with at least this admin_epoch."""
    condition = f'[ "0{_ADMIN_EPOCH}" -ge {least} ]'
    return _AWAIT.format(path=shlex.quote(path), condition=condition)
