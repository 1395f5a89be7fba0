"""Gives a node sbd without a disk, by the one reset that proves its watchdog.

Called by ``vmha setup``. The node leaves the cluster in order, its watchdog is left to
run out, and it boots with sbd. Only when all nodes are back does ``vmha apply`` let
Pacemaker rely on that. Source: sbd(8), and Debian's sbd.service.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping

from vmha.agents import cib as cibs
from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import sbd
from vmha.heartbeat.cluster.sbd import SOFTDOG, Sbd
from vmha.heartbeat.cluster.sleepers import BOOT_S
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.render import watchdog
from vmha.heartbeat.render.marks import WATCHDOG_PROVEN
from vmha.heartbeat.setup import plan
from vmha.heartbeat.setup.machine import Machine
from vmha.heartbeat.setup.plan import Site
from vmha.heartbeat.setup.steps import CLUSTER_S, Steps

LATE_S = 4  # a timer of hardware is coarse; sbd's own test allows 6 s
# Debian enables the unit at its installation, and Corosync would then need it.
DISABLE = "systemctl disable --quiet sbd"
# A node that is back before the others have counted it as reset would be fenced again.
# SBD_DELAY_START would also delay every start after a clean stop. Ubuntu loads no
# watchdog's module by itself, not even one that modules-load.d names.
CONFIGURE = """\
set -eu
systemctl stop pacemaker
systemctl stop corosync
while [ -e /run/sbd.pid ] && [ $((turn = ${{turn:-0}} + 1)) -lt 30 ]; do sleep 1; done
if grep -qsE '^(qemu-system|qemu-kvm|kvm$|libvirt_lxc)' /proc/[0-9]*/comm; then
    {start}
    echo "it still runs a guest, and was not reset" >&2
    exit 1
fi
sed -i -E '/^SBD_(PACEMAKER|WATCHDOG_TIMEOUT)=/d' {settings}/sbd
printf 'SBD_PACEMAKER=yes\\nSBD_WATCHDOG_TIMEOUT={timeout_s}\\n' >>{settings}/sbd
mkdir -p /etc/systemd/system/sbd.service.d /var/lib/vmha
cat >/etc/systemd/system/sbd.service.d/vmha.conf <<'END'
[Service]
TimeoutStartSec={start_s}
ExecStartPre=/bin/sh -ec '{load}; [ ! -e {armed} ] || sleep {delay_s}'
ExecStartPost=-/bin/sh -c 'touch {armed}; sync {armed}'
ExecStopPost=-/bin/rm -f {armed}
END
if module=$(readlink /sys/class/watchdog/watchdog0/device/driver/module); then
    echo "ExecStartPre=-/sbin/modprobe ${{module##*/}}" \\
        >>/etc/systemd/system/sbd.service.d/vmha.conf
fi
{load}
"""
# Whatever follows the test runs only if the watchdog has failed. The V disarms it.
EXPIRE = """\
. {settings}/sbd
device=${{SBD_WATCHDOG_DEV:-/dev/watchdog}}
systemctl enable --quiet sbd || exit 1
sync
timeout {limit_s} sbd -w "$device" -1 {timeout_s} test-watchdog >/dev/null 2>&1
{disable}
sync
[ ! -c "$device" ] || printf V >"$device"
{start}
echo "$device has not reset it within {timeout_s} s." {advice} >&2
exit 1
"""
LATE_OR_OFF = (
    "It is late, or off: enable it in the firmware, and let nothing else use it "
    "(RuntimeWatchdogSec of systemd)"
)
# Linux corrects that only for the first version of the timer (iTCO_wdt.c).
INTEL = "iTCO_wdt"
SECOND_EXPIRY = (
    "On some boards Intel's watchdog resets only at its second expiry, which is too "
    f"late. If it is enabled in the firmware, blacklist {INTEL} and load another "
    "driver, such as ipmi_watchdog"
)
# On another node, and to its end: the command may run on the node that is reset.
OBSERVE = """\
set -eu
there() {{
    ssh -n -o BatchMode=yes -o ConnectTimeout=15 -o ServerAliveInterval=5 \\
        -o LogLevel=ERROR -l root {node} "$1"
}}
fail() {{ echo "the watchdog of {node} is not proven: $1" >&2; exit 1; }}
boot='cat /proc/sys/kernel/random/boot_id'
before=$(there "$boot")
{mark} --delete >/dev/null
said=$(there {configure} 2>&1) || fail "$said"
said=$(there {expire} 2>&1) || [ $? = 255 ] || fail "$said"
end=$(($(date +%s) + {boot_s}))
until now=$(there "systemctl {is_ready} --quiet sbd && $boot" 2>/dev/null) &&
    [ "$now" != "$before" ]; do
    [ "$(date +%s)" -lt $end ] ||
        fail "it is not back with sbd: see its console, and journalctl -u sbd there"
    sleep 5
