"""Runs Pacemaker's command-line tools for an agent.

Called by start and migrate_to (which nodes are online), for utilization, by
NodeCapacity and NodeHealth; never by a guest's plain recurring monitor. Every call has
a time limit, after which the tool is killed.
"""

from __future__ import annotations

import os
import time

from vmha.agents import pending
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import (
    AgentError,
    NotInstalled,
    Refused,
    Unreachable,
)
from vmha.agents.protocol.exitcodes import DEGRADED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from xml.etree.ElementTree import Element

    from vmha.agents.cib import Configuration
    from vmha.agents.protocol.deadline import Deadline

FOLDERS = ("/usr/sbin", "/usr/bin", "/sbin", "/bin")
# These variables make Pacemaker's tools use another CIB than the cluster's.
_OF_TOOLS = ("CIB_file", "CIB_shadow", "CIB_shadow_dir")
PAUSE_ATTRIBUTE = "vmha-paused-"
"""Begins the node attribute of a guest that does not execute (``vm.pause``)."""
FROZEN_ATTRIBUTE = "vmha-frozen-"
"""Begins that of a guest that was not thawed (``vm.frozen``)."""
STOPPING_ATTRIBUTE = "vmha-stopping-"
"""Begins that of a guest in ``vm.early_shutdown``; it holds until the time it names."""
STILL_STOPPING_ATTRIBUTE = "vmha-still-stopping-"
"""Begins a private one, which extends that time while guests move."""
UNCHECKED_ATTRIBUTE = "vmha-unchecked-"
"""Begins that of a guest that was started without an answer (``vm.unchecked``)."""
DISCONNECTED = 102
"""With it all of Pacemaker's tools end if its daemons cannot be reached."""
GROUP = "haclient"
MOVES_S = 5.0  # a remote host's tools fail while its connection moves
AGAIN_S = 0.25
NAME_ATTRIBUTE = "vmha-machine"
# A monitor that surely recurs while its guest runs: its interval is not 0.
_RECURRING_OP = (
    "op[@name='monitor'][not(@enabled or @role)]"
    "[translate(@interval, '123456789', '') != @interval]"
)


def is_remote_host(proc: str = "/proc") -> bool:
    """Return whether pacemaker-remoted runs here."""
    if not any(os.path.exists(f"{folder}/pacemaker-remoted") for folder in FOLDERS):
        return False
    for pid in filter(str.isdigit, os.listdir(proc)):
        try:
            with open(f"{proc}/{pid}/comm", "rb") as name:
                if name.read() != b"pacemaker-remot\n":  # cut by the kernel
                    continue
            if os.path.samefile(f"{proc}/{pid}/root", "/"):  # not a container's
                return True
        except OSError:  # it has ended
            continue
    return False


def online_nodes(deadline: Deadline) -> list[str]:
    """Return the names of the nodes that Pacemaker shows as online.

    Nodes on standby are included, because a guest may run there. Guest nodes, which are
    virtual machines themselves, are not. Raises Unreachable if Pacemaker does not
    answer.
    """
    return [name for name, is_online in _nodes(deadline) if is_online]


def offline_nodes(deadline: Deadline) -> list[str]:
    """Return the names of the nodes that Pacemaker holds to be offline.

    Raises Unreachable where Pacemaker gives no answer.
    """
    return [name for name, is_online in _nodes(deadline) if not is_online]


def _nodes(deadline: Deadline) -> list[tuple[str, bool]]:
    """Return names and whether they are online (crm_mon's XML, element nodes/node)."""
    from xml.etree import ElementTree

    words = ["crm_mon", "--one-shot", "--output-as=xml", "--include=none,nodes"]
    try:
        text = answer(words, deadline, {})
        nodes = ElementTree.fromstring(text).iterfind("nodes/node")  # noqa: S314
    except (AgentError, ElementTree.ParseError) as error:
        raise Unreachable(
            f"Pacemaker does not report which nodes are online: {error}"
        ) from error
    hosts = [n for n in nodes if not n.get("id_as_resource")]
    members = [n for n in hosts if n.get("type") == "member"]
    if members and not any(n.get("online") == "true" for n in members):
        # On a remote host, a crm_mon before 2.1.7 misreads the status of a newer DC.
        raise Unreachable("crm_mon shows no member as online: it may be too old")
    return [(str(n.get("name")), n.get("online") == "true") for n in hosts]


class ResourceStatus:
    """Pacemaker's status of a resource.

    ``role`` is "Started", "Stopped" and so on; ``pending`` is the operation that is
    running, "" if there is none.
    """

    __slots__ = ("has_failed", "is_managed", "nodes", "pending", "role")

    def __init__(
        self,
        role: str,
        nodes: list[str],
        is_managed: bool,
        has_failed: bool = False,
        pending: str = "",
    ) -> None:
        self.role = role
        self.nodes = nodes
        self.is_managed = is_managed
        self.has_failed = has_failed
        self.pending = pending


