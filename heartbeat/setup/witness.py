"""A vote from a machine outside the cluster: Corosync's quorum device, made by pcs.

Called by ``vmha setup --witness`` and ``--no-witness``. Two nodes never lack a rule
for a tie: their fencing delay goes only after the witness votes, and is back before the
witness goes. Source: corosync-qdevice(8), corosync-quorumtool(8).
"""

from __future__ import annotations

import json
import re
import shlex
from typing import NamedTuple

from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile import editing
from vmha.heartbeat.corosync import reading
from vmha.heartbeat.corosync.qdevice import PORT
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.setup import machine, plan, ports, systems, tiebreak, watchdog
from vmha.heartbeat.setup.machine import QDEVICE, QNETD
from vmha.heartbeat.setup.plan import Step

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping

    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Site
    from vmha.heartbeat.setup.steps import Steps

INSTALL, VOTE, FILE, DISMISS = "install", "vote", "file", "dismiss"
TEXTS = {
    INSTALL: "install the packages of the quorum device on {}",
    plan.FIREWALL: "open the witness's ports in firewalld on {}, only to the nodes",
    VOTE: "give {} a vote, now and at boot",
    FILE: "write {} into the cluster file, and apply it",
    DISMISS: "remove the witness {} from the cluster and from the cluster file",
}
ASKS_S = 120.0
VOTES_S = 60.0
PAUSE_S = 1.0

VOTES = "timeout 10 corosync-quorumtool -s 2>/dev/null || :"
OWN = "{ cat /sys/class/dmi/id/product_uuid; corosync-qnetd-tool -l; } 2>/dev/null || :"
REACH = """\
for address in {addresses}; do
    if timeout 5 bash -c ": </dev/tcp/$address/{port}"; then echo "$address"; fi
done 2>/dev/null
"""
START = "systemctl enable --quiet --now {}"
# Only Debian's package makes the certificates.
CERTIFY = "ls /etc/corosync/qnetd/nssdb/cert?.db 2>&1 || pcs qdevice setup model net"
ADD = "pcs quorum device add model net host={address} algorithm=ffsplit"
REMOVE = "pcs quorum device remove"
_FACT = re.compile(r"^(\w[\w ]*): +(.*?) *$", re.MULTILINE)


class Votes(NamedTuple):
    """What a node's Corosync counts now; nothing if it does not run."""

    nodes: int = 0
    total: int = 0
    is_two_node: bool = False

    @property
    def has_witness(self) -> bool:
        """Whether a witness votes, and a single node needs that vote."""
        return self.total > self.nodes and not self.is_two_node


class Host(NamedTuple):
    """The machine that is to vote, and the names of the clusters that it serves."""

    machine: Machine
    is_guest: bool = False
    clusters: tuple[str, ...] = ()


def votes_of(text: str) -> Votes:
    """Read the answer of corosync-quorumtool."""
    facts = dict(_FACT.findall(text))
    nodes, total = (int(facts.get(name, 0)) for name in ("Nodes", "Total votes"))
    return Votes(nodes, total, "2Node" in facts.get("Flags", ""))


def with_witness(text: str, address: str) -> str:
    """Return the text of a cluster file with a witness; raises Unfit."""
    for key in ("qdevice", "two_node", tiebreak.KEY):
        text = editing.without_entry(text, key, tiebreak.SECTION)
    entry = f"qdevice: {{host: {json.dumps(address)}}}"
    return editing.with_entry(text, entry, tiebreak.SECTION)


def without_witness(text: str) -> str:
    """Return the text of a cluster file without a witness; raises Unfit."""
    for key in ("qdevice", "two_node"):
        text = editing.without_entry(text, key, tiebreak.SECTION)
    return text


def obstacles(
    site: Site, votes: Mapping[str, Votes], host: Host | None
) -> Iterator[Refusal]:
    """Yield why the votes cannot be changed; without ``host`` the witness is to go."""
    names = listed([*site.names])
    count = len(site.names)
    if not plan.is_whole(site.machines):
        text = f"{names} are not one cluster: run vmha setup {' '.join(site.names)}"
        yield Refusal("other-cluster", text)
        return
    if any(one.nodes != count for one in votes.values()):
        text = f"{names} must all be online, or the change could cost the quorum"
        yield Refusal("offline", text)
    yield from watchdog.against_witness(site, is_wanted=host is not None)
    if host is not None:
        yield from unfit(site, host)


