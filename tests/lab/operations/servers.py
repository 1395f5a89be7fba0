"""Servers as vmha setup finds them: bare, or members of a cluster."""

from __future__ import annotations

from typing import Any

from vmha.heartbeat.setup import links
from vmha.heartbeat.setup.machine import PACKAGES, Keys, Machine
from vmha.heartbeat.setup.plan import Site

NAMES = ("node1", "node2")
EXAMPLE = "nodelist {\n node {\n name: node1\n nodeid: 1\n ring0_addr: 127.0.0.1\n }\n}"
HOSTS = "127.0.0.1 localhost\n192.0.2.1 node1\n192.0.2.2 node2"
STARTED = {
    "corosync": ("active", "enabled"),
    "pacemaker": ("active", "enabled"),
    "libvirt-guests": ("inactive", "masked"),
}
DEVICE = (
    "<primitive id='f{0}' class='stonith' type='fence_vmha_ipmi'>"
    "<instance_attributes id='i{0}'><nvpair id='h{0}' name='pcmk_host_list' "
    "value='node{0}'/></instance_attributes></primitive>"
)
GUEST = "<primitive id='web' class='ocf' provider='vmha' type='VirtualMachine'/>"


def conf(*names: str) -> str:
    """Return a corosync.conf of these nodes."""
    nodes = "".join(
        f" node {{\n name: {name}\n ring0_addr: 192.0.2.{name[4:]}\n }}\n"
        for name in names
    )
    return f"totem {{\n cluster_name: vms\n}}\nnodelist {{\n{nodes}}}"


def cib(*resources: str) -> str:
    """Return a CIB with these resources."""
    inner = "".join(resources)
    return f"<cib><configuration><resources>{inner}</resources></configuration></cib>"


FENCED = cib(DEVICE.format(1), DEVICE.format(2))


def bare(number: int, **different: Any) -> Machine:
    """Return a fresh Debian machine."""
    return Machine(
        f"node{number}",
        f"id{number}",
        "debian 12",
        "Xeon",
        cpus=8,
        shares=frozenset({"/srv/guests"}),
        memory_mib=32768,
        addresses=(f"192.0.2.{number}/24", "192.168.122.1/24"),
        hosts=f"127.0.0.1 localhost\n127.0.1.1 node{number}",
        keys=Keys(host=f"ssh-ed25519 AAAAh{number}"),
    )._replace(**different)


def member(number: int, **different: Any) -> Machine:
    """Return a machine on which everything is done."""
    other = 3 - number
    keys = Keys(
        f"ssh-ed25519 AAAAh{number}",
        f"ssh-ed25519 AAAAu{number}",
        frozenset({f"ssh-ed25519 AAAAu{other}"}),
        {f"node{other}": frozenset({f"ssh-ed25519 AAAAh{other}"})},
    )
    done = bare(number)._replace(
        packages=frozenset({*PACKAGES, "chrony"}),
        hosts=HOSTS,
        keys=keys,
        units=STARTED,
        corosync=conf(*NAMES),
        authkey="k",
        cib=FENCED,
        proven=frozenset({f"node{other}"}),
    )
    return done._replace(**different)


def site(*machines: Machine) -> Site:
    """Return machines that reach each other on all common networks."""
    return Site(machines, links.common(machines))
