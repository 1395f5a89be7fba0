"""Two embedded clusters with a routed line between them.

North has north1 and north2, south has south1. Each has its own /shared, and its own
name for the guests' bridge. Root's ssh key works everywhere, as an administrator's.
The guests are those of ``lab.images.numbered``. No timer runs: a test types
``vmha site send`` itself.
"""

from __future__ import annotations

import json
import signal
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import yaml

from lab.commands import Result, run
from lab.images import numbered
from lab.images.guest import ticks
from lab.waiting import until

from . import files, network, readme
from .lab import Lab
from .node import Node
from .plan import Plan
from .watch import Watch

GUESTS, REPLICAS = "/shared/guests", "/shared/replicas"
FILE, SECRET = "/shared/vmha.yaml", "/etc/pacemaker/bmc.secret"
# The nodes would share the key of their base root.
HOST_KEY = "rm -f /etc/ssh/ssh_host_ed25519_key*; ssh-keygen -q -A"
TOKEN_MS = 3000
STEP_S = 300.0


class Site(Lab):
    """One of the two clusters."""

    @property
    def plan(self) -> Plan:
        return self._plan

    @property
    def bridge(self) -> str:
        return f"br-{self.plan.site}"

    def outside(self, path: str) -> Path:
        """Return where this machine has a file of the site's /shared."""
        return self.directory / path.lstrip("/")

    def vmha(self, *words: str, check: bool = True, on: Node | None = None) -> Result:
        result = (on or self.cluster.speaker()).run(["vmha", *words], STEP_S, False)
        assert result.ok or not check, f"{words}: {result.stdout}{result.stderr}"
        return result

    def json(self, *words: str) -> Any:
        """Return a command's JSON, whatever its exit code."""
        result = self.vmha(*words, "--json", check=False)
        assert result.stdout, result.stderr
        return json.loads(result.stdout)

    def home(self, guest: str) -> Node:
        return self.node(self.cluster.wait_running(guest, STEP_S))

    @contextmanager
    def editing(self) -> Iterator[dict[str, Any]]:
        """Yield the cluster's file as data, and apply it afterwards."""
        content = yaml.safe_load(self.vmha("edit", "--print").stdout)
        yield content
        self._apply(content)

    def add_guest(
        self, name: str, disks: Sequence[bytes] = (b"", b""), is_idle: bool = False
    ) -> dict[str, Any]:
        """Write a guest's images and definition; return its entry for the file."""
        for target, content in zip(numbered.TARGETS, disks):
            with tempfile.NamedTemporaryFile() as raw:
                raw.write(content)
                raw.seek(0)
                raw.write(numbered.program(is_idle) if target == "vda" else b"")
                raw.truncate(max(len(content), 64 << 20))
                image = str(self.outside(f"{GUESTS}/{name}-{target}.qcow2"))
                run(["qemu-img", "convert", "-fraw", "-Oqcow2", raw.name, image], 120)
        console, config = f"{files.SERIALS}/{name}.serial", f"{GUESTS}/{name}.xml"
        xml = numbered.definition(name, GUESTS, console, self.bridge)
        self.outside(config).write_text(xml)
        # The nodes share the folder, which libvirt takes for one of each node's own.
        options = {"migration_transport": "tcp", "migrate_options": "--unsafe"}
        return {"config": config, "options": options}

    def content(self, image: str) -> bytes:
        """Return what a guest would read from an image in /shared."""
        raw = "/shared/content.raw"
        self.cluster.run(["qemu-img", "convert", "-U", "-Oraw", image, raw])
        try:
            return self.outside(raw).read_bytes()
        finally:
            self.outside(raw).unlink()

    def written(self, guest: str) -> int:
        """Return the highest block that the guest has confirmed at this site."""
        return max((tick.count for tick in ticks(self._console(guest))), default=0)

    def boots(self, guest: str) -> list[int]:
        """Return the last block that the guest found at each boot here, ascending."""
        return sorted(map(int, numbered.FOUND.findall(self._console(guest))))

    def wait_writing(self, guest: str) -> None:
        before = self._console(guest).count("tick") + 2
        until(
            60,
            lambda: self._console(guest).count("tick") > before,
            f"{guest} does not write at {self.plan.site}",
        )

    def power_off(self) -> None:
        """Kill every process of every node at once; the BMCs still answer."""
        for init in filter(None, [node.init() for node in self.nodes]):
            init.signal(signal.SIGKILL)
        for node in self.nodes:
            node.power_off()

    def power_on(self) -> None:
        """Boot all nodes, and wait until the cluster is idle."""
        self._revive(STEP_S)
        self.cluster.wait_online()

    def place(self, site: str) -> Site:
        """Make a lab that is not up yet this site."""
        self._use(replace(self._plan, site=site))
        return self

    def furnish(self) -> None:
        """Give it folders, the guests' bridge, and a cluster file with fencing."""
        for folder in (GUESTS, REPLICAS):
            self.outside(folder).mkdir()
        nodes = {}
        for node in self.nodes:
            node.run(["ip", "link", "add", self.bridge, "up", "type", "bridge"])
            node.run(["install", "-Dm600", "/dev/null", SECRET])
            node.path(SECRET).write_text(f"{node.bmc.password}\n")
            device = {"agent": "fence_vmha_ipmi", "ip": node.bmc.address}
            device.update(username=node.bmc.user, password_file=SECRET)
            nodes[node.name] = {
                "addresses": [node.address],
                "capacity": {"cpu": 8, "memory_mib": 4096},
                "fencing": [[device]],
            }
            if node.is_remote:
                nodes[node.name]["remote"] = True
        policy = {"tolerate": 0, "health": False, "load_threshold_percent": 1000}
        content = {"cluster": {"name": self.plan.site or self.name}, "nodes": nodes}
        quorum = {"quorum": {"tie_break_s": 1}} if len(nodes) == 2 else {}
        self._apply({**content, **quorum, "policy": policy})

    def _apply(self, content: dict[str, Any]) -> None:
        self.outside(FILE).write_text(yaml.safe_dump(content, sort_keys=False))
        self.vmha("apply", FILE, "--yes", "--wait", "120")

    def _console(self, guest: str) -> str:
        logs = (n.disk / files.SERIALS[1:] / f"{guest}.serial" for n in self.nodes)
        return "".join(log.read_text("latin-1") for log in logs if log.exists())


