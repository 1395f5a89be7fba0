"""A change of the configuration, in an administrator's words. Pure.

A person consents to these lines. So a change without a wording here is shown in
Pacemaker's terms, and never left out. Only the routine parts of a resource that is
added or removed are left to the details: see ``_is_routine`` and ``_is_implied``.
"""

from __future__ import annotations

import re

from vmha.agents.cib import Configuration, host_groups, number
from vmha.agents.mirror.published import CURRENT, DATA
from vmha.heartbeat.apply import lost_protection
from vmha.heartbeat.apply.difference import ADDED, REMOVED, hides, meaning
from vmha.heartbeat.command.guest_sentences import FORECASTS
from vmha.heartbeat.command.setting_names import name_of, value_of
from vmha.heartbeat.forecast.effects import RESTART
from vmha.heartbeat.forecast.guests import AGENTS
from vmha.heartbeat.render import marks, recovery, scores

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator

    from vmha.heartbeat.apply.difference import Change, Facts
    from vmha.heartbeat.apply.proposal import Proposal
    from vmha.heartbeat.forecast.scheduler import Action

SERVICES = {
    "ocf:vmha:GuestWatch": "The watch for failed guests",
    "ocf:vmha:NodeHealth": "The check of the nodes' health",
    "ocf:vmha:NodeCapacity": "The report of the nodes' capacity",
    "ocf:vmha:StorageGuard": "The storage guard {}",
    "ocf:vmha:Mirror": "The service for mirrored disks",
    "ocf:pacemaker:remote": "The remote host {}",
}
PRIORITY = "meta priority"
ROUTINE = (
    "operation ",
    "parameter autoset_",
    "parameter leave_score",
    "parameter no_new_guests_score",
    PRIORITY,
    "meta critical",
    "meta failure-timeout",
    "meta allow-unhealthy-nodes",
    f"meta {marks.MARK}",
    "meta vmha-implied",
)
DEFAULTS = {
    "meta allow-migrate": "true",
    "meta resource-stickiness": f"{scores.STICKINESS}",
    f"meta {recovery.THRESHOLD}": recovery.CRASHES,
    f"parameter {recovery.TRANSPORT}": recovery.SSH,
    "parameter hang_policy": "fail",
    "parameter panic_device": "add",
}
OF_A_DESIGN = ("utilization ", "parameter config")
KIND = "kind of constraint"
IN_GROUP = re.compile(
    rf"score=0: attribute={host_groups.ATTRIBUTE} operation=eq value=(\S+)"
)
WITH_MIRROR = re.compile(
    rf"boolean-op=or score=-INFINITY: (attribute={DATA}\S+) operation=not_defined, "
    rf"\1 operation=ne value={CURRENT}"
)


def of_proposal(proposal: Proposal, described: str = "") -> list[str]:
    """Return the lines of a plan; the size of the guest ``described`` is left out."""
    if not proposal.changes:
        return ["Nothing to change."]
    actions = [_of_action(action) for action in proposal.actions]
    lines = ChangeWording(proposal, described).lines()
    lines += lost_protection.sentences(
        Configuration(proposal.before), Configuration(proposal.after)
    )
    return [*lines, *(actions or ["No guest will start, stop or move."])]


def _of_action(action: Action) -> str:
    name = action.resource
    if action.is_blocked:
        return f"{name} would have to {action.kind}, but that is blocked."
    kind = RESTART if action.kind in ("move", "recover") else action.kind
    source = action.source or action.target
    target = action.target or action.source
    if kind in FORECASTS:
        return FORECASTS[kind].format(name, source, target)
    if kind == "promote":
        return f"{name} will have its primary on {target}."
    if kind == "reload":
        return f"{name} gets its new settings while it runs."
    return f"Pacemaker will {kind} {name} on {source}."


