"""The scripts that prepare a member for shared LVM: dlm, lvmlockd and udev. Pure."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Sequence

from vmha.agents.lvm.volumes import ANCHOR
from vmha.heartbeat.setup.installers import QUERY
from vmha.heartbeat.setup.luns import Member

DLM_CONF = "/etc/dlm/dlm.conf"
FENCE_FILE = "/etc/dlm/vmha-fence"
RULES = "/etc/udev/rules.d/57-vmha-lvm.rules"
PREPARED = "/var/lib/vmha/lvm"  # has an empty file for each group

PACKAGES = ("lvm2", "lvm2-lockd", "dlm-controld")
LOOK = rf"""{QUERY}
for name in $packages; do installed $name >/dev/null || echo "lacking $name"; done
modinfo sctp >/dev/null || echo unavailable sctp
[ -e /usr/lib/ocf/resource.d/heartbeat/lvmlockd ] || echo lacking resource-agents
! command -v vmha >/dev/null || [ -e /usr/lib/ocf/resource.d/vmha/VolumeGroup ] ||
    echo fault old
modinfo dlm >/dev/null || echo fault kernel
! lvmconfig --typeconfig full devices/scan_lvs | grep -q =1 || echo fault scans
! systemctl is-active --quiet dlm lvmlockd || echo fault units
sed -n 's/^protocol *= */protocol /p' {DLM_CONF}
echo prepared $(ls {PREPARED})
echo active $(ls /dev/*/{ANCHOR} | cut -d / -f 3)
"""
FAULTS = {
    "old": "vmha on {} has no shared LVM yet: upgrade it first",
    "kernel": "the kernel of {} has no dlm: use the distribution's standard kernel",
    "scans": "LVM on {} would scan the guests' disks: set scan_lvs = 0 in "
    "/etc/lvm/lvm.conf",
    "units": "only the cluster may start dlm and lvmlockd: run systemctl disable --now "
    "lvmlocks lvmlockd dlm on {}",
}

# Before the installation, which would start dlm: it fences members that lack one.
MASK = "systemctl mask --quiet dlm lvmlockd lvmlocks"

FENCE = r"""#!/bin/sh
# vmha: dlm runs this for a lost node, and frees the node's locks if it succeeds.
# dlm_stonith would fence at once, so two nodes that lose each other could both go off.
# It would also fence again if the node was off before Corosync missed it.
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin
request=$(cat)
node=$(echo "$request" | sed -n 's/^node=//p')
failed=$(echo "$request" | sed -n 's/^fail_time=//p')
is_fenced() {
    when=$(stonith_admin --last "$node" --as-node-id --output-as xml |
        sed -n 's/.*<last-fenced .*when="\([^"]*\)".*/\1/p')
    [ -n "$when" ] && fenced=$(date -d "$when" +%s) || return
    [ "$fenced" -ge "$failed" ] && return
    # A node that has joined since then is expected as a member.
    [ "$fenced" -ge $((failed - 120)) ] &&
        cibadmin --query --xpath "//node_state[@id='$node'][@expected='down']"
}
for _ in $(seq 60); do
    is_fenced >/dev/null 2>&1 && exit 0
    sleep 1
done
echo "$request" | dlm_stonith
"""

# The rules keep udev from assembling a RAID or activating a group that is in a guest.
_CONFIGURE = f"""\
set -eu
mkdir -p /etc/dlm {PREPARED}
cat >{FENCE_FILE}.new <<'END'
{FENCE}END
chmod 755 {FENCE_FILE}.new
mv {FENCE_FILE}.new {FENCE_FILE}
grep -qs ^protocol {DLM_CONF} || printf '\\nprotocol=%s\\n' "$protocol" >>{DLM_CONF}
grep -qE '^(fence_all|device)' {DLM_CONF} ||
    printf '\\nfence_all {FENCE_FILE}\\n' >>{DLM_CONF}
lvmconfig global/use_lvmlockd 2>/dev/null | grep -q =1 ||
    printf '\\nglobal/use_lvmlockd = 1\\n' >>/etc/lvm/lvmlocal.conf
lvmconfig global/use_lvmlockd | grep -q =1 ||
    {{ echo 'set use_lvmlockd = 1 in /etc/lvm/lvmlocal.conf' >&2; exit 1; }}
cat >{RULES} <<'END'
# vmha: what is inside guests' disks is not this node's.
ENV{{DM_LV_NAME}}=="vmha-*", ENV{{DM_UDEV_DISABLE_DISK_RULES_FLAG}}="1"
ENV{{DM_LV_NAME}}=="vmha-*", ENV{{DM_UDEV_DISABLE_OTHER_RULES_FLAG}}="1"
END
udevadm control --reload
sync
"""
# With a devices file LVM ignores all other disks. A new one would hide the system's.
_ADMIT = """\
set -eu
setting() { lvmconfig --typeconfig full "devices/$1" | cut -d = -f 2 | tr -d '"'; }
[ "$(setting use_devicesfile)" = 1 ] || exit 0
[ -f "/etc/lvm/devices/$(setting devicesfile)" ] || exit 0
for device; do
    lvm lvmdevices --config global/use_lvmlockd=0 --yes --adddev "$device"
done
"""


def obstacles(node: str, member: Member, transport: str) -> Iterator[str]:
    """Yield what a person must repair on a member."""
    for fault in member.words("fault"):
        yield FAULTS[fault].format(node)
    if transport in member.words("unavailable"):
        yield (
            f"the kernel of {node} has no SCTP, which dlm needs for several links: "
            "install its extra modules (on RHEL: kernel-modules-extra)"
        )


def protocol(members: Sequence[Member], links: int) -> str:
    """Return dlm's transport, which all members must share.

    With several links it needs SCTP (Linux, fs/dlm/lowcomms.c). dlm_controld 4.2 would
    choose by totem.rrp_mode, which Corosync 3 does not set.
    """
    in_use = [word for member in members for word in member.words("protocol")]
    if in_use:
        return in_use[0]
    return "sctp" if links > 1 else "tcp"


def configuring(transport: str) -> str:
    """Return the script that writes the settings; a person's own ones stay."""
    return f"protocol={shlex.quote(transport)}\n{_CONFIGURE}"


def admitting(devices: Sequence[str]) -> str:
    """Return the script after which LVM looks at these devices."""
    return f"set -- {shlex.join(devices)}\n{_ADMIT}"


def recording(groups: Sequence[str]) -> str:
    """Return the script after which a member counts as prepared for these groups."""
    return f"cd {PREPARED} && touch -- {shlex.join(groups)} && sync ."
