"""The programs that a release is made with."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

from checkout import ENVIRONMENT, BuildError

TIMEOUT_S = 1800


def run(*argv: str | Path) -> str:
    """Return a program's output; raise BuildError with the end of its errors."""
    # gpg finds the publisher's key, and asks for its passphrase, by the environment.
    environment = {**os.environ, "PATH": ENVIRONMENT["PATH"], "LC_ALL": "C.UTF-8"}
    if os.isatty(0):
        environment.setdefault("GPG_TTY", os.ttyname(0))
    result = subprocess.run(
        argv,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        errors="replace",
        env=environment,
        timeout=TIMEOUT_S,
        check=False,
    )
    if result.returncode:
        end = "\n".join((result.stderr or result.stdout).splitlines()[-20:])
        raise BuildError(f"{Path(argv[0]).name} failed: {end}")
    return result.stdout