class ChangeWording:
    """Sorts the changes under headings, one for each guest, node or device."""

    def __init__(self, proposal: Proposal, described: str) -> None:
        self._changes = proposal.changes
        self._described = described
        self._old = meaning(proposal.before)
        self._new = meaning(proposal.after)
        cibs = (Configuration(proposal.before), Configuration(proposal.after))
        self._guests = {name for cib in cibs for name in cib.of_agents(AGENTS)}
        self._kinds: dict[str, str] = {}  # by resource, and by its clone
        for change in proposal.changes:
            tag, _, name = change.subject.partition(" ")
            if tag == "resource":
                self._kinds[name] = change.kind
                clone = self._facts(change.subject).get("in", "")
                is_kept = clone in self._old and clone in self._new
                if clone.startswith("clone ") and not is_kept:
                    self._kinds[clone.partition(" ")[2]] = change.kind

    def lines(self) -> list[str]:
        """Return the guests first; those with the same changes share a heading."""
        sections: dict[tuple[str, str], list[str]] = {}
        for change in sorted(self._changes, key=_is_constraint):
            if not self._is_implied(change):
                heading, name, items = self._section(change)
                sections.setdefault((heading, name), []).extend(items)
        alike: dict[tuple[str, tuple[str, ...]], list[str]] = {}
        for heading, name in sorted(
            sections, key=lambda key: key[1] not in self._guests
        ):
            alike.setdefault((heading, tuple(sections[heading, name])), []).append(name)
        lines = []
        for (heading, shared), names in alike.items():
            lines.append(heading.format(", ".join(names)) + (":" if shared else "."))
            lines += [f"  {item}" for item in shared]
        return lines

    def _facts(self, subject: str) -> Facts:
        return self._new.get(subject) or self._old.get(subject, {})

    def _is_implied(self, change: Change) -> bool:
        """Return whether it only belongs to a resource that comes or goes with it."""
        if change.kind not in (ADDED, REMOVED):
            return False
        tag, _, name = change.subject.partition(" ")
        if tag == "clone":
            return self._kinds.get(name) == change.kind
        if tag != "constraint":
            return False
        facts = self._facts(change.subject)
        owner = _owner(facts)
        is_of_vmha = name.startswith(marks.PREFIX)
        is_of_service = is_of_vmha and owner.startswith(marks.PREFIX)
        if is_of_service and self._kinds.get(facts.get("first", "")) == change.kind:
            return True
        if self._kinds.get(owner) != change.kind:
            return False
        is_of_health = is_of_vmha and "attribute=#health" in facts.get("rule 1", "")
        return change.kind == REMOVED or is_of_service or is_of_health

    def _section(self, change: Change) -> tuple[str, str, list[str]]:
        """Return a heading, the name that it takes, and the lines below it."""
        subject = change.subject
        tag, _, name = subject.partition(" ")
        old, new = self._old.get(subject, {}), self._new.get(subject, {})
        if tag == "resource":
            if change.kind == ADDED:
                new = {f: v for f, v in new.items() if not self._is_routine(name, f, v)}
            priorities = _written_priority(old), _written_priority(new)
            if name in self._guests and all(priorities):
                old = {**old, PRIORITY: priorities[0]}
                new = {**new, PRIORITY: priorities[1]}
            items = [] if change.kind == REMOVED else [*_settings(old, new)]
            return self._heading(name), name, items
        if tag == "option":
            item = _setting(subject, old.get("value"), new.get("value"))
            return "Settings of the cluster will change", "", [item]
        if tag == "attributes":
            return "Node {} will change", name.split()[-1], [*_settings(old, new)]
        if tag == "constraint" and (item := _of_constraint(old, new)):
            owner = _owner(new or old)
            return self._heading(owner), owner, [item]
        return f"The {{}} will {_verb(change.kind)}", subject, [*_settings(old, new)]

    def _heading(self, name: str) -> str:
        kind = self._kinds.get(name, "")
        if name in self._guests:
            place = {ADDED: " to the cluster", REMOVED: " from the cluster"}
            return f"{{}} will {_verb(kind)}{place.get(kind, '')}"
        agent = self._facts(f"resource {name}").get("agent", "")
        if agent.startswith("stonith:"):
            return f"The fence device {{}} will {_verb(kind)}"
        return f"{SERVICES.get(agent, 'The resource {}')} will {_verb(kind)}"

    def _is_routine(self, name: str, fact: str, value: str) -> bool:
        """Return whether vmha gives this to each new resource of its kind."""
        if fact == "agent":
            return value in SERVICES or value == "ocf:vmha:VirtualMachine"
        if fact == "in":
            return value.startswith("clone ")
        if name == self._described and fact.startswith(OF_A_DESIGN):
            return True
        return fact.startswith(ROUTINE) or DEFAULTS.get(fact) == value


