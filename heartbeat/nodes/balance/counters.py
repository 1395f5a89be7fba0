"""What a node has counted since it booted: how long its guests ran, and waited.

Called by ``rounds``. One shell script over ssh answers all of it, without libvirt: a
daemon that hangs delays nothing. The kernel counts for each thread how long it ran, and
how long it could have run but waited for a processor (/proc/PID/task/TID/schedstat, in
ns); the guest sees the latter as steal time. Pressure stall information says how long
some process waited for memory (/proc/pressure/memory, in µs). Nothing is changed.
"""

from __future__ import annotations

import html
from collections.abc import Mapping
from typing import NamedTuple

from vmha.agents.protocol import events
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.records.event import BALANCE, Event
from vmha.heartbeat.records.written import of_agents

NS = 1e9
US = 1e6
KIB = 1024
QUESTION = f"""\
read -r up rest </proc/uptime && echo "up=$up"
echo "cpus=$(getconf _NPROCESSORS_ONLN)"
echo "ticks=$(getconf CLK_TCK)"
sed -n 's/^cpu /busy=/p' /proc/stat
sed -n 's/^\\(MemTotal\\|MemAvailable\\|SwapTotal\\|SwapFree\\): */\\1=/p' /proc/meminfo
sed -n 's/^some .*total=/stalled=/p' /proc/pressure/memory 2>/dev/null
page=$(getconf PAGESIZE)
for file in /run/libvirt/qemu/*.pid /run/libvirt/qemu/.*.pid; do
    [ -e "$file" ] && [ "${{file##*/}}" != driver.pid ] || continue
    pid='' ran=0 waited=0 resident=0
    read -r pid <"$file" || :
    read -r size resident rest <"/proc/$pid/statm" || continue
    for task in /proc/"$pid"/task/*; do
        {{
            read -r thread <"$task/comm" &&
                read -r runs waits rest <"$task/schedstat"
        }} 2>/dev/null || continue
        case $thread in
            'CPU '*) ran=$((ran + runs)) waited=$((waited + waits)) ;;
        esac
    done
    name=${{file##*/}}
    printf '%s\\n' "guest=$ran $waited $((resident * page / 1024)) ${{name%.pid}}"
done
grep -hs '"kind":"{BALANCE}"' {events.PATH}.1 {events.PATH} | sed 's/^/event=/'
:
"""


class Counted(NamedTuple):
    """How many seconds a guest's virtual processors ran, and waited for a real one.

    ``resident_mib`` is how much memory of the host the guest has now.
    """

    ran_s: float
    waited_s: float
    resident_mib: float = 0.0


class Reading(NamedTuple):
    """The counters of one node; times are seconds since it booted.

    ``busy_s`` is that of all processors together. ``needed_mib`` is the memory in use,
    also what was swapped out. ``stalled_s`` is how long some process waited for memory,
    None where the kernel does not count it. ``guests`` has libvirt's names. ``moves``
    are the moves that were made from this node.
    """

    up_s: float
    cpus: int
    busy_s: float
    memory_mib: float
    needed_mib: float
    stalled_s: float | None
    guests: Mapping[str, Counted]
    moves: tuple[Event, ...] = ()


def read(text: str, node: str) -> Reading:
    """Read a node's answer; raises Refused for what is none."""
    found: dict[str, list[str]] = {}
    for line in text.splitlines():
        name, _, value = line.partition("=")
        found.setdefault(name, []).append(value)
    try:
        return _reading(found, node)
    except (KeyError, ValueError) as error:
        raise Refused(f"the counters of {node} cannot be read: {error!r}") from error


def _reading(found: Mapping[str, list[str]], node: str) -> Reading:
    sizes = ("MemTotal", "MemAvailable", "SwapTotal", "SwapFree")
    total, available, swap, unused = (
        int(found[name][0].split()[0]) / KIB for name in sizes
    )
    # proc(5): user, nice, system, idle, iowait, irq, softirq, steal
    spent = [int(part) for part in found["busy"][0].split()[:8]]
    return Reading(
        float(found["up"][0]),
        int(found["cpus"][0]),
        (sum(spent) - spent[3] - spent[4]) / int(found["ticks"][0]),
        total,
        total - available + swap - unused,
        int(found["stalled"][0]) / US if "stalled" in found else None,
        dict(map(_guest, found.get("guest", ()))),
        tuple(of_agents(found.get("event", ()), node)),
    )


def _guest(line: str) -> tuple[str, Counted]:
    ran, waited, resident, name = line.split(" ", 3)
    name = html.unescape(name)  # libvirt escapes the name of a PID file as XML
    return name, Counted(int(ran) / NS, int(waited) / NS, int(resident) / KIB)
