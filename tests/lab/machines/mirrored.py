"""The guest ``web`` on a mirror of two user-mode machines, watched from outside.

It counts on from the number on its disk, and prints each confirmed write into a file of
the host. So a lost write and a second writer both show as a number that occurs twice.
"""

from __future__ import annotations

import json
import shlex
from collections import Counter
from contextlib import contextmanager
from typing import TYPE_CHECKING

from lab.waiting import until

from . import guest
from .room import on_each
from .usermode import OUTSIDE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from .cluster import Cluster
    from .machine import Machine

MINOR, MIRROR_PORT, MEMORY_PORTS = 200, "7800", "49152-49155"
RECOVERS_S = 120
# Two volumes, of which the guest uses the first.
HALF = """\
from vmha.agents.mirror.resource import Host
from vmha.heartbeat.storage import local_mirror, volumes
from vmha.heartbeat.storage.volumes import LogicalVolume as Part
link = local_mirror.Link(Host(*{own}), Host(*{peer}))
local_mirror.LINK.save(local_mirror.LINK_FILE, link)
parts = [Part(kind, n, "web", 2**24) for n in (0, 1) for kind in ("disk", "meta")]
both = [volumes.volume("web", n, {minor} + n) for n in (0, 1)]
for step in {steps}:
    request = local_mirror.Request(step, "web", parts, both, {port}, "lab-secret")
    reply = local_mirror.answered(request)
    assert not reply.refused, reply
"""
FILL = f"""
    drbdadm primary vmha-web
    dd if={guest.IMAGE} of=/dev/drbd{MINOR} bs=1k count=1 conv=fsync
    udevadm settle
    drbdadm secondary vmha-web
"""
# An idle libvirtd ends, and here it starts more slowly than the agent waits.
PREPARE = """
    echo LIBVIRTD_ARGS= >/etc/default/libvirtd
    systemctl restart libvirtd
    systemctl mask vmha-alerts
    virsh capabilities >/dev/null
    mkdir -p /var/lib/vmha
    vgcreate -s 16k vmha {spare}
"""
RULE = "not_defined vmha-data-web or vmha-data-web ne current"
ORDER = "kind=Serialize symmetrical=false"
RESOURCES = f"""
pcs resource create vmha-mirror ocf:vmha:Mirror op monitor interval=3s timeout=30s clone
pcs constraint location web rule score=-INFINITY {RULE}
pcs constraint order stop web then stop vmha-mirror-clone {ORDER}
"""