class Overview:
    """Whether this part of the cluster has quorum, and the status of all resources.

    A resource that runs nowhere is missing.
    """

    __slots__ = ("has_quorum", "resources")

    def __init__(
        self, has_quorum: bool, resources: Mapping[str, ResourceStatus]
    ) -> None:
        self.has_quorum = has_quorum
        self.resources = resources


class Cluster:
    """The local cluster's configuration and this node's attributes.

    ``environ`` is the operation's; the tools get only the variables that select the
    CIB. Each method raises NotInstalled, Unreachable or Refused with the tool's
    message.
    """

    __slots__ = ("_environ",)

    def __init__(self, environ: Mapping[str, str]) -> None:
        self._environ = {n: environ[n] for n in _OF_TOOLS if n in environ}

    def read(self, deadline: Deadline) -> Configuration:
        """Return this node's copy of the CIB, without contacting the others."""
        from vmha.agents import cib

        return cib.parse(self._run(["cibadmin", "--query", "--local"], deadline))

    def read_options(self, deadline: Deadline) -> Configuration:
        """Return the cluster's options alone."""
        from vmha.agents import cib

        words = ["cibadmin", "--query", "--local", "--scope", "crm_config"]
        section = self._run(words, deadline)
        return cib.parse(f"<cib><configuration>{section}</configuration></cib>")

    def read_about(
        self, guest: str, definition: str, deadline: Deadline
    ) -> Configuration:
        """Return at least what concerns one guest: see ``cib.excerpt``."""
        from vmha.agents.cib import excerpt

        def query(words: list[str]) -> str:
            return self._run(["cibadmin", "--query", "--local", *words], deadline)

        return excerpt.read(query, guest, definition)

    def node_name(self, deadline: Deadline) -> str:
        """Return the cluster's name of this node."""
        try:
            return self._run(["crm_node", "--name"], deadline).strip()
        except NotInstalled:  # Debian's pacemaker-remote comes without it
            if not is_remote_host():
                raise
        # The member that passes an attribute on adds the name of the connection.
        with open("/proc/sys/kernel/random/boot_id", encoding="ascii") as boot:
            own = f"{os.uname().nodename}/{boot.read().strip()}"
        self.set_private_attribute(NAME_ATTRIBUTE, own, deadline)
        patience = deadline.part(MOVES_S)
        while not patience.expired():
            try:
                values = self.attribute_of_all(NAME_ATTRIBUTE, patience)
                return next(host for host, value in values.items() if value == own)
            except (Refused, StopIteration):  # it has not arrived yet
                patience.sleep(AGAIN_S)
        raise Unreachable("Pacemaker does not report the name of this remote host")

    def set_capacity(
        self, node: str, name: str, value: int, deadline: Deadline
    ) -> None:
        """Set a capacity of a node; it persists after a reboot."""
        who = ["crm_attribute", "--utilization", "--node", node, "--name", name]
        self._run([*who, "--lifetime", "forever", "--update", str(value)], deadline)

    def set_utilization(
        self, resource: str, name: str, value: str, deadline: Deadline
    ) -> None:
        """Set a utilization attribute of a resource."""
        words = ["--set-parameter", name, "--parameter-value", value]
        self._run([*_of(resource), *words], deadline)

    def remove_utilization(self, resource: str, name: str, deadline: Deadline) -> None:
        """Remove a utilization attribute of a resource."""
        self._run([*_of(resource), "--delete-parameter", name], deadline)

    def set_attribute(self, name: str, value: str, deadline: Deadline) -> None:
        """Set a transient attribute of this node; it ends when the node leaves.

        Members from 2.1.6 on forget that a host is a remote one when it connects
        (controld_remote_ra.c, remote_node_up), and then keep its attributes out of the
        CIB. crm_attribute says so with each update, attrd_updater never.
        """
        words = ["attrd_updater", "--name", name, "--update", value]
        if is_remote_host():
            which = ["--name", name, "--lifetime", "reboot"]
            words = ["crm_attribute", *which, f"--update={value}"]
        self._run(words, deadline)

    def set_permanent_attribute(
        self, node: str, name: str, value: str | None, deadline: Deadline
    ) -> None:
        """Set an attribute of a node in the configuration; None deletes it."""
        which = ["--node", node, "--name", name, "--lifetime", "forever"]
        change = ["--delete"] if value is None else ["--update", value]
        self._run(["crm_attribute", *which, *change], deadline)

    def raise_admin_epoch(self, deadline: Deadline) -> None:
        """Let this CIB win against that of any node that joins later.

        Pacemaker writes it to disk only after a change inside <configuration>
        (patchset.c, is_config_change). It sets this property for such a change itself.
        """
        raised = '<cib admin_epoch="admin_epoch++"/>'
        self._run(["cibadmin", "--modify", "--xml-text", raised], deadline)
        change = ["--name", "last-lrm-refresh", "--update", str(time.time())]
        self._run(["crm_attribute", "--type", "crm_config", *change], deadline)

    def set_private_attribute(self, name: str, value: str, deadline: Deadline) -> None:
        """Set an attribute of this node that other nodes can read; not in the CIB."""
        words = ["attrd_updater", "--name", name, "--update", value, "--private"]
        self._run(words, deadline)

    def private_attribute(self, name: str, node: str, deadline: Deadline) -> str:
        """Return another node's attribute, "" if it has none.

        Source: attrd_updater --output-as=xml, element attribute. The tool fails if the
        attribute does not exist, as with any other problem.
        """
        words = ["attrd_updater", "--name", name, "--query", "--node", node]
        text = self._run([*words, "--output-as=xml"], deadline)
        found = _parsed(text).find("attribute")
        return "" if found is None else str(found.get("value") or "")

    def attribute_of_all(self, name: str, deadline: Deadline) -> dict[str, str]:
        """Return an attribute's value on each node that has one.

        The tool fails if no node has it, as with any other problem.
        """
        words = ["attrd_updater", "--name", name, "--query", "--all"]
        root = _parsed(self._run([*words, "--output-as=xml"], deadline))
        found = root.iter("attribute")
        pairs = {str(one.get("host")): str(one.get("value") or "") for one in found}
        return {host: value for host, value in pairs.items() if value}

    def remove_attribute(self, name: str, deadline: Deadline) -> None:
        """Remove a transient attribute of this node."""
        self._run(["attrd_updater", "--name", name, "--delete"], deadline)

    def remove_private_attribute(self, name: str, deadline: Deadline) -> None:
        """A deletion creates an unknown attribute, and fixes whether it is private."""
        self._run(["attrd_updater", "--name", name, "--delete", "--private"], deadline)

    def messages(self, deadline: Deadline) -> str:
        """Return Corosync's counts of messages, which change with each attribute.

        Source: cmap_keys(7), stats.srp. The messages are those of all programs, sent
        and received by this node.
        """
        keys = ["stats.srp.mcast_rx", "stats.srp.mcast_tx"]
        words = ["corosync-cmapctl", "-m", "stats", "-g", *keys]
        return answer(words, deadline, self._environ)

    def resource_status(self, resource: str, deadline: Deadline) -> ResourceStatus:
        """Return the status of a resource; ``is_managed`` includes maintenance mode.

        Source: crm_mon --output-as=xml, element resource. It is missing for a resource
        that runs nowhere.
        """
        options = ["--include=none,resources", f"--resource={resource}"]
        for one in self._shown(options, deadline).iter("resource"):
            if one.get("id") == resource:
                return _status(one)
        return ResourceStatus("Stopped", [], is_managed=True)

    def overview(self, deadline: Deadline) -> Overview:
        """Return the quorum and the status of all resources, as of one moment."""
        root = self._shown(["--include=none,dc,resources"], deadline)
        dc = root.find("summary/current_dc")
        has_quorum = dc is not None and dc.get("with_quorum") == "true"
        found = {str(one.get("id")): _status(one) for one in root.iter("resource")}
        return Overview(has_quorum, found)

    def moves_guests(self, deadline: Deadline) -> bool:
        """Return whether a guest migrates, or is about to leave its node."""
        return _moves_guests(self._shown(["--include=none,nodes,resources"], deadline))

    def _shown(self, options: list[str], deadline: Deadline) -> Element:
        """Return crm_mon's answer, in which no old monitor hides an action."""
        words = ["crm_mon", "--one-shot", "--output-as=xml", *options]
        root = _parsed(self._run(words, deadline))
        if resources := pending.monitored(root):
            histories = _parsed(self._run([*pending.QUERY], deadline))
            for resource in resources:
                pending.correct(resource, histories)
        return root

    def report_failure(self, resource: str, node: str, deadline: Deadline) -> None:
        """Report a failure; Pacemaker recovers the resource as after a monitor.

        Only on a member: on a remote host it succeeds and has no effect.
        """
        words = ["--fail", "--resource", resource, "--node", node]
        self._run(["crm_resource", *words], deadline)

    def repeat_monitor(self, resource: str, node: str, deadline: Deadline) -> None:
        """Have the most frequent monitor of a resource run now.

        The scheduler starts a monitor anew if its record is missing, and the controller
        cancels the old one first (controld_execd.c, do_lrm_rsc_op). Only one, because
        each failed monitor counts: none while another has no record. A degraded result
        is a second record of its monitor (unpack.c, process_recurring). The last action
        and a real failure stay.
        """
        history = f"//node_state[@uname='{node}']/lrm/*/*[@id='{resource}']"
        monitor = "lrm_rsc_op[@operation='monitor'][@interval!='0']"
        recurring = f"{monitor}[@id=@operation_key]"
        configured = f"//primitive[@id='{resource}']/operations/{_RECURRING_OP}"
        whole = f"{history}[count({recurring}) >= count({configured})]"
        paths = [
            f"{whole}/{recurring}[not(../{recurring}/@interval < @interval)]",
            f"{history}/{monitor}[@rc-code='{DEGRADED}'][@id!=@operation_key]",
        ]
        words = ["--delete-all", "--force", "--xpath", "|".join(paths)]
        self._run(["cibadmin", *words], deadline)

    def _run(self, words: list[str], deadline: Deadline) -> str:
        """Run a tool; a remote host tries again, unless failing is an answer."""
        patience = deadline.part(MOVES_S)
        may_fail = words[0] == "attrd_updater" and "--query" in words
        while True:
            try:
                return answer(words, deadline, self._environ)
            except Refused:
                is_late = patience.remaining_s() < 2 * AGAIN_S
                if may_fail or is_late or not is_remote_host():
                    raise
            patience.sleep(AGAIN_S)


