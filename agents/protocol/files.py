"""Files: atomic writes, reads that a hung mount cannot block, text as people save it.

Every text file that a person may have saved is decoded by ``TextFile``. The mode of a
file is set before its content is written, so that a secret is never world-readable.
No error contains any part of a file's content.
"""

from __future__ import annotations

import os
import select

from vmha.agents.protocol import durable
from vmha.agents.protocol.errors import AgentError, Unreachable

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline

CAT = "/bin/cat"
EXIT_MS = 200  # cat closes its output first, and ends a moment later
LIMIT_BYTES = 16 * 1024 * 1024
# Of the 255 bytes of a file name; the rest is for suffixes.
LONGEST_BYTES = 230
STDIN = ("-", "/dev/stdin", "/dev/fd/0", "/proc/self/fd/0")
SAVE_PLAIN = "save it as UTF-8 with LF line ends and without a byte order mark"
BYTE_ORDER_MARK = "\ufeff"
# In this order: the mark of UTF-32 begins with that of UTF-16.
_MARKS = (
    (b"\xff\xfe\0\0", "UTF-32LE"),
    (b"\0\0\xfe\xff", "UTF-32BE"),
    (b"\xff\xfe", "UTF-16LE"),
    (b"\xfe\xff", "UTF-16BE"),
)


class Unreadable(AgentError):
    """A file could not be read; ``path`` and ``reason`` say which and why."""

    def __init__(self, path: str, reason: str) -> None:
        self.path = path
        self.reason = reason
        super().__init__(f"{path} cannot be read: {reason}")


class NotText(Unreadable):
    """A file has bytes that are no text; the first of them is in ``line``."""

    def __init__(self, path: str, encoding: str, line: int) -> None:
        self.line = line
        super().__init__(
            path, f"line {line} is not {encoding} text; save the file as UTF-8"
        )


class TextFile:
    """The content of a text file in UTF-8, UTF-16 or UTF-32; raises NotText.

    ``text`` has no byte order mark, and LF for each CRLF.
    """

    def __init__(self, data: bytes, path: str) -> None:
        self.encoding = _encoding(data)
        try:
            saved = data.decode(self.encoding)
        except UnicodeDecodeError as error:
            line = data[: error.start].decode(self.encoding).count("\n") + 1
            # Not chained: the cause holds the content, which may be a password.
            raise NotText(path, self.encoding, line) from None
        self.mark = BYTE_ORDER_MARK if saved.startswith(BYTE_ORDER_MARK) else ""
        self._saved = saved.lstrip(BYTE_ORDER_MARK)
        self.text = self._saved.replace("\r\n", "\n")

    @property
    def is_plain(self) -> bool:
        """Whether it is UTF-8 with LF and no mark, as a shell needs it."""
        return self.encoding == "UTF-8" and not self.mark and self._saved == self.text

    def encoded(self, edited: str) -> bytes:
        """Return an edited ``text`` with this file's encoding, mark and line ends.

        Where line ends are mixed, old lines keep theirs and new ones get the usual one.
        """
        crlf, ends = self._saved.count("\r\n"), self._saved.count("\n")
        usual = "\r\n" if 2 * crlf > ends else "\n"
        *new, last = edited.split("\n")
        lines = [line + usual for line in new]
        if 0 < crlf < ends:
            from difflib import SequenceMatcher

            saved = [f"{line}\n" for line in self._saved.split("\n")]
            matcher = SequenceMatcher(None, self.text.split("\n")[:-1], new)
            for old_at, new_at, count in matcher.get_matching_blocks():
                lines[new_at : new_at + count] = saved[old_at : old_at + count]
        return "".join((self.mark, *lines, last)).encode(self.encoding)


def output_text(output: str, path: str) -> str:
    """Return the text of a file that a program has printed; raises NotText."""
    return TextFile(output.encode("utf-8", "surrogateescape"), path).text


def _encoding(data: bytes) -> str:
    """Tell the encoding by its mark, or by the zero bytes of two ASCII characters."""
    for mark, encoding in _MARKS:
        if data.startswith(mark):
            return encoding
    zeros = tuple(at for at, byte in enumerate(data[:4]) if not byte)
    return "UTF-16LE" if zeros == (1, 3) else "UTF-16BE" if zeros == (0, 2) else "UTF-8"


def name_for(instance: str) -> str:
    """Return a readable, safe and unique file name for a resource instance.

    Special characters become %HEX. A name that is too long is cut and ends with a tilde
    and a digest.
    """
    safe = "".join(c if c.isalnum() or c in "._-" else f"%{ord(c):x}" for c in instance)
    if len(safe.encode()) <= LONGEST_BYTES:
        return safe
    import hashlib  # 1 ms, needed only for long names

    digest = hashlib.sha256(os.fsencode(instance)).hexdigest()
    return f"{safe[:40]}~{digest}"


def write_atomically(
    path: str,
    text: str | bytes,
    mode: int = 0o600,
    like: os.stat_result | None = None,
    withheld: int = 0,
) -> None:
    """Write a file so that readers see either the old or the new text, never a part.

    The file gets the owner and mode of the status ``like``, without the bits of
    ``withheld``, before the text is written. The new text survives a power cut. Raises
    OSError; the old file is then untouched, unless only the flush of the folder has
    failed. A symbolic link that somebody has placed in the folder is not followed.
    """
    data = text.encode() if isinstance(text, str) else text
    temporary = f"{path}.{os.getpid()}.new"
    descriptor = _created(temporary, mode)
    try:
        with os.fdopen(descriptor, "wb") as file:
            if like is not None:
                os.fchown(descriptor, like.st_uid, like.st_gid)
                os.fchmod(descriptor, like.st_mode & 0o7777 & ~withheld)
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        os.rename(temporary, path)
    except OSError:
        os.unlink(temporary)
        raise
    try:
        durable.sync_name(path)
    except PermissionError:  # a user may write to a folder without the right to open it
        return


