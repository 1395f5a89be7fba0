"""Which subcommands there are, with the one line that ``vmha --help`` shows of each.

Read by ``main``. A subcommand NAME lives in the module of that name here, "-" written
as "_", or in the one that ``file`` names. The summaries stand in this table, so that
help and every other subcommand start without importing it. Such a module has:

    DESCRIPTION  what ``vmha NAME --help`` says before the options
    EXAMPLES     what it says after them: lines of shell, "" for none
    add(parser)  declares its arguments
    run(arguments, streams)  does it and returns the exit code; raises what ``errors``
                 and ``clusterfile.errors`` declare for bad input (exit code 2)
    TAKES_COMMAND  True if the words after "--" are somebody's command: they are then in
                 ``arguments.command``
    only_reads(arguments)  whether this command line changes nothing; only for READING

It imports lxml, jsonschema, rich and its own floor inside of run and below only.
"""

from __future__ import annotations

from typing import NamedTuple

REFUSES, ACCEPTS, OUTSIDE, READING = "refuses", "accepts", "outside", "reading"
"""What a subcommand does with a saved CIB; ``offline`` enforces it.

One that ACCEPTS it uses that file in place of the cluster. OUTSIDE is for those that
act on real guests and disks: they accept it only on a machine outside of a cluster.
READING accepts it for the command lines that only read: see ``only_reads`` above.
"""
_WITH_SAVED = {
    **dict.fromkeys(("plan", "whatif", "status", "check", "explain"), ACCEPTS),
    **dict.fromkeys(("render", "diff", "apply", "undo", "add", "remove"), ACCEPTS),
    **dict.fromkeys(("import", "install-agents", "watch", "list"), ACCEPTS),
    **dict.fromkeys(("sla", "report", "show"), ACCEPTS),
    **dict.fromkeys(("metrics", "drill"), READING),
    **dict.fromkeys(("backup", "snapshot", "site"), OUTSIDE),
}
DETACH, AS_TASK = "--detach", "--task"
NO_QUEUE = "--no-queue"
LONG = (
    *("start", "stop", "power-off", "restart", "move"),
    *("apply", "undo", "add", "remove", "switch", "timing", "maintain", "reboot"),
    *("balance", "resize", "address", "limit", "power", "unblock", "drill"),
    *("backup", "snapshot", "clone", "create", "rename", "set", "setup"),
    *("shutdown", "startup", "mirror", "site", "image", "acceptance"),
)
"""These take DETACH and NO_QUEUE. The task's process is ``vmha --task ID``."""
BEFORE_FENCING = ("setup", "install-agents")
"""These run before fencing can be proven, so they do not warn that it is not."""


class Subcommand(NamedTuple):
    """A subcommand's name, its one line of help, and its module if named otherwise."""

    name: str
    summary: str
    file: str = ""

    @property
    def module(self) -> str:
        """The dotted name of the module that carries it out."""
        file = self.file or self.name.replace("-", "_")
        return f"vmha.heartbeat.command.{file}"

    @property
    def saved(self) -> str:
        """What it does with a saved CIB; a new subcommand refuses one."""
        return _WITH_SAVED.get(self.name, REFUSES)


GUESTS: tuple[Subcommand, ...] = (
    Subcommand(
        "list", "the guests: state, node, size, address, backup, load", "listing"
    ),
    Subcommand("show", "one guest: disks, interfaces, firmware, load, policy, backups"),
    Subcommand("create", "make a guest from an image or an ISO, or bring one in"),
    Subcommand("choices", "the storages, classes and host groups for a new guest"),
    Subcommand("clone", "make new guests from a template or another guest"),
    Subcommand("add", "add a guest that already has a libvirt definition"),
    Subcommand("rename", "give a stopped guest another name"),
    Subcommand("remove", "remove a guest from the cluster"),
    Subcommand("start", "start a guest where Pacemaker places it"),
    Subcommand("stop", "shut a guest down, and keep it stopped"),
    Subcommand("power-off", "switch off a guest that does not shut down"),
    Subcommand("reboot", "reboot the operating system; QEMU keeps running"),
    Subcommand("restart", "stop and start QEMU; applies a changed definition"),
    Subcommand("move", "move a guest live to another node or storage"),
    Subcommand("console", "open a guest's serial console or its screen"),
    Subcommand("resize", "give a running guest other processors, memory, disks, cards"),
    Subcommand("set", "set a guest's tags, class, backup schedule, policy", "settings"),
    Subcommand("address", "give a running guest another IP address, on trial"),
    Subcommand("limit", "limit what running guests use, by class"),
)

DIAGNOSIS: tuple[Subcommand, ...] = (
    Subcommand("status", "whether the cluster is healthy, its problems, its nodes"),
    Subcommand("check", "find faults, and what to do about them"),
    Subcommand("explain", "why a guest is down, or on its node"),
    Subcommand("history", "what happened to nodes and guests, how long, and why"),
    Subcommand("load", "what nodes and guests use: now, and as graphs"),
    Subcommand("watch", "the verdict and what each node's loss does, on every change"),
    Subcommand("support", "pack this node's state and logs, without secrets"),
)

