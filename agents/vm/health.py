"""Is a running guest alive inside? A pure decision over independent sources.

Called by ``checkup`` with the current check and the history of earlier monitors. The
sources are the guest agent, the disks, the packets sent, and the vCPUs. The invariants,
for any history of monitors:

1. A guest is hung only while its agent's channel is open, or during a crash dump. If
   its registers cannot be read, the agent must also have answered this emulator since
   it opened the channel.
2. It is hung only after SILENCES checks in a row without a sign of life, over at least
   ``hang_timeout`` seconds.
3. A sign of life ends that row: an answer of the agent, a disk request, a packet sent,
   a program that runs, or a vCPU that is partly busy and not stuck.
4. A source without an answer proves nothing, and a check in which one is missing
   changes nothing.
5. A restart or a migration starts a new history.
6. Where registers can be read, SILENCES checks in a row must show stuck vCPUs. An idle
   kernel may wait for its storage or a thaw, or only its agent is stuck: that is shown,
   and restarts nothing. An idle crash dump is stuck.
"""

from __future__ import annotations

import enum
from collections.abc import Sequence

from vmha.agents.protocol import exitcodes
from vmha.agents.vm.processors import Processors

SILENCES = 3
IDLE = 0.05  # of one CPU, summed over the vCPUs: less is no work
SATURATED = 0.9  # of one CPU, by a single vCPU: more leaves nothing undone
NO_PATIENCE_S = 120  # for a required agent and for jobs, if hang_timeout is 0
SHORTEST_S = 0.5  # between two readings of the vCPUs, to calculate a load


class Agent(enum.Enum):
    """How the guest agent reacted to a ping."""

    ANSWERED = "it answered"
    SILENT = "its channel is open, but it did not answer"
    AWAY = "nothing in the guest listens on its channel"
    NONE = "the guest has no channel for it"
    UNKNOWN = "it could not be asked"


class Look:
    """The result of one check; None for a source without an answer.

    ``epoch`` names the emulator that executes the guest. ``at_s`` is the monotonic
    clock. ``job`` is a job's kind and progress in one text, "" where there is none.
    ``processors`` are only read if the guest is silent.
    """

    __slots__ = (
        "agent",
        "at_s",
        "cpu_ns",
        "disk",
        "epoch",
        "is_dumping",
        "job",
        "net",
        "processors",
    )

    def __init__(
        self,
        epoch: str,
        at_s: float,
        agent: Agent,
        cpu_ns: tuple[int, ...] | None = None,
        disk: int | None = None,
        net: int | None = None,
        job: str | None = None,
    ) -> None:
        self.epoch = epoch
        self.at_s = at_s
        self.agent = agent
        self.cpu_ns = cpu_ns
        self.disk = disk
        self.net = net
        self.job = job
        self.processors: Processors | None = Processors.UNREADABLE
        self.is_dumping = False

    @property
    def is_silent(self) -> bool:
        """Return whether an answer is missing; a crash kernel has no agent."""
        is_absent = self.agent in (Agent.AWAY, Agent.NONE)
        return self.agent is Agent.SILENT or (self.is_dumping and is_absent)

    @property
    def is_stuck(self) -> bool:
        """Return whether the registers show a kernel that does not get on."""
        is_idle = self.processors is Processors.IDLE
        return self.processors is Processors.STUCK or (self.is_dumping and is_idle)

    @property
    def is_whole(self) -> bool:
        """Return whether every source has answered."""
        known = None not in (self.cpu_ns, self.disk, self.net, self.processors)
        return known and self.agent is not Agent.UNKNOWN


class History:
    """The data that are kept from one monitor to the next.

    ``alive_s``     last sign of life; ``silences``: checks without one since then
    ``answered_s``  last answer of the agent, or the first check of this emulator
    ``trusted``     the agent has answered, and its channel has stayed open since
    ``counted_s``   when the counters were read
    ``job_s``       when the job last moved
    ``stuck``       how many of the last silences in a row had stuck vCPUs
    ``is_hung``     the last check found the guest hung, whatever the policy says
    """

    __slots__ = (
        "alive_s",
        "answered_s",
        "counted_s",
        "cpu_ns",
        "disk",
        "epoch",
        "is_hung",
        "job",
        "job_s",
        "net",
        "seen_s",
        "silences",
        "stuck",
        "trusted",
    )

    def __init__(
        self,
        epoch: str,
        seen_s: float,
        alive_s: float,
        answered_s: float,
        counted_s: float,
        job_s: float,
        silences: int = 0,
        trusted: bool = False,
        cpu_ns: tuple[int, ...] = (),
        disk: int = 0,
        net: int = 0,
        job: str = "",
        stuck: int = 0,
        is_hung: bool = False,
    ) -> None:
        self.epoch = epoch
        self.seen_s = seen_s
        self.alive_s = alive_s
        self.answered_s = answered_s
        self.counted_s = counted_s
        self.job_s = job_s
        self.silences = silences
        self.trusted = trusted
        self.cpu_ns = cpu_ns
        self.disk = disk
        self.net = net
        self.job = job
        self.stuck = stuck
        self.is_hung = is_hung


class Finding:
    """A problem: an exit code and a clause that describes it."""

    __slots__ = ("clause", "code", "is_hang")

    def __init__(self, code: int, clause: str, is_hang: bool = False) -> None:
        self.code = code
        self.clause = clause
        self.is_hang = is_hang


class Rules:
    """The parameters for the decision; ``hang_code`` is hang_policy's exit code."""

    __slots__ = ("hang_code", "hang_timeout_s", "is_required")

    def __init__(
        self, hang_timeout_s: int, hang_code: int, is_required: bool = False
    ) -> None:
        self.hang_timeout_s = hang_timeout_s
        self.hang_code = hang_code
        self.is_required = is_required

    @property
    def patience_s(self) -> int:
        """Return after how many seconds a missing answer is a problem."""
        return self.hang_timeout_s or NO_PATIENCE_S


