"""``vmha acceptance``: tries the cluster with a throw-away guest, and writes a report.

It takes no claim: each of its subcommands takes its own.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import write_atomically
from vmha.agents.protocol.version import VERSION
from vmha.heartbeat.acceptance import leftovers, report
from vmha.heartbeat.acceptance.commands import Commands
from vmha.heartbeat.acceptance.report import NOT_RUN, NotRun, StepResult
from vmha.heartbeat.acceptance.steps import Options, Run, against_fencing
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.guests import deletion_journal
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import BadUsage, CannotDo
from vmha.heartbeat.operation.refusal import Refusal, of_cluster, unknown
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.support import destination, secret_files
from vmha.heartbeat.support.masking import Masker
from vmha.heartbeat.text.times import moment

__all__ = ["Options", "accept", "clean_up"]
LOCK = "/run/vmha/acceptance.lock"
BUSY = "another vmha acceptance, or a command of a killed one, runs on this node"
CLEAN_UP = "vmha acceptance --clean-up"
REMOVE = "clean-up"


class Report(NamedTuple):
    """The file that was written, and the results in it."""

    path: str
    steps: list[StepResult]


def accept(
    context: Context, program: str, options: Options, output: str, consent: Consent
) -> Outcome[str, Report]:
    """Run all steps with ``program``, the command vmha."""
    return runner.run(Acceptance(program, options, output), context, consent)


def clean_up(context: Context, program: str) -> str:
    """Remove what a run on this node has left; return a sentence, or raise Refused."""

    def remove(context: Context) -> str:
        with locked(LOCK, f"waiting: {BUSY}", context.notice) as lock:
            journal = leftovers.read()
            guest = journal.guest if journal else ""
            return _remove(Commands(context, program, lock, guest))

    return runner.finish(Acceptance(program, Options(), ""), context, None, remove)


@dataclass
class Acceptance(Operation[str, Report]):
    """Its plan's details are the path of the report."""

    name = "acceptance"

    program: str
    options: Options
    output: str

    def unfinished(self, context: Context) -> str:
        """Name the guest of an earlier run."""
        if journal := leftovers.read():
            return f"the run with {journal.guest} has not ended: run {CLEAN_UP}"
        return ""

    def plan(self, context: Context) -> Plan[str]:
        """Check the options and the cluster."""
        options = self.options
        path = destination.chosen(context, self.output, self.name, "txt")
        if options.folder and not os.path.isdir(options.folder):
            raise BadUsage(f"{options.folder} is no folder", "--folder")
        sentences = [
            "vmha creates a small guest without a network, migrates it, backs it up, "
            "restores it, moves its disk, and deletes it.",
            "If a node cannot stop that guest, Pacemaker fences it, as for any guest.",
        ]
        if options.crash:
            sentences.append("A drill kills the emulator of that guest.")
        if options.fence:
            sentences.append(f"A drill cuts the power of {options.fence}.")
        sentences.append(f"The report goes to {path}. Nothing is sent.")
        summary = "\n".join(sentences)
        facts = {**options._asdict(), "report": path}
        refusals = list(self._refusals(context))
        return Plan(path, f"{summary}\nBegin?", None, refusals, facts, summary=summary)

    def look_again(self, context: Context, plan: Plan[str]) -> list[Refusal]:
        """Check the cluster; each subcommand does so again."""
        return list(self._refusals(context))

    def execute(self, context: Context, plan: Plan[str]) -> Report:
        """Run the steps. After a signal it still cleans up, and writes the report."""
        masker = Masker()
        masker.learn_xml(context.view().document)
        secret_files.teach(masker, context.notice)
        with locked(LOCK, BUSY) as lock:
            commands = Commands(context, self.program, lock, leftovers.new_guest())
            run = Run(commands, self.options)
            steps = {**run.work, REMOVE: lambda: _remove(commands), **run.review}
            ended = "the run has ended before this step had a result"
            results = {name: StepResult(name, NOT_RUN, ended) for name in steps}

            def attempt(*names: str) -> None:
                for name in names:
                    results[name] = run.attempt(name, steps[name]).masked(masker.text)
                    context.stage(results[name].line, results[name])
                    _write(context, Report(plan.details, list(results.values())))

            try:
                attempt(*run.work)
            finally:
                attempt(REMOVE, *run.review)
                context.notice(f"The report is in {plan.details}. Nothing was sent.")
        return Report(plan.details, list(results.values()))

    def _refusals(self, context: Context) -> Iterator[Refusal]:
        view = context.view()
        nodes = view.state.nodes
        for storage in filter(None, (self.options.storage, self.options.move_to)):
            kinds.named(context, view.cib, storage, self.name)
        yield from of_cluster("", {}, view.state.has_quorum, view.is_maintained, True)
        for name, state in nodes.items():
            if state.is_unclean or not state.is_online:
                text = f"{name} is {state.word}: deleting the guest needs all nodes"
                yield Refusal("not-whole", text)
        node = self.options.fence
        if not node:
            return
        if node not in nodes:
            raise unknown("node", node, nodes)
        if node == context.nodes.own:
            text = f"this command runs on {node}, which would go down: use another node"
            yield Refusal("own-node", text)
        if why := against_fencing(view, node, ""):
            yield Refusal("not-empty", why)


def _remove(commands: Commands) -> str:
    journal = leftovers.read()
    if journal is None:
        return "no run on this node has left anything"
    try:
        leftovers.remove(commands, journal, deletion_journal.read)
    except (AgentError, NotRun, OSError) as error:
        text = f"{journal.guest} is not cleaned up: {error}; then run {CLEAN_UP}"
        raise Refused(text) from error
    return f"the run with {journal.guest} is cleaned up"


def _write(context: Context, written: Report) -> None:
    when = moment(context.now_s())
    title = f"Acceptance of vmha {VERSION} on {context.host_name}, {when}"
    try:
        write_atomically(written.path, report.text(title, written.steps), 0o600)
    except OSError as error:
        raise CannotDo(f"{written.path}: {error.strerror}", "--output") from error
