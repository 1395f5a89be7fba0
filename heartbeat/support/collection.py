"""Gathers a node's state and logs. Nothing is masked yet, and nothing is changed.

sos gathers the system, with a fixed list of plugins. Its plugins for the cluster are
left out: they take Pacemaker's logs and the emulators' environments with their secrets,
and send a signal to Corosync. That part is gathered here, from a list.
"""

from __future__ import annotations

import bz2
import glob
import os
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused
from vmha.heartbeat.cluster import remote
from vmha.heartbeat.operation.context import Context

PLUGINS = ("release", "date", "memory", "hardware", "pci", "filesys", "multipath")
SOS_S = 900.0
COMMAND_S = 120.0
MOST_BYTES = 20 * 1024**2
MOST_INPUTS = 20
CLUSTER_FILE = "vmha.yaml"
UNITS = (
    *("pacemaker*", "corosync*", "sbd", "booth*", "dlm", "lvmlockd"),
    *("libvirtd", "virt*", "vmha-*", "nut-*"),
)
JOURNAL = "journalctl --no-pager --output=short-iso --reverse --lines=50000 --since=-7d"
COMMANDS = {
    "version.txt": "vmha --version",
    "status.txt": "vmha status",
    "check.txt": "vmha check",
    "nodes.txt": "vmha nodes",
    "list.txt": "vmha list",
    "storage.txt": "vmha storage",
    "history.txt": "vmha history",
    CLUSTER_FILE: "vmha edit --print",
    "cib.xml": "cibadmin --query",
    "crm_mon.txt": "crm_mon --one-shot --include=all --inactive",
    "quorum.txt": "corosync-quorumtool -s",
    "links.txt": "corosync-cfgtool -s",
    "addresses.txt": "ip -details -statistics address",
    "routes.txt": "ip route show table all",
    "firewall.txt": "nft list ruleset",
    "devices.txt": "lsblk",
    "units.txt": "systemctl list-units --all --no-pager",
    "journal.txt": " ".join([JOURNAL, *(f"--unit={unit}" for unit in UNITS)]),
    "kernel.txt": f"{JOURNAL} _TRANSPORT=kernel",
    "denials.txt": "grep -aE ^type=(USER_)?AVC /var/log/audit/audit.log",
}
FILES = (
    "/etc/corosync/corosync.conf",
    "/etc/default/sbd",
    "/etc/sysconfig/sbd",
    "/etc/booth/*.conf",
    "/etc/drbd.d/*.res",
    "/etc/libvirt/qemu*.conf",
    "/run/libvirt/qemu/*.xml",
    "/run/libvirt/lxc/*.xml",
    "/proc/drbd",
    "/sys/fs/selinux/enforce",
    "/var/lib/pacemaker/cib/cib.xml",
    "/var/log/pacemaker/pacemaker.log",
    "/var/log/corosync/corosync.log",
    "/var/log/cluster/corosync.log",
    "/var/log/libvirt/qemu/*.log",
    "/var/log/vmha/events",
    "/var/log/vmha/alerts/*",
)
INPUTS = "/var/lib/pacemaker/pengine/pe-*.bz2"
# What a guest prints on its console is often kept beside libvirt's log.
_OF_LIBVIRT = re.compile(rb": (starting up libvirt version|shutting down, reason=)")


def system(context: Context, work: Path) -> Path:
    """Run sos below a folder, and return its tree; raises Refused."""
    is_debian = os.path.exists("/etc/debian_version")
    plugins = [*PLUGINS, "dpkg" if is_debian else "rpm"]
    settings = work / "sos.conf"  # the node's own may add plugins, or an upload
    settings.write_text("[global]\n", encoding="utf-8")
    argv = ["sos", "report", "--batch", "--build", "--no-report", "--no-env-vars"]
    argv += [f"--config-file={settings}", "--preset=none", f"--tmp-dir={work}"]
    argv += [f"--only-plugins={','.join(plugins)}"]
    deadline = context.begin_wait("sos has described the system", SOS_S)
    try:
        result = process.run(argv, deadline, {"LC_ALL": "C.UTF-8"})
    except NotInstalled as error:
        package = "sos (sosreport on Debian 12 and Ubuntu)"
        raise Refused(f"sos is missing: install the package {package}") from error
    trees = [path for path in vfs.glob(work, "sosreport-*") if vfs.is_dir(path)]
    if result.exit_code or len(trees) != 1:
        reason = (result.stderr or result.stdout).strip().rpartition("\n")[2]
        raise Refused(f"sos has failed: {reason or result.exit_code}")
    return trees[0]


def commands(context: Context, program: str, folder: Path) -> Iterator[str]:
    """Write what each command prints; yield what is missing."""
    folder.mkdir(parents=True)
    environ = {**remote.passed(context.environ), "LC_ALL": "C.UTF-8"}
    for number, (name, line) in enumerate(COMMANDS.items(), 1):
        context.progress(f"collecting {name} ({number} of {len(COMMANDS)})")
        first, *words = shlex.split(line)
        argv = [program if first == "vmha" else first, *words]
        try:
            result = process.run(argv, context.deadline(COMMAND_S), environ)
        except AgentError as error:
            yield f"{name}: {error}"
            continue
        if result.exit_code and not result.stdout and result.stderr:
            yield f"{name}: {result.stderr}"
            continue
        text = result.stdout
        if name.endswith(".txt"):
            text += result.stderr
        (folder / name).write_text(text, encoding="utf-8", errors="replace")


def copies(tree: Path) -> Iterator[str]:
    """Copy the files, and the scheduler's last inputs; yield what is missing."""
    inputs = sorted(glob.glob(INPUTS), key=os.path.getmtime)[-MOST_INPUTS:]
    for path in [*(path for place in FILES for path in glob.glob(place)), *inputs]:
        target = tree / path.lstrip("/")
        try:
            content, is_whole = _end_of(path)
            if path in inputs:
                content = bz2.decompress(content)
                target = target.with_suffix(".xml")
        except (OSError, ValueError) as error:
            yield f"{path}: {error}"
            continue
        if "/var/log/libvirt/" in path and not _OF_LIBVIRT.search(content):
            yield f"{path}: it may be a guest's console"
            continue
        if not is_whole:
            yield f"{path}: all but its last {MOST_BYTES // 1024**2} MiB"
        target.parent.mkdir(parents=True, exist_ok=True)
        target.unlink(missing_ok=True)  # sos may have made a link
        target.write_bytes(content)


def _end_of(path: str) -> tuple[bytes, bool]:
    """Return the last lines of a log or all of a document, and whether that is all."""
    with open(path, "rb") as file:
        excess = os.fstat(file.fileno()).st_size - MOST_BYTES
        if excess <= 0 or path.endswith(".xml"):
            return file.read(), True
        file.seek(excess)
        file.readline()  # half a line may have a secret without its name
        return file.read(), False
