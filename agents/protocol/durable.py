"""Changes of files and folders that survive a power cut once the call has returned.

A flush of a file keeps its content, but not its name: that needs a flush of its folder
(fsync(2)). Until then a new name, a rename or a removal may be lost, and in any order.
So flush a change before a record, the CIB or an answer relies on it.

``files.write_atomically`` does all that for a small file. Functions raise OSError.
"""

from __future__ import annotations

import errno
import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable


def sync_file(path: str | os.PathLike[str]) -> None:
    """Write a file's content, owner and mode to its storage."""
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def sync_folder(folder: str | os.PathLike[str]) -> None:
    """Write a folder's names to its storage."""
    try:
        sync_file(folder)
    except OSError as error:
        if error.errno != errno.EINVAL:  # this file system has no such call: fsync(2)
            raise


def sync_name(path: str | os.PathLike[str]) -> None:
    """Write to the storage that a file has this name, or that none has it."""
    try:
        sync_folder(_folder_of(path))
    except FileNotFoundError:  # without the folder there is no name to lose
        return


def sync_tree(
    folder: str | os.PathLike[str], advance: Callable[[], None] = lambda: None
) -> None:
    """Write out all that another program has put into a folder; links stay unread.

    ``advance`` is called after each flush.
    """
    folders = [os.fspath(folder)]
    for path in folders:  # it grows: a container's tree may be too deep for recursion
        for entry in list(os.scandir(path)):
            if entry.is_dir(follow_symlinks=False):
                folders.append(entry.path)
            elif entry.is_file(follow_symlinks=False):
                sync_file(entry)
                advance()
    for path in reversed(folders):
        sync_folder(path)
        advance()


def rename(old: str | os.PathLike[str], new: str | os.PathLike[str]) -> None:
    """Rename a file or folder whose content is flushed."""
    os.rename(old, new)
    sync_name(new)
    if _folder_of(old) != _folder_of(new):
        sync_name(old)


def make_folders(folder: str | os.PathLike[str], mode: int = 0o777) -> None:
    """Make a folder unless it exists; missing ones above it get the usual mode."""
    above = _folder_of(folder)
    if not os.path.exists(above):
        make_folders(above)
    os.makedirs(folder, mode, exist_ok=True)
    if os.access(above, os.R_OK):  # with root_squash, root may only pass through
        sync_folder(above)


def _folder_of(path: str | os.PathLike[str]) -> str:
    return os.path.dirname(os.fspath(path).rstrip("/") or path) or os.curdir
