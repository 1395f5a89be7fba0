"""Does the steps of a plan on the machines, over ssh and with their own tools.

Called by ``vmha setup``. Each step may be done twice, and may have been killed in the
middle. Nothing that others have written is replaced: files keep their other lines, an
existing password file stays.
"""

from __future__ import annotations

import secrets
import shlex
from functools import partial
from typing import TypeVar

from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.corosync import cards, timing
from vmha.heartbeat.records.unproven import FOLDER
from vmha.heartbeat.setup import (
    hosts,
    installers,
    links,
    machine,
    plan,
    ports,
    selinux,
    starting,
)
from vmha.heartbeat.setup.plan import Site

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Mapping, Sequence
    from pathlib import Path

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.setup.firewalld import Rule
    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Step

Answer = TypeVar("Answer")
LOOK_S = 120.0
INSTALL_S = 3600.0
SHORT_S = 60.0
CLUSTER_S = 300.0
PCS_S = 900.0
ONLINE_S = 120

PING = "for a in {}; do (ping -c 2 -W 2 $a >/dev/null 2>&1 && echo $a) & done; wait"

# The copy has the file's SELinux label too.
WRITE_HOSTS = """\
set -eu
cp --preserve=all /etc/hosts /etc/hosts.vmha
cat >/etc/hosts.vmha
sync /etc/hosts.vmha
mv /etc/hosts.vmha /etc/hosts
sync /etc
"""
MAKE_KEY = """\
set -eu
mkdir -p -m 700 ~root/.ssh
ssh-keygen -q -t ed25519 -N '' -C "root@$(uname -n)" -f ~root/.ssh/id_ed25519
"""
# Keys come on standard input: those that may log in, an empty line, host keys.
TRUST = """\
set -eu
umask 077
mkdir -p ~root/.ssh
add() {
    touch "$1"
    [ -z "$(tail -c 1 "$1")" ] || echo >>"$1"
    while read -r line && [ -n "$line" ]; do
        grep -qxF -e "$line" "$1" || echo "$line" >>"$1"
    done
}
add ~root/.ssh/authorized_keys
add ~root/.ssh/known_hosts
"""
LOG_IN = "ssh -n -o BatchMode=yes -o StrictHostKeyChecking=yes -l root {} true"
# The mask comes last: it is by that that the step counts as done.
LEAVE_GUESTS = f"""\
set -eu
{virsh.START_DEFAULT_NETWORK}
systemctl mask libvirt-guests
"""
# pcs accepts a token in the place of hacluster's password, which so stays as it is.
ACCEPT = """\
set -eu
systemctl enable --quiet --now pcsd
umask 077
token=$(mktemp)
trap 'rm -f "$token"' EXIT
cat >"$token"
pcs pcsd accept_token "$token"
"""
DESTROY = "pcs cluster destroy"
# The first attempt fails where another node knows newer tokens, and fetches them.
AUTHORISE = """\
set -eu
umask 077
token=$(mktemp)
trap 'rm -f "$token"' EXIT
cat >"$token"
authorise() { pcs host auth {hosts} --token "$token"; }
authorise || authorise
"""
MAKE_CLUSTER = "pcs cluster setup {setup}"
# Until its fencing is proven, Pacemaker must place nothing on a node that joins.
HOLD = """\
set -eu
pcs cluster destroy
sed -i '/^PCMK_node_start_state=/d' {settings}/pacemaker
echo PCMK_node_start_state=standby >>{settings}/pacemaker
"""
FORGET = """\
if grep -q '^[[:space:]]*name: *{name}$' /etc/corosync/corosync.conf; then
    pcs cluster node remove {name}
fi
"""
ADD = (
    FORGET
    + """\
pcs cluster node add {name} {addresses} --start --wait={wait_s} --enable
"""
)
REMOVE = FORGET + "crm_node --force --remove {name} || :"
WARN = f"mkdir -p {FOLDER} && cd {FOLDER} && touch {{}} && sync ."
WARN_NO_MORE = f"cd {FOLDER} && rm -f {{}} && sync ."
RELOAD = "corosync-cfgtool -R"
RELEASE = "crm_attribute --type nodes --node {} --name standby --delete"
NOT_HELD = "sed -i '/^PCMK_node_start_state=/d' {settings}/pacemaker"


