"""Reads the log that libvirt keeps for each guest: the last messages of its emulator.

Called after a guest has died, because libvirt has then forgotten a transient guest. The
text is for messages, and tells a start whether it has met a lock.
"""

from __future__ import annotations

import os

FOLDER = "/var/log/libvirt"
TPM_FOLDER = "/var/log/swtpm/libvirt/qemu"
LAST_BYTES = 8192
MOST_LINES = 2
_BEGINS = ": starting up libvirt version"
_NOISE = ("char device redirected to ", "-")  # "-": an argument of QEMU


def last_lines(
    driver: str, name: str, folder: str = FOLDER, since_s: float = 0.0
) -> str:
    """Return the last lines of a guest's log since its start, "" if there are none.

    Also "" if the file has not changed since ``since_s`` (seconds of the epoch): after
    an early failure it is still the log of the previous start.

    The log begins with a line of libvirt and the command line, one argument per line,
    and ends with libvirt's "shutting down, reason=…" (qemu_domain.c, qemu_process.c).
    """
    try:
        with open(os.path.join(folder, driver or "qemu", f"{name}.log"), "rb") as file:
            status = os.fstat(file.fileno())
            if status.st_mtime < since_s:
                return ""
            file.seek(max(0, status.st_size - LAST_BYTES))
            text = file.read(LAST_BYTES).decode(errors="replace")
    except (OSError, ValueError):
        return ""
    said: list[str] = []
    for line in text.splitlines():
        if _BEGINS in line:
            said.clear()
        elif line.strip() and not line.endswith("\\") and not line.startswith(_NOISE):
            # "2026-01-31T… qemu-system-x86_64: message", "2026-01-31 …: message"
            said.append(line.partition(": ")[2] if line[0].isdigit() else line)
    return "; ".join(said[-MOST_LINES:])


class TpmLog:
    """What a guest's swtpm logs from now on; QEMU reports only an error number."""

    def __init__(self, name: str, folder: str = TPM_FOLDER) -> None:
        self._path = os.path.join(folder, f"{name}-swtpm.log")
        try:
            self._begin = os.path.getsize(self._path)
        except (OSError, ValueError):
            self._begin = 0

    def text(self) -> str:
        """Return the new text, "" if there is none."""
        try:
            with open(self._path, "rb") as file:
                file.seek(self._begin)
                return file.read(LAST_BYTES).decode(errors="replace")
        except (OSError, ValueError):
            return ""