def judge(
    before: History | None, look: Look, rules: Rules
) -> tuple[History, list[Finding]]:
    """Return the new history, and the problems."""
    if before is None or before.epoch != look.epoch or before.seen_s > look.at_s:
        before = _beginning(look)
    after = _after(before, look)
    found = [
        *_hang(after, look, rules),
        *_missing_agent(after, look, rules),
        *_stuck_job(after, look, rules),
    ]
    return after, found


def worst(found: Sequence[Finding]) -> int:
    """Return the exit code for all findings together."""
    codes = [finding.code for finding in found]
    for code in (exitcodes.GENERIC, exitcodes.DEGRADED):
        if code in codes:
            return code
    return exitcodes.OK


def _beginning(look: Look) -> History:
    """Return the history after the first check of an emulator."""
    at_s = look.at_s
    return History(look.epoch, at_s, at_s, at_s, at_s, at_s)


def _after(before: History, look: Look) -> History:
    """Return the history with a new check added."""
    shows_life = _shows_life(before, look)
    counted = look.cpu_ns is not None and not _too_soon(before, look)
    silent = look.is_whole and counted and look.is_silent
    answered = look.agent is Agent.ANSWERED
    lost = look.agent in (Agent.AWAY, Agent.NONE)
    moved = look.job is not None and look.job != before.job
    stuck = before.stuck
    if silent:
        stuck = stuck + 1 if look.is_stuck else 0
    return History(
        before.epoch,
        look.at_s,
        look.at_s if shows_life else before.alive_s,
        look.at_s if answered else before.answered_s,
        look.at_s if counted else before.counted_s,
        look.at_s if moved else before.job_s,
        0 if shows_life else before.silences + int(silent),
        answered or (before.trusted and not lost),
        look.cpu_ns if look.cpu_ns is not None and counted else before.cpu_ns,
        before.disk if look.disk is None else look.disk,
        before.net if look.net is None else look.net,
        before.job if look.job is None else look.job,
        0 if shows_life else stuck,
    )


def _shows_life(before: History, look: Look) -> bool:
    """Return whether there was any sign of life since the last check."""
    if not look.is_silent and look.agent is not Agent.UNKNOWN:
        return True  # without a working agent a guest never counts as hung
    moved = look.disk not in (None, before.disk) or look.net not in (None, before.net)
    if moved or look.processors is Processors.WORKING:
        return True
    # A dead kernel that spins on a shared processor looks partly busy.
    return look.processors is not Processors.STUCK and _works(before, look)


def _works(before: History, look: Look) -> bool:
    """Return whether the vCPUs were partly busy: neither idle nor saturated.

    Time in which the host did not schedule them does not count. So on an overloaded
    host a saturated guest may look partly busy, but never the other way round. One
    partly busy vCPU is a sign of life.
    """
    if look.cpu_ns is None or _too_soon(before, look):
        return False
    if len(look.cpu_ns) != len(before.cpu_ns):
        return True
    past_ns = (look.at_s - before.counted_s) * 1e9
    shares = [(now - then) / past_ns for now, then in zip(look.cpu_ns, before.cpu_ns)]
    at_work = any(IDLE < share < SATURATED for share in shares)
    return at_work or (sum(shares) > IDLE and max(shares) < SATURATED)


def _too_soon(before: History, look: Look) -> bool:
    """Return whether the vCPUs were read just before: two monitors may coincide."""
    return bool(before.cpu_ns) and look.at_s - before.counted_s < SHORTEST_S


def _hang(after: History, look: Look, rules: Rules) -> list[Finding]:
    still_s = look.at_s - after.alive_s
    long = after.silences >= SILENCES and still_s >= rules.hang_timeout_s
    if not (rules.hang_timeout_s and look.is_whole and long):
        return []
    what = "its crash dump" if look.is_dumping else "its agent"
    text = (
        f"{what} has been silent for {still_s:.0f} s, and neither its disks nor its "
        "network cards have been active since"
    )
    is_unreadable = look.processors is Processors.UNREADABLE
    if after.stuck >= SILENCES or (is_unreadable and after.trusted):
        return [Finding(rules.hang_code, f"it is hung: {text}", is_hang=True)]
    if not after.trusted:
        return []
    code = exitcodes.OK if rules.hang_code == exitcodes.OK else exitcodes.DEGRADED
    return [Finding(code, f"{text}; its kernel may live, so it is not restarted")]


def _missing_agent(after: History, look: Look, rules: Rules) -> list[Finding]:
    """Return the problem of an agent that must answer.

    The guest and its agent need time to boot. A restart does not help if the channel is
    missing.
    """
    if not rules.is_required or look.agent in (Agent.ANSWERED, Agent.UNKNOWN):
        return []
    if look.agent is Agent.NONE:
        return [Finding(exitcodes.DEGRADED, f"guest agent: {look.agent.value}")]
    silent_s = look.at_s - after.answered_s
    if silent_s < rules.patience_s:
        return []
    text = f"no answer of its agent for {silent_s:.0f} s: {look.agent.value}"
    return [Finding(exitcodes.GENERIC, text)]


def _stuck_job(after: History, look: Look, rules: Rules) -> list[Finding]:
    stands_s = look.at_s - after.job_s
    if not look.job or stands_s < rules.patience_s:
        return []
    kind = look.job.partition(":")[0]
    text = f"a {kind} has made no progress for {stands_s:.0f} s (virsh domjobinfo)"
    return [Finding(exitcodes.DEGRADED, text)]
