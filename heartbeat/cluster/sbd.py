"""A node's watchdog and its sbd as they are, and whether Pacemaker may rely on them.

Called by setup, apply and the doctor. It needs only a shell, and never opens the
device: that would arm it.
"""

from __future__ import annotations

from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.heartbeat.render import watchdog
from vmha.heartbeat.render.marks import WATCHDOG_PROVEN

SOFTDOG = "softdog"
WEAKNESS = (
    "softdog is a timer of the kernel: if the kernel hangs or the machine is paused, "
    "it does not fire, and a guest can then run twice"
)
SCRIPT = r"""{
for file in /etc/default/sbd /etc/sysconfig/sbd; do [ ! -e $file ] || . $file; done
device=${SBD_WATCHDOG_DEV:-/dev/watchdog}
name=${device##*/}
[ "$name" != watchdog ] || name=watchdog0
class=/sys/class/watchdog/$name
if [ ! -c "$device" ] || [ "$device" = /dev/null ]; then :
elif driver=$(readlink "$class/device/driver"); then echo "driver=${driver##*/}"
elif [ -d /sys/module/softdog ]; then echo driver=softdog
else echo driver=unnamed
fi
echo "installed=$(command -v sbd)"
echo "disks=$SBD_DEVICE"
echo "follows=${SBD_PACEMAKER:-yes}"
echo "timeout=$(cat "$class/timeout" || echo "${SBD_WATCHDOG_TIMEOUT:-5}")"
read -r pid </run/sbd.pid && echo "open=$(ls -l "/proc/$pid/fd" | grep /dev/watchdog)"
echo "boot=$(systemctl is-enabled sbd)"
timeout 10 corosync-cmapctl quorum. runtime.config.totem. | sed 's/ (.*) = /=/'
} 2>/dev/null"""


class Sbd(NamedTuple):
    """``driver`` is "" without a watchdog. ``is_armed``: sbd holds it, and follows
    Pacemaker. The last three are Corosync's; ``detection_ms`` is 0 if it is silent.
    """

    driver: str = ""
    is_installed: bool = False
    has_disks: bool = False
    is_armed: bool = False
    is_enabled: bool = False
    timeout_s: int = 0
    is_two_node: bool = False
    detection_ms: int = 0
    sync_s: int = 0


def parse(text: str) -> Sbd:
    """Read what ``SCRIPT`` has printed."""
    facts = dict(line.split("=", 1) for line in text.splitlines() if "=" in line)

    def number(name: str) -> int:
        digits = facts.get(name, "").removesuffix("s")
        return int(digits) if digits.isdecimal() else 0

    follows = facts.get("follows", "").lower() in ("yes", "y", "true", "on", "1")
    return Sbd(
        facts.get("driver", ""),
        bool(facts.get("installed")),
        bool(facts.get("disks")),
        bool(facts.get("open")) and follows,
        facts.get("boot") == "enabled",
        number("timeout"),
        bool(number("quorum.two_node")),
        number("runtime.config.totem.token") + number("runtime.config.totem.consensus"),
        watchdog.witness_s(facts),
    )


def hazard(sbd: Sbd, wait_s: float) -> str:
    """Return why a node may still run after Pacemaker's wait, "" if it cannot."""
    if not sbd.is_armed:
        return "sbd does not run with a watchdog"
    if not sbd.is_enabled:
        return "sbd does not start at boot"
    if not (sbd.detection_ms and sbd.timeout_s):
        return "the timeouts of Corosync and sbd are unknown"
    if sbd.is_two_node and not sbd.has_disks:
        return f"Corosync has two_node, but {watchdog.NEEDS_VOTES}"
    needed_s = sbd.timeout_s + watchdog.lag_s(sbd.detection_ms, sbd.sync_s)
    if wait_s < needed_s:
        return f"its reset can take {needed_s} s, and Pacemaker waits {wait_s:g} s"
    return ""


def proof(driver: str, timeout_s: int) -> str:
    """Return the mark of a node that this watchdog has reset."""
    return f"{driver}:{timeout_s}"


def proven_s(cib: Configuration, node: str, driver: str) -> int:
    """Return the timeout with which this watchdog has reset the node, 0 if never."""
    name, _, digits = cib.node_attributes(node).get(WATCHDOG_PROVEN, "").rpartition(":")
    return int(digits) if name == driver and digits.isdecimal() else 0
