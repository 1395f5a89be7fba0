"""What SELinux or AppArmor have denied on a node.

The kernel's audit records are in auditd's log if that runs, else in the kernel's log.
A node on which neither can be read is unknown, not free of denials.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.operation.context import Context

READS_S = 60.0
SCRIPT = """\
exec 2>/dev/null
denied() { grep -ahE 'avc: +denied|apparmor="DENIED"' "$@"; }
since=$(($(date +%s) - lasted))
echo "since=$since"
case $(cat /sys/fs/selinux/enforce) in
    1) echo "module=SELinux enforcing" ;;
    0) echo "module=SELinux permissive" ;;
esac
[ "$(cat /sys/module/apparmor/parameters/enabled)" != Y ] || echo module=AppArmor
if pidof auditd >/dev/null; then
    [ -s /var/log/audit/audit.log ] && echo log=auditd
    denied /var/log/audit/audit.log*
else
    journalctl --quiet --dmesg --lines=1 | grep -q . && echo log=journal
fi
journalctl --quiet --output=cat --since="@$since" \\
    _TRANSPORT=kernel _TRANSPORT=audit | denied
exit 0"""
_TIME = re.compile(r"audit\((\d+)\.\d+:\d+\): ")
_FACT = re.compile(r"(since|module|log)=(.+)")


class Denials(NamedTuple):
    """The security module of a node, and its records without their times."""

    module: str
    records: list[str]


def read(context: Context, node: str, lasted_s: float) -> Denials:
    """Return those of the last seconds, by the node's own clock; raises AgentError."""
    script = f"lasted={int(lasted_s) + 1}\n{SCRIPT}"
    lines = context.nodes.run(node, script, context.deadline(READS_S)).splitlines()
    facts = {fact[1]: fact[2] for fact in map(_FACT.fullmatch, lines) if fact}
    if "module" not in facts:
        raise Refused("neither SELinux nor AppArmor is active")
    if "log" not in facts:
        raise Refused("its audit records cannot be read")
    records = []
    for line in lines:
        if time := _TIME.search(line):
            if int(time[1]) >= int(facts["since"]):
                records.append(line[time.end() :])
        elif not _FACT.fullmatch(line):  # journald has taken the time out
            records.append(line.removeprefix("AVC "))
    return Denials(facts["module"], records)
