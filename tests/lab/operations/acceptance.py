"""``vmha acceptance``, with fakes of its subcommands and of the counting guest.

tests/cluster/support runs the real ones.
"""

from __future__ import annotations

from lxml import etree

from lab.operations import Case, guests
from vmha.heartbeat.acceptance import leftovers
from vmha.heartbeat.acceptance.commands import Commands
from vmha.heartbeat.api import acceptance
from vmha.heartbeat.cluster.observed import ResourceState
from vmha.heartbeat.support import destination, secret_files

GUEST = "acceptance-0123abcd"


class Cluster(guests.Cluster):
    """web1 runs on n2. ``instead`` and ``plans`` are by the start of a command line."""

    def __init__(self, folder, monkeypatch):
        super().__init__()
        self.shared = folder / "shared"
        self.shared.mkdir()
        self.typed = []
        self.instead = {}
        self.plans = {"create": {"files": [f"{self.shared}/a.qcow2"], "remarks": []}}
        self.checked = {"findings": [], "unknown": [], "unasked": {}}
        self.audit = "since=100\nmodule=SELinux enforcing\nlog=auditd\n"
        self.at_boot = self.count = self.backup = 0
        monkeypatch.setattr(leftovers, "FOLDER", folder / "state")
        monkeypatch.setattr(leftovers, "new_guest", lambda: GUEST)
        monkeypatch.setattr(acceptance, "LOCK", str(folder / "lock"))
        monkeypatch.setattr(destination, "FOLDER", str(folder))
        monkeypatch.setattr(secret_files, "PLACES", {})
        monkeypatch.setattr(Commands, "spawn", self.spawn)

    def carry_out(self, node, script):
        if "ttyconsole" in script:
            self.count += 2
            return f"<{self.at_boot} {self.count - 1}>\n<{self.at_boot} {self.count}>\n"
        return self.audit if "audit" in script else "yes\n"

    def spawn(self, words, hear):
        line = " ".join(words)
        self.context.sleep(1)
        result = {"event": "result", "code": "ok", "text": ""}
        plan = {"event": "plan", "code": words[0], "text": ""}
        hear({**plan, "facts": self.plans.get(words[0], {})})
        if "--dry-run" not in words and words[0] not in ("nodes", "check"):
            self.context.effect(line)
            self.typed.append(line)
            faults = [self.instead[s] for s in self.instead if line.startswith(s)]
            result |= (faults[0]() if faults else self.obey(*words)) or {}
        answers = {"nodes": {"nodes": [{"system": "Rocky"}]}, "check": self.checked}
        hear({**result, "facts": {"answer": answers.get(words[0], {"done": True})}})

    def obey(self, verb, first, second="", *_):
        resources = self.cib.find("configuration/resources")
        if verb == "create":
            resources.append(etree.fromstring(guests.RESOURCE.format(first)))
            self.place("n1")
        elif verb == "remove":
            resources.remove(resources.find(f"*[@id='{first}']"))
            del self.context.observed.resources[first]
        elif verb == "move" and second in ("--yes", *guests.NODES):
            self.place(second.replace("--yes", "n2"))
        elif verb == "drill":
            self.boot(self.count)
        elif first == "create":
            self.backup = self.count
        elif first == "restore":
            self.boot(self.backup)

    def place(self, node, guest=GUEST):
        state = self.context.observed
        resources = {**state.resources, guest: ResourceState(guest, "Started", (node,))}
        self.context.observed = state._replace(resources=resources)

    def boot(self, count):
        self.at_boot = self.count = count

    def is_clean(self):
        left = [*self.shared.iterdir(), *leftovers.FOLDER.glob("*")]
        return self.context.view().guests == ["web1"] and not left


def _accept(folder, monkeypatch):
    cluster = Cluster(folder, monkeypatch)
    return Case(
        cluster.context,
        ["acceptance", "--yes"],
        lambda: bool(cluster.typed) and cluster.is_clean(),
        recovery=[["acceptance", "--clean-up"]],
        beside="each of its subcommands takes its own claim",
    )


CASES = {"Acceptance": _accept}
