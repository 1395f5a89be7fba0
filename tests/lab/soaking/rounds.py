"""A round: the steps overlap, all faults end, the guests return, the judge decides."""

from __future__ import annotations

import json
import math
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from itertools import cycle

from . import disks, faults, judge, operations
from .consoles import LOOK_S, Consoles, repeated
from .faults import FAULTS
from .judge import BROKEN, DOWN, UNTRUE, Violation
from .node import MOUNT, UNREACHED
from .schedule import Step
from .timeline import Status

NOTICE_S = 30.0  # so far may status and the ledger be behind
HEALS_S = 480.0  # the longest pause between two retries is five minutes
SETTLES_S = 15.0  # so long all guests must write before the soak helps the cluster
LEDGER_S = 180.0
STATUS_S = 100.0
COMMAND_S = 900.0
ASKS_S = 8.0
POLL_S = 2.0
OUTCOMES = {0: "done", 1: "failed", 2: "failed", UNREACHED: "no node"}


class Soak:
    """Plays rounds on a cluster, inside ``observed``."""

    def __init__(self, shape, cluster, timeline):
        self._guests, self._slowness = shape.guests, shape.slowness
        self._cluster, self._timeline = cluster, timeline
        self._hosts = {host.name: host for host in cluster.hosts}
        self._members = [host for host in cluster.hosts if host.is_member]
        self._has_backups = "backup" in shape.commands
        self._aborted = threading.Event()
        self._unknown_s = {}
        self._problems = {}
        self._troubled_s = 0.0  # when a guest was last silent, or the faults ended
        self._defects = []
        self._accepting = set()  # the hosts where an acceptance may have left something
        self._remote_kills = []  # of this round, each with the probes lost before it

    @contextmanager
    def observed(self):
        """Read the consoles, and ask one member after the other for its status."""
        consoles = Consoles(self._cluster.hosts, self._guests, self._timeline)
        members = cycle(self._members)
        asking = repeated(lambda: self._status(next(members)), ASKS_S * self._slowness)
        with repeated(consoles.look, LOOK_S), asking:
            trouble = self._awaited(self._silent, HEALS_S)
            assert not trouble, f"the guests do not begin: {trouble}"
            for host in self._members:
                self._run(host, "vmha metrics --write")
            if self._has_backups:
                for guest in self._guests:
                    line = operations.COMMANDS["backup"].format(guest=guest)
                    self._type("backup", self._host(guest), guest, line).checked()
            yield

    def play(self, steps):
        """Return the violations of a round; without any, the next one can begin."""
        began_s = self._timeline.now_s()
        if violations := self._awaited(lambda: self._unprepared(steps), LEDGER_S):
            return violations
        if violations := self._awaited(lambda: self._unnamed(steps), LEDGER_S):
            return violations
        with ThreadPoolExecutor(len(steps)) as pool:
            try:
                list(pool.map(self._take, steps))
            except BaseException:
                self._aborted.set()
                for host in self._cluster.hosts:
                    host.power_off()  # that ends the commands, for which the pool waits
                raise
        self._timeline.note("all faults and commands have ended")
        self._troubled_s = self._timeline.now_s()
        violations = self._unsafe() or self._awaited(self._recovery, HEALS_S)
        if not violations:
            self._timeline.note("all guests write")
            violations = self._awaited(self._incomplete, HEALS_S)
        self._mark_lost_probes()
        if violations:
            violations = [*self._unsafe(), *violations, *self._broken(began_s)]
            return list(dict.fromkeys([*violations, *self._untrue()]))
        self._tidy(began_s)
        violations = self._awaited(lambda: self._renamed(steps), LEDGER_S)
        violations += self._awaited(self._stored, NOTICE_S)
        violations += self._awaited(lambda: self._ledger(began_s), LEDGER_S)
        return [*self._unsafe(), *violations, *self._broken(began_s), *self._untrue()]

    def prove(self, kind):
        """Return the violations of a command without faults, which must succeed.

        Among faults any command may fail, so one that never works would go unnoticed.
        """
        guest, judged = self._guests[0], operations.JUDGED_AS.get(kind, kind)
        is_away = self._host(guest).site != self._members[0].site
        must_return = is_away and kind in operations.ONLY_AT_HOME
        if must_return and (violations := self.prove("site-move")):
            return violations
        ends_s = time.monotonic() + HEALS_S * self._slowness
        while True:
            if violations := self.play([Step(0, kind, guest, guest)]):
                return violations
            typed = [event for event in self._timeline.events if event.kind == judged]
            if typed[-1].outcome == "done":
                return list(judge.idle_command(typed[-1], self._timeline.writes[guest]))
            if time.monotonic() > ends_s:
                return [Violation(BROKEN, f"{kind} keeps failing without a fault")]
            time.sleep(ASKS_S * self._slowness)

    def note_history(self, folder):
        """Keep vmha's own account, and the events from which it is made."""
        for host in self._cluster.hosts:
            events = host.shell("vmha node-events --json").stdout
            (folder / f"{host.name}-events.json").write_text(events)
        for site in {host.site for host in self._members}:
            done = self._member(site).shell("vmha history --stages")
            self._timeline.note("vmha history --stages", done.stdout + done.stderr)

    def _host(self, name):
        """Return the host of that name, or the one where that guest wrote last."""
        if name in self._guests:
            name = self._timeline.writes[name][-1].host
        return self._hosts[name]

    def _member(self, site):
        return next(host for host in self._members if host.site == site)

    def _events(self, since_s):
        return [event for event in self._timeline.events if event.began_s >= since_s]

    def _has_spare(self, host, name="spare"):
        """Return None if status has no answer."""
        answer = self._status(host)
        if answer is None:
            return None
        return name in [row["name"] for row in answer["guests"]]

    def _unprepared(self, steps):
        """Give the round's create or remove its work, whatever was killed before."""
        step = next((s for s in steps if s.kind in operations.OPPOSITES), None)
        if step is None:
            return
        host = self._member(self._host(step.guest).site)
        if self._has_spare(host) == (step.kind == "remove"):
            return
        kind = operations.OPPOSITES[step.kind]
        line = operations.COMMANDS[kind].format(place=self._cluster.place)
        done = self._type(kind, host, step.guest, line)
        if not done.ok:
            yield Violation(BROKEN, f"{kind} fails without a fault: {done.stderr}")

    def _unnamed(self, steps):
        """Give the round's rename a stopped guest."""
        host = self._members[0]
        if _renames(steps) and not self._has_spare(host, "before"):
            line = operations.MAKE_RENAMED.format(place=self._cluster.place)
            yield from self._failure(host, line)

    def _renamed(self, steps):
        """That guest has one of its names, and runs under the new one."""
        host = self._members[0]
        if _renames(steps) and not self._has_spare(host, "before"):
            yield from self._failure(host, operations.USE_RENAMED)
        if _renames(steps) and self._has_spare(host, "after"):
            yield Violation(BROKEN, "the renamed guest stays, or has both names")

    def _failure(self, host, line):
        done = self._run(host, line)
        self._timeline.note(f"{host.name}# {line}", done.stdout + done.stderr)
        if not done.ok:
            yield Violation(BROKEN, f"{line} fails without a fault: {done.stderr}")

    def _take(self, step):
        if self._aborted.wait(step.at_s):
            return
        host = self._host(step.host)
        if step.kind not in FAULTS:
            self._command(step, host)
            return
        connected = faults.connected(self._cluster, host)
        event = self._timeline.begin(step.kind, host, step.guest)
        event.connected = connected
        if step.kind == "kill-pacemaker" and not host.is_member:
            self._remote_kills.append((event, self._lost_probes(host.name)))
        event.reach = faults.reach(step.kind, self._cluster, host)
        self._timeline.note(f"FAULT {step.kind} on {host.name}")
        with FAULTS[step.kind](self._cluster, host, step.guest) as has_hit:
            if has_hit is False:
                event.has_missed = True
                self._timeline.note(f"{step.kind} on {host.name} has missed")
            self._aborted.wait(step.for_s)
        event.ended_s = self._timeline.now_s()
        self._timeline.note(f"end of {step.kind} on {host.name}")

    def _lost_probes(self, name):
        return sum(judge.lost_probes(host.log(), name) for host in self._members)

    def _mark_lost_probes(self):
        """Only Pacemaker's own word excuses a late fencing."""
        while self._remote_kills:
            kill, before = self._remote_kills.pop()
            if self._lost_probes(kill.host) > before:
                kill.has_lost_probe = True
                self._timeline.note(f"Pacemaker has waited for a probe on {kill.host}")

    def _command(self, step, host):
        """Type it on a member of the guest's site."""
        home = self._host(step.guest)
        if host.site != home.site:
            host = home
        values = {"guest": step.guest, "host": host.name, "place": self._cluster.place}
        if not host.is_member:
            host = self._member(host.site)
        number = len(self._timeline.events)
        values["folder"] = f"{MOUNT}/moved{number}"
        if preparation := operations.PREPARATIONS.get(step.kind):
            host.shell(preparation.format(new=number % 50, **values))
        line = operations.COMMANDS[step.kind].format(**values)
        kind = operations.JUDGED_AS.get(step.kind, step.kind)
        self._type(kind, host, step.guest, line, step.for_s)

    def _type(self, kind, host, guest, line, killed_s=0):
        event = self._timeline.begin(kind, host, guest)
        self._timeline.note(f"{host.name}# {line}")
        limited = f"timeout --foreground -s KILL {killed_s or COMMAND_S} {line}"
        done = host.shell(limited, 2 * COMMAND_S)
        outcome = _outcome(done, self._timeline.now_s() - event.began_s)
        if kind == "acceptance":
            self._accepting.add(host.name)
            if outcome == "failed" and operations.is_accepted(_json(done)):
                outcome = "done"
        if kind == "restore" and outcome not in ("done", "refused"):
            self._awaited(lambda: self._restoring(guest), COMMAND_S)
        event.ended_s = self._timeline.now_s()
        event.outcome = outcome
        text = f"{kind} on {host.name}: {event.outcome}"
        self._timeline.note(text, done.stdout + done.stderr)
        assert not done.stderr.startswith("usage:"), f"{line} is mistyped"
        return done

    def _run(self, host, line, limit_s=COMMAND_S):
        """Run what is no step of a round. It may fail, but neither crash nor hang."""
        limit_s *= self._slowness
        began_s = self._timeline.now_s()
        done = host.shell(line, 2 * limit_s)
        outcome = _outcome(done, self._timeline.now_s() - began_s, limit_s)
        if outcome in ("hung", "crashed"):
            text = f"{line} on {host.name} has {outcome}"
            self._timeline.note(text, done.stdout + done.stderr)
            self._defects.append(Violation(BROKEN, text))
        return done

    def _broken(self, since_s):
        """Yield each command and timer that has crashed or hung, once."""
        yield from judge.broken_commands(self._events(since_s))
        while self._defects:
            yield self._defects.pop(0)
        for journal in self._cluster.journals:
            lines = [journal.pop(0) for _ in range(len(journal))]
            if _has_crashed("\n".join(lines)):
                self._timeline.note("a timer has crashed", "\n".join(lines))
                yield Violation(BROKEN, "a timer has crashed")

    def _restoring(self, guest):
        """A restore is relayed to the guest's host, and outlives its caller there."""
        search = f"pgrep -f '^[^ ]*python3.* [^ ]*vmha backup restore {guest}\\b'"
        return [host for host in self._cluster.hosts if host.shell(search).ok]

    def _status(self, host):
        """Return and record its answer; None if it has none."""
        asked_s = self._timeline.now_s()
        answer = _json(self._run(host, "vmha status --json", STATUS_S))
        self._timeline.answers["none" if answer is None else "judged"] += 1
        if answer is None:
            return None
        status = Status(asked_s, self._timeline.now_s(), host.name, answer)
        self._timeline.statuses.append(status)
        codes = ", ".join(sorted({p["code"] for p in answer["problems"]})) or "well"
        if codes != self._problems.get(host.site):
            self._problems[host.site] = codes
            texts = "\n".join(problem["text"] for problem in answer["problems"])
            self._timeline.note(f"status on {host.name}: {codes}", texts)
        return answer

    def _awaited(self, find, limit_s):
        """Return what ``find`` still finds when the time is up."""
        ends_s = time.monotonic() + limit_s * self._slowness
        while (found := list(find())) and time.monotonic() < ends_s:
            time.sleep(POLL_S * self._slowness)
        return found

    def _silent(self):
        since_s = self._timeline.now_s() - POLL_S * self._slowness
        writes = self._timeline.writes
        return [
            g for g in self._guests if not writes[g] or writes[g][-1].seen_s < since_s
        ]

    def _recovery(self):
        """Yield the guests that are down. Do nothing but what status asks for."""
        for host in self._cluster.hosts:
            host.power_on()  # a fencing may have lost its controller before "on"
        yield from self._unstarted()
        for guest in self._silent():
            self._troubled_s = self._timeline.now_s()
            said = []
            for site in dict.fromkeys(host.site for host in self._members):
                answer = self._status(self._member(site))
                if answer is None:
                    continue
                said += [problem["text"] for problem in answer["problems"]]
                if decision := operations.decision(guest, answer):
                    kind, line, named_site = decision
                    self._timeline.note(f"status asks for a decision on {guest}")
                    self._type(kind, self._member(named_site or site), guest, line)
                    break
            yield Violation(DOWN, f"{guest} does not write; status says {said}")

    def _unstarted(self):
        """Take the round's stops back. Only the site that owns a guest may accept."""
        events = self._timeline.events
        for guest in self._guests:
            for host in self._members:
                if judge.may_be_stopped(guest, events):
                    line = operations.START.format(guest=guest)
                    self._type("start", host, guest, line)
            if judge.may_be_stopped(guest, events):
                yield Violation(DOWN, f"no member starts {guest} again")

    def _tidy(self, since_s):
        for event in self._events(since_s):
            if line := operations.TIDYING.get(event.kind):
                line = line.format(guest=event.guest)
                done = self._run(self._hosts[event.host], line)
                self._timeline.note(f"{event.host}# {line}", done.stdout + done.stderr)
            host = self._hosts[event.host]
            is_cut_short = event.kind == "remove" and event.outcome != "done"
            if is_cut_short and self._has_spare(host) is False:
                line = operations.COMMANDS["remove"]  # else the next create fails
                done = self._run(host, line)
                self._timeline.note(f"{event.host}# {line}", done.stdout + done.stderr)

    def _incomplete(self):
        """Yield what keeps the cluster from being whole; end unfinished work."""
        if down := list(self._recovery()):
            yield from down
            return
        calm_s = self._timeline.now_s() - self._troubled_s
        if calm_s < SETTLES_S * self._slowness:
            yield Violation(DOWN, "the guests do not keep writing")
            return
        for host in self._cluster.hosts:
            host.start_cluster()  # Pacemaker stays down if told of its own fencing
        for site in {host.site for host in self._members}:
            yield from self._gaps(self._member(site))

    def _gaps(self, member):
        """Yield what its status lacks to a whole cluster."""
        answer = self._status(member)
        if not answer or not answer["dc"]:
            yield Violation(DOWN, "the cluster does not form again")
            return
        for node in answer["nodes"]:
            if node["state"] != "online" and not node["is_maintained"]:
                yield Violation(DOWN, f"{node['name']} stays {node['state']}")
                return
            if node["is_maintained"]:
                self._run(member, operations.END_MAINTENANCE)
                yield Violation(DOWN, f"the maintenance of {node['name']} lasts")
        if any("vmha rename" in problem["text"] for problem in answer["problems"]):
            yield from self._failure(member, operations.COMMANDS["rename"])
        yield from self._left_by_acceptance(answer)
        for row in answer["guests"]:
            if row["state"] not in ("running", "stopped"):
                yield Violation(DOWN, "{name} is {state}: {why}".format(**row))
        for mirror in answer["mirrors"]:
            if not mirror["protected"]:
                yield Violation(DOWN, f"a mirror stays {mirror['state']}")
        if self._cluster.is_mirrored and not answer["mirrors"]:
            yield Violation(UNTRUE, "status shows no mirror")

    def _left_by_acceptance(self, answer):
        """Its clean-up succeeds once the cluster is whole, and leaves no guest."""
        for name in sorted(self._accepting):
            failures = list(self._failure(self._hosts[name], operations.END_ACCEPTANCE))
            if not failures:
                self._accepting.remove(name)
            yield from failures
        for row in answer["guests"]:
            if row["name"].startswith("acceptance-"):
                yield Violation(BROKEN, f"{row['name']} stays after its clean-up")

    def _unsafe(self):
        violations = []
        if watch := self._cluster.watch:
            sites = {name: host.site for name, host in self._hosts.items()}
            for guest in watch.guests():
                violations += judge.second_emulators(
                    guest, watch.copies(guest), sites, guest in self._guests
                )
        for guest in self._guests:
            writes = list(self._timeline.writes[guest])
            violations += judge.second_copies(guest, writes)
            violations += judge.lost_writes(guest, writes, self._timeline.events)
        return violations

    def _stored(self):
        for guest in self._guests:
            writes = list(self._timeline.writes[guest])
            yield from disks.of_guest(self._host(guest), guest, writes[-1].block)
            if self._cluster.is_mirrored:
                for host in self._cluster.hosts:
                    yield from disks.of_mirror(host, guest, writes[-1].block)
            for site in {host.site for host in self._members}:
                owed = judge.backed_up(guest, site, writes, self._timeline.events)
                if owed is not None:
                    yield from disks.of_backups(self._member(site), guest, owed)

    def _untrue(self):
        timeline, notice_s = self._timeline, NOTICE_S * self._slowness
        starts = []
        if watch := self._cluster.watch:
            origin_s = time.monotonic() - timeline.now_s()
            copies = [copy for guest in self._guests for copy in watch.copies(guest)]
            starts = [(c.guest, c.node, c.began_s - origin_s) for c in copies]
        for status in list(timeline.statuses):
            timeline.statuses.remove(status)
            yield from judge.untrue_status(
                status, timeline.writes, timeline.events, notice_s, starts
            )

    def _ledger(self, since_s):
        timeline = self._timeline
        for host in self._members:
            self._run(host, "vmha metrics --write")  # its timer would, within a minute
        for guest in self._guests:
            site = self._host(guest).site
            answer = _json(self._run(self._member(site), f"vmha sla {guest} --json"))
            if answer is None:
                yield Violation(UNTRUE, f"the ledger has nothing about {guest}")
                continue
            outages = [
                (
                    o["began_s"] - timeline.epoch_s,
                    (o["ended_s"] or math.inf) - timeline.epoch_s,
                )
                for o in answer["outages"]
            ]
            # The other site's ledger has the time until the guest came here.
            writes = list(timeline.writes[guest])
            away = [w.seen_s for w in writes if self._hosts[w.host].site != site]
            from_s = max([since_s, *away])
            own = [write for write in writes if write.seen_s > from_s]
            totals = self._unknown_s.setdefault((guest, site), {})
            before_s = max(
                (s for at_s, s in totals.items() if at_s < since_s), default=0
            )
            totals[since_s] = answer["guests"][0]["unknown_s"]
            unknown_s = max(0, totals[since_s] - before_s)
            events = [event for event in self._events(since_s) if event.site == site]
            notice_s = NOTICE_S * self._slowness
            yield from judge.untrue_ledger(
                guest, own, events, outages, unknown_s, notice_s
            )


def _renames(steps):
    return any(step.kind == "rename" for step in steps)


def _has_crashed(stderr):
    return "this is a bug in vmha" in stderr or "Traceback" in stderr


def _outcome(done, took_s, limit_s=COMMAND_S):
    if took_s >= limit_s:
        return "hung"
    if _has_crashed(done.stderr):
        return "crashed"
    if done.code == 1 and "refused: " in done.stderr:
        return "refused"
    return OUTCOMES.get(done.code, "killed")


def _json(done):
    """Return the answer of status or sla, None if it had none."""
    with suppress(ValueError):
        if done.code in (0, 1):
            return json.loads(done.stdout)
    return None