FORECASTS: tuple[Subcommand, ...] = (
    Subcommand("plan", "what each failure does to the guests, and what still fits"),
    Subcommand("whatif", "the same for one change: kill, standby, add, remove, resize"),
    Subcommand("drill", "cause a failure on purpose, and compare it with the forecast"),
    Subcommand("timing", "how fast the loss of a node can safely be detected"),
)

NODES: tuple[Subcommand, ...] = (
    Subcommand("setup", "make a cluster of bare nodes, and prove its fencing"),
    Subcommand("nodes", "the nodes with their versions and processors"),
    Subcommand("networks", "the bridges of each node, their VLANs and guests"),
    Subcommand("maintain", "work on one node at a time; the guests keep running"),
    Subcommand("balance", "move guests off overloaded nodes"),
    Subcommand("power", "switch idle nodes off, and on again when needed"),
    Subcommand("shutdown", "stop all guests in order, and switch the nodes off"),
    Subcommand("startup", "start the cluster again as it was"),
    Subcommand("ups", "whether the UPS is ready; shut down on battery"),
    Subcommand("unblock", "start the guests although other nodes do not come back"),
    Subcommand("tasks", "who ran which operation; follow or cancel one"),
)

DATA: tuple[Subcommand, ...] = (
    Subcommand("storage", "where disks and backups are, and how much is free"),
    Subcommand("image", "ISOs and disk images for new guests: list, add, delete"),
    Subcommand("snapshot", "keep a guest's disks before an update, and revert to them"),
    Subcommand("backup", "back up running guests; verify and restore the backups"),
    Subcommand("mirror", "mirrored disks: their state; repair and verify them"),
    Subcommand("site", "replicas at a second site: lag, move, failover, drill"),
)

CONFIGURATION: tuple[Subcommand, ...] = (
    Subcommand("edit", "edit the cluster's own file and apply it, or print it"),
    Subcommand("diff", "what vmha apply would change, and what Pacemaker would do"),
    Subcommand("apply", "configure the cluster as the file says"),
    Subcommand("undo", "revert the last apply"),
    Subcommand("render", "write the configuration for Corosync, pcs, crm or as CIB"),
    Subcommand("import", "write the file of an existing cluster", "importing"),
)

REPORTS: tuple[Subcommand, ...] = (
    Subcommand("sla", "how long each guest was down, and the downtime still allowed"),
    Subcommand("report", "an HTML page for management"),
    Subcommand("alerts", "who gets messages about failures; send a test message"),
    Subcommand("metrics", "metrics for Prometheus"),
)

INSTALLATION: tuple[Subcommand, ...] = (
    Subcommand("switch", "switch running resources to vmha's agents, without a stop"),
    Subcommand("install-agents", "install the agents after an installation with pip"),
    Subcommand("acceptance", "try the cluster with a throw-away guest; write a report"),
)

INTERNAL: tuple[Subcommand, ...] = (
    Subcommand("guest-fence", "answer a request of fence_vmha_guest"),
    Subcommand("site-receive", "receive the replicas of another site"),
    Subcommand("node-account", "make the account for fencing on this node's BMC"),
    Subcommand("node-boot", "delay Pacemaker until the other nodes have booted"),
    Subcommand("node-clock", "record whether this node's clock has been set"),
    Subcommand("node-copy", "copy a guest of this node for vmha clone"),
    Subcommand("node-facts", "print this node's data for vmha check"),
    Subcommand("node-fence", "this node's part in the fencing of a guest"),
    Subcommand("node-guests", "print this node's data for vmha list"),
    Subcommand("node-ledger", "exchange the ledger of outages with another node"),
    Subcommand("node-load", "record or print this node's data for vmha load"),
    Subcommand("node-lvm", "activate or deactivate volumes of a shared volume group"),
    Subcommand("node-mirror", "one step of vmha mirror on this node"),
    Subcommand("node-recover", "retry failed starts, and probe the guests' services"),
    Subcommand("node-rehearsal", "whether guests of this node could move live now"),
    Subcommand("node-events", "print this node's records for vmha history"),
    Subcommand("node-hardware", "one step of vmha resize on this node"),
    Subcommand("node-screen", "relay a guest's screen for vmha console"),
    Subcommand("node-site", "one step of vmha site pair on this node"),
    Subcommand("node-space", "print this node's data for vmha storage"),
    Subcommand("node-stop", "power off a guest that this node is stopping"),
    Subcommand("node-tasks", "print this node's data for vmha tasks"),
    Subcommand("node-files", "one step on this host's copy of a definition"),
    Subcommand("node-volumes", "one step on this node's volumes of a mirror"),
    Subcommand("send-alerts", "send messages about failures, as a service"),
)
"""Those that vmha itself or systemd calls; not in the list that --help shows."""

GROUPS = {
    "Guests": GUESTS,
    "Diagnosis": DIAGNOSIS,
    "Forecasts and drills": FORECASTS,
    "Nodes and cluster": NODES,
    "Data": DATA,
    "Cluster file": CONFIGURATION,
    "Reports": REPORTS,
    "Installation": INSTALLATION,
}
