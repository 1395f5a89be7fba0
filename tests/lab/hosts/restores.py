"""Restores on a host without a cluster: the real command, agent, libvirt and QEMU.

In the command's process a stand-in for Pacemaker stops and starts the guest by its
target-role.
"""

from __future__ import annotations

import os
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab.checkout.ocf_root import CHECKOUT
from lab.hosts.command import CIB
from lab.hosts.host import Host

IMPORT = "import sys;"
FROM_CHECKOUT = f'{IMPORT} sys.path.insert(0, "{CHECKOUT / "tests/path"}");'
STARTED = "/run/guests/started"
"""Has the monotonic time at which the agent's last start has ended."""
COMMAND = f"""
{FROM_CHECKOUT}
import os, subprocess, time
from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.restore import request
from vmha.heartbeat.cluster import live, observed
from vmha.heartbeat.command.main import main

_, agent, guest, *arguments = sys.argv
sys.argv = ["vmha", *arguments]
node = os.uname().nodename

def runs():
    return os.path.exists(f"/run/vmha/guests/{{guest}}.guest")

def look(*_):
    role, where = ("Started", (node,)) if runs() else ("Stopped", ())
    resources = {{guest: observed.ResourceState(guest, role, where, "")}}
    nodes = {{node: observed.NodeState(node, True)}}
    return observed.Observed(node, "", True, nodes, resources, (), ())

def change(cluster, before, after, deadline, real=live.Cluster.change):
    real(cluster, before, after, deadline)
    old = Configuration(before).meta(guest).get("target-role")
    new = Configuration(after).meta(guest).get("target-role")
    if old == new:
        return
    given = {{"config": f"/run/guests/{{guest}}.xml", "force_stop": "1"}}
    given["CRM_meta_timeout"] = "120000"
    environ = {{f"OCF_RESKEY_{{name}}": value for name, value in given.items()}}
    environ.update(os.environ, OCF_RESOURCE_INSTANCE=guest, OCF_ROOT="/usr/lib/ocf")
    subprocess.run([agent, "stop" if new else "start"], env=environ, check=True)
    if not new:
        with open("{STARTED}", "w") as file:
            file.write(str(time.monotonic()))

observed.look, live.Cluster.change = look, change
live.Cluster.is_idle = lambda *_: True
pacemaker.Cluster.node_name = lambda *_: node
request.PROGRAM = [w.replace({IMPORT!r}, {FROM_CHECKOUT!r}) for w in request.PROGRAM]
raise SystemExit(main())
"""
SSH = """#!/bin/sh
for script; do :; done
printf %s "$script" > {folder}/request
cat {folder}/answer
"""


def begin(host: Host, agent: Path, guest: str, *words: str) -> subprocess.Popen[str]:
    """Start ``vmha``; its process group is its own."""
    argv = ["/usr/bin/python3", "-I", "-c", COMMAND, str(agent), guest, *words]
    return subprocess.Popen(
        host.inside(["env", f"CIB_file={CIB}", *argv]),
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    )


def keepers(host: Host, guest: str) -> list[int]:
    """Return the processes that serve a guest's backup."""
    return [
        pid
        for pid, argv in host.processes()
        if guest in argv and any("restore.keeper" in word for word in argv)
    ]


@contextmanager
def ssh(source: Host, target: Host, folder: Path) -> Iterator[None]:
    """Let ssh on one host run its script on the other one, which has no sshd."""
    folder.mkdir()
    request, answer, program = (folder / name for name in ("request", "answer", "ssh"))
    os.mkfifo(request)
    os.mkfifo(answer)
    program.write_text(SSH.format(folder=folder))
    program.chmod(0o755)

    def serve() -> None:
        while script := request.read_text().replace(IMPORT, FROM_CHECKOUT):
            done = target.run("sh", "-c", script, check=False, timeout_s=120)
            answer.write_text(done.stdout + done.stderr)

    threading.Thread(target=serve, daemon=True).start()
    source.run("mount", "--bind", str(program), "/usr/bin/ssh")
    try:
        yield
    finally:
        source.run("umount", "/usr/bin/ssh")
        request.write_text("")
