"""Gives two servers a volume group for mirrors, and chooses the mirrors' network.

Called by ``vmha setup --mirror``. Both servers are examined before either is changed,
and again just before each change. No flag accepts a device that is not empty.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Address, IPv4Network
from typing import NamedTuple

from vmha.agents import cib as cibs
from vmha.agents.mirror import resource
from vmha.agents.mirror.resource import Host
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.setup.empty_disk import EMPTY
from vmha.heartbeat.setup.empty_disk import SCRIPT as DEVICE
from vmha.heartbeat.setup.plan import Site, Step
from vmha.heartbeat.setup.steps import CLUSTER_S, Steps
from vmha.heartbeat.setup.systems import MIRRORS
from vmha.heartbeat.storage.local_mirror import FOLDER, LINK, LINK_FILE, Link
from vmha.heartbeat.storage.volumes import EXTENT_BYTES, GROUP
from vmha.heartbeat.text.sizes import size

KIND, TAG = "mirror", "vmha-mirror"
REJECTED = f'"r|^/dev/drbd|","r|^/dev/block/147:|","r|^/dev/{GROUP}/|"'
RULES = "/etc/udev/rules.d/57-vmha-mirror.rules"

SYSTEM = rf"""
vgs --noheadings -o vg_uuid,pv_name,vg_tags {GROUP} | while read -r uuid disk tags; do
    printf '%s\n' "group=$uuid" "disks=$(readlink -m "$disk")" "tags=$tags"
done
echo "drbd=$(modinfo -F version drbd)"
echo "service=$(systemctl is-enabled drbd)"
lvmconfig devices/global_filter
for name in lvm2 drbd-utils; do
    dpkg-query -Wf '${{Status}}' $name | grep -q ' installed' || echo "lacking=$name"
done
! command -v vmha || vmha node-volumes --help >/dev/null || echo old=yes
echo "link=$(cat {LINK_FILE})"
echo "mirrors=$(ls {resource.FOLDER}/{resource.PREFIX}*{resource.SUFFIX})"
for peer in $peers; do
    card=$(ip -o route get "$peer" | sed 's/.* dev \([^ ]*\).*/\1/')
    ! ping -c 1 -w 3 "$peer" >/dev/null ||
        echo "reached=$peer/$(cat "/sys/class/net/$card/speed")"