class Steps:
    """The machines ``names`` on their way to a cluster called ``cluster``.

    ``files`` are vmha's packages. ``newcomer`` is the last machine if it is to join the
    cluster of the others. Methods raise Refused and Unreachable with a sentence
    that names the machine. ``remote`` are the remote hosts among the names.
    """

    def __init__(
        self,
        nodes: Nodes,
        names: Sequence[str],
        cluster: str,
        files: Sequence[Path],
        newcomer: str = "",
        remote: Sequence[str] = (),
    ) -> None:
        self._nodes = nodes
        self._names = names
        self._cluster = cluster
        self._files = files
        self._newcomer = newcomer
        self._remote = remote

    def look(self) -> Site:
        """Return the machines as they are now, and the networks that they share."""
        deadline = Deadline(LOOK_S)
        found = self._each(
            self._names, lambda name: self._look_at(name, deadline), deadline
        )
        machines = tuple(
            found[name]._replace(is_remote=name in self._remote) for name in self._names
        )
        shared = links.common([m for m in machines if not m.is_remote])
        if plan.is_whole(machines) or not shared:
            return Site(machines, shared, self._newcomer)
        every = shlex.join(address for link in shared for address in link.values())
        script = PING.format(every)
        limit = Deadline(SHORT_S)
        answers = self.run(self._names, script, limit)
        reached = {name: frozenset(text.split()) for name, text in answers.items()}
        return Site(machines, links.reached(shared, reached), self._newcomer)

    def _look_at(self, name: str, deadline: Deadline) -> Machine:
        try:
            return machine.look(self._nodes, name, self._names, deadline)
        except Refused as error:
            advice = f'run "ssh root@{name}" once by hand, which shows what is missing'
            raise Refused(f"{error}; {advice}") from error

    def take(self, step: Step, site: Site) -> None:
        """Do a step, all but that of fencing, which needs accounts."""
        does: dict[str, Callable[[Step, Site], None]] = {
            plan.INSTALL: self._install,
            plan.FIREWALL: self._open_ports,
            plan.SELINUX: self._set_booleans,
            plan.LIBVIRT: self._start_libvirt,
            plan.NAMES: self._write_hosts,
            plan.KEYS: lambda s, _: self._on_all(s, MAKE_KEY),
            plan.TRUST: self._trust,
            plan.GUESTS: lambda s, _: self._on_all(s, LEAVE_GUESTS),
            plan.CLUSTER: self._make_cluster,
            plan.JOIN: self._join,
            plan.START: self._start,
        }
        does[step.kind](step, site)

    def _install(self, step: Step, site: Site) -> None:
        lacking = {name: plan.lacking(site.machine(name)) for name in step.nodes}
        self.install(site.machines, lacking)

    def install(
        self, machines: Sequence[Machine], packages: Mapping[str, Sequence[str]]
    ) -> None:
        """Install packages on some of the machines; vmha preferably from its files."""
        deadline = Deadline(INSTALL_S)
        scripts = {}
        archives = {}
        for node in (m for m in machines if m.name in packages):
            names = [*packages[node.name]]
            source = {}
            if "vmha" in names:
                text = "" if node.finds_vmha else repository(machines)
                source = node.os.installer.source(self._files, text)
            if source and installers.REPOSITORY not in source:
                names.remove("vmha")
            scripts[node.name] = node.os.installer.script(names)
            archives[node.name] = installers.archive(source)
        self._each(
            list(packages),
            lambda name: self._nodes.run(name, scripts[name], deadline, archives[name]),
            deadline,
        )

    def unavailable(self, node: Machine) -> list[str]:
        """Return what a machine lacks, and dnf finds in no enabled repository."""
        wanted = [name for name in plan.lacking(node) if name != "vmha"]
        if node.os.installer != installers.DNF or not wanted:
            return []
        script = installers.DNF_OFFERS.format(packages=shlex.join(wanted))
        offered = self.run([node.name], script, Deadline(PCS_S))[node.name].split()
        return [name for name in wanted if name not in offered]

    def _open_ports(self, step: Step, site: Site) -> None:
        nodes = map(site.machine, step.nodes)
        self.run_own({m.name: m.firewall.adding(ports.closed(site, m)) for m in nodes})

    def close_ports(self, node: Machine, rules: Collection[Rule]) -> None:
        """Remove some of vmha's rules from a machine's firewalld."""
        if rules:
            self.run_own({node.name: node.firewall.removing(rules)})

    def _set_booleans(self, step: Step, site: Site) -> None:
        self.run_own({n: selinux.setting(site.machine(n).booleans) for n in step.nodes})

    def _start_libvirt(self, step: Step, site: Site) -> None:
        sockets = shlex.join(site.machine(step.nodes[0]).os.sockets)
        self._on_all(step, f"systemctl enable --quiet --now {sockets}")

    def _write_hosts(self, step: Step, site: Site) -> None:
        wanted = {name: rings[0] for name, rings in site.addresses.items()}
        texts = {one.name: hosts.corrected(one.hosts, wanted) for one in site.machines}
        self.run(step.nodes, WRITE_HOSTS, Deadline(SHORT_S), texts)

    def _trust(self, step: Step, site: Site) -> None:
        """Exchange the keys, which came from each machine itself; then try them."""
        texts = {}
        for one in site.machines:
            others = [other for other in site.machines if other is not one]
            users = [f"{other.keys.own} root@{other.name}" for other in others]
            known = [f"{other.name} {other.keys.host}" for other in others]
            texts[one.name] = "\n".join([*users, "", *known, ""])
        self.run(step.nodes, TRUST, Deadline(SHORT_S), texts)
        for other in step.nodes:
            rest = [name for name in site.names if name != other]
            if self._remote and site.newcomer not in ("", other):  # too many pairs
                rest = [site.newcomer]
            self.run(rest, LOG_IN.format(shlex.quote(other)), Deadline(SHORT_S))

    def _make_cluster(self, step: Step, site: Site) -> None:
        """Let pcs make the cluster, after what was there of none or half a one."""
        self.run(step.nodes, DESTROY, Deadline(CLUSTER_S))
        words = shlex.join(cluster_words(self._cluster, site))
        self.let_pcs(MAKE_CLUSTER.format(setup=words), site)

    def _join(self, step: Step, site: Site) -> None:
        """Let pcs add a node to the cluster; two_node goes by itself.

        A node that already knows it, from a run that was killed, removes it first.
        """
        (newcomer,) = step.nodes
        hold = HOLD.format(settings=site.machine(newcomer).os.settings)
        self.run([newcomer], hold, Deadline(CLUSTER_S))
        addresses = [f"addr={one}" for one in site.addresses[newcomer]]
        words = {"name": shlex.quote(newcomer), "addresses": shlex.join(addresses)}
        self.let_pcs(ADD.format(wait_s=ONLINE_S, **words), site)

    def let_pcs(self, script: str, site: Site, outside: Mapping[str, str] = {}) -> None:
        """Run a script of pcs on the first node, which may then ask all the others.

        It may also ask the machines ``outside``, which it knows by their addresses.
        """
        deadline = Deadline(PCS_S)
        rings = site.rings
        token = secrets.token_urlsafe(48)
        (first, *_) = site.names
        every = [*site.member_names, *outside]
        self.run(every, ACCEPT, deadline, dict.fromkeys(every, token))
        known = [word for name in rings for word in (name, f"addr={rings[name][0]}")]
        known += outside.values()
        text = AUTHORISE.replace("{hosts}", shlex.join(known)) + script
        self.run([first], text, deadline, {first: token})

    def remove(self, name: str, site: Site) -> None:
        """Let pcs take a node out of the cluster; the others forget it."""
        self.let_pcs(REMOVE.format(name=shlex.quote(name)), site)

    def release(self, name: str, site: Site) -> None:
        """Let guests run on a node that has joined."""
        self.run(self._names[:1], RELEASE.format(shlex.quote(name)), Deadline(SHORT_S))
        script = NOT_HELD.format(settings=site.machine(name).os.settings)
        if name in self._remote:
            script = f"rm -f {machine.HELD}"
        self.run([name], script, Deadline(SHORT_S))

    def warn(self, site: Site, unproven: Sequence[str]) -> None:
        """Let every node's commands say which of the new nodes are not proven."""
        proven = {*site.newcomers} - {*unproven}
        silent = [one.name for one in site.machines if {*unproven} - one.warns_of]
        wrong = [one.name for one in site.machines if proven & one.warns_of]
        self.run(silent, WARN.format(shlex.join(unproven)), Deadline(SHORT_S))
        self.run(wrong, WARN_NO_MORE.format(shlex.join(proven)), Deadline(SHORT_S))

    def _start(self, step: Step, site: Site) -> None:
        if self._newcomer:  # the others may not have read its name yet
            self.run(self._names[:1], RELOAD, Deadline(SHORT_S))
        self.run(step.nodes, starting.START, Deadline(CLUSTER_S))
        script = starting.awaiting(site.member_names)
        self.run(self._names[:1], script, Deadline(CLUSTER_S))

    def _on_all(self, step: Step, script: str) -> None:
        self.run(step.nodes, script, Deadline(SHORT_S))

    def run(
        self,
        names: Sequence[str],
        script: str,
        deadline: Deadline,
        stdin: Mapping[str, str] | None = None,
    ) -> dict[str, str]:
        """Run a script on some machines at once, each with its own input."""
        given = stdin or {}
        ask = partial(self._nodes.run, script=script, deadline=deadline)
        return self._each(
            names, lambda name: ask(name, stdin=given.get(name, "")), deadline
        )

    def run_own(self, scripts: Mapping[str, str]) -> None:
        """Run each machine's own script, which may be too long for a command line."""
        groups = {name: f"{{ {text}\n}} </dev/null\n" for name, text in scripts.items()}
        self.run([*scripts], "sh", Deadline(PCS_S), groups)

    def _each(
        self,
        names: Sequence[str],
        ask: Callable[[str], Answer],
        deadline: Deadline,
    ) -> dict[str, Answer]:
        """Ask some machines at once; raises Refused with all that did not go well."""
        answers = together({name: partial(ask, name) for name in names}, deadline)
        failed = [f"{n}: {a}" for n, a in answers.items() if isinstance(a, AgentError)]
        if failed:
            raise Refused("; ".join(failed))
        return {n: a for n, a in answers.items() if not isinstance(a, AgentError)}


