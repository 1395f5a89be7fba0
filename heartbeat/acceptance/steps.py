"""What a run tries, and what counts as passed.

A step returns a sentence if it has passed. It raises NotRun if it could not be tried,
and AgentError or OSError if it has failed. A subcommand's success is not enough: the
guest itself must show the right count afterwards.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.acceptance import counter, denials, leftovers
from vmha.heartbeat.acceptance.commands import OK, Commands
from vmha.heartbeat.acceptance.counter import Count
from vmha.heartbeat.acceptance.report import FAILED, NOT_RUN, PASSED, NotRun, StepResult
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.records import revisions

MOST_DENIALS = 200
Step = Callable[[], str]


class Options(NamedTuple):
    """Where the guest and its backups go, and to which faults the caller consents."""

    storage: str = ""
    folder: str = ""
    move_to: str = ""
    crash: bool = False
    fence: str = ""


def against_fencing(view: ClusterView, node: str, guest: str) -> str:
    """Say what of the cluster's owner would go down with a node; else ""."""
    needed = []
    for name, state in sorted(view.state.resources.items()):
        if name in (guest, node) or name not in view.cib.primitives:
            continue
        is_resident = name in view.guests and node in (*state.nodes, *state.halves)
        is_device = view.cib.primitives[name].get("class") == "stonith"
        is_only_there = state.nodes == (node,)  # such as an NFS server
        if is_resident or (is_only_there and not is_device):
            needed.append(name)
    return f"{node} runs {listed(needed)}: name an empty node" if needed else ""


