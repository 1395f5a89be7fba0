"""The node itself: clock, processors, network, systemd units, and its Pacemaker."""

from __future__ import annotations

import os
import time

from vmha.agents.capacity.host import Host
from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused
from vmha.heartbeat.cluster import options, sbd

TIMEDATECTL = "/usr/bin/timedatectl"


def clock(deadline: Deadline) -> dict[str, object]:
    """Return the time as seconds since 1970, and whether a time service has set it."""
    return {"epoch_s": time.time(), "synchronised": _is_synchronised(deadline)}


def _is_synchronised(deadline: Deadline) -> bool | None:
    """Ask systemd, which asks the kernel (adjtimex); None where it is not there."""
    if not os.path.exists("/run/systemd/system"):
        return None
    words = [TIMEDATECTL, "show", "--property=NTPSynchronized", "--value"]
    try:
        said = process.run(words, deadline.part(2.0)).stdout.strip()
    except AgentError:
        return None
    return {"yes": True, "no": False}.get(said)


NET = "/sys/class/net"


def host(_: Deadline) -> dict[str, object]:
    """Return what is online; raises Unreachable."""
    host = Host()
    return {
        "cpus": host.online_cpus(),
        "load": round(os.getloadavg()[0], 2),
        "memory_mib": host.memory_mib(),
        "link_mbit_s": link_mbit_s(NET),
    }


def link_mbit_s(folder: str) -> int | None:
    """Return the speed of the fastest link that is up, None where none is known.

    Only of real devices: bridges and virtual pairs name a speed that nothing has
    (sysfs-class-net, ``device`` and ``speed``).
    """
    speeds = []
    for name in sorted(os.listdir(folder)):
        if os.path.exists(os.path.join(folder, name, "device")):
            text = _read(os.path.join(folder, name, "speed"))
            speeds += [int(text)] if text.isdigit() and int(text) else []
    return max(speeds, default=None)


def _read(path: str) -> str:
    try:
        with open(path, encoding="ascii") as file:
            return file.read().strip()
    except (OSError, UnicodeDecodeError):  # a link that is down has no speed: EINVAL
        return ""


UNITS = (
    "corosync",
    "libvirt-guests",
    "libvirtd",
    "pacemaker",
    "pacemaker_remote",
    "sanlock",
    "sbd",
    "virtlockd",
    "virtqemud",
)
TIMERS = ("vmha-ledger.timer", "vmha-recover.timer", "vmha-clock.timer")
SYSTEMCTL = "/usr/bin/systemctl"
_PROPERTIES = "Id,ActiveState,UnitFileState,After,ExecStop"


def units(deadline: Deadline) -> dict[str, object]:
    """Return each unit's states, and after what it is started.

    Where systemd does not rule (sd_booted(3)) no unit does anything, which is an
    answer too: ``systemd`` is False and there are no units.
    """
    if not os.path.exists("/run/systemd/system"):
        return {"systemd": False, "units": {}}
    names = [f"{name}.service" for name in UNITS]
    words = [SYSTEMCTL, "show", f"--property={_PROPERTIES}", "--", *names, *TIMERS]
    result = process.run(words, deadline)
    if result.exit_code != 0:
        raise Refused(f"systemctl does not show the units: {result.stderr}")
    return {"systemd": True, "units": read_units(result.stdout)}


def read_units(text: str) -> dict[str, dict[str, object]]:
    """Read the properties of several units, an empty line between two."""
    found: dict[str, dict[str, object]] = {}
    for block in text.split("\n\n"):
        lines = [line.partition("=") for line in block.splitlines()]
        said = {name: value for name, _, value in lines}
        name = said.get("Id", "").rpartition(".")[0]
        if name:
            found[name] = {
                "active": said.get("ActiveState", ""),
                "enabled": said.get("UnitFileState", ""),
                "after": sorted(said.get("After", "").split()),
            }
            if "/usr/lib/vmha/stop-remote " in block:
                found[name]["waits_for_guests"] = True
    return found


def watchdog(deadline: Deadline) -> dict[str, object]:
    """Return the lines that ``sbd.parse`` reads; only root sees what sbd has open."""
    if os.geteuid():
        raise Refused("only root can see whether sbd holds the watchdog")
    return {"sbd": process.run(["/bin/sh", "-c", sbd.SCRIPT], deadline).stdout}


PACEMAKERD = "/usr/sbin/pacemakerd"
REMOTED = "/usr/sbin/pacemaker-remoted"


def pacemaker(deadline: Deadline) -> dict[str, object]:
    """Return the version and the options; raises where Pacemaker is not installed."""
    if os.path.exists(REMOTED) and not os.path.exists(PACEMAKERD):
        return {"version": _version(deadline, REMOTED), "options": []}  # it reads none
    version = _version(deadline, PACEMAKERD)
    return {"version": version, "options": sorted(options.known(deadline))}


def _version(deadline: Deadline, daemon: str) -> str:
    """Return the version; it stands behind the name: ``Pacemaker 2.1.5``."""
    result = process.run([daemon, "--version"], deadline)
    words = result.stdout.split()
    if result.exit_code != 0 or len(words) < 2:
        raise NotInstalled(f"{os.path.basename(daemon)} does not show its version")
    return words[1]