class MirroredWeb(guest.Web):
    """``web`` with the parameter mirror."""

    console = f"{OUTSIDE}/web.console"

    def __init__(self, cluster: Cluster) -> None:
        xml = guest.without_kvm(guest.definition(f"/dev/drbd{MINOR}"))
        xml = xml.replace("cache='none'", "cache='writethrough'")
        super().__init__(
            cluster, xml.replace(guest.CONSOLE, self.console), "/etc/web.xml"
        )
        self.cluster = cluster

    def set_up(self) -> None:
        """Make the mirror and the cluster, and start the guest."""
        cluster = self.cluster
        on_each(cluster.nodes, lambda n: n.run(PREPARE.format(spare=n.spare)))
        on_each(cluster.nodes, lambda n: self._half(n, "allocate", "define"))
        self._half(cluster.any, "equate")
        cluster.any.run(FILL)
        cluster.start()
        self.create("mirror=web")
        cluster.pcs(RESOURCES)
        assert self.start() == 0
        on_each(cluster.nodes, lambda node: node.run("sync"))

    def _half(self, node: Machine, *steps: str) -> None:
        own, peer = ((n.name, n.address) for n in (node, self.cluster.other(node)))
        code = HALF.format(
            own=own, peer=peer, steps=steps, minor=MINOR, port=MIRROR_PORT
        )
        node.run(f"python3 -Ic {shlex.quote(code)}")

    def said(self, node: Machine, word: str) -> list[int]:
        log = node.outside / "web.console"
        lines = guest.LINE.findall(log.read_text("latin-1") if log.exists() else "")
        assert "failed" not in dict(lines), f"its disk failed on {node.name}"
        return [int(count) for said, count in lines if said == word]

    def wait_written(self, node: Machine, count: int) -> None:
        until(
            RECOVERS_S,
            lambda: max(self.said(node, "wrote"), default=0) > count,
            "it does not write",
        )

    @property
    def boots(self) -> int:
        return sum(len(self.said(node, "found")) for node in self.cluster.nodes)

    def confirmed(self) -> int:
        """Return its last write; none may have been lost, or made by a second copy."""
        counts = Counter(c for n in self.cluster.nodes for c in self.said(n, "wrote"))
        assert [count for count, times in counts.items() if times > 1] == []
        return max(counts)

    def writer(self) -> Machine:
        """Wait for new writes, and return the node that makes them."""
        count = self.confirmed() + 2  # one may have been under way
        until(RECOVERS_S, lambda: self.confirmed() >= count, "it does not write")
        return max(self.cluster.nodes, key=lambda n: self.said(n, "wrote")[-1:])

    def shows(self, state: str, sides: dict[Machine, str]) -> None:
        """Wait until the nodes have published this; ``vmha status`` must say it."""
        asked = next(iter(sides))
        for node, word in sides.items():
            asked.until(
                f"attrd_updater -Qn vmha-mirrors -N {node.name} | grep web:{word}:"
            )
        done = asked.call("vmha status --json")
        (mirror,) = json.loads(done.stdout)["mirrors"]
        named = {node.name: sides.get(node, "unknown") for node in self.cluster.nodes}
        assert (mirror["state"], mirror["sides"]) == (state, named)
        assert mirror["protected"] == (state == "in-sync")
        assert mirror["protected"] or not done.ok

    def is_whole(self) -> None:
        """Wait until it is protected again, with one primary and no way to a second."""
        self.shows("in-sync", dict.fromkeys(self.cluster.nodes, "in-sync"))
        self.cluster.settle()
        home = self.writer()
        wanted = "cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r"
        assert home.run("cat /proc/drbd").count(wanted) == 2
        refusal = self.cluster.other(home).call(f"drbdsetup primary {MINOR}")
        assert "Multiple primaries not allowed" in refusal.stderr

    def stays_down(self, node: Machine, condition: str) -> None:
        """Neither Pacemaker nor a person starts it on the only node that has power."""
        boots = self.boots
        node.until("crm_mon -1 | grep OFFLINE")
        self.shows("no-current-copy", {node: condition})
        self.cluster.settle()
        forced = node.call("crm_resource --force-start --resource web")
        assert "not up to date" in forced.stdout + forced.stderr
        assert not node.call(f"drbdsetup primary {MINOR}").ok
        assert self.boots == boots

    @contextmanager
    def cut(self, ports: str = MIRROR_PORT, only: str = "") -> Iterator[None]:
        """Let the switch drop the packets of these TCP ports."""
        table = f"table bridge ports{ports}"
        rules = f"tcp sport {ports} {only} drop; tcp dport {ports} {only} drop;"
        chain = f"chain cut {{ type filter hook forward priority 0; {rules} }}"
        nft = f"chroot {self.cluster.room.programs} nft"
        self.cluster.room.shell(f"{nft} '{table} {{ {chain}; }}'")
        try:
            yield
        finally:
            self.cluster.room.shell(f"{nft} delete {table}")

    @contextmanager
    def migrating(self, source: Machine) -> Iterator[None]:
        """Hold a migration at the point where both emulators have the disk open."""
        with self.cut(MEMORY_PORTS, only="ip length > 200"):
            source.run("crm_resource --move --resource web")
            source.until("ss -Htn state established | grep ':4915[2-5] *$'")
            assert source.run("cat /proc/drbd").count("ro:Primary/Primary") == 2
            source.run("crm_resource --clear --resource web")
            yield
