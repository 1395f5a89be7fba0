"""Who has typed a command, and whether they wait for their turn.

Both travel in the environment, which an older vmha on another node ignores. The name
is for the history. It grants nothing, and root can give any.
"""

from __future__ import annotations

import os
import pwd
from collections.abc import Mapping

USER = "VMHA_USER"
NO_QUEUE = "VMHA_NO_QUEUE"
LOGIN = "/proc/self/loginuid"  # set by pam_loginuid; su and sudo keep it
NO_LOGIN = "4294967295"
LONGEST_NAME = 64


def user(environ: Mapping[str, str]) -> str:
    """Return the person behind this process; Cockpit uses sudo or pkexec."""
    names = (
        environ.get(USER, ""),
        environ.get("SUDO_USER", ""),
        _name(environ.get("PKEXEC_UID", "")),
        _name(_login()),
    )
    for name in names:
        if name not in ("", "root") and name.isprintable():
            return name[:LONGEST_NAME]
    return _name(str(os.getuid()))


def assignments(environ: Mapping[str, str]) -> list[str]:
    """Return the arguments of env(1) for a command that is passed to another node.

    It never waits there: ssh passes no Ctrl-C on, so it could begin long after that.
    """
    words = [f"{NO_QUEUE}=1"]
    if name := environ.get(USER):
        words.append(f"{USER}={name}")
    return words


def _login() -> str:
    try:
        with open(LOGIN, encoding="ascii") as file:
            return file.read().strip()
    except OSError:  # a kernel without auditing
        return ""


def _name(uid: str) -> str:
    if not uid.isdecimal() or uid == NO_LOGIN:
        return ""
    try:
        return pwd.getpwuid(int(uid)).pw_name
    except KeyError:
        return f"uid {uid}"
