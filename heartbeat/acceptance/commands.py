"""Runs vmha's subcommands as an administrator would, and reads their events.

They are processes of the installed command, because that is what is being accepted.
None gets --force. Each inherits the run's lock: after a kill it finishes its work, and
the clean-up waits for that.
"""

from __future__ import annotations

import json
import shlex
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.acceptance.report import NotRun
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.operation import events
from vmha.heartbeat.operation.context import Context

OK, REFUSED = "ok", "refused"
JsonEvent = dict[str, Any]


class CommandResult(NamedTuple):
    """The code of a subcommand's result, its JSON, its last plan, and its reason."""

    code: str
    answer: dict[str, Any]
    plan: dict[str, Any]
    reason: str


@dataclass
class Commands:
    """``guest`` is the throw-away one. ``log`` gets each command line and its texts."""

    context: Context
    program: str
    lock: int
    guest: str
    log: list[str] = field(default_factory=list)

    def run(self, *words: str) -> CommandResult:
        """Run a subcommand, however it ends."""
        typed = shlex.join(["vmha", *words])
        self.log.append(f"# {typed}")
        self.context.progress(typed)
        heard: list[JsonEvent] = []

        def hear(event: JsonEvent) -> None:
            if event["code"] == events.WORKING:
                self.context.progress(f"{words[0]}: {event['text']}")
                return
            heard.append(event)
            is_repeated = event.get("facts", {}).get("is_result")
            if event["text"] and event["event"] != events.PLAN and not is_repeated:
                self.log.append(event["text"].rstrip())

        self.spawn(words, hear)
        return _result(heard)

    def require(self, *words: str) -> CommandResult:
        """Raise NotRun if vmha refuses a subcommand, and Refused if it fails."""
        result = self.run(*words)
        faulty = [error["path"] for error in result.answer.get("errors", ())]
        if result.code == REFUSED or "--storage" in faulty:
            raise NotRun(f"vmha {words[0]} refuses: {result.reason}")
        if result.code != OK:
            self.log.append(json.dumps(result.answer, indent=1))
            raise Refused(f"vmha {words[0]} has failed: {result.reason}")
        return result

    def require_harmless(self, *words: str) -> CommandResult:
        """Make a dry run; raise NotRun if its forecast has another guest."""
        self.context.settle()
        result = self.require(*words, "--dry-run")
        affected = {action["guest"] for action in result.plan.get("actions", ())}
        affected |= {effect["resource"] for effect in result.plan.get("others", ())}
        others = affected.intersection(self.context.view().guests) - {self.guest}
        if others:
            raise NotRun(f"vmha {words[0]} would affect {listed(sorted(others))}")
        return result

    def change(self, *words: str) -> CommandResult:
        """Carry a subcommand out, unless it would affect another guest."""
        self.require_harmless(*words)
        return self.require(*words, "--yes")

    def spawn(self, words: Sequence[str], hear: Callable[[JsonEvent], None]) -> None:
        """Give each event of the process to ``hear``. It has its own time limits."""
        with subprocess.Popen(
            [self.program, *words, "--json-lines"],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=dict(self.context.environ),
            cwd="/",  # the caller's folder may have a vmha.yaml
            start_new_session=True,
            pass_fds=[self.lock],
        ) as child:
            try:
                for line in child.stdout or ():
                    hear(_event(line))
            except KeyboardInterrupt:
                # A drill repairs its fault at a signal. Other work may have been passed
                # to another node, where it would go on beside the clean-up.
                if words[0] == "drill":
                    child.terminate()
                self.context.notice(f"waiting for vmha {words[0]}, then cleaning up")
                child.communicate()
                raise


def _event(line: bytes) -> JsonEvent:
    """What a library prints between the events is a notice."""
    try:
        event = json.loads(line)
    except ValueError:
        event = None
    if isinstance(event, dict) and "event" in event:
        return event
    text = line.decode(errors="replace").strip()
    return {"event": events.PROGRESS, "code": events.NOTICE, "text": text}


def _result(heard: Sequence[JsonEvent]) -> CommandResult:
    last = {event["event"]: event for event in heard}
    if events.RESULT not in last:
        return CommandResult("lost", {}, {}, "it has ended without a result")
    end = last[events.RESULT]
    answer = end["facts"]["answer"] or {}
    if not isinstance(answer, dict):
        answer = {"answer": answer}
    reasons = [event["text"] for event in heard if event["event"] == events.REFUSAL]
    reasons = reasons or [error["message"] for error in answer.get("errors", ())]
    reason = "; ".join(reasons) or end["text"] or "see the report's details"
    plan = last[events.PLAN]["facts"] if events.PLAN in last else {}
    return CommandResult(end["code"], answer, plan, " ".join(reason.split()))