done
{mark} --update {proof}
"""
FIXED = (
    "{} while the nodes are fenced by their watchdogs: {}. "
    "docs/how-to/watchdog.md says how "
    "to change such a cluster"
)


def reset(steps: Steps, site: Site, node: str, state: Sbd, timeout_s: int) -> None:
    """Let the watchdog reset a node, and record that; raises Refused."""
    if not state.is_installed:
        steps.install(site.machines, {node: ["sbd"]})
        steps.run([node], DISABLE, Deadline(CLUSTER_S))
    partner = next(name for name in site.names if name != node)
    is_new = any(machine.name == node for machine in site.replacements)
    is_relied_on = is_new or bool(waits_s(site))
    driver = state.driver or SOFTDOG
    text = script(site.machine(node), driver, timeout_s, is_relied_on, is_new)
    steps.run([partner], text, Deadline(BOOT_S + CLUSTER_S + timeout_s))


def script(
    machine: Machine,
    driver: str,
    timeout_s: int,
    is_relied_on: bool,
    is_new: bool = False,
) -> str:
    """Return the partner's script. If it fails, a node that is relied on stays out.

    A node that ``is_new`` has not joined yet, and boots without the cluster.
    """
    delay_s = watchdog.wait_s(timeout_s) + timeout_s
    configure = CONFIGURE.format(
        settings=machine.os.settings,
        start="" if is_new else qdevice.START_NODE,
        timeout_s=timeout_s,
        delay_s=delay_s,
        start_s=delay_s + round(CLUSTER_S),
        armed="/var/lib/vmha/watchdog-armed",
        load=f"modprobe {SOFTDOG}" if driver == SOFTDOG else "true",
    )
    expire = EXPIRE.format(
        settings=machine.os.settings,
        advice=shlex.quote(SECOND_EXPIRY if driver == INTEL else LATE_OR_OFF),
        timeout_s=timeout_s,
        limit_s=timeout_s + LATE_S,
        disable=f"{DISABLE} pacemaker" if is_relied_on else DISABLE,
        start="" if is_relied_on else qdevice.START_NODE,
    )
    name = shlex.quote(machine.name)
    return OBSERVE.format(
        node=name,
        configure=shlex.quote(configure),
        expire=shlex.quote(expire),
        is_ready="is-enabled" if is_new else "is-active",
        boot_s=round(BOOT_S),
        mark=f"crm_attribute --type nodes --node {name} --name {WATCHDOG_PROVEN}",
        proof=shlex.quote(sbd.proof(driver, timeout_s)),
    )


def _cib(site: Site) -> cibs.Configuration | None:
    first = site.machines[0]
    return cibs.parse(first.cib) if first.cib and plan.cluster_of(first) else None


def waits_s(site: Site) -> float:
    """Return how long the cluster waits for a watchdog now, 0 if it relies on none."""
    cib = _cib(site)
    return fencing.watchdog_wait_s(cib) if cib else 0


def failover_s(site: Site) -> int:
    """Return about how long it takes until a lost node counts as reset."""
    witness_s = qdevice.WAITS_S if site.witness else 0
    return round(site.timers.detection_ms / 1000 + witness_s + waits_s(site))


def unproven(site: Site, states: Mapping[str, Sbd], timeout_s: int) -> list[str]:
    """Return the nodes that do not run sbd on a watchdog proven with this timeout."""
    cib = _cib(site)
    return [
        name
        for name, state in states.items()
        if not (cib and state.is_armed and state.is_enabled)
        or sbd.proven_s(cib, name, state.driver) != timeout_s
    ]


def obstacles(states: Mapping[str, Sbd], accepts_softdog: bool) -> Iterator[Refusal]:
    """Yield why these nodes cannot get sbd."""
    for name, state in states.items():
        if state.has_disks:
            text = f"{name} has sbd with a shared disk, which vmha does not configure"
            yield Refusal("sbd-disk", text)
        elif state.driver in ("", SOFTDOG) and not accepts_softdog:
            yield Refusal(
                "no-watchdog",
                f"{name} has no hardware watchdog (/dev/watchdog): enable it in the "
                "firmware, load its driver with modprobe (Ubuntu loads none by "
                f"itself), or add --softdog. {sbd.WEAKNESS}",
            )


def _has_own_sbd(site: Site) -> bool:
    cib = _cib(site)
    return cib is not None and any(
        WATCHDOG_PROVEN in cib.node_attributes(machine.name)
        for machine in site.machines
        if machine.is_active("sbd") or machine.at_boot("sbd") == "enabled"
    )


def against_joining(site: Site) -> Iterator[Refusal]:
    """Yield that Pacemaker would rely on a newcomer from its first moment."""
    if site.newcomer and not plan.is_whole(site.machines) and _has_own_sbd(site):
        why = "Pacemaker would rely on its watchdog before that is proven"
        yield Refusal("watchdog", FIXED.format(f"{site.newcomer} cannot join", why))


def against_leaving(site: Site) -> Iterator[Refusal]:
    """Yield that an even number would stay; pcs refuses that only half-way."""
    left = len(site.names) - 1
    if left % 2 == 0 and (_has_own_sbd(site) or (left == 2 and waits_s(site))):
        why = f"the other {left} would all reset if they split into halves"
        yield Refusal("watchdog", FIXED.format(f"{site.names[-1]} cannot leave", why))


def against_witness(site: Site, is_wanted: bool) -> Iterator[Refusal]:
    """Yield that the witness cannot come or go under a running sbd."""
    if is_wanted == bool(site.witness) or not (_has_own_sbd(site) or waits_s(site)):
        return
    if not is_wanted:
        why = "the loss of half of the nodes would reset the other half"
        yield Refusal("watchdog", FIXED.format("the witness must stay", why))
    elif waits_s(site) < watchdog.wait_s(watchdog.SYNC_S + watchdog.SBD_S):
        why = "their timeout is too short for one, so sbd would reset them all"
        yield Refusal("watchdog", FIXED.format("no witness can be added", why))