def repository(machines: Sequence[Machine]) -> str:
    """Return the file of vmha's repository: that of a node, else this machine's."""
    theirs = (machine.repository for machine in machines if machine.repository)
    return next(theirs, "") or machines[0].os.installer.own_repository()


def first_timers(site: Site) -> timing.Timers:
    """Return the timers of a new cluster: short only if no card carries all links."""
    rings = site.rings
    is_redundant = all(
        cards.are_redundant(rings[m.name], m.paths) for m in site.members
    )
    return (timing.usual if is_redundant else timing.patient)(len(rings))


def cluster_words(cluster: str, site: Site) -> list[str]:
    """Return what ``pcs cluster setup`` is given: names, a link for each network.

    The timers are those that ``vmha render`` writes for the file of this cluster.
    """
    rings = site.rings
    timers = first_timers(site)
    words = [cluster]
    for name, addresses in rings.items():
        words += [name, *(f"addr={address}" for address in addresses)]
    pings = (
        f"ping_interval={timing.LOOK_MS}",
        f"ping_timeout={timers.ping_timeout_ms}",
    )
    words += ["transport", "knet"]
    for _ in next(iter(rings.values())):
        words += ["link", *pings]
    words += ["crypto", "cipher=aes256", "hash=sha256"]
    return [*words, "totem", f"token={timers.token_ms}", "token_coefficient=0"]
