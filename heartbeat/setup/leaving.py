"""A node leaves its cluster: its guests move away live, then nothing of it stays.

Called by ``vmha setup --leave``. As in a set-up, the machines are looked at before each
step, so a run that was killed is continued by the next one. ``vmha maintain`` empties
the node, pcs removes it, and ``vmha apply`` its fence device.
"""

from __future__ import annotations

import shlex
from typing import NamedTuple

from vmha.agents import cib as cibs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.clusterfile import editing, reading
from vmha.heartbeat.forecast.fencing import ways
from vmha.heartbeat.setup import ports, remote_hosts
from vmha.heartbeat.setup.fencing import DIFFERS, Fencing, is_applied, result
from vmha.heartbeat.setup.plan import WITNESSED, Step, cluster_of, steps_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.render.model import ClusterFile
    from vmha.heartbeat.setup.plan import Site
    from vmha.heartbeat.setup.steps import Steps

OUT, FORGET, CLEAN = "out", "forget", "clean"
TEXTS = {
    OUT: "move the guests of {} away live, and take it out of the cluster",
    FORGET: "delete its fence device and its settings, also in the cluster file",
    CLEAN: "delete the ssh keys and the passwords between {} and the other nodes",
}
ASKS_S = 120.0
EMPTIES_S = 6 * 3600.0
FORMER_S = 300.0
PAUSE_S = 2.0
BY_HAND = "working"
"""The phase in which maintenance leaves an empty node to a person."""

# With any exit code there is an answer, which says why not.
# Not the option: the node may have a vmha that never waits for its turn.
MAINTAIN = "VMHA_NO_QUEUE=1 vmha maintain {} --json || :"
PLAN = "vmha plan - --json || :"
# Keys come on standard input.
DROP_KEYS = """\
keys=$(mktemp)
trap 'rm -f "$keys"' EXIT
grep . >"$keys" || exit 0
file=~root/.ssh/authorized_keys
[ -e "$file" ] || exit 0
# 1 means that no key is left; 2 is an error, such as a full disk.
grep -vF -f "$keys" "$file" >"$file.vmha" || [ $? = 1 ] || { rm "$file.vmha"; exit 1; }
chmod 600 "$file.vmha"
sync "$file.vmha" && mv "$file.vmha" "$file" && sync "${file%/*}"
"""
CLEAN_OWN = """\
set -eu
[ ! -e /var/lib/vmha/account.json ] || vmha node-account {name} --remove >&2
for file in /etc/pacemaker/bmc-*; do
    [ "$file" = /etc/pacemaker/bmc-{name} ] || rm -f "$file"
done
rm -rf /var/lib/vmha/unproven /var/lib/vmha/cluster-file/*.json
systemctl unmask --quiet libvirt-guests
"""
CLEAN_OTHER = """\
set -eu
rm -f /etc/pacemaker/bmc-{name} /var/lib/vmha/unproven/{name}
ssh-keygen -R {name} >/dev/null 2>&1 || :
"""


class Rest(NamedTuple):
    """The cluster file without the node, and how many failures the others survive."""

    text: str
    file: ClusterFile
    tolerates: int

    @property
    def is_safe(self) -> bool:
        """Whether they survive as many as the file demands."""
        return self.tolerates >= self.file.policy.tolerate


def missing(site: Site, is_in_file: bool) -> list[Step]:
    """Return what is still to be done for the last machine to leave the others."""
    *rest, leaver = site.machines
    name = leaver.name
    is_member = remote_hosts.is_leaver(site) or any(
        name in (cluster_of(one) or ())
        or (one.cib and name in cibs.parse(one.cib).members)
        for one in rest
    )
    is_trusted = any(leaver.keys.own in one.keys.authorized for one in rest)
    wanted = {OUT: is_member, FORGET: is_in_file, CLEAN: is_trusted}
    return steps_of({kind: [name] for kind in wanted if wanted[kind]}, TEXTS)


