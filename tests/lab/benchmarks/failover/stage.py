"""The one lab of the benchmark, and one trial on it.

Each trial begins alike: a fresh configuration, and all guests on the same node. That
node is never the DC, and the two others are never restarted.
"""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from lxml import etree

from lab import Lab, LabError, Progress
from lab.benchmarks.failover import gauges, kits, linux
from lab.benchmarks.failover.gauges import AGENTS, ALL, FENCING, Consoles
from lab.embedded import events, readme
from lab.embedded.node import Node
from lab.waiting import until

FILE = "/etc/vmha.yaml"
TOKEN_MS = 1000  # with Corosync's consensus, a loss is detected after 2.2 s
STAYS_OFF_S = 3600.0  # a node that boots would take the processors from the others
LIMIT_S, STALLED_S, LOOK_S = 600.0, 10.0, 0.02
LOOPS_PER_PROCESSOR = 4
BUCKET = ("burst", "2mb", "latency", "10ms")
STARTER = """
import libvirt, sys, threading
connection = libvirt.open("qemu:///system")
texts = [open(path).read() for path in sys.argv[1:]]
print("ready", flush=True)
if sys.stdin.readline():
    for text in texts:
        threading.Thread(target=connection.createXML, args=(text,)).start()
    sys.stdin.read()
"""


@dataclass(frozen=True)
class Setting:
    """What a trial does; by default, the cable of the full node is cut."""

    batch_limit: str = ""
    parameters: Mapping[str, str] = field(default_factory=dict)
    has_monitors: bool = True
    has_sshd: bool = True
    is_busy: bool = False
    is_by_hand: bool = False
    is_standby: bool = False
    has_freed_half: bool = False
    link: str = ""  # the rate at which the full node sends, for tc


@dataclass(frozen=True)
class Trial:
    """What was measured. Times begin with the cut, or with the order for standby.

    ``runs_s`` has the first tick of each guest on another node. Processor time is that
    of the nodes that stay online, until the cluster is idle; ``agents_cpu_s`` and
    ``fencing_cpu_s`` are parts of it. ``faults`` must be empty.
    """

    kit: str
    runs_s: list[float]
    fenced_s: float | None
    cpu_s: float
    agents_cpu_s: float
    fencing_cpu_s: float
    unchecked: int
    load: float
    faults: list[str]

    @classmethod
    def failed(cls, kit: str, why: str) -> Trial:
        """Return a trial that has measured nothing."""
        return cls(kit, [], None, 0.0, 0.0, 0.0, 0, os.getloadavg()[0], [why])


@contextmanager
def staged(
    debs: Sequence[Path], guests: int, progress: Progress, suite: str = "bookworm"
) -> Iterator[Stage]:
    """Bring up a lab, let ``vmha apply`` configure it, and remove it in the end."""
    name = f"failover-{os.getpid()}"
    with Lab(name, 3, suite, debs, STAYS_OFF_S, TOKEN_MS, progress, quick=True) as lab:
        with progress.step(f"vmha apply with {guests} guests"):
            stage = Stage(lab, guests)
        yield stage


