"""Keeps the mark of a live restore in the CIB true, and shows its progress.

Called by the restore, and by the DC's timer for as long as there is a mark. The copy
needs neither, unless its keeper has died. Methods raise AgentError.
"""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.restore import overlay, request
from vmha.agents.restore.service import Report
from vmha.heartbeat.domain.downtime import CHANGES_S
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import copies, live_restores
from vmha.heartbeat.records.live_restores import FORMAT, LiveRestore
from vmha.heartbeat.render.marks import LIVE_RESTORE, is_held
from vmha.heartbeat.storage.progress import STALLS_S, Watch
from vmha.heartbeat.text.record import SAME_VERSION, Record

POLL_S = 2.0
REPORT = Record("report of a live restore", Report, remedy=SAME_VERSION)


class Following:
    """The live restore of one guest, from any node."""

    def __init__(self, context: Context, guest: str) -> None:
        self._context = context
        self._guest = guest

    def marked(self) -> LiveRestore | None:
        """Return the live restore that the CIB has."""
        return live_restores.read(self._meta())

    def renew(self, paths: Iterable[str]) -> None:
        """Set or remove the mark after these images were exchanged on this node."""
        before = self._context.insist(lambda _: self.marked())
        needs = {}
        for path in sorted({*paths, *(before.images if before else ())}):
            with suppress(OSError):  # a revert may have brought a damaged one back
                if unfinished := overlay.unfinished(path):
                    image, needed = unfinished
                    needs[image] = needed
        after = None
        if needs:
            place = max(needed.place for needed in needs.values())
            tokens = tuple(image.token for image in needs)
            after = LiveRestore(place, tuple(image.path for image in needs), tokens)
        self._replace(before, after)

    def look(self, may_wait: bool = True) -> Report | None:
        """Ask the guest's host, and update the mark; None if the guest does not run."""
        context = self._context
        meta = self._meta()
        before = live_restores.read(meta)
        if before is None:
            return Report(is_complete=True)
        host = context.state(context.deadline()).where(self._guest)
        if not host or is_held(meta):
            return None
        report = _together([self._ask(host, path) for path in before.images])
        after = before._replace(problem=report.problem, damaged=report.damaged)
        if report.damaged and after != before:
            with suppress(Refused):  # the folder may be read-only
                copies.noted(Path(report.damaged), damage=report.problem)
        if may_wait or context.cluster.is_idle(context.deadline()):
            self._replace(before, None if report.is_complete else after)
        return report

    def await_end(self, restore: LiveRestore) -> LiveRestore | None:
        """Show the progress, also across a failover; return None when it is complete.

        Else the copy has a problem, or the guest is stopped.
        """
        context = self._context
        watch = Watch(self._guest, context.progress)
        silence = context.deadline(STALLS_S)
        while True:
            why = f"the guest does not run (vmha explain {self._guest})"
            try:
                report = self.look()
            except AgentError as error:
                report, why = None, str(error)
            if report and report.is_complete:
                return None
            if report and report.problem:
                return restore._replace(problem=report.problem, damaged=report.damaged)
            if report:
                silence = context.deadline(STALLS_S)
                share = report.done_bytes / max(1, report.total_bytes)
                watch(share, report.done_bytes, "copying")
            elif self._meta().get("target-role", "").lower() == "stopped":
                return restore._replace(problem="", damaged="")
            elif silence.expired():
                return restore._replace(problem=why, damaged="")
            else:
                context.progress(f"{self._guest}: waiting: {why}")
            silence.sleep(POLL_S)

    def _ask(self, host: str, path: str) -> Report:
        script = request.script(request.LOOK, self._guest, path)
        deadline = self._context.deadline(request.ANSWERS_S)
        answer = self._context.nodes.run(host, script, deadline)
        return REPORT.read(answer, f"the answer of {host}")

    def _meta(self) -> dict[str, str]:
        cib = self._context.cluster.read(self._context.deadline())
        return Configuration(cib).meta(self._guest)

    def _replace(self, before: LiveRestore | None, after: LiveRestore | None) -> None:
        """Change the mark, unless it is that of other images by now."""

        def changed(cib: etree._Element) -> etree._Element:
            meta = Configuration(cib).meta(self._guest)
            now = live_restores.read(meta)
            if (now and now.tokens) != (before and before.tokens):
                return cib
            text = ""
            if after:
                former = json.loads(meta.get(LIVE_RESTORE) or "null")
                text = json.dumps(FORMAT.as_json(after, former))
            return with_meta(cib, self._guest, {LIVE_RESTORE: text})

        if after != before:
            self._context.cluster.amend(changed, self._context.deadline(CHANGES_S))


def _together(reports: list[Report]) -> Report:
    """Return the sums of the unfinished images, with all problems, or one damage."""
    left = [report for report in reports if not report.is_complete]
    if not left:
        return Report(is_complete=True)
    problems = sorted({report.problem for report in left} - {""})
    damaged = (report for report in left if report.damaged)
    worst = next(damaged, Report(problem="; ".join(problems)))
    return worst._replace(
        done_bytes=sum(report.done_bytes for report in left),
        total_bytes=sum(report.total_bytes for report in left),
    )
