"""The command vmha as a module sees it: its events become the task's result.

Its plan says whether anything changes, and is the diff. Check mode is its --dry-run.
The contract is docs/reference/scripting.md.
"""

from __future__ import annotations

import json
import subprocess
from collections.abc import Mapping
from typing import Any, NamedTuple, NoReturn

from ansible.module_utils.basic import AnsibleModule

MISSING = "vmha is not installed on this host, or not in its PATH"


def options(values: Mapping[str, object]) -> list[str]:
    """Return options; with "=" no value can be taken for another option."""
    argv = []
    for name, value in values.items():
        flag = f"--{name.replace('_', '-')}"
        if value is True:
            argv.append(flag)
        elif isinstance(value, list):
            argv += [f"{flag}={item}" for item in value]
        elif value is not None and value is not False:
            argv.append(f"{flag}={value}")
    return argv


class Run(NamedTuple):
    """One run of the command: its result, and the facts of its last plan."""

    code: str
    text: str
    answer: dict[str, Any]
    plan: dict[str, Any]
    refusals: list[dict[str, Any]]
    notices: list[str]

    @property
    def reason(self) -> str:
        """Say why it has not succeeded."""
        reasons = [refusal["text"] for refusal in self.refusals] or [
            ": ".join(filter(None, (error.get("path"), error["message"])))
            for error in self.answer.get("errors", ())
        ]
        return "; ".join(reasons) or self.text or " ".join(self.notices) or self.code


def _read(stdout: str) -> Run | None:
    """Return None unless the events end with a result."""
    try:
        events = [json.loads(line) for line in stdout.split("\n") if line]
    except ValueError:
        return None
    if not events or events[-1]["event"] != "result":
        return None
    result = events[-1]
    plans = [event["facts"] for event in events if event["event"] == "plan"]
    return Run(
        result["code"],
        result["text"].strip(),
        result["facts"]["answer"] or {},
        plans[-1] if plans else {},
        [
            {key: event[key] for key in ("code", "text", "facts")}
            for event in events
            if event["event"] == "refusal"
        ],
        [event["text"] for event in events if event["code"] == "notice"],
    )


class Command:
    """Runs vmha for one task, and collects the task's ``result``."""

    def __init__(self, module: AnsibleModule) -> None:
        self.module = module
        self.result: dict[str, Any] = {"changed": False, "answers": {}}
        self._sentences: list[str] = []

    def run(self, subcommand: str, *arguments: str, stdin: str = "") -> Run:
        """Run a subcommand; the task fails if that gives no result."""
        executable = self.module.get_bin_path("vmha") or self.fail(MISSING)
        # Not run_command: it hands on the terminal of ssh, on which vmha would ask.
        done = subprocess.run(
            [executable, subcommand, "--json-lines", *arguments],
            input=stdin,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            cwd=self.module.tmpdir,  # vmha would use a vmha.yaml in root's home
            check=False,
        )
        run = _read(done.stdout)
        if run is None:
            self.result.update(rc=done.returncode, stderr=done.stderr)
            self.fail(f"vmha {subcommand} has ended without a result: see vmha status")
        return run

    def ask(self, subcommand: str, *arguments: str) -> dict[str, Any]:
        """Return the answer of a subcommand that only reads."""
        run = self.run(subcommand, *arguments)
        self.require(run)
        return run.answer

    def attempt(self, subcommand: str, *arguments: str, stdin: str = "") -> Run:
        """Run an operation; in check mode, only plan it."""
        consent = "--dry-run" if self.module.check_mode else "--yes"
        run = self.run(subcommand, consent, *arguments, stdin=stdin)
        self.result["answers"][subcommand] = run.answer
        for notice in run.notices:
            self.module.warn(notice)
        return run

    def change(self, subcommand: str, *arguments: str, stdin: str = "") -> None:
        """Run an operation that must succeed."""
        self.record(self.attempt(subcommand, *arguments, stdin=stdin))

    def record(self, run: Run) -> None:
        """Add an operation to the result; one that has failed may be partly done."""
        if run.plan and not (run.plan["is_empty"] or run.refusals):
            self.changed(run.plan["description"], run.text)
        self.require(run)

    def changed(self, plan: str, sentence: str = "") -> None:
        """Report a change. Ansible prints the plan with --diff."""
        self.result["changed"] = True
        self.result.setdefault("diff", []).append({"prepared": f"{plan}\n"})
        if sentence:
            self._sentences.append(sentence)

    def require(self, run: Run) -> None:
        """Fail the task unless the run has succeeded."""
        if run.code != "ok":
            self.result.update(code=run.code, refusals=run.refusals)
            self.fail(run.reason)

    def fail(self, sentence: str) -> NoReturn:
        """End the task as failed."""
        raise SystemExit(self.module.fail_json(msg=sentence, **self.result))

    def end(self) -> None:
        """End the task."""
        self.module.exit_json(msg="\n".join(self._sentences), **self.result)
