"""Whether a path exists, and what a folder holds; a failed lookup is not a "no".

Called in place of the methods of ``Path`` with these names. Those hide every OSError:
``glob`` and ``rglob`` since Python 3.13, the others since 3.14. One EIO or ESTALE of
the shared storage would then make a finished backup look unfinished, and delete it.
These functions raise the error on every Python, as the methods did before.
"""

from __future__ import annotations

import errno
import os
import stat
from fnmatch import fnmatchcase

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

# With these the system answers that the name leads to nothing.
_ABSENT = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP)
_WILDCARDS = frozenset("*?[")


def exists(path: Path) -> bool:
    """Tell whether a path leads to anything; raises OSError if that is unknown."""
    return _mode(path) is not None


def is_dir(path: Path) -> bool:
    """Tell whether a path leads to a folder; raises OSError if that is unknown."""
    return stat.S_ISDIR(_mode(path) or 0)


def is_file(path: Path) -> bool:
    """Tell whether a path leads to a plain file; raises OSError if that is unknown."""
    return stat.S_ISREG(_mode(path) or 0)


def is_block_device(path: Path) -> bool:
    """Tell whether a path is a block device; raises OSError if that is unknown."""
    return stat.S_ISBLK(_mode(path) or 0)


def is_symlink(path: Path) -> bool:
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


def _mode(path: Path, follow_symlinks: bool = True) -> int | None:
    """Return the mode of what a path names, None if there is nothing."""
    try:
        return os.stat(path, follow_symlinks=follow_symlinks).st_mode
    except OSError as error:
        if error.errno in _ABSENT:
            return None
        raise
    except ValueError:  # no file has such a name, for example with a NUL in it
        return None
