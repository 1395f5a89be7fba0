"""The administrator's command on the node that is maintained.

It runs there on its own, so that it survives the ssh connection, the command ``vmha``
and the node that started it. Each job runs once: a second order to begin does nothing.
What it prints and how it ends is kept on the node's disk, also across a reboot.

``begun``, ``asked`` and ``read`` are pure; ``execute`` runs the scripts.
"""

from __future__ import annotations

import enum
import shlex
from typing import NamedTuple

from vmha.heartbeat.cluster import caller

FOLDER = "/var/lib/vmha/maintenance"
SYSTEMD = "/run/systemd/system"  # sd_booted(3)
SHOWN_LINES = 5
LIFE = """\
life="$(cat /proc/sys/kernel/random/boot_id) $(cut -d' ' -f22 /proc/1/stat)"
"""
"""What is new with each boot, also of a node that is a container."""

# The file .life is made last of all before the start, and only once. RUN is a file,
# because systemd would make "$" of a "$$" in an argument.
BEGIN = """\
set -eu
umask 077
mkdir -p {folder}
{life}
[ ! -e {file}.life ] || exit 0
printf '%s\\n' {command} >{file}.sh
printf '%s\\n' {run} >{file}.run
set -C
printf '%s\\n' "$life" >{file}.life
set +C
if [ -d {systemd} ]; then
    systemd-run --quiet --collect --unit={unit} /bin/sh {file}.run
else
    setsid --fork /bin/sh {file}.run </dev/null >/dev/null 2>&1
fi
"""
RUN = """\
PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
DEBIAN_FRONTEND=noninteractive
export PATH DEBIAN_FRONTEND
echo $$ >{file}.pid
/bin/sh {file}.sh </dev/null >{file}.out 2>&1
echo $? >{file}.code"""
ASK = """\
{life}
echo "life=$life"
[ ! -d {systemd} ] || echo "system=$(systemctl is-system-running)"
[ ! -e /run/systemd/shutdown/scheduled ] || echo system=stopping
[ -e {file}.life ] || exit 0
echo "begun=$(cat {file}.life)"
kill -0 "$(cat {file}.pid 2>/dev/null)" 2>/dev/null && echo runs=yes
[ ! -e {file}.code ] || echo "code=$(cat {file}.code)"
tail -n {lines} {file}.out 2>/dev/null | sed 's/^/said=/'
:
"""
CONTINUE = """\
if [ -d {systemd} ]; then
    systemd-run --quiet --collect --unit=vmha-maintain {command}
else
    setsid --fork {command} </dev/null >/dev/null 2>&1
fi"""
ENDED = "rm -f {file}.*; rmdir {folder} 2>/dev/null; :"


class State(enum.Enum):
    """How far a job is."""

    ABSENT = "it has not begun"
    RUNNING = "it runs"
    DONE = "it has ended well"
    FAILED = "it has failed"
    LOST = "it neither runs nor has ended"
    REBOOTED = "the node has rebooted since it began"


class JobStatus(NamedTuple):
    """What a node says about a job, and about itself.

    ``life`` is another one after each boot. ``is_stopping``: the node is about to shut
    down. ``said`` are the last lines of the job's output.
    """

    state: State
    life: str
    is_stopping: bool = False
    code: int = 0
    said: tuple[str, ...] = ()


def begun(command: str, ident: str) -> str:
    """Return the script that begins a job; where it has begun, nothing happens."""
    words = _words(ident)
    run = shlex.quote(RUN.format(**words))
    return BEGIN.format(command=shlex.quote(command), run=run, **words)


def asked(ident: str) -> str:
    """Return the script that asks how far a job is."""
    return ASK.format(lines=SHOWN_LINES, **_words(ident))


def forgotten(ident: str) -> str:
    """Return the script that removes what a job has left."""
    return ENDED.format(**_words(ident))


def resumed(wait_s: float, user: str) -> str:
    """Return the script with which a node continues maintenance in the background."""
    name = shlex.quote(f"{caller.USER}={user}")
    command = f"env {name} vmha maintain --resume --yes --wait {wait_s:.0f}"
    return CONTINUE.format(command=command, systemd=SYSTEMD)


def _words(ident: str) -> dict[str, str]:
    return {
        "folder": FOLDER,
        "file": f"{FOLDER}/{ident}",
        "unit": f"vmha-maintenance-{ident}",
        "systemd": SYSTEMD,
        "life": LIFE.rstrip(),
    }


def read(text: str) -> JobStatus:
    """Read what ``asked`` prints."""
    found: dict[str, list[str]] = {}
    for line in text.splitlines():
        name, _, value = line.partition("=")
        found.setdefault(name, []).append(value)
    life, begun_in = (found.get(name, [""])[0] for name in ("life", "begun"))
    code = found.get("code", [""])[0]
    return JobStatus(
        _state(life, begun_in, code, "runs" in found),
        life,
        "stopping" in found.get("system", ()),
        int(code) if code.isdecimal() else 0,
        tuple(found.get("said", ())),
    )


def _state(life: str, begun_in: str, code: str, is_running: bool) -> State:
    """Decide how far a job is.

    A reboot ends it: most commands end with one. One that is LOST may also have been
    started a moment ago, or end right now.
    """
    if not begun_in:
        return State.ABSENT
    if code and code != "0":
        return State.FAILED
    if life != begun_in:
        return State.REBOOTED
    if code:
        return State.DONE
    return State.RUNNING if is_running else State.LOST
