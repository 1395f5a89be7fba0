"""A file system of any kind, in a sparse file."""

import tempfile
from contextlib import contextmanager

from lab.commands import run


@contextmanager
def mounted(kind, point, size_gib):
    """Mount an empty one. Its file has no name, so it goes with the mount."""
    point.mkdir(exist_ok=True)
    with tempfile.NamedTemporaryFile(dir="/var/tmp") as file:
        file.truncate(size_gib << 30)
        run([f"mkfs.{kind}", "-q", file.name], 120)
        run(["mount", "-o", "loop", file.name, str(point)], 120)
    try:
        yield point
    finally:
        run(["umount", "--lazy", str(point)], 120)
