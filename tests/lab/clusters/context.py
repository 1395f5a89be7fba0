"""A context for tests of ``api``: nothing real is touched, and effects are noted."""

from __future__ import annotations

import io
from contextlib import contextmanager

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.corosync.quorum import Quorum
from vmha.heartbeat.operation.claim import Claimed, Holder
from vmha.heartbeat.operation.context import Context


class Killed(BaseException):
    """The process has died: no later effect happens, not even one of a cleanup."""


def corosync_keys(token_ms, **device):
    """Return keys as corosync-cmapctl prints them; ``device`` is about a witness."""
    return {
        "runtime.config.totem.token": str(token_ms),
        "runtime.config.totem.consensus": str(token_ms * 6 // 5),
        **{f"quorum.device.{name}": value for name, value in device.items()},
    }


class FakeContext(Context):
    """``cluster``, ``nodes`` and ``tools`` are the test's fakes; ``state`` is Observed.

    ``rival`` names an operation that holds the claim on another node.
    """

    def __init__(self, cluster=None, nodes=None, state=None, tools=None):
        self.events, self.records, self.claims = [], [], []
        super().__init__({}, self.events.append)
        self.cluster, self.nodes, self.tools = cluster, nodes, tools
        self.observed, self.quorum = state, Quorum()
        self.corosync = corosync_keys(3000)
        self.is_root, self.is_claimed, self.rival = True, False, ""
        self.revisions, self.operations = None, []
        self.time_s = 1_800_000_000.0
        self.effects, self.dies_after = [], None

    def effect(self, what):
        """Note a change; a fake calls it before it makes one."""
        if self.dies_after is not None and len(self.effects) >= self.dies_after:
            raise Killed(what)
        self.effects.append(what)

    def now_s(self):
        return self.time_s

    def sleep(self, seconds):
        """Let time pass."""
        self.time_s += seconds

    def deadline(self, limit_s=30.0):
        return Deadline(limit_s, self.now_s, self.sleep)

    def state(self, deadline):
        return self.observed

    def votes(self, cib, deadline):
        return self.quorum

    def corosync_settings(self, deadline):
        return self.corosync

    def record(self, kind, subject, **facts):
        kept = self.operations if kind == "operation" else self.records
        kept.append((kind, subject, facts))
        return True

    def holder(self):
        return Holder("node9", self.rival) if self.rival else None

    def shutting_down(self):
        return []

    def foreground_task(self, command):
        return None

    @contextmanager
    def claim(self, name, terms):
        if self.rival or self.is_claimed:
            raise Claimed("node9", self.rival or name)
        self.claims.append((name, terms))
        self.is_claimed = True
        try:
            yield
        finally:
            self.is_claimed = False

    def codes(self, kind):
        """Return the codes of the events of one kind."""
        return [event.code for event in self.events if event.kind == kind]

    def vmha(self, *words):
        """Run a command line on this context; return its exit code and both outputs."""

        def made(_environ, show):
            self.report = lambda event: (self.events.append(event), show(event))
            return self

        out, err = io.StringIO(), io.StringIO()
        code = main.run(words, Streams(out, err, self.environ, made))
        return code, out.getvalue(), err.getvalue()