def _parsed(text: str) -> Element:
    """Return the root of a tool's answer; raises Unreachable if it is not XML."""
    from xml.etree import ElementTree

    try:
        return ElementTree.fromstring(text)  # noqa: S314 - the cluster's own tool
    except ElementTree.ParseError as error:
        raise Unreachable(f"the cluster's answer cannot be read: {error}") from error


def _status(one: Element) -> ResourceStatus:
    return ResourceStatus(
        str(one.get("role")),
        [str(node.get("name")) for node in one.iterfind("node")],
        one.get("managed") == "true",
        one.get("failed") == "true",
        one.get("pending") or "",
    )


def _moves_guests(root: Element) -> bool:
    """crm_mon shows a migration as the role, and between its steps on two nodes."""
    from vmha.agents.cib import GUEST_AGENTS

    emptied = {
        node.get("name")
        for node in root.iterfind("nodes/node[@online='true']")
        if "true" in (node.get("standby"), node.get("shutdown"))
    }
    guests = [
        _status(resource)
        for resource in root.iterfind("resources//resource[@managed='true']")
        if resource.get("resource_agent", "").rpartition(":")[2] in GUEST_AGENTS
        and resource.get("blocked") != "true"
    ]
    return any(
        guest.role == "Migrating" or len(guest.nodes) > 1 or emptied & {*guest.nodes}
        for guest in guests
    )


