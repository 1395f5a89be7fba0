"""Corosync and Pacemaker on machines, and the pages of docs/ typed into them."""

from __future__ import annotations

import re
import shlex
from typing import TYPE_CHECKING

from lab.checkout import guide
from lab.embedded.plan import BMC_PASSWORD

from .room import on_each

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from .machine import Machine
    from .room import Room

PAGE = "reference/storage-recipes.md"
# A restore leaves 2 GiB of the file system free.
SCALED = {"--size 20G": "--size 32M", "--size 100G": "--size 3G"}
WEB_CONSTRAINT = re.compile(r"^(?=pcs constraint .* web\b)", re.MULTILINE)
FAILURE = re.compile(r'<failure op_key="(.*?)_.* exitstatus="(.*?)"')
# With a real-time priority, Corosync takes a machine's only processor for good. The
# token is long because a busy machine looks slow to an idle one: see machine.CLOCK.
COROSYNC = """\
system {{
    sched_rr: no
    priority: 0
}}
totem {{
    version: 2
    cluster_name: vms
    token: 20000
    consensus: 24000
}}
nodelist {{
{nodes}}}
quorum {{
    provider: corosync_votequorum
    two_node: {two}
}}
logging {{
    to_syslog: yes
}}
"""
NODE = "    node {{\n name: {0}\n nodeid: {1}\n ring0_addr: {2}\n    }}\n"
# A fenced node stays off until a test wants it, and the coordinator waits for the
# answers of a machine whose clock is behind its own.
PROPERTIES = {"stonith-action": "off", "cluster-delay": "900s"}
PCS = """
    cd /tmp
    cp before.xml after.xml
    pcs -f after.xml {line} >&2
    crm_diff --no-version --original before.xml --new after.xml || [ $? = 1 ]
"""
# They would run at moments of their own. A test starts the service that it wants.
TIMERS = "systemctl mask --runtime $(cd /lib/systemd/system; echo vmha-*.timer)"