class Sites:
    """Both clusters, and the line."""

    def __init__(self, north: Site, south: Site) -> None:
        self.north, self.south = north, south
        self.nodes = [*north.nodes, *south.nodes]

    def pair(self) -> None:
        self.north.vmha("site", "pair", "south1", "--folder", REPLICAS, "--yes")

    def replicate(self, **guests: dict[str, Any]) -> None:
        """Run guests at north, by their entries, with replicas; nothing is sent yet."""
        networks = {self.north.bridge: self.south.bridge}
        with self.north.editing() as file:
            file["sites"] = {"south": {"hosts": ["south1"], "networks": networks}}
            for name, entry in guests.items():
                replica = {"site": "south", "every_s": "1min"}
                file.setdefault("guests", {})[name] = {"replica": replica, **entry}
        for name in guests:
            console = f"/var/log/libvirt/qemu/{name}-serial0.log"  # a replica's
            link = f"{files.SERIALS}/{name}.serial"
            self.south.cluster.run(["touch", console])
            self.south.cluster.run(["ln", "-sfr", console, link])
            self.north.wait_writing(name)

    def watch(self) -> Watch:
        """Return one witness for the nodes of both sites."""
        return Watch(self.nodes)

    def cut(self) -> None:
        """Drop all packets between the sites, without an error for the sender."""
        self._rule("add")

    def heal(self) -> None:
        if "blackhole" in network.inside(self.north.plan.hub, ["ip", "rule"]).stdout:
            self._rule("del")

    def line_bytes(self) -> int:
        """Return the kernel's count for the line: both directions, all headers."""
        words = ["ip", "-json", "-statistics", "link", "show", network.LINE]
        (link,) = json.loads(network.inside(self.north.plan.hub, words).stdout)
        return sum(link["stats64"][way]["bytes"] for way in ("rx", "tx"))

    def connect(self) -> None:
        """Lay the line, and let root log in everywhere by the nodes' names."""
        network.build_line(self.north.plan, self.south.plan)
        hosts = files.hosts(self.north.plan) + files.hosts(self.south.plan)
        for node in self.nodes:
            node.path("/etc/hosts").write_text(hosts)
            node.run(["sh", "-c", HOST_KEY])
        readme.start_ssh(self.nodes)

    def _rule(self, verb: str) -> None:
        for site in (self.north, self.south):
            rule = f"ip rule {verb} priority 1 iif {network.BRIDGE} blackhole"
            network.inside(site.plan.hub, rule.split())


@contextmanager
def two_sites(name: str, suite: str, debs: Sequence[Path]) -> Iterator[Sites]:
    """Bring both up, without guests and not paired, and take them away again."""
    both = [
        Site(f"{name}-{site}", nodes, suite, debs, 0, TOKEN_MS, quick=True).place(site)
        for site, nodes in (("north", 2), ("south", 1))
    ]
    try:
        for site in both:
            site.up()
        sites = Sites(*both)
        sites.connect()
        with ThreadPoolExecutor() as pool:
            list(pool.map(Site.furnish, both))
        yield sites
    finally:
        for site in both:
            site.down()
