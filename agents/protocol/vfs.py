"""Whether a path exists, and what a folder holds; a failed lookup is not a "no".

Called in place of the methods of ``Path`` with these names. Those hide every OSError:
``glob`` and ``rglob`` since Python 3.12, the others since 3.14. One EIO or ESTALE of
the shared storage would then make a finished backup look unfinished, and delete it.
These functions raise the error on every Python. ``os.path.exists`` and its siblings
always hide it: use them only where a wrong "no" cannot lose data.
"""

from __future__ import annotations

import errno
import os
import stat
from contextlib import contextmanager
from fnmatch import fnmatchcase

from vmha.agents.protocol.errors import Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

# With these the system answers that the name leads to nothing.
_ABSENT = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG)
_WILDCARDS = frozenset("*?[")


def exists(path: str | Path) -> bool:
    """Tell whether a path leads to anything; raises OSError if that is unknown."""
    return _mode(path) is not None


def lexists(path: str | Path) -> bool:
    """Do the same, but count a broken symbolic link too."""
    return _mode(path, follow_symlinks=False) is not None


def is_dir(path: str | Path) -> bool:
    """Tell whether a path leads to a folder; raises OSError if that is unknown."""
    return stat.S_ISDIR(_mode(path) or 0)


def is_file(path: str | Path) -> bool:
    """Tell whether a path leads to a plain file; raises OSError if that is unknown."""
    return stat.S_ISREG(_mode(path) or 0)


def is_block_device(path: str | Path) -> bool:
    """Tell whether a path is a block device; raises OSError if that is unknown."""
    return stat.S_ISBLK(_mode(path) or 0)


def is_symlink(path: str | Path) -> bool:
    """Tell whether a path is a symbolic link; raises OSError if that is unknown."""
    return stat.S_ISLNK(_mode(path, follow_symlinks=False) or 0)


def glob(folder: Path, pattern: str) -> Iterator[Path]:
    """Yield the paths below a folder that fit a pattern, which has no ``**``.

    A folder that this user may not read counts as empty. Other errors raise OSError.
    """
    if is_dir(folder):
        yield from _matches(folder, pattern)


def rglob(folder: Path, pattern: str) -> Iterator[Path]:
    """Do the same in a folder and in all folders below it; no link is followed."""
    yield from glob(folder, pattern)
    for entry in _entries(folder):
        if entry.is_dir(follow_symlinks=False):
            yield from rglob(folder / entry.name, pattern)


@contextmanager
def refusing() -> Iterator[None]:
    """Turn a failed lookup into Refused, for a caller that handles no OSError."""
    try:
        yield
    except OSError as error:
        text = f"it is unknown whether {error.filename} exists: {error.strerror}"
        raise Refused(text) from error


def _matches(folder: Path, pattern: str) -> Iterator[Path]:
    first, _, rest = pattern.partition("/")
    if _WILDCARDS.isdisjoint(first):
        names = [first] if _is_visible(folder / first) else []
    else:
        names = [one.name for one in _entries(folder) if fnmatchcase(one.name, first)]
    for name in names:
        if rest:
            yield from _matches(folder / name, rest)
        else:
            yield folder / name


def _is_visible(path: Path) -> bool:
    try:
        return exists(path)
    except PermissionError:
        return False


def _entries(folder: Path) -> list[os.DirEntry[str]]:
    try:
        with os.scandir(folder) as entries:
            return list(entries)
    except OSError as error:
        if error.errno in _ABSENT or isinstance(error, PermissionError):
            return []
        raise


def _mode(path: str | Path, follow_symlinks: bool = True) -> int | None:
    """Return the mode of what a path names, None if there is nothing."""
    try:
        return os.stat(path, follow_symlinks=follow_symlinks).st_mode
    except OSError as error:
        if error.errno in _ABSENT:
            return None
        raise
    except ValueError:  # no file has such a name, for example with a NUL in it
        return None
