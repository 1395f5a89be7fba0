"""Moves a node's addresses to another device; the node goes back unless confirmed.

Called by ``bridge``. A service on the node does the work, so it needs no connection.
It tries the new configuration from /run, and writes /etc only after the confirmation:
a node that reboots before that starts with its old network.
"""

from __future__ import annotations

import base64
import shlex
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.setup import ifupdown, interfaces, netplan, network_manager
from vmha.heartbeat.setup.interfaces import BYTES, KEPT
from vmha.heartbeat.setup.shells import LOCK
from vmha.heartbeat.setup.steps import CLUSTER_S, ONLINE_S

FOLDER = "/run/vmha-bridge"
SETTLE_S = 30
CONFIRM_S = 60
ASKS_S = 20.0
WHOLE_S = 900.0
READY, DONE, FAILED = "ready", "done", "failed: "

# A tool's SWITCH is between the two parts. It defines forward, which tries the file
# "after", and back. It may define prepare and keep, which run before and after /etc
# gets that file. Only a new bridge must keep the MAC address: a bond's own can change
# from boot to boot.
_FUNCTIONS = r"""
facts() {
    {
        [ "$to" = "$card" ] || echo "the MAC address $(cat "/sys/class/net/$1/address")"
        echo "the MTU $(cat "/sys/class/net/$1/mtu")"
        ip -o address show dev "$1" scope global |
            awk '!/temporary|deprecated|tentative/ {print "the address", $4}'
        for family in -4 -6; do ip $family route show table all dev "$1"; done |
            awk '!/table local/ {print "the route", $1 ($2 == "via" ? " via " $3 : "")}'
        ip -4 route show default | sed -n "1s/.* dev $1 .*/the first default route/p"
        grep -E '^(nameserver|search|domain)' /etc/resolv.conf
        cards | sed 's/^/the bonded card /'
    } | sort -u
}
cards() { [ -z "$is_bond" ] || xargs -r -n 1 <"/sys/class/net/$card/bonding/slaves"; }
within() {
    for _ in $(seq "$1"); do $2 && return; sleep 1; done
    return 1
}
is_complete() { lost=$(facts "$1" | comm -13 - facts | head -n 1); [ -z "$lost" ]; }
prepare() { :; }
keep() { :; }
save() {
    if [ "$from" = "$card" ]; then
        mkdir -p "$kept" && install -m 600 before after beside "$kept" &&
            echo "$from $to" >"$kept/names" && sync "$kept"/* "$kept" || return
    fi
    real=$(readlink -f "$path") && new=${real%/*}/.vmha && cmp before "$real" &&
        cp -p "$real" "$new" && cat after >"$new" && sync "$new" &&
        prepare && mv "$new" "$real" || return
    sync "${real%/*}"
}
end() {
    trap : TERM
    if cmp -s after "$path"; then
        keep
        [ "$from" = "$card" ] || rm -rf "$kept"
        result=done
    else
        back
        within "$settle_s" "is_complete $from"
        # What somebody had added with ip is in no file.
        while read -r address; do ip address add "$address" dev "$from"; done <addresses
        for family in -4 -6; do
            tac "routes$family" | while read -r route; do
                ip $family route add $route dev "$from"
            done
        done
        result="failed: $result, so it has gone back to $from"
    fi
    $start || result="failed: its cluster has not started again ($result)"
    echo "$result" | tee state
}
if [ "$from" = "$card" ]; then bridge=$to; else bridge=$from; fi
[ ! -d "/sys/class/net/$card/bonding" ] || echo yes >bond
is_bond=$(cat bond 2>/dev/null)
"""
# systemd runs it once more when the service has ended, however that has happened.
_MAIN = r"""
if [ "${1-}" = ended ]; then
    while read -r pid <pid && grep -qsa service "/proc/$pid/cmdline"; do
        kill "$pid"
        sleep 1
    done
    result="its trial was killed"
    ! grep -qx 'begun\|ready' state || end
    exit 0
fi
echo $$ >pid
facts "$from" >facts
ip -o address show dev "$from" scope global permanent | awk '{print $4}' >addresses
for family in -4 -6; do
    for origin in boot static; do
        ip $family route show table all dev "$from" proto $origin
    done >"routes$family"
done
sleep 1
trap end EXIT
trap exit TERM
result="$to could not be started"
forward || exit
within "$settle_s" "is_complete $to" || { result="$to did not get $lost"; exit; }
result="it did not answer over $to"
echo ready >state
within "$confirm_s" "test -e confirmed" || exit
result="$path could not be replaced"
save
"""
_SWITCHES = {
    interfaces.IFUPDOWN: ifupdown.SWITCH,
    interfaces.NETPLAN: netplan.SWITCH,
    interfaces.NETWORK_MANAGER: network_manager.SWITCH,
}
# The lock lets a later vmha setup wait. The DHCP client outlives the service.
# pcs refuses a stop that would cost the others their quorum.
BEGIN = """\
set -eu
if systemctl is-active --quiet vmha-bridge; then
    echo "another vmha setup changes its network" >&2; exit 1
fi
rm -rf {folder}; mkdir -m 700 {folder}; cd {folder}
for file in before after beside service; do
    read -r text; echo "$text" | base64 -d >$file
done
cmp -s before {path} || {{ echo {path} has changed meanwhile >&2; exit 1; }}
{stop}
echo begun >state
systemd-run --quiet --collect --unit vmha-bridge --same-dir -E LC_ALL=C \\
    -p TimeoutStopSec=600 \\
    -p ExecStopPost='/usr/bin/flock --shared --close {lock} sh service ended' \\
    -p KillMode=process flock --shared --close {lock} sh service
"""
STATE = f"cat {FOLDER}/state 2>/dev/null || echo '{FAILED}it has rebooted meanwhile'"
CONFIRM = f"touch {FOLDER}/confirmed"
LOG_IN = (
    "ssh -n -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=4 "
    "-o ControlPath=none -o HostName={address} -o HostKeyAlias={node} -l root {node} :"
)


