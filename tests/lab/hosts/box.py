"""A container that writes all the time, and vmha's commands for it."""

from __future__ import annotations

import itertools
import json
import os
import subprocess
from pathlib import Path
from typing import Any

from lxml import etree

from lab.clusters.examples import probed
from lab.hosts import trees
from lab.hosts.backups import defined_by
from lab.hosts.command import CIB, words
from lab.hosts.containers import URI, Container
from lab.hosts.host import PATH, Host

WAITS_S = 60.0
MOUNT = '<filesystem type="mount"><source dir="{}"/><target dir="{}"/></filesystem>'
# One number goes to two folders: in a copy of one moment they differ by one at most.
WRITES = (
    "(while :; do echo >> /first; echo >> /data/second; sleep 0.005; done) &\ntick=0"
)
STATE = """<node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member">
<lrm id="1"><lrm_resources/></lrm></node_state>"""
GUEST = """<primitive id="{0}" class="ocf" provider="vmha" type="VirtualMachine">{1}
<instance_attributes id="{0}-h"><nvpair id="{0}-h1" name="hypervisor" value="{2}"/>
</instance_attributes><meta_attributes id="{0}-m">{3}</meta_attributes></primitive>"""
NAMED = """
from vmha.agents.pacemaker import Cluster
Cluster.node_name = lambda *_: "alpha"
"""
_numbers = itertools.count(1)


class Box(Container):
    """A container with two folders of its own, and one of the host."""

    def __init__(self, host: Host, agent: Path) -> None:
        super().__init__(f"care{next(_numbers)}-{os.getpid()}")
        self.host, self.agent = host, self.resource(agent)
        self.inside = f"/var/lib/libvirt/{self.name}"
        self.home, self.root = host.path(self.inside), f"{self.inside}/root"
        self.put_on(host)
        trees.fill(self.home / "data/kept")
        (self.home / "copies").mkdir()
        init = self.home / "root/init"
        init.write_text(init.read_text().replace("tick=0", WRITES))
        data = MOUNT.format(f"{self.inside}/data", "/data")
        host.path(self.config).write_text(self.xml().replace("<con", f"{data}<con"))
        self.configure()

    def configure(self, shared: str = "", **settings: str) -> None:
        """Write the CIB; another guest mounts the folder ``shared``."""
        settings["folder"] = f"{self.inside}/copies"
        meta = {f"vmha-backup-{n.replace('_', '-')}": v for n, v in settings.items()}
        meta["target-role"] = "Stopped"
        pairs = "".join(
            f'<nvpair id="{n}" name="{n}" value="{meta[n]}"/>' for n in meta
        )
        guests = GUEST.format(self.name, defined_by(self.name, self.name), URI, pairs)
        if shared:
            mount = MOUNT.format(f"{self.inside}/{shared}", "/mnt")
            xml = f"<domain type='lxc'><devices>{mount}</devices></domain>"
            self.host.path(f"/run/guests/{self.name}b.xml").write_text(xml)
            guests += GUEST.format(
                "other", defined_by("other", f"{self.name}b"), URI, ""
            )
        text = self.host.output("cibadmin", "--empty")
        text = text.replace("<cib ", '<cib have-quorum="1" dc-uuid="1" ')
        node = '<node id="1" uname="alpha"/>'
        for tag, inner in {"nodes": node, "resources": guests, "status": STATE}.items():
            text = text.replace(f"<{tag}/>", f"<{tag}>{inner}</{tag}>")
        self.host.path(CIB).write_bytes(etree.tostring(probed(etree.fromstring(text))))

    def act(self, action: str) -> None:
        answer = self.agent.call(self.host, action)
        assert answer.code == 0, answer
        if action == "start":
            self.await_tick(self.host)

    def ask(self, command: str, *more: str) -> Any:
        line = self._line("", command, *more, "--json")
        return json.loads(self.host.run(*line, timeout_s=WAITS_S).stdout)

    def refusal(self, command: str, *more: str) -> str:
        done = self.host.run(
            *self._line("", command, *more), check=False, timeout_s=WAITS_S
        )
        assert done.returncode, done
        assert "Traceback" not in done.stderr
        return done.stderr

    def begun(self, patch: str, command: str, *more: str) -> subprocess.Popen[bytes]:
        """Start a command after some Python."""
        return subprocess.Popen(self.host.inside(self._line(patch, command, *more)))

    def _line(self, patch: str, command: str, *more: str) -> list[str]:
        line = words(*command.split(), self.name, *more)
        line[3] = line[3].replace("raise SystemExit", f"{NAMED}{patch}raise SystemExit")
        return ["env", "-i", f"PATH={PATH}", f"CIB_file={CIB}", *line]

    def control(self, file: str) -> str:
        """Return a file of its control group."""
        (path,) = {(g / file).resolve() for g in self._groups() if (g / file).exists()}
        return path.read_text().strip()

    def files(self) -> list[dict[str, tuple[object, ...]]]:
        return [trees.described(self.home / name) for name in ("root", "data")]

    def counted(self) -> int:
        """Return its number, which both folders must have."""
        paths = (self.home / name for name in ("root/first", "data/second"))
        first, second = (path.stat().st_size for path in paths)
        assert first - second in (0, 1)
        return first

    def is_tidy(self) -> bool:
        return {path.name for path in self.home.iterdir()} == {"copies", "data", "root"}