def _of(resource: str) -> list[str]:
    return ["crm_resource", "--resource", resource, "--utilization"]


def answer(words: list[str], deadline: Deadline, environ: Mapping[str, str]) -> str:
    """Run one of Pacemaker's tools and return what it printed.

    Raises NotInstalled, Unreachable or Refused with the tool's message.
    """
    result = process.run([_program(words[0]), *words[1:]], deadline, environ)
    if result.exit_code != 0:
        said = " ".join((result.stderr or result.stdout).split())
        reason = said or f"it ended with {result.exit_code}"
        raise refusal(words[0], result.exit_code, reason)
    return result.stdout


def refusal(tool: str, exit_code: int, reason: str) -> Refused:
    """Return the error for a tool that failed; its words do not say what to do."""
    if exit_code == DISCONNECTED and not _may_connect():
        return Refused(
            f"Pacemaker answers only root and the group {GROUP}: use sudo, on a node "
            "of the cluster"
        )
    if exit_code == DISCONNECTED:
        return Refused(
            "Pacemaker does not answer on this node: start it (pcs cluster start), or "
            "log in as root on a node of the cluster"
        )
    return Refused(f"{tool} failed: {reason}")


def _may_connect() -> bool:
    """Return whether its daemons accept this user; the tools fail alike otherwise."""
    import grp  # only after a failure

    if os.geteuid() == 0:
        return True
    try:
        return grp.getgrnam(GROUP).gr_gid in (os.getegid(), *os.getgroups())
    except KeyError:
        return False


def _program(name: str) -> str:
    """Return the path of a tool; the folder depends on the distribution."""
    for folder in FOLDERS:
        path = os.path.join(folder, name)
        if os.access(path, os.X_OK):
            return path
    raise NotInstalled(f"{name} is not installed: install pacemaker's tools")