class Cluster:
    """The nodes of a room as one cluster; ``server`` is the storage's machine."""

    def __init__(
        self, room: Room, nodes: Sequence[Machine], server: Machine | None = None
    ) -> None:
        self.room = room
        self.nodes = list(nodes)
        self.server = server
        self._lost: set[str] = set()

    def start(self) -> None:
        """Form the cluster. Two nodes are fenced as in docs/tutorial/by-hand.md."""
        is_pair = len(self.nodes) == 2
        listed = [
            NODE.format(n.name, i, n.address) for i, n in enumerate(self.nodes, 1)
        ]
        conf = COROSYNC.format(nodes="".join(listed), two=int(is_pair))

        def join(node: Machine) -> None:
            node.write("/etc/corosync/corosync.conf", conf)
            self.join(node)

        on_each(self.nodes, join)
        self.wait_members()
        fencing = {} if is_pair else {"stonith-enabled": "false"}
        for name, value in {**PROPERTIES, **fencing}.items():
            self.any.run(f"crm_attribute --name {name} --update {value}")
        if is_pair:
            self._fence()

    def join(self, node: Machine) -> None:
        """Start the cluster's services on a node that has booted."""
        node.run(f"{TIMERS}; systemctl start pacemaker")
        self._lost.discard(node.name)

    def lose(self, node: Machine) -> None:
        """Cut a node's power. DLM has it rebooted, whatever stonith-action says."""
        self._lost.add(node.name)
        node.cut_power()

    def bring_back(self, node: Machine) -> None:
        """Switch a dead node on, and wait until it does its part again."""
        node.switch_on()
        node.wait_booted()
        self.join(node)
        self.wait_members()
        self.settle()

    def wait_members(self) -> None:
        """Wait until the coordinator has admitted every node."""
        members = "cibadmin -Q -o status | grep -c 'node_state .*join=\"member\"'"
        self.any.until(f"[ $({members}) = {len(self.nodes)} ]")

    def _fence(self) -> None:
        for node in self.nodes:
            self.room.connect_bmc(node)
            node.run(f"""
                umask 077
                echo {BMC_PASSWORD} | tee /etc/pacemaker/bmc-node{{1,2}}""")
        for line in by_hand("pcs stonith create fence-node"):
            self.pcs(line)

    def pcs(self, lines: str) -> None:
        """Run commands of pcs, each on the cluster's configuration of that moment.

        In a machine each would take twenty processor seconds. So the machines' own pcs
        runs unemulated with -f, and its change is sent as pcs itself sends it. For the
        same reason monitors run a tenth as often as the commands say.
        """
        node, folder = self.any, self.room.programs / "tmp"
        for line in re.sub(r"( interval=\d+)s", r"\g<1>0s", lines).strip().splitlines():
            (self.room.folder / "before.xml").write_text(node.run("cibadmin --query"))
            offline = PCS.format(line=line.removeprefix("pcs "))
            change = self.room.shell(f"""
                cp {self.room.folder}/before.xml {folder}
                chroot {self.room.programs} sh -ec {shlex.quote(offline)}""")
            node.run(f"# {line}\ncibadmin --patch --xml-text {shlex.quote(change)}")

    @property
    def any(self) -> Machine:
        """The first node that has power, and has joined again if it was lost."""
        return next(n for n in self.nodes if n.name not in self._lost and n.is_on())

    def other(self, than: Machine) -> Machine:
        (node,) = (node for node in self.nodes if node is not than)
        return node

    def settle(self, storage_has_hung: bool = False) -> None:
        """Wait until Pacemaker has nothing left to do; no operation may have failed.

        If the storage has hung, its guard may have been degraded. Pacemaker lists that
        among the failures until a cleanup, and again if the storage still hangs.
        """
        self.any.run("crm_resource --wait --timeout 800s")
        if storage_has_hung:
            failures = FAILURE.findall(self.any.run("crm_mon --output-as xml"))
            assert set(failures) <= {("guests-guard", "OCF_DEGRADED")}, failures
            self.any.run("crm_resource --cleanup --resource guests-guard")
            self.any.run("crm_resource --wait --timeout 800s")
        status = self.any.run("crm_mon --one-shot --inactive")
        assert "Failed Resource Actions" not in status, status

    def type(
        self,
        heading: str,
        create_web: Callable[[], None] | None = None,
        page: str = PAGE,
    ) -> None:
        """Type the commands under a heading of the manual, each where it says.

        They stay as they are, except for ``SCALED``. ``create_web`` is called
        before the first constraint of the guest.
        """
        found = [(k, body) for h, k, body in guide.blocks(page) if h == heading]
        assert found, f"{page} has no commands under {heading}"
        for kind, whole in found:
            body = whole
            for written, typed in SCALED.items():
                body = body.replace(written, typed)
            if kind == "sh pcs":
                before, *rest = re.split(WEB_CONSTRAINT, body, maxsplit=1)
                self.pcs(before)
                if rest:
                    self.settle()
                    create_web()
                    self.pcs(rest[0])
            elif kind == "sh nodes":
                _, *parts = guide.PLACE.split(body)
                for where, text in zip(parts[::2], parts[1::2]):
                    on_each(self._at(where), lambda one, text=text: one.run(text))

    def guard(self, parameter: str, storage: str) -> None:
        """Create the StorageGuard of the NFS recipe for other storage, as it says."""
        (nfs,) = (b for h, k, b in guide.blocks(PAGE) if (h, k) == ("NFS", "sh pcs"))
        lines = "\n".join(line for line in nfs.splitlines() if "guests-guard" in line)
        own = lines.replace("directory=/srv/guests", parameter)
        self.pcs(own.replace("guests-clone", storage))

    def _at(self, where: str) -> list[Machine]:
        places = {"every node": self.nodes, "the NFS server": [self.server]}
        places.update({node.name: [node] for node in self.nodes})
        return places[where.partition(":")[0]]


def by_hand(beginning: str) -> list[str]:
    """The commands of docs/tutorial/by-hand.md that begin so, for two nodes."""
    text = "".join(guide.for_two(body) for _, _, body in guide.blocks())
    lines = [line for line in text.splitlines() if line.startswith(beginning)]
    assert lines, f"{guide.PAGE} has no command `{beginning}`"
    return lines