def rewrite(path: str, text: str, withheld: int = 0) -> None:
    """Replace the text of a person's file in one step; raises OSError.

    Its encoding, line ends, owner and mode stay, and so does a symbolic link to it.
    ``withheld`` is as for ``write_atomically``. A mount that hangs blocks this.
    """
    real = os.path.realpath(path)
    with open(real, "rb") as file:
        old = os.fstat(file.fileno())
        try:
            data = TextFile(file.read(LIMIT_BYTES), path).encoded(text)
        except NotText as error:  # somebody has saved it anew since it was read
            raise OSError(0, error.reason) from error
    write_atomically(real, data, like=old, withheld=withheld)


def _created(path: str, mode: int) -> int:
    """Create a new file and return its descriptor.

    An existing one is removed: a dead process with the same ID has left it, or somebody
    has placed it there. If it appears again at once, this fails.
    """
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
    try:
        return os.open(path, flags, mode)
    except FileExistsError:
        os.unlink(path)
    return os.open(path, flags, mode)


def read_text(path: str, deadline: Deadline, limit_bytes: int = LIMIT_BYTES) -> str:
    """Return a file's ``TextFile.text``; raises NotText, and as ``read_bytes`` does."""
    return TextFile(read_bytes(path, deadline, limit_bytes), path).text


def read_input(
    path: str, deadline: Deadline, limit_bytes: int = LIMIT_BYTES
) -> TextFile:
    """Read a file that is named on a command line; raises as ``read_text`` does.

    "-" is standard input. It has no deadline: the program that writes it may be slow.
    """
    if path not in STDIN:
        return TextFile(read_bytes(path, deadline, limit_bytes), path)
    try:
        with open(0, "rb", closefd=False) as file:
            data = file.read(limit_bytes + 1)
    except OSError as error:
        raise Unreadable("standard input", str(error.strerror)) from error
    if len(data) > limit_bytes:
        raise _too_large("standard input", limit_bytes)
    return TextFile(data, "standard input")


def _too_large(path: str, limit_bytes: int) -> Unreadable:
    mib, rest = divmod(limit_bytes, 1024 * 1024)
    limit = f"{limit_bytes} bytes" if rest else f"{mib} MiB"
    return Unreadable(path, f"it is larger than {limit}")


def read_bytes(path: str, deadline: Deadline, limit_bytes: int = LIMIT_BYTES) -> bytes:
    """Read a file in a child process that can be abandoned.

    An open() on a dead NFS server, a FIFO or a failing disk may never return; then only
    the child hangs. Raises Unreadable with the system's reason, and Unreachable if the
    deadline passes first.
    """
    if "\0" in path:
        raise Unreadable(path, "a file name cannot contain a NUL character")
    read_end, write_end = os.pipe()
    error_end, error_write_end = os.pipe()
    child = os.posix_spawn(
        CAT,
        [CAT, "--", path],
        {"LC_ALL": "C"},
        file_actions=[
            (os.POSIX_SPAWN_OPEN, 0, "/dev/null", os.O_RDONLY, 0),
            (os.POSIX_SPAWN_DUP2, write_end, 1),
            (os.POSIX_SPAWN_DUP2, error_write_end, 2),
        ],
    )
    os.close(write_end)
    os.close(error_write_end)
    complaint = None
    try:
        data = _drain(read_end, deadline, limit_bytes)
        if data is not None and len(data) > limit_bytes:
            raise _too_large(path, limit_bytes)
        complaint = None if data is None else _drain(error_end, deadline, limit_bytes)
    finally:
        os.close(read_end)
        os.close(error_end)
        if not _ends_within(child, 0 if complaint is None else EXIT_MS):
            import signal  # over 1 ms, needed only for a mount that hangs

            os.kill(child, signal.SIGKILL)
    if data is None or complaint is None:
        raise Unreachable(
            f"{path} could not be read within {deadline.timeout_s:.1f} s: its file "
            "system does not answer; check the mount"
        )
    if complaint:
        reason = complaint.decode(errors="replace").strip().rsplit(": ", 1)[-1]
        raise Unreadable(path, reason)
    return bytes(data)


def _drain(descriptor: int, deadline: Deadline, limit_bytes: int) -> bytearray | None:
    """Read to the end of a pipe; None if the deadline passes first."""
    data = bytearray()
    poll = select.poll()
    poll.register(descriptor, select.POLLIN | select.POLLHUP)
    while len(data) <= limit_bytes:
        if not poll.poll(deadline.remaining_s() * 1000):
            return None
        chunk = os.read(descriptor, 65536)
        if not chunk:
            break
        data += chunk
    return data


def _ends_within(child: int, limit_ms: int) -> bool:
    """Wait for the child's end: otherwise it stays a zombie as long as we live."""
    for _ in range(limit_ms):
        if _has_ended(child):
            return True
        select.poll().poll(1)
    return _has_ended(child)


def _has_ended(child: int) -> bool:
    """Reap the child if it has ended; do not wait for one that hangs in the kernel."""
    try:
        return os.waitpid(child, os.WNOHANG)[0] == child
    except ChildProcessError:  # a handler of SIGCHLD was first
        return True
