"""Each fault is a context manager: it begins on entry, and has ended on exit.

One that can miss yields whether it has hit.
"""

from __future__ import annotations

import shlex
import time
from contextlib import ExitStack, contextmanager
from functools import partial

from lab.waiting import until

JUMP_S = 3600
LOST_PATCHES = ("lost-patch", "lost-second-patch")
OF_WHOLE_SITE = ("blackout", "full-storage", *LOST_PATCHES)
CIBADMIN, GATE = "/usr/sbin/cibadmin", "/run/gate"
GATED = f"""#!/bin/sh
if [ "$1" = --patch ] && [ -d {GATE} ]; then
    echo >>{GATE}/patches
    [ $(wc -l <{GATE}/patches) = %d ] && touch {GATE}/reached
    while [ -e {GATE}/reached ]; do sleep 0.02; done
fi
exec {CIBADMIN}.real "$@"
"""
HAS_DC = "crmadmin --quiet --dc_lookup --timeout=3s | grep ."
PATCHES_S = 90
ALONE_S = 15  # Corosync's token expires, and the command goes on


@contextmanager
def power(_cluster, host, _guest):
    """The controller still answers, and fencing may switch the host on again."""
    host.power_off()
    yield
    host.power_on()


@contextmanager
def blackout(cluster, host, _guest):
    """All members of the host's site lose power, and the backup server with them."""
    members = [h for h in cluster.hosts if h.site == host.site and h.is_member]
    for member in members:
        member.power_off()
    if host.site in cluster.backup_servers:
        cluster.backup_servers[host.site].cut_power()
    yield
    for member in members:
        member.power_on()


def cable(_cluster, host, _guest):
    return host.cut()


@contextmanager
def lost_patch(number, cluster, host, guest):
    """The host is cut off just as it sends that patch, so only its own CIB gets it.

    Its command goes on until a blackout. Then the other members change their CIB, which
    thereby wins. Chance hits this instant too rarely.
    """
    host.shell(
        f"mkdir {GATE} && ln {CIBADMIN} {CIBADMIN}.real && "
        f"echo {shlex.quote(GATED % number)} | install /dev/stdin {CIBADMIN}.new && "
        f"mv {CIBADMIN}.new {CIBADMIN}"
    ).checked()
    other = next(h for h in cluster.hosts if h.is_member and h is not host)
    with ExitStack() as cut:
        with host.dead_controller():
            reached = f"until [ -e {GATE}/reached ]; do sleep 0.02; done"
            host.shell(reached, PATCHES_S).checked()
            cut.enter_context(host.cut())
            host.shell(f"rm -r {GATE}").checked()
            time.sleep(ALONE_S)
            host.shell(f"mv {CIBADMIN}.real {CIBADMIN}").checked()
            with blackout(cluster, host, guest):
                pass
        until(PATCHES_S, lambda: other.shell(HAS_DC).ok, "the others elect no DC")
        other.shell("for _ in $(seq 9); do cibadmin --bump; done").checked()
        yield


@contextmanager
def one_way(port, _cluster, host, _guest):
    """The switch drops what the host sends to other hosts, or what they send to it."""
    table = f"table bridge {port}_{host.name}"
    rule = f"{port} {host.name} ether type ip drop"
    host.nft(
        f"{table} {{ chain loss {{ type filter hook forward priority 0; {rule}; }}; }}"
    )
    yield
    host.nft(f"add {table}; delete {table}")


def controller(_cluster, host, _guest):
    return host.dead_controller()


def hung_storage(_cluster, host, _guest):
    return host.failing_storage("hang")


@contextmanager
def full_storage(cluster, host, _guest):
    with ExitStack() as stack:
        for other in cluster.hosts:
            if other.site == host.site:
                stack.enter_context(other.failing_storage("full"))
        yield


@contextmanager
def killed(pattern, _cluster, host, _guest):
    """Its unit, or Pacemaker, has to start it again."""
    yield host.shell(f"pkill -KILL -o '^({pattern})'").ok


@contextmanager
def dead_corosync(_cluster, host, _guest):
    """Its unit does not restart it, so the fault lasts until it is started."""
    yield host.shell("pkill -KILL -x corosync").ok
    host.start_cluster()


@contextmanager
def clock(offset_s, _cluster, host, _guest):
    yield host.set_clock(offset_s)
    host.set_clock(0)


@contextmanager
def line(cluster, _host, _guest):
    cluster.sites.cut()
    yield
    cluster.sites.heal()


@contextmanager
def absent_disk(_cluster, host, guest):
    """Its QEMU dies, and it cannot start. Not for rounds that restore that disk."""
    disk = host.export / f"{guest}-vda.qcow2"
    hidden = disk.rename(disk.with_suffix(".away"))
    host.shell(f"pkill -KILL -f '[g]uest={guest},'")
    yield
    hidden.rename(disk)


FAULTS = {
    "power": power,
    "blackout": blackout,
    "cable": cable,
    "loss-outward": partial(one_way, "iifname"),
    "loss-inward": partial(one_way, "oifname"),
    "controller": controller,
    "hung-storage": hung_storage,
    "full-storage": full_storage,
    "kill-qemu": partial(killed, "qemu-system"),
    "kill-libvirtd": partial(killed, "libvirtd"),
    "kill-pacemaker": partial(killed, "pacemaker-contr|pacemaker-remot"),
    "kill-corosync": dead_corosync,
    "clock-ahead": partial(clock, JUMP_S),
    "clock-back": partial(clock, -JUMP_S),
    "line": line,
    "absent-disk": absent_disk,
    **{kind: partial(lost_patch, n) for n, kind in enumerate(LOST_PATCHES, start=1)},
}


def reach(kind, cluster, host):
    """Return the hosts whose guests a fault may hit. A mirror needs both of its own."""
    if kind in OF_WHOLE_SITE or cluster.is_mirrored:
        return frozenset(h.name for h in cluster.hosts if h.site == host.site)
    return frozenset([host.name])


def connected(cluster, host):
    """Return the remote hosts that the cluster sees only through this member."""
    if not host.is_member:
        return frozenset()
    names = set()
    for remote in (h for h in cluster.hosts if not h.is_member):
        located = host.shell(f"timeout 5 crm_resource -Q --locate -r {remote.name}")
        if host.name in located.stdout.split():
            names.add(remote.name)
    return frozenset(names)
