"""Changes something on a node for a time, never without the timer that repairs it.

Called by drills, whose changes are faults, and by ``claim``.

The timer is armed first. It is systemd's where systemd runs, so that it does not end
with a login, and a process of its own elsewhere. The repair is a script in /run: who
runs it first, the timer or the command, removes it. It is locked until the fault is
there: no repair comes before what it repairs. A node that reboots has neither.

On the node of the command itself a guard waits for the end of the command: if that is
killed, the guard repairs everything at once, and the other nodes' timers are left for
the case that this node dies.
"""

from __future__ import annotations

import shlex
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.cluster.parallel import together

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes

FOLDER = "/run/vmha/repairs"
GUARD = "guard"
ASKS_S = "60"  # the guard, before it leaves a node that hangs to the node's own timer
SYSTEMD = "/run/systemd/system"  # sd_booted(3)
PATH = "PATH=/usr/sbin:/usr/bin:/sbin:/bin; export PATH"
# $1 is the repair. Both loops end within a second after it was removed.
FOR_TIME = (
    'i=0; while [ -e "$1" ] && [ "$i" -lt {hold_s} ]; do sleep 1; i=$((i+1)); done'
)
FOR_PROCESS = 'while [ -e "$1" ] && kill -0 {pid} 2>/dev/null; do sleep 1; done'
THEN = '[ ! -e "$1" ] || exec /bin/sh "$1"'
BY_TIMER = "--on-active={hold_s} --timer-property=AccuracySec=100ms"

# The command before this one may just be removing the empty folder.
KEEP = """\
set -eu
{path}
umask 077
for _ in 1 2 3 4 5; do
    if mkdir -p {folder} && touch {file}; then break; fi
done
exec 9>{file}
flock 9
cat >&9 <<'END-OF-REPAIR'
{path}
exec 9<{file}
flock --wait 5 9
[ -e {file} ] || exit 0
{repair}
rm -f {file}
rmdir {folder} 2>/dev/null
[ ! -d {systemd} ] || systemctl stop --no-block {unit}.timer 2>/dev/null
:
END-OF-REPAIR
"""
START = """\
if [ -d {systemd} ]; then
    systemd-run --quiet --collect --unit={unit} {by_systemd}
else
    setsid --fork {alone} </dev/null >/dev/null 2>&1 9>&-
fi
"""
BREAK = """\
trap 'exec 9>&-; /bin/sh {file}' EXIT
{fault}
trap - EXIT
"""
# Without a timeout, crmadmin 2.1.5 spins for ever if the node that it asks is lost.
IDLE = """\
idle() {
    node=$(timeout 15 crmadmin --output-as=xml --timeout=10s --dc_lookup |
        sed -n 's/.*node_name="\\([^"]*\\)".*/\\1/p')
    [ -n "$node" ] &&
        timeout 15 crmadmin --output-as=xml --timeout=10s --status="$node" |
        grep -q 'state="S_IDLE"'
}
"""
WHEN_IDLE = """\
left={limit_s:.0f} quiet=0
while [ "$quiet" -lt 3 ] && [ "$left" -gt 0 ]; do
    sleep 1
    left=$((left - 1))
    if idle; then quiet=$((quiet + 1)); else quiet=0; fi
done
[ "$quiet" -lt 3 ] || {remove}
"""


class Step(NamedTuple):
    """What is done to one node: shell commands, and those that repair it."""

    node: str
    fault: str
    repair: str


def armed(step: Step, ident: str, hold_s: int, folder: str = FOLDER) -> str:
    """Return the script that arms the timer, then breaks what the step breaks.

    If the fault does not come about, the repair runs at once.
    """
    file = f"{folder}/{ident}"
    by_systemd = f"{BY_TIMER.format(hold_s=hold_s)} /bin/sh {file}"
    alone = _waiting(FOR_TIME.format(hold_s=hold_s), file)
    kept = _kept(step.repair, ident, folder, by_systemd, alone)
    return kept + BREAK.format(file=file, fault=step.fault)


def guarded(repair: str, ident: str, pid: int, folder: str = FOLDER) -> str:
    """Return the script that starts the guard: it repairs when a process has ended."""
    name = f"{ident}-{GUARD}"
    waiting = _waiting(FOR_PROCESS.format(pid=pid), f"{folder}/{name}")
    return _kept(repair, name, folder, waiting, waiting)


def _kept(repair: str, name: str, folder: str, by_systemd: str, alone: str) -> str:
    """Return the script that writes a repair down and starts what waits to run it."""
    words = {
        "path": PATH,
        "systemd": SYSTEMD,
        "folder": folder,
        "file": f"{folder}/{name}",
        "unit": f"vmha-repair-{name}",
    }
    start = START.format(by_systemd=by_systemd, alone=alone, **words)
    return KEEP.format(repair=repair, **words) + start


def _waiting(loop: str, file: str) -> str:
    return f"/bin/sh -c {shlex.quote(f'{loop}; {THEN}')} vmha-repair {file}"


def repaired(ident: str, folder: str = FOLDER) -> str:
    """Return the script that repairs at once what was broken on a node."""
    file = f"{folder}/{ident}"
    return f"[ ! -e {file} ] || /bin/sh {file}"


def dismissed(ident: str, folder: str = FOLDER) -> str:
    """Return the script that ends the guard: there is nothing left to repair."""
    file = shlex.quote(f"{folder}/{ident}-{GUARD}")
    return f"rm -f {file}; rmdir {shlex.quote(folder)} 2>/dev/null; :"


def removal_when_idle(location: str, limit_s: float) -> str:
    """Return what a guard does to remove a location constraint without harm."""
    element = f'<rsc_location id="{location}"/>'
    remove = shlex.join(["cibadmin", "--delete", "--xml-text", element])
    return IDLE + WHEN_IDLE.format(limit_s=limit_s, remove=remove)


class Armed:
    """The steps of one operation on their nodes; ``repair`` undoes what was begun."""

    def __init__(self, nodes: Nodes, ident: str, hold_s: int) -> None:
        self._nodes = nodes
        self._ident = ident
        self._hold_s = hold_s
        self._begun: list[str] = []

    def arm(self, step: Step, deadline: Deadline) -> None:
        """Break something; raises Refused or Unreachable, and then it is repaired."""
        self._begun.append(step.node)
        script = armed(step, self._ident, self._hold_s)
        self._nodes.run(step.node, script, deadline)

    def repair(self, deadline: Deadline) -> dict[str, str]:
        """Repair all that is broken; return the nodes that did not answer, and why.

        Those repair themselves. They are asked again the next time.
        """
        script = repaired(self._ident)
        questions = {
            node: lambda node=node: self._nodes.run(node, script, deadline)
            for node in self._begun
        }
        answers = together(questions, deadline) if questions else {}
        failed = {n: str(a) for n, a in answers.items() if isinstance(a, AgentError)}
        self._begun = [node for node in self._begun if node in failed]
        return failed


def of_guard(nodes: Nodes, begun: Iterable[str], ident: str, own: str) -> str:
    """Return what the guard does: repair these nodes, and ``own`` commands."""
    script = repaired(ident)
    words = [["timeout", ASKS_S, *nodes.words(node, script)] for node in begun]
    lines = [f"{shlex.join(one)} </dev/null &" for one in words]
    return "\n".join([*lines, own, "wait"])
