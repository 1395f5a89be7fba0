"""``vmha install-agents``: agents for Pacemaker that run in vmha's virtual environment.

Packages bring their executables with the system's interpreter in the first line; those
that pip brings need the environment's. It writes executables only: it starts nothing,
and asks no cluster.
"""

from __future__ import annotations

import os
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path

from vmha.agents.protocol import events, files, vfs
from vmha.heartbeat.operation.errors import CannotDo

PACKAGED = "#!/usr/bin/python3 -I\n"
AGENTS, FENCES = "lib/ocf/resource.d/vmha", "sbin"
# Linux reads no more of a first line (BINPRM_BUF_SIZE), older kernels half of it.
LONGEST = 127


def install_agents(root: Path, sbin: Path, is_system: bool) -> list[str]:
    """Write the executables and return them; raises CannotDo before the first."""
    first = first_line()
    wanted = list(_wanted(root / "resource.d/vmha", sbin))
    for _, target in wanted:
        _refuse_a_packages_own(target)
    for source, target in wanted:
        _write(target, first + source.read_text(encoding="utf-8")[len(PACKAGED) :])
    if is_system:
        os.makedirs(os.path.dirname(events.PATH), mode=0o755, exist_ok=True)
    return [str(target) for _, target in wanted]


def first_line(executable: str = "") -> str:
    """Return the first line that starts this interpreter, isolated as the packages' is.

    Raises CannotDo where Linux would not understand it.
    """
    path = executable or sys.executable
    line = f"#!{path} -I\n"
    if any(letter.isspace() for letter in path) or len(line) > LONGEST:
        raise CannotDo(
            f"{path} is too long for the first line of a program, or contains a "
            "space: give the virtual environment a path without spaces and with "
            f"less than {LONGEST - 20} characters"
        )
    return line


def _wanted(agents: Path, sbin: Path) -> Iterator[tuple[Path, Path]]:
    """Pair what pip has brought with where it is to be."""
    for folder, target in ((AGENTS, agents), (FENCES, sbin)):
        found = sorted(_brought(folder))
        if not found:
            raise CannotDo(
                f"there are no executables in {sys.prefix}/{folder}: use "
                "install-agents only after an installation with pip"
            )
        for source in found:
            yield source, target / source.name


def _brought(folder: str) -> list[Path]:
    """Return vmha's executables in a folder of this environment."""
    place = Path(sysconfig.get_path("data")) / folder
    names = ("fence_vmha_*",) if folder == FENCES else ("*",)
    paths = [
        path for name in names for path in vfs.glob(place, name) if vfs.is_file(path)
    ]
    return [p for p in paths if p.read_text(encoding="utf-8").startswith(PACKAGED)]


def _refuse_a_packages_own(target: Path) -> None:
    """Raise CannotDo rather than to write over what a package has installed."""
    try:
        text = target.read_text(encoding="utf-8")
    except FileNotFoundError:
        return
    except (OSError, UnicodeDecodeError) as error:
        raise CannotDo(f"{target} exists, but cannot be read: {error}") from error
    if text.startswith(PACKAGED) or "vmha" not in text:
        raise CannotDo(
            f"{target} exists and does not belong to a virtual environment: remove "
            "its package first"
        )


def _write(target: Path, text: str) -> None:
    """Write an executable in one step, readable by all whatever the umask."""
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        files.write_atomically(str(target), text, 0o755)
        os.chmod(target, 0o755)  # noqa: S103 - Pacemaker asks as nobody
    except OSError as error:
        raise CannotDo(f"{target} cannot be written: {error.strerror}") from error
