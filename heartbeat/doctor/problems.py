"""The problems that ``vmha status`` lists, each with a code and a sentence. Pure.

Guests with the same problem share one entry: there may be hundreds.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from vmha.agents.health.node.findings import LEAVE
from vmha.heartbeat.cluster import mirrors, services
from vmha.heartbeat.cluster.shutdown import SUPPLIES
from vmha.heartbeat.corosync import qdevice
from vmha.heartbeat.doctor import sizes
from vmha.heartbeat.doctor.overview import (
    DOWN,
    NOT_RUNNING,
    PAUSED,
    STOPPED,
    NodeRow,
    OpenWork,
    Overview,
)
from vmha.heartbeat.doctor.unproven import failures
from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.records import lags
from vmha.heartbeat.records.protection import Protection
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.times import moment

MAINTAINED = " Work on it has not ended: see vmha maintain or vmha power."
NO_QUORUM = "No quorum: nothing runs. If other nodes do not come back: vmha unblock."
UNATTENDED = (
    "No quorum: nothing is started, but guests may still run on remote hosts. If other "
    "members do not come back: vmha unblock."
)
REMEDIES = {
    "vote-missing": "vmha check tests the witness from every node.",
    "node-not-online": "vmha history {} shows what has happened to it.",
    "node-unhealthy": "To repair it while its guests run on: vmha maintain {}",
    "guest-starting": "If that lasts, vmha explain {} shows the details.",
    "guest-paused": "vmha explain {} shows the details.",
    "service-silent": "To look into the guest: vmha console {}",
    "fence-device-fails": "vmha check asks the device from every node, and says why.",
    "no-fence-device": "Give it a fence device in the cluster file: vmha edit",
    "margin-not-met": "vmha plan shows the reason for each node.",
    "capacity-not-counted": "docs/how-to/capacity.md shows how to turn that on.",
    "lockstep-unprotected": "A secondary is attached as soon as that is possible.",
    "replica-late": "To ask both sites now: vmha site status {}",
    "replica-unknown": "To ask both sites now: vmha site status {}",
    "backup-missing": "To make one now: vmha backup create {}",
    "backup-old": "To make a new one now: vmha backup create {}",
    "offsite-old": "To send one now: vmha backup send {}",
}
"""The next step for problems whose sentence names none; {} is the first subject."""


class Problem(NamedTuple):
    """``subjects`` are all its nodes, guests, devices or folders, however many."""

    code: str
    text: str
    subjects: Sequence[str] = ()

    def with_remedy(self) -> dict[str, object]:
        """Return it for programs; the remedy is "" if the sentence has it."""
        first = shlex.join(self.subjects[:1])
        return {**self._asdict(), "remedy": REMEDIES.get(self.code, "").format(first)}


def of(overview: Overview) -> Iterator[Problem]:
    """Yield the problems, the most serious first; a healthy cluster has none."""
    if shutdown := overview.shutdown:
        text = f"{shutdown.text[0].upper()}{shutdown.text[1:]}."
        yield Problem("shut-down", text, shutdown.held)
    supplies = [(f"it {SUPPLIES[word]}", n) for n, word in overview.supplies.items()]
    yield from _grouped("ups", supplies, *["Check the UPS of {}"] * 2)
    yield from _of_nodes(overview)
    forms = "Storage {} has failed", "Storage {} has failed"
    yield from _grouped("mount-failed", overview.mounts, *forms)
    yield from _of_guests(overview)
    forms = "{} is not tried again", "{} are not tried again"
    yield from _grouped("retry-withheld", overview.withheld, *forms)
    forms = "Guest {} is not protected", "Guests {} are not protected"
    exposed = mirrors.unprotected(overview.mirrors)
    for state in dict.fromkeys(mirror.state for mirror in exposed):
        reasons = [(m.why, m.guest) for m in exposed if m.state == state]
        if state == mirrors.UNKNOWN and not overview.has_quorum:
            reasons = [("its mirror waits for quorum", guest) for _, guest in reasons]
        yield from _grouped(f"mirror-{state}", reasons, *forms)
    for pair in overview.lockstep:
        if not pair.secondary:
            yield Problem("lockstep-unprotected", f"Guest {pair.text}.", [pair.guest])
    failing = [(d.answer, d.name) for d in overview.devices if not d.is_well]
    if not overview.has_quorum:  # then Pacemaker starts none
        failing = [(why, name) for why, name in failing if why != NOT_RUNNING]
    forms = "Fence device {} fails", "Fence devices {} fail"
    yield from _grouped("fence-device-fails", failing, *forms)
    for node in overview.unfenced:
        yield Problem("no-fence-device", f"Node {node} has no fence device.", [node])
    if overview.margin is not None and not overview.margin.holds:
        code = "margin-not-met" if overview.margin.is_current else "forecast-outdated"
        yield Problem(code, margin_sentence(overview))
    yield from (Problem("alerts-unsent", text) for text in overview.alerts)
    yield from _of_replicas(overview)
    yield from of_backups(overview.protected, overview.now_s)


def warnings(overview: Overview) -> Iterator[Problem]:
    """Yield what is worth knowing, but leaves the cluster healthy."""
    why = (
        "{} did not answer. Test root's access to libvirt there with vmha check; then "
        "crm_resource --refresh --resource GUEST looks for a guest on every node"
    )
    pairs = [(why.format(start.silent), start.guest) for start in overview.unchecked]
    how = " started without the check for a second copy"
    forms = "Guest {} was" + how, "Guests {} were" + how
    yield from _grouped("start-unchecked", pairs, *forms)
    unknown = [
        (service.why, service.guest)
        for service in overview.services
        if service.run and service.state == services.UNKNOWN
    ]
    forms = "The service of {} is not observed", "The services of {} are not observed"
    yield from _grouped("service-unknown", unknown, *forms)
    kept = [(lag.kept, lag.guest) for lag in overview.replicas if lag.unsent]
    yield from _grouped("replica-unsent", kept, "Guest {}", "Guests {}")
    work = [(_way_on(w), w.subject) for w in overview.unfinished]
    yield from _grouped("unfinished", work, *["Work on {} has not ended"] * 2)


def _way_on(work: OpenWork) -> str:
    lead = work.lead or f"if the {work.operation} has stopped"
    return f"{lead}, run {work.remedy}"


def _of_replicas(overview: Overview) -> Iterator[Problem]:
    """Guests with the same cause share an entry, which has the greatest lag."""
    groups: dict[tuple[str, str, str], list[lags.Lag]] = {}
    named = {why for why, _ in overview.banned}  # a dispute over a running guest
    for lag in overview.replicas:
        if not lag.is_current and lag.why not in named:
            groups.setdefault((lag.state, lag.place, lag.why), []).append(lag)
    for (state, place, why), group in groups.items():
        guests = [lag.guest for lag in group]
        worst = max(group, key=lambda lag: lag.lag_s or 0.0)
        subject = f"{'Replicas' if guests[1:] else 'Replica'} of {listed(guests)}"
        text = f"{subject} {place}: {worst.behind}; {why}."
        yield Problem(f"replica-{state}", text, guests)


def _of_nodes(overview: Overview) -> Iterator[Problem]:
    may_be_off = overview.shutdown is not None and overview.shutdown.is_whole
    if not overview.has_quorum and not may_be_off:
        yield Problem("no-quorum", UNATTENDED if overview.remote_hosts else NO_QUORUM)
    if overview.unvoted:
        text = f"A vote is missing: {qdevice.problem(overview.unvoted)}."
        yield Problem("vote-missing", text, overview.unvoted)
    for lost in overview.unproven:
        lines = " ".join(f"{line.rstrip('.')}." for line in lost.lines())
        text = (
            f"{lost.node} is lost, and fencing it {failures(lost.attempts)}. Its "
            f"guests stay down until it is proven off. {lines}"
        )
        yield Problem("fencing-failed", text, [lost.node])
    for host, guests in overview.forgotten.items():
        text = (
            f"Remote host {host} is offline and not proven off, so it may still run "
            f"{listed(guests)}. Bring it back, or run vmha unblock."
        )
        if not may_be_off:
            yield Problem("remote-host-unproven", text, [host])
    for node in overview.nodes:
        if not node.is_as_wanted and not (may_be_off and node.state == "offline"):
            text = f"Node {node.name} is {node.state}."
            if node.is_maintained:
                text += MAINTAINED
            yield Problem("node-not-online", text, [node.name])
    for node in overview.nodes:
        if node.is_sick:
            yield Problem("node-unhealthy", _sickness(node), [node.name])


def _sickness(node: NodeRow) -> str:
    """Say why guests leave a node, or why it gets no new ones."""
    why = "; ".join(node.health.reasons) or "the node does not show the reason"
    if node.health.stays:
        stays = f"but stay, because {node.health.stays}"
        return f"Guests should leave {node.name}, {stays}: {why}."
    if node.health.word != LEAVE:
        return f"Node {node.name} gets no new guests: {why}."
    guests = "1 guest" if node.leaving == 1 else f"{node.leaving} guests"
    left = f" {guests} still to move." if node.leaving else ""
    return f"Guests leave {node.name}: {why}.{left}"


def _of_guests(overview: Overview) -> Iterator[Problem]:
    down = [(g.why, g.name) for g in overview.guests if g.state == DOWN]
    for group in _grouped("guest-down", down, "Guest {} is down", "Guests {} are down"):
        yield group._replace(text=f"{group.text} Details: vmha explain GUEST.")
    starts = [(f"starting on {guest.node}", guest.name) for guest in overview.starting]
    forms = "Guest {} does not run yet", "Guests {} do not run yet"
    yield from _grouped("guest-starting", starts, *forms)
    why = "vmha apply adds it again, vmha edit takes it out of the file"
    gone = " in the cluster file, but no longer in the cluster"
    forms = "Guest {} is" + gone, "Guests {} are" + gone
    yield from _grouped("guest-deleted", [(why, g) for g in overview.deleted], *forms)
    paused = [(g.why, g.name) for g in overview.guests if g.state == PAUSED]
    forms = "Guest {} does not execute", "Guests {} do not execute"
    yield from _grouped("guest-paused", paused, *forms)
    silent = [(service.why, service.guest) for service in overview.silent]
    forms = "The service of {} does not answer", "The services of {} do not answer"
    yield from _grouped("service-silent", silent, *forms)
    inside = [(n.problem, n.guest) for n in overview.guest_nodes if n.problem]
    yield from _grouped("guest-node", inside, "The node in {}", "The nodes in {}")
    for frozen in overview.frozen:
        text = (
            f"Guest {frozen.guest} could not be thawed after a backup or snapshot, and "
            f"may be unable to write: {frozen.remedy}."
        )
        yield Problem("guest-frozen", text, [frozen.guest])
    for name, restore in overview.restoring.items():
        code = "live-restore-waits" if restore.problem else "live-restore"
        yield Problem(code, restore.text(name), [name])
    forms = "Guest {} is held", "Guests {} are held"
    yield from _grouped("guest-held", overview.banned, *forms)
    forms = "Guest {} was restarted", "Guests {} were restarted"
    yield from _grouped("guest-restarted", overview.restarted, *forms)
    large = [(f"{why}. {sizes.REMEDY}", name) for why, name in overview.outgrown]
    wrong = "The forecast does not hold for guest"
    yield from _grouped("guest-outgrown", large, wrong + " {}", wrong + "s {}")


def _grouped(
    code: str, reasons: Iterable[tuple[str, str]], singular: str, plural: str
) -> Iterator[Problem]:
    """Yield a problem for each reason, with the names that share it."""
    groups: dict[str, list[str]] = {}
    for why, name in reasons:
        groups.setdefault(why.rstrip("."), []).append(name)
    for why, names in groups.items():
        form = plural if names[1:] else singular
        yield Problem(code, f"{form.format(listed(names))}: {why}.", names)


def margin_sentence(overview: Overview) -> str:
    """Say how many nodes may fail, and how old that forecast is."""
    margin = overview.margin
    if margin is None:
        return ""
    text = f"{margin.text[:1].upper()}{margin.text[1:]}"
    if margin.holds and margin.tolerates:
        nodes = "one node" if margin.tolerates == 1 else f"{margin.tolerates} nodes"
        count = sum(guest.state != STOPPED for guest in overview.guests)
        few = {1: "the guest", 2: "both guests"}
        guests = few.get(count, f"all {count} guests")
        text = f"Any {nodes} may fail; {guests} would run again"
    if margin.age_s < 1 or not margin.is_current:
        return f"{text}."
    return f"{text}. (forecast of {duration(round(margin.age_s))} ago, still valid)"


def of_backups(guests: Sequence[Protection], now_s: float) -> Iterator[Problem]:
    """Yield backups that cannot be judged, or are missing, too old or damaged."""
    unread = {g.backup.folder: g.place for g in guests if g.is_unread(now_s)}
    for folder, place in unread.items():
        since = f" since {moment(place.tried_s)}" if place.tried_s else " yet"
        text = (
            f"This node cannot read backups: {place.problem.rstrip('.')}."
            if place.problem
            else f"This node has not looked at the backups in {folder}{since}: "
            "systemctl status vmha-ledger.timer."
        )
        yield Problem("backup-unread", text, [folder])
    if unknown := [g.guest for g in guests if g.newest.is_unknown]:
        text = (
            f"This node cannot tell which backups belong to {listed(unknown)}: it "
            "cannot read the definition."
        )
        yield Problem("backup-owner-unknown", text, unknown)
    known = [g for g in guests if g.place.read_s and not g.newest.is_unknown]
    if missing := [g.guest for g in known if not g.newest.at_s]:
        text = f"No verified backup yet: {listed(missing)}."
        yield Problem("backup-missing", text, missing)
    late = {g.guest: g.newest.at_s for g in known if g.newest.at_s and g.is_late(now_s)}
    if late:
        text = f"The newest verified backup is too old: {_ages(late, now_s)}."
        yield Problem("backup-old", text, list(late))
    late = {g.guest: g.newest.offsite_at_s for g in known if g.is_late_offsite(now_s)}
    if late:
        text = f"The newest off-site backup is too old: {_ages(late, now_s)}."
        yield Problem("offsite-old", text, list(late))
    if damaged := [g.guest for g in known if g.newest.damaged]:
        text = f"Damaged backups: {listed(damaged)}. See vmha backup list {damaged[0]}."
        yield Problem("backup-damaged", text, damaged)
    if invalid := {g.guest: ", ".join(g.invalid) for g in guests if g.invalid}:
        settings = listed([f"{guest} ({pairs})" for guest, pairs in invalid.items()])
        text = f"No backup expires while a setting is invalid: {settings}."
        yield Problem("backup-setting-invalid", text, list(invalid))


def _ages(moments: dict[str, float], now_s: float) -> str:
    """Name the guests with the ages of their backups, the oldest first."""
    ages = [
        f"{guest} ({duration(now_s - at_s) if at_s else 'none'})"
        for guest, at_s in sorted(moments.items(), key=lambda pair: pair[1])
    ]
    return listed(ages)