class Run:
    """One run. ``attempt`` carries out a step of ``work`` or of ``review``."""

    def __init__(self, commands: Commands, options: Options) -> None:
        self._commands = commands
        self._context = commands.context
        self._guest = commands.guest
        self._options = options
        self._journal = leftovers.Journal(self._guest, options.storage, options.folder)
        self._began = self._context.deadline(0)
        self._before = self._context.view()
        self._passed: set[str] = set()
        self._backed_up = range(0)  # the counts that the backup may have
        self._denied: dict[str, None] = {}
        self.work: dict[str, Step] = {
            "versions": self._versions,
            "check": self._check,
            "create": self._create,
            "migrate": self._migrate,
            "backup": self._backup,
            "restore": self._restore,
            "move-disk": self._move_disk,
            "crash": self._crash,
            "fence": self._fence,
        }
        self.review: dict[str, Step] = {
            "denials": self._denials,
            "other-guests": self._other_guests,
        }

    def attempt(self, name: str, step: Step) -> StepResult:
        """Carry a step out, unless it is a fault without consent."""
        consents = {"crash": self._options.crash, "fence": self._options.fence}
        if not consents.get(name, True):
            return StepResult(name, NOT_RUN, f"it needs --{name}", is_requested=False)
        began = self._context.deadline(0)
        self._commands.log.clear()
        try:
            result, text = PASSED, step()
            self._passed.add(name)
        except NotRun as reason:
            result, text = NOT_RUN, str(reason)
        except (AgentError, OSError) as error:
            result, text = FAILED, str(error)
        took_s = round(began.elapsed_s())
        return StepResult(name, result, text, took_s, tuple(self._commands.log))

    def _versions(self) -> str:
        result = self._commands.run("nodes")
        nodes = result.answer.get("nodes", [])
        for node in nodes:
            self._commands.log.append(", ".join(f"{k} {v}" for k, v in node.items()))
        if result.code != OK:
            silent = result.answer.get("unknown", {})
            reasons = [f"{node}: {why}" for node, why in silent.items()]
            raise NotRun("; ".join(reasons) or result.reason)
        return listed(sorted({node["system"] or "unknown" for node in nodes}))

    def _check(self) -> str:
        result = self._commands.run("check")
        if "findings" not in result.answer:
            raise Refused(f"vmha check has failed: {result.reason}")
        findings = result.answer["findings"]
        unknown = result.answer["unknown"]
        unasked = result.answer["unasked"]
        log = self._commands.log
        log += ["{severity} {check}, {subject}: {text}".format(**f) for f in findings]
        log += ["unknown {check}, {subject}: {reason}".format(**u) for u in unknown]
        log += [f"unknown: node {node}: {why}" for node, why in unasked.items()]
        if errors := {f["check"] for f in findings if f["severity"] == "error"}:
            raise Refused(f"vmha check finds errors: {listed(sorted(errors))}")
        if gaps := {*unasked, *(gap["check"] for gap in unknown)}:
            raise NotRun(f"vmha check could not check {listed(sorted(gaps))}")
        if warnings := {f["check"] for f in findings if f["severity"] == "warning"}:
            return f"no error, but warnings: {listed(sorted(warnings))}"
        return "no error and no warning"

    def _create(self) -> str:
        commands = self._commands
        has_file = revisions.named(self._before.document)
        if has_file and commands.run("diff", "--remove").code != OK:
            raise NotRun(
                "the cluster differs from its file, which a new guest would apply: see "
                "vmha diff --remove"
            )
        words = leftovers.prepare_create(leftovers.write(self._journal))
        plan = commands.require_harmless(*words).plan
        images = [path for path in plan["files"] if path.endswith(".qcow2")]
        if images and not self._journal.folder:
            self._journal = self._journal._replace(folder=os.path.dirname(images[0]))
        leftovers.write(self._journal._replace(is_creating=True))
        result = commands.run(*words, "--yes")
        if result.answer:  # it has ended by itself, and deleted what is unfinished
            leftovers.write(self._journal)
        if result.code != OK:
            raise Refused(f"vmha create has failed: {result.reason}")
        commands.log.extend(plan["remarks"])
        self._count()
        return f"the guest boots on {self._node()}, and writes to its disk"

    def _migrate(self) -> str:
        self._require("create")
        home = self._node()
        self._move_live()
        other = self._node()
        if other == home:
            raise Refused(f"the guest is still on {home}")
        self._move_live(home)
        return f"it has moved from {home} to {other} and back, without a restart"

    def _backup(self) -> str:
        self._require("create")
        folder = self._shared_folder("backups")
        first = self._count()  # from the next command on, the timer may back it up too
        self._commands.change("set", self._guest, f"backup.folder={folder}")
        self._context.settle()
        for action in ("create", "create", "verify"):
            self._commands.require("backup", action, self._guest)
        self._backed_up = range(first.now, self._ran_on(first).now + 1)
        return "two backups of the running guest are verified"

    def _restore(self) -> str:
        self._require("backup")
        self._commands.require_harmless("stop", self._guest)
        self._count()  # the disk is now newer than the backup
        leftovers.write(self._journal._replace(is_restoring=True))
        self._commands.require("backup", "restore", self._guest, "--yes")
        if self._count().at_boot not in self._backed_up:
            raise Refused("the guest has not booted with the data of its backup")
        self._commands.require("backup", "confirm", self._guest, "--yes")
        leftovers.write(self._journal)
        return "it has booted with the data of its backup"

    def _move_disk(self) -> str:
        self._require("create")
        target = self._options.move_to or self._shared_folder("disks")
        before = self._count()
        self._commands.change("move", self._guest, f"--storage={target}")
        self._context.settle()
        self._commands.require("move", self._guest, "--confirm", "--yes")
        self._ran_on(before)
        return f"its disk has moved to {target}, without a restart"

    def _crash(self) -> str:
        self._require("create")
        self._commands.require_harmless("stop", self._guest)
        self._drill("crash", self._guest)
        return "it has restarted with its data after its emulator was killed"

    def _fence(self) -> str:
        self._require("create")
        node = self._options.fence
        if self._node() != node:
            self._move_live(node)
        self._read_denials()  # its journal may not outlast a boot
        self._drill("power", node)
        return f"{node} was switched off, and the guest has restarted with its data"

    def _denials(self) -> str:
        unknown = self._read_denials()
        if self._denied:
            self._commands.log.extend(list(self._denied)[:MOST_DENIALS])
            raise Refused(f"denials during the run: {len(self._denied)}")
        if unknown:
            reasons = [f"{listed(nodes)}: {why}" for why, nodes in unknown.items()]
            raise NotRun("; ".join(reasons))
        self._require("create")
        return "no node has logged a denial during the run"

    def _other_guests(self) -> str:
        before = self._before.state
        after = self._context.view().state
        guests = self._before.guests
        changed = {name for name in guests if before.where(name) != after.where(name)}
        started = {s.resource for s in after.starts if s not in before.starts}
        changed |= started.intersection(guests)
        if changed:
            names = listed(sorted(changed))
            raise Refused(f"{names} stopped, started or moved: vmha history says why")
        return "no other guest has stopped, started or moved"

    def _require(self, step: str) -> None:
        if step not in self._passed:
            raise NotRun(f"the step {step} has not passed")

    def _node(self) -> str:
        self._context.settle()
        node = self._context.state(self._context.deadline()).where(self._guest)
        if node is None:
            raise Refused("the guest does not run")
        return node

    def _count(self) -> Count:
        node = self._node()
        count = counter.read(self._context, node, self._guest)
        seen = f"the guest on {node} counts {count.now}, and booted at {count.at_boot}"
        self._commands.log.append(seen)
        return count

    def _ran_on(self, before: Count) -> Count:
        """Return the count of a guest that has neither booted nor lost data since."""
        after = self._count()
        if after.at_boot != before.at_boot:
            raise Refused("the guest has restarted")
        if after.now <= before.now:
            raise Refused("the guest has lost data")
        return after

    def _move_live(self, *target: str) -> None:
        before = self._count()
        self._commands.change("move", self._guest, *target)
        self._ran_on(before)

    def _drill(self, fault: str, subject: str) -> None:
        before = self._count()
        view = self._context.view()
        if fault == "power" and (why := against_fencing(view, subject, self._guest)):
            raise NotRun(why)
        # After a wait for its turn, that look would be outdated.
        self._commands.require("drill", fault, subject, "--yes", "--no-queue")
        if self._count().at_boot < before.now:
            raise Refused("the guest has not restarted with its last data")

    def _shared_folder(self, name: str) -> Path:
        """Make a folder in the run's own, and see that each node has it."""
        if not self._journal.folder:
            raise NotRun("it needs a folder that all nodes share: give --folder")
        folder = self._journal.scratch / name
        for path in (folder.parent, folder):
            path.mkdir(exist_ok=True)
            path.chmod(0o755)  # QEMU is not root
        script = f"[ ! -d {shlex.quote(str(folder))} ] || echo yes"
        for node in self._before.state.nodes:
            if not self._context.nodes.run(node, script, self._context.deadline()):
                raise NotRun(f"{node} does not see {folder}: give a shared --folder")
        return folder

    def _read_denials(self) -> dict[str, list[str]]:
        """Add the nodes' denials; return the unknown nodes, by reason."""
        unknown: dict[str, list[str]] = {}
        for node in sorted(self._before.state.nodes):
            self._context.progress(f"reading the denials of {node}")
            try:
                logged = denials.read(self._context, node, self._began.elapsed_s())
            except AgentError as error:
                unknown.setdefault(str(error), []).append(node)
                continue
            self._commands.log.append(f"{node}: {logged.module}")
            self._denied |= dict.fromkeys(f"{node}: {r}" for r in logged.records)
        return unknown