class Change(NamedTuple):
    """A node's ``address`` goes from one device to another; one of them is ``card``.

    ``before`` and ``after`` are the texts of the card's file ``path``. ``beside`` is
    that of the bridge, if it has a file of its own.
    """

    node: str
    address: str
    card: str
    source: str
    target: str
    path: str
    before: str
    after: str
    beside: str = ""


def service(path: str) -> str:
    """Return the node's script for a change of this file."""
    return _FUNCTIONS + _SWITCHES[interfaces.tool_of(path)] + _MAIN


def run(nodes: Nodes, change: Change, peer: str, stops_cluster: bool = False) -> None:
    """Make the change, and keep it if this machine and ``peer`` reach the node.

    This machine alone is no proof: it may be the node, or use another of its cards.
    Raises Refused and Unreachable.
    """
    node = change.node
    log_in = LOG_IN.format(address=change.address, node=shlex.quote(node))
    try:
        nodes.run(peer, log_in, Deadline(ASKS_S))
    except Refused as error:
        text = f"{peer} cannot log in to {node} at {change.address}, to test the bridge"
        raise Refused(f"{text}: {error}") from error
    begin(nodes, change, stops_cluster)
    deadline = Deadline(WHOLE_S)
    state = ""
    while state != DONE:
        if state.startswith(FAILED):
            advice = '"journalctl -u vmha-bridge" there has details'
            raise Refused(f"{node}: {state.removeprefix(FAILED)}; {advice}")
        if deadline.expired():
            text = (
                f"{node} does not answer: a reboot ends an unconfirmed network change"
            )
            raise Unreachable(text)
        deadline.sleep(1)
        with suppress(AgentError):  # its network is down for a while
            state = nodes.run(node, STATE, Deadline(ASKS_S)).strip()
            if state == READY:
                nodes.run(peer, log_in, Deadline(ASKS_S))
                nodes.run(node, CONFIRM, Deadline(ASKS_S))


def begin(nodes: Nodes, change: Change, stops_cluster: bool = False) -> None:
    """Start the service; a node that has left its cluster cleanly is not fenced."""
    variables = {
        "card": change.card,
        "from": change.source,
        "to": change.target,
        "path": change.path,
        "kept": KEPT,
        "settle_s": str(SETTLE_S),
        "confirm_s": str(CONFIRM_S),
        "start": f"pcs cluster start --wait={ONLINE_S}" if stops_cluster else "true",
    }
    head = "".join(f"{name}={shlex.quote(text)}\n" for name, text in variables.items())
    files = [
        text.encode(BYTES) for text in (change.before, change.after, change.beside)
    ]
    files.append((head + service(change.path)).encode())
    stdin = "".join(f"{base64.b64encode(file).decode()}\n" for file in files)
    stop = "pcs cluster stop" if stops_cluster else ""
    path = shlex.quote(change.path)
    script = BEGIN.format(folder=FOLDER, lock=LOCK, path=path, stop=stop)
    try:
        nodes.run(change.node, script, Deadline(CLUSTER_S), stdin)
    except (Refused, Unreachable) as error:
        raise type(error)(f"{change.node}: {error}") from error