class Leaving:
    """The node ``name``, which leaves ``others``; raises Refused and Unreachable."""

    def __init__(self, nodes: Nodes, steps: Steps, site: Site) -> None:
        *others, name = site.names
        self._nodes = nodes
        self._steps = steps
        self._others = others
        self._name = name
        self._is_remote = remote_hosts.is_leaver(site)
        self._has_connection = name in site.configuration.remote_hosts
        self._witness = None if self._is_remote else site.witness
        self._had_device = self._is_remote and bool(ways(site.configuration, name))
        self._word = shlex.quote(name)

    def rest(self, text: str, path: str) -> Rest:
        """Forecast the cluster without the node; raises Unfit, BadClusterFile."""
        new = editing.without_entry(text, self._name, "nodes")
        answer = self._ask(PLAN, ASKS_S, new)
        return Rest(new, reading.parse(new, path), int(answer["tolerates"]))

    def obstacles(self, text: str, path: str) -> list[str]:
        """Return why the node cannot be emptied now; ``text`` is the cluster file."""
        if self._witness:
            return [WITNESSED]
        if self._is_remote and not self._has_connection:  # an interrupted run
            text = editing.without_entry(text, self._name, "nodes")
            if self._had_device or is_applied(self._nodes, self._others[0], text):
                return []
        if not is_applied(self._nodes, self._others[0], text):
            return [DIFFERS.format(path)]
        if self._phase():
            return []
        script = MAINTAIN.format(f"{self._word} --dry-run --uncovered")
        return [one["text"] for one in self._ask(script, ASKS_S)["refused"]]

    def leave(self) -> None:
        """Empty the node, and remove it once no emulator is left there."""
        leaver = self._steps.look().machines[-1]
        if cluster_of(leaver) is not None or self._has_connection:
            self._empty()
        site = self._steps.look()
        if site.machines[-1].guests:
            running = ", ".join(site.machines[-1].guests)
            raise Refused(f"{self._name} still runs {running}: move them away first")
        if self._is_remote:
            remote_hosts.remove(site, self._steps)
        else:
            self._steps.remove(self._name, site)

    def forget(self, rest: Rest) -> None:
        """Configure the cluster as the file says without the node."""
        Fencing(self._nodes, self._others, rest.file).apply(rest.text)

    def clean(self, site: Site) -> None:
        """Let neither side keep keys, passwords or open ports for the other.

        Those of the machine on which this command runs stay: it has to log in.
        """
        *others, leaver = site.machines
        if cluster_of(leaver) is not None or leaver.is_controlled:
            raise Refused(
                f"{self._name} is in a cluster, whose fencing needs its account and "
                "its passwords: check the name"
            )
        own = self._nodes.own
        keys = [one.keys.own for one in others if one.name != own]
        self._run(self._name, CLEAN_OWN + DROP_KEYS, keys)
        self._steps.close_ports(leaver, ports.opened(leaver))
        for one in others:
            rules = [r for r in one.firewall.rules if r.is_from(leaver.plain_addresses)]
            self._steps.close_ports(one, rules)
            self._run(one.name, CLEAN_OTHER + DROP_KEYS, [leaver.keys.own])

    def _run(self, node: str, script: str, keys: list[str]) -> None:
        text = script.replace("{name}", self._word)
        self._nodes.run(node, text, Deadline(ASKS_S), "".join(f"{k}\n" for k in keys))

    def _empty(self) -> None:
        """Let maintenance empty the node, or go on with it, and not bring it back.

        That of a run that was killed may still be at work; then it is waited for.
        """
        deadline = Deadline(FORMER_S)
        answer: Any = None
        while answer is None:
            phase = self._phase()
            if phase == BY_HAND:
                return
            words = "--resume --yes" if phase else f"{self._word} --yes --uncovered"
            try:
                answer = self._ask(MAINTAIN.format(words), EMPTIES_S)
            except Refused:
                if deadline.expired():
                    raise
                deadline.sleep(PAUSE_S)
        if answer.get("kind") != "by-hand":
            refused = "; ".join(one["text"] for one in answer.get("refused", ()))
            why = answer.get("problem") or refused or "its maintenance has ended"
            raise Refused(f"{self._name} is not empty: {why}")

    def _phase(self) -> str:
        """Return how far maintenance of the node is, "" if there is none."""
        found = self._ask(MAINTAIN.format(""), ASKS_S)
        other = [one["node"] for one in found if one["node"] != self._name]
        if other or any(one["command"] for one in found):
            nodes = ", ".join(other or [self._name])
            raise Refused(f"{nodes} is being maintained: wait for its end")
        return next((str(one["phase"]) for one in found), "")

    def _ask(self, script: str, limit_s: float, stdin: str = "") -> Any:
        """Return what vmha answers on another node."""
        text = self._nodes.run(self._others[0], script, Deadline(limit_s), stdin)
        return result(text, self._others[0])