done
"""
# drbdadm reports each new volume to its makers unless usage-count is no. The rule keeps
# udev from assembling a RAID or activating a volume group that is inside a guest. The
# initramfs activates our logical volumes, with its own copies of the rule and filter.
PREPARE = rf"""
set -eu
common=/etc/drbd.d/global_common.conf
touch $common
set -- /etc/drbd.conf /etc/drbd.d/*.conf
if grep -q '^[^#]*usage-count' "$@"; then
    sed -i -E 's/^([^#]*usage-count\s+)(yes|ask)/\1no/' "$@"
elif grep -q '^\s*global\b' "$@"; then
    sed -i -zE 's/(^|\n)\s*global\s*\{{/& usage-count no;/' "$@"
else
    printf 'global {{ usage-count no; }}\n%s\n' "$(cat $common)" >$common
fi
lvmconfig devices/global_filter >/dev/null 2>&1 || cat >>/etc/lvm/lvmlocal.conf <<'END'

# vmha: the volume groups inside guests' disks are not this node's.
devices/global_filter = [{REJECTED}]
END
lvmconfig devices/global_filter | grep -qF '{REJECTED}'
mkdir -p -m 755 {FOLDER}
cat >{RULES} <<'END'
# vmha: what is inside guests' disks is not this node's.
ENV{{DM_VG_NAME}}=="{GROUP}", ENV{{DM_UDEV_DISABLE_DISK_RULES_FLAG}}="1"
ENV{{DM_VG_NAME}}=="{GROUP}", ENV{{DM_UDEV_DISABLE_OTHER_RULES_FLAG}}="1"
END
udevadm control --reload
! command -v update-initramfs || update-initramfs -u -k all </dev/null
"""
# Without an answer, vgcreate also declines a device with a signature. Beside shared LVM
# it would wait for lvmlockd, which does not run yet on a new server.
CREATE = (
    f"vgcreate -s {EXTENT_BYTES}b --config global/use_lvmlockd=0 --addtag {TAG} "
    f"{GROUP} {{}} </dev/null\n"
)
RECORD = f"""\
mkdir -p "$(dirname {LINK_FILE})"
cat >{LINK_FILE}.new; sync; mv {LINK_FILE}.new {LINK_FILE}; sync
"""


class Server(NamedTuple):
    """What DEVICE and SYSTEM have printed; spaces separate several values."""

    device: str = ""
    verdict: str = ""
    size: str = ""
    sector: str = ""
    wwn: str = ""
    group: str = ""
    disks: str = ""
    tags: str = ""
    drbd: str = ""
    service: str = ""
    global_filter: str = ""
    lacking: str = ""
    old: str = ""
    link: str = ""
    mirrors: str = ""
    reached: str = ""

    @property
    def addresses(self) -> dict[str, str]:
        """Each node's address on the link that it has recorded."""
        ends = LINK.read(self.link, LINK_FILE) if self.link else ()
        return {host.node: host.address for host in ends}


def parse(text: str) -> Server:
    """Read a server's answer."""
    pairs = [line.partition("=") for line in text.splitlines()]
    values = ([v for key, _, v in pairs if key == name] for name in Server._fields)
    return Server(*(" ".join(own).strip() for own in values))


class Mirroring(NamedTuple):
    """``devices`` has one for both servers, or one for each in their order."""

    devices: Sequence[str]
    network: IPv4Network | None = None

    def planned(self, site: Site, steps: Steps) -> tuple[list[Step], list[Refusal]]:
        """Return a step for each server that lacks something, or the obstacles."""
        for machine in site.machines:
            if why := machine.os.lacks.get(MIRRORS):
                text = f"{machine.name} cannot have mirrors, since {why}"
                return [], [Refusal(KIND, f"{text}: use shared storage")]
        servers, link, reasons = self._look(site, steps)
        if reasons:
            return [], [Refusal(KIND, reason) for reason in reasons]
        todo = []
        for name, server in servers.items():
            if not _is_ready(server, link):
                disk = f"{server.device} ({size(int(server.size))}) on {name}"
                text = f"use {disk} for mirrored disks, over its address {link[name]}"
                todo.append(Step(KIND, (name,), text))
        return todo, []

    def take(self, step: Step, site: Site, steps: Steps) -> None:
        """Set one server up; raises Refused."""
        (name,) = step.nodes
        servers, link, reasons = self._look(site, steps)
        if servers[name].lacking and not reasons:
            steps.install(site.machines, {name: servers[name].lacking.split()})
            servers, link, reasons = self._look(site, steps)
        if reasons:
            raise Refused("; ".join(reasons))
        own = servers[name]
        create = "" if own.group else CREATE.format(shlex.quote(own.device))
        ends = (Host(n, link[n]) for n in sorted(link, key=lambda node: node != name))
        record = {name: LINK.text(Link(*ends))}
        steps.run([name], PREPARE + create + RECORD, Deadline(CLUSTER_S), record)

    def _look(
        self, site: Site, steps: Steps
    ) -> tuple[dict[str, Server], dict[str, str], list[str]]:
        scripts = {}
        for name, device in zip(site.names, (*self.devices, *self.devices)):
            peers = " ".join(link[n] for link in site.links for n in link if n != name)
            given = f"device={shlex.quote(device)} peers={shlex.quote(peers)}"
            scripts[name] = f"{{ {given}{DEVICE}{SYSTEM}}} </dev/null 2>/dev/null\n"
        said = steps.run(site.names, "sh", Deadline(CLUSTER_S), scripts)
        servers = {name: parse(text) for name, text in said.items()}
        link = chosen(site, servers, self.network)
        return servers, link, list(obstacles(servers, link))


def planned(
    wanted: Mirroring | None, site: Site, steps: Steps
) -> tuple[list[Step], list[Refusal]]:
    """Return what mirrors add to a set-up, and what they have against it."""
    if site.newcomer and len(site.names) > 2:
        return [], list(against_new_members(site))
    return wanted.planned(site, steps) if wanted else ([], [])


def _is_ready(server: Server, link: Mapping[str, str]) -> bool:
    has_all = server.group and server.global_filter and not server.lacking
    return bool(has_all) and server.addresses == link


def chosen(
    site: Site, servers: Mapping[str, Server], network: IPv4Network | None
) -> dict[str, str]:
    """Return the link in use, else the fastest; the first one is usually the LAN."""
    answers = (word.split("/") for s in servers.values() for word in s.reached.split())
    speeds = {address: max(0, int(mbit or 0)) for address, mbit in answers}
    recorded = [server.addresses for server in servers.values()]
    usable = [
        link
        for link in reversed(site.links)
        if all(address in speeds for address in link.values())
        and (network is None or all(IPv4Address(a) in network for a in link.values()))
    ]

    def merit(link: dict[str, str]) -> tuple[bool, int]:
        return link in recorded, min(speeds[address] for address in link.values())

    return max(usable, key=merit, default={})


def obstacles(servers: Mapping[str, Server], link: Mapping[str, str]) -> Iterator[str]:
    """Yield all that a person must decide or repair first."""
    for name, server in servers.items():
        yield from _of_server(name, server)
        if link and server.mirrors and server.addresses not in ({}, link):
            used = listed([*server.addresses.values()])
            yield f"the mirrors of {name} use {used}: their network cannot change"
    (first, second) = servers.values()
    both = listed([*servers])
    if "" != first.wwn == second.wwn or "" != first.group == second.group:
        yield f"{both} see the same disk: a mirror needs a disk in each server"
    if "" != first.sector != second.sector != "":
        yield f"the disks of {both} have different sector sizes: use equal ones"
    if not link:
        yield (
            f"{both} do not reach each other with ping on an IPv4 network for the "
            "mirrors: name one that they share with --mirror-network"
        )


def _of_server(name: str, server: Server) -> Iterator[str]:
    if server.group and TAG not in server.tags:
        yield f"{name} has a volume group {GROUP} that vmha has not made: rename it"
    elif server.group and server.device not in server.disks.split():
        yield f"{name} has its mirrors on {server.disks} already: name that device"
    elif not server.group and server.verdict != EMPTY:
        yield (
            f"{server.device} on {name} {server.verdict or 'cannot be read'}: name an "
            "empty disk or partition (docs/reference/setup.md says how to empty one)"
        )
    if not server.drbd.startswith("8.4."):
        has = f"DRBD {server.drbd}" if server.drbd else "no DRBD"
        yield (
            f"{name} has {has}: mirrors need 8.4, as in Debian's standard kernel and "
            "Ubuntu's linux-generic"
        )
    if server.service == "enabled":
        yield f"only the cluster may start DRBD: run systemctl disable drbd on {name}"
    if server.global_filter and not server.global_filter.startswith(f"[{REJECTED}"):
        yield (
            f"LVM on {name} would scan the guests' disks: begin its global_filter in "
            f"/etc/lvm/lvm.conf with {REJECTED}"
        )
    if server.old:
        yield f"vmha on {name} has no mirrors yet: upgrade it first"


def against_new_members(site: Site) -> Iterator[Refusal]:
    """Yield why no node may join or leave."""
    if site.machines[0].cib:
        cib = cibs.parse(site.machines[0].cib)
        if guests := [n for n in cib.primitives if KIND in (cib.parameters(n) or {})]:
            text = f"the disks of {listed(guests)} are mirrored between two nodes"
            yield Refusal(
                KIND,
                f"{text}, so the cluster must keep exactly these. To replace a server, "
                "install the new one under its name, and run vmha setup with both "
                "nodes and --mirror",
            )
