"""The scripts that start the cluster on a node, and wait until nodes have joined.

They need no pcsd. It may not run or know the others, and on a slow machine its answers
take longer than ``pcs cluster start --wait`` allows.
"""

from __future__ import annotations

import shlex
from collections.abc import Sequence

from vmha.heartbeat.corosync import qdevice

JOINS_S = 240
START = f"""\
set -eu
systemctl enable --quiet corosync pacemaker
! {qdevice.IS_CONFIGURED} || systemctl enable --quiet corosync-qdevice
{qdevice.START_NODE}
"""
_AWAIT = """\
end=$(($(date +%s) + {limit_s}))
for name in {names}; do
    joined="//node_state[@uname='$name'][@join='member'][@crmd!='offline'][@crmd!='0']"
    until timeout 20 cibadmin --query --xpath "$joined" >/dev/null 2>&1; do
        if [ "$(date +%s)" -ge $end ]; then
            echo "$name has not joined the cluster within {limit_s} s:" \\
                "journalctl -u corosync -u pacemaker there says why" >&2
            exit 1
        fi
        sleep 1
    done
done
"""


def awaiting(names: Sequence[str]) -> str:
    """Return the script that waits until the DC has accepted these members."""
    return _AWAIT.format(names=shlex.join(names), limit_s=JOINS_S)