def unfit(site: Site, host: Host) -> Iterator[Refusal]:
    """Yield why this machine cannot be the witness of these nodes."""
    if (count := len(site.names)) % 2:
        text = f"{count} nodes cannot split into halves, so they need no witness"
        yield Refusal("odd", text)
    own = host.machine
    present = site.witness
    if host.is_guest or own.ident in {one.ident for one in site.machines}:
        yield Refusal(
            "inside",
            f"{own.name} is a node or a guest of this cluster, so it would fail with a "
            "node: choose a machine outside",
        )
    if not systems.of(own.system):
        yield Refusal("system", systems.unsupported(own.name, own.system))
    yield from ports.obstacles(own)
    if present not in (None, own.name, *own.plain_addresses):
        text = f"the cluster has the witness {present}: run vmha setup --no-witness"
        yield Refusal("other-witness", text)
    totem = reading.parse(site.machines[0].corosync).first("totem")
    if present is None and totem.words.get("cluster_name") in host.clusters:
        yield Refusal(
            "same-name",
            f"{own.name} already votes in another cluster of the same name, and could "
            "not tell the two apart: choose another machine",
        )


def missing(
    site: Site, votes: Mapping[str, Votes], host: Host | None, in_file: str | None
) -> list[Step]:
    """Return what is still to be done; ``in_file`` is the cluster file's witness."""
    if host is None:
        former = site.witness or in_file
        return plan.steps_of({DISMISS: [former] if former else []}, TEXTS)
    own = host.machine
    units = [own.at_boot(QNETD), *(one.at_boot(QDEVICE) for one in site.machines)]
    is_voting = {*units} == {"enabled"} and all(v.has_witness for v in votes.values())
    wanted = {
        INSTALL: list(_lacking(site, own)),
        plan.FIREWALL: [own.name] if ports.closed_on_witness(site, own) else [],
        VOTE: [] if is_voting else [own.name],
        FILE: [] if in_file and in_file == site.witness else [own.name],
    }
    return plan.steps_of(wanted, TEXTS)


def _lacking(site: Site, host: Machine) -> dict[str, list[str]]:
    """Return what is installed on each machine; pcs would recommend Pacemaker."""
    found = {m.name: [QDEVICE] for m in site.machines if QDEVICE not in m.packages}
    if not host.packages >= {"pcs", QNETD}:
        found[host.name] = [host.os.installer.minimal, "pcs", QNETD]
    return found


class Witness:
    """The witness of the cluster at ``site``; methods raise Refused."""

    def __init__(self, steps: Steps, site: Site) -> None:
        self._steps = steps
        self._site = site
        self.address = site.witness or ""

    def votes(self) -> dict[str, Votes]:
        """Return what each node counts."""
        return {name: votes_of(text) for name, text in self._on_nodes(VOTES).items()}

    def look(self, name: str) -> Host:
        """Look at the machine that is to vote."""
        own = self._on(name, OWN)
        guests = " ".join(self._on_nodes(virsh.ALL_UUIDS).values()).split()
        return Host(
            machine.parse(name, self._on(name, machine.script(()))),
            any(uuid in own.lower() for uuid in guests),
            tuple(re.findall(r'^Cluster "(.*)":', own, re.MULTILINE)),
        )

    def install(self, host: Machine) -> None:
        """Install what the nodes and the witness lack."""
        self._steps.install([*self._site.machines, host], _lacking(self._site, host))

    def open_ports(self, host: Machine) -> None:
        """Let the nodes through the witness's firewalld."""
        if rules := ports.closed_on_witness(self._site, host):
            self._steps.run_own({host.name: host.firewall.adding(rules)})

    def add(self, host: Machine) -> None:
        """Let pcs add the device, and wait until every node counts its vote."""
        self._on(host.name, CERTIFY)
        self._on(host.name, START.format(QNETD))
        if not self.address:
            self.address = self._reached(host)
            script = ADD.format(address=shlex.quote(self.address))
            self._steps.let_pcs(script, self._site, {host.name: self.address})
        self._on_nodes(START.format(QDEVICE))
        deadline = Deadline(VOTES_S)
        while not all(one.has_witness for one in self.votes().values()):
            if deadline.expired():
                raise Refused(
                    f"{host.name} does not vote, so all guests stop if half of the "
                    f'nodes fail. "journalctl -u {QDEVICE}" on a node shows why. '
                    "Repair that, or run vmha setup --no-witness"
                )
            deadline.sleep(PAUSE_S)

    def remove(self) -> None:
        """Let pcs remove the device. The witness is not asked: it may be dead."""
        if self.address:
            self._steps.let_pcs(REMOVE, self._site)

    def _reached(self, host: Machine) -> str:
        """Return the first address at which every node reaches the witness."""
        taken = {a for one in self._site.machines for a in one.plain_addresses}
        own = [one for one in host.plain_addresses if one not in taken]
        answers = self._on_nodes(REACH.format(addresses=shlex.join(own), port=PORT))
        for address in own:
            if all(address in text.split() for text in answers.values()):
                return address
        raise Refused(
            f"not every node reaches TCP port {PORT} of {host.name} "
            f"({', '.join(own)}): check routes and firewalls. The votes are unchanged"
        )

    def _on_nodes(self, script: str) -> dict[str, str]:
        return self._steps.run(self._site.names, script, Deadline(ASKS_S))

    def _on(self, name: str, script: str, stdin: str = "") -> str:
        return self._steps.run([name], script, Deadline(ASKS_S), {name: stdin})[name]