def _is_constraint(change: Change) -> bool:
    return change.subject.startswith("constraint ")


def _verb(kind: str) -> str:
    return f"be {kind}" if kind in (ADDED, REMOVED) else "change"


def _owner(constraint: Facts) -> str:
    """Return the resource that a constraint places or holds back."""
    return constraint.get("rsc") or constraint.get("then", "")


def _written_priority(guest: Facts) -> str:
    """Return the priority on a cluster file's scale, "" if it is not on that."""
    meta = {fact.removeprefix("meta "): value for fact, value in guest.items()}
    if meta.get(marks.MARK) != marks.MARKED or scores.is_former_scale([meta]):
        return ""
    given = guest.get(PRIORITY, "0")
    written = scores.written_priority(number(given), is_former=False)
    return str(written) if str(scores.priority(written)) == given else ""


def _settings(old: Facts, new: Facts) -> Iterator[str]:
    for fact in sorted(old.keys() | new.keys()):
        if old.get(fact) != new.get(fact):
            yield _setting(fact, old.get(fact), new.get(fact))


def _setting(fact: str, old: str | None, new: str | None) -> str:
    name = name_of(fact)
    if hides(fact, old or "", new or ""):
        return f"{name}: {'not set' if new is None else 'another secret'}"
    if old is None:
        return f"{name}: {value_of(fact, new)}"
    return f"{name}: {value_of(fact, old)} → {value_of(fact, new)}"


def _of_constraint(old: Facts, new: Facts) -> str:
    """Return how a rule changes, "" if these words would miss a part of that."""
    before, after = _rule(old), _rule(new)
    if not old:
        return after
    if not new:
        return before and f"this rule ends: {before}"
    if before and after and before != after and _owner(old) == _owner(new):
        return f"{before} → {after}"
    return ""


def _rule(facts: Facts) -> str:
    """Return what a plain constraint demands, "" for any other."""
    names = facts.keys() - {KIND}
    score = number(facts.get("score", "0"))
    if names - {"kind"} == {"first", "then"}:
        first = facts["first"]
        orders = {
            "Mandatory": f"needs {first}, and starts after it",
            "Optional": f"starts after {first}, if both start",
        }
        return orders.get(facts.get("kind", "Mandatory"), "")
    if names - {"resource-discovery"} == {"rsc", "rule 1"}:
        group = IN_GROUP.fullmatch(facts["rule 1"])
        if group and facts.get("resource-discovery") == "exclusive":
            return f"runs only in the host group {group[1]}"
        if WITH_MIRROR.fullmatch(facts["rule 1"]):
            return "runs only where its mirror is up to date"
    if names == {"rsc", "node", "score"}:
        if score >= scores.INFINITY:
            return f"runs on {facts['node']} whenever it can"
        return _placed(f"on {facts['node']}", score)
    if names - {"node-attribute"} == {"rsc", "with-rsc", "score"}:
        places = {None: "on the same node", scores.RACK_ATTRIBUTE: "in the same rack"}
        if place := places.get(facts.get("node-attribute")):
            return _placed(f"{place} as {facts['with-rsc']}", score)
    return ""


def _placed(where: str, score: int) -> str:
    if abs(score) >= scores.INFINITY:
        return f"must run {where}" if score > 0 else f"must not run {where}"
    verb = "prefers to run" if score >= 0 else "prefers not to run"
    return f"{verb} {where} (weight {abs(score)})"