class Stage:
    """A lab with the configuration that ``vmha apply`` has written."""

    def __init__(self, lab: Lab, guests: int) -> None:
        self.lab, self.cluster = lab, lab.cluster
        self.guests = [f"guest{number:02}" for number in range(1, guests + 1)]
        readme.prepare(lab)
        for guest in self.guests:
            lab.guest(guest)
        speaker = self.cluster.speaker()
        speaker.path(FILE).write_text(kits.cluster_file(lab, self.guests))
        speaker.run(["vmha", "apply", FILE, "--yes", "--wait", "300"], LIMIT_S)
        asked = speaker.run(["cibadmin", "--query", "--scope", "configuration"])
        self._applied = etree.fromstring(asked.stdout)
        dc = self.cluster.dc()
        self.full = next(node for node in reversed(lab.nodes) if node.name != dc)
        self.others = [node for node in lab.nodes if node is not self.full]
        # Until a node has reported its load, the DC gives it half of its actions.
        logs = [node.disk / events.LOG for node in self.others]
        until(
            LIMIT_S,
            lambda: all(b"New throttle mode" in log.read_bytes() for log in logs),
            "a node has not reported its load",
        )

    def trial(self, kit: str, setting: Setting) -> Trial:
        """Fill the node, lose or empty it, and measure."""
        self._clear()
        # Only the measured burst is to test an option such as peer_unknown=fail.
        self._set("batch-limit", "1" if setting.parameters else "0")
        self._fill(kit, setting)
        if setting.batch_limit or setting.parameters:
            self._set("batch-limit", setting.batch_limit or "0")
            self.lab.wait_idle()
        with ExitStack() as stack:
            for node in () if setting.has_sshd else self.others:
                node.service("stop", "sshd")
                stack.callback(node.service, "start", "sshd")
            if setting.link:
                queue = ["root", "tbf", "rate", setting.link, *BUCKET]
                self.full.run(["tc", "qdisc", "add", "dev", "eth0", *queue])
                unshaped = ["tc", "qdisc", "del", "dev", "eth0", "root"]
                stack.callback(self.full.run, unshaped)
            if setting.is_busy:
                stack.enter_context(_busy())
            halves = zip(self.others, (self.guests[::2], self.guests[1::2]))
            starters = [
                stack.enter_context(self._starter(node, guests))
                for node, guests in (halves if kit == kits.FLOOR else ())
            ]
            return self._measured(kit, setting, starters)

    def _clear(self) -> None:
        """Stop and remove all resources, and bring the full node back.

        The trial before may have failed at any point.
        """
        self.full.bmc.thaw()
        self._set("stop-all-resources", "true")
        self._set("batch-limit", "0")
        self.lab.wait_idle(LIMIT_S)
        for node in self.others:
            if left := node.guests():  # those of the floor
                node.run(["virsh", "; ".join(f"destroy {name}" for name in left)], 120)
        self._replace(etree.Element("constraints"), etree.Element("resources"))
        if self.full.init() is None or self.full.is_cut():
            self.full.power_off()
            self.full.heal()
            self.full.bmc.set_boot_delay(0)
            self.full.power_on()
            self.full.wait_booted()
            self.full.bmc.set_boot_delay(STAYS_OFF_S)
        self._standby("off")
        self.cluster.wait_online(timeout_s=LIMIT_S)
        if self.cluster.status().find("./failures/failure") is not None:
            self.cluster.run(["crm_resource", "--cleanup"], 120)
        self.lab.wait_idle(LIMIT_S)

    def _fill(self, kit: str, setting: Setting) -> None:
        """Configure a kit, and wait until all guests count on the full node."""
        for guest in self.guests:
            defined = self.lab.guest(guest)
            if setting.has_freed_half:
                linux.define(self.lab, defined, kit)
        password = self.full.bmc.password
        made = kits.configuration(self._applied, kit, password, setting.parameters)
        if not setting.has_monitors:
            kits.without_monitors(made)
        for guest in () if kit == kits.FLOOR else self.guests:
            kits.prefer(made, guest, self.full.name, 200_000)
        if setting.is_by_hand:  # Pacemaker is to choose the node without the copy
            for guest, node in zip(self._by_hand(), reversed(self.others)):
                kits.prefer(made, guest, node.name, 100_000)
        consoles = Consoles([self.full], self.guests)
        self._replace(*made.xpath("resources"), *made.xpath("constraints"))
        self._set("stop-all-resources", "false")
        with ExitStack() as stack:
            if kit == kits.FLOOR:
                _go(stack.enter_context(self._starter(self.full, self.guests)))
            if setting.has_freed_half:  # the cluster is idle long before they count
                until(
                    LIMIT_S,
                    lambda: all(map(consoles.boots, self.guests)),
                    "a guest has not freed its memory",
                )
            counting = self._first_ticks(consoles)
        self.lab.wait_idle(LIMIT_S)
        if len(counting) < len(self.guests) or self.cluster.dc() == self.full.name:
            shown = self.cluster.run(["crm_mon", "-1", "-r"]).stdout
            raise LabError(f"{self.full.name} is the DC, or is not full:\n{shown}")

    def _measured(
        self, kit: str, setting: Setting, starters: Sequence[subprocess.Popen[str]]
    ) -> Trial:
        online = self.lab.nodes if setting.is_standby else self.others
        before = Consoles([self.full], self.guests)
        self._first_ticks(before)
        consoles, warnings = Consoles(self.others, self.guests), gauges.Warnings(online)
        self.lab.story()  # reads the logs up to here, outside the measured time
        load, spent = os.getloadavg()[0], gauges.processor_s(online)
        began_s = self._begin(setting)
        if starters:
            self._await("fencing confirmed", began_s, "OK")
            for starter in starters:
                _go(starter)
        ticked_s = self._first_ticks(consoles)
        self.lab.wait_idle(LIMIT_S)
        spent = gauges.processor_s(online) - spent
        fenced = self.lab.story().first("fencing confirmed", self.full.name, began_s)
        faults = []
        for guest in self.guests:
            boots = consoles.boots(guest)
            if len(boots) != 1:
                faults.append(f"{guest} was started {len(boots)} times")
            elif setting.is_standby and boots != before.boots(guest):
                faults.append(f"{guest} was restarted instead of migrated")
        return Trial(
            kit,
            sorted(when_s - began_s for when_s in ticked_s.values()),
            fenced.time_s - began_s if fenced else None,
            *(spent[part] for part in (ALL, AGENTS, FENCING)),
            len(warnings.unchecked() & set(ticked_s)),
            load,
            faults + (self._unopposed() if setting.is_by_hand else []),
        )

    def _begin(self, setting: Setting) -> float:
        """Lose or empty the full node; return when that began."""
        if setting.is_standby:
            self._standby("on")
        elif setting.is_by_hand:
            self.full.crash()
        else:
            self.full.cut()
        began_s = time.monotonic()
        if setting.is_by_hand:
            # The controller holds the fencing back, so the burst follows at once.
            self.full.bmc.freeze()
            self._await("fencing requested", began_s)
            for guest, node in zip(self._by_hand(), self.others):
                node.run(["virsh", "create", self.lab.guest_file(guest)])
            self.full.bmc.thaw()
        return began_s

    def _by_hand(self) -> list[str]:
        """Return the guests that are started by hand, one on each of the others."""
        return [self.guests[0], self.guests[-1]]

    def _unopposed(self) -> list[str]:
        """Name each guest started by hand that the other node has not refused."""
        failures = self.cluster.status().findall("./failures/failure")
        said = {
            failure.get("op_key"): failure.get("exitreason") for failure in failures
        }
        return [
            f"no start of {guest} was refused because it runs on {node.name}"
            for guest, node in zip(self._by_hand(), self.others)
            if f"runs on {node.name}" not in (said.get(f"{guest}_start_0") or "")
        ]

    def _first_ticks(self, consoles: Consoles) -> dict[str, float]:
        """Return when each guest counts; ends early if the cluster has given up."""
        found: dict[str, float] = {}
        began_s = news_s = time.monotonic()
        while len(found) < len(self.guests) and news_s < began_s + LIMIT_S:
            time.sleep(LOOK_S)
            for guest in self.guests:
                if guest not in found and consoles.boots(guest):
                    found[guest] = news_s = time.monotonic()
            if time.monotonic() > news_s + STALLED_S:
                if self.cluster.is_idle():
                    break
                news_s = time.monotonic()
        return found

    def _await(self, kind: str, since_s: float, result: str = "") -> None:
        name = self.full.name
        while not self.lab.story().first(kind, name, since_s, result):
            if time.monotonic() > since_s + LIMIT_S:
                raise LabError(f"{name}: no '{kind}' within {LIMIT_S:g} s")
            time.sleep(LOOK_S)

    @contextmanager
    def _starter(
        self, node: Node, guests: Sequence[str]
    ) -> Iterator[subprocess.Popen[str]]:
        """Run a program that is connected to libvirt, and starts all at ``_go``."""
        files = map(self.lab.guest_file, guests)
        argv = node.command(
            ["timeout", f"{LIMIT_S:g}", "python3", "-c", STARTER, *files]
        )
        pipe = subprocess.PIPE
        with subprocess.Popen(argv, stdin=pipe, stdout=pipe, text=True) as starter:
            if not starter.stdout.readline():
                raise LabError(f"libvirt does not answer on {node.name}")
            yield starter

    def _set(self, option: str, value: str) -> None:
        self.cluster.run(["crm_attribute", "--name", option, "--update", value])

    def _standby(self, value: str) -> None:
        node = ["--type", "nodes", "--node", self.full.name]
        self.cluster.run(["crm_attribute", *node, "-n", "standby", "-v", value])

    def _replace(self, *sections: etree._Element) -> None:
        for section in sections:
            words = ["cibadmin", "--replace", "--scope", section.tag, "--xml-pipe"]
            text = etree.tostring(section, encoding="unicode")
            self.others[0].run(words, 120, stdin=text)


def _go(starter: subprocess.Popen[str]) -> None:
    print("go", file=starter.stdin, flush=True)


@contextmanager
def _busy() -> Iterator[None]:
    """Keep all processors busy; the loops end with this process at the latest."""
    loop = f"import os\nwhile os.getppid() == {os.getpid()}: sum(range(99999))"
    count = LOOPS_PER_PROCESSOR * len(os.sched_getaffinity(0))
    loops = [subprocess.Popen([sys.executable, "-c", loop]) for _ in range(count)]
    try:
        yield
    finally:
        for process in loops:
            process.kill()
            process.wait()
