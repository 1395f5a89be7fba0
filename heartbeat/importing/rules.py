"""A CIB's constraints in the words of a cluster file: merged, as a person would write.

Pure. Called by ``importing``. Pairs that are all apart from one another become one
``spread``; a guest that avoids most nodes is pinned to the others.
"""

from __future__ import annotations

from collections import defaultdict
from itertools import combinations
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import LOCKSTEP, is_false, number
from vmha.agents.cib.times import seconds
from vmha.heartbeat.render.model import Avoid, Pin, Rule, Spread, Together
from vmha.heartbeat.storage import kinds

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping


class Orders(NamedTuple):
    """What each guest waits for: resources, seconds."""

    after: Mapping[str, tuple[str, ...]]
    delay_s: Mapping[str, int]
    left_out: tuple[str, ...]


def merged(rules: tuple[Rule, ...], nodes: set[str]) -> tuple[Rule, ...]:
    """Return the rules of a cluster that was read from constraints."""
    found: list[Rule] = [
        *_spreads(rules),
        *_together(rules),
        *_places(rules, nodes),
    ]
    return tuple(sorted(found, key=lambda rule: (type(rule).__name__, repr(rule))))


def _spreads(rules: tuple[Rule, ...]) -> Iterator[Spread]:
    pairs: defaultdict[tuple[str, bool], set[tuple[str, str]]] = defaultdict(set)
    for rule in rules:
        if isinstance(rule, Spread):
            kept = pairs[rule.across, rule.hard]
            kept.update(combinations(sorted(set(rule.guests)), 2))
    for (across, hard), apart in sorted(pairs.items()):
        while apart:
            spread = _all_apart(min(apart), apart)
            apart -= set(combinations(spread, 2))
            yield Spread(spread, across, hard)


def _all_apart(pair: tuple[str, str], apart: set[tuple[str, str]]) -> tuple[str, ...]:
    """Return the guests that are all apart, grown from one pair in sorted order."""
    spread = set(pair)
    for guest in sorted({name for one in apart for name in one}):
        fits = all(tuple(sorted((guest, other))) in apart for other in spread)
        if guest not in spread and fits:
            spread.add(guest)
    return tuple(sorted(spread))


def _together(rules: tuple[Rule, ...]) -> Iterator[Together]:
    followers: defaultdict[tuple[str, bool], set[str]] = defaultdict(set)
    for rule in rules:
        if isinstance(rule, Together):
            followers[rule.guests[0], rule.hard].update(rule.guests[1:])
    for (leader, hard), others in sorted(followers.items()):
        yield Together((leader, *sorted(others)), hard)


def _places(rules: tuple[Rule, ...], everywhere: set[str]) -> Iterator[Rule]:
    """Yield what guests avoid; guests that avoid the same nodes share a rule."""
    avoided: defaultdict[tuple[str, bool], set[str]] = defaultdict(set)
    pinned: defaultdict[tuple[str, ...], list[str]] = defaultdict(list)
    for rule in rules:
        if isinstance(rule, Avoid):
            for guest in rule.guests:
                avoided[guest, rule.hard].update(rule.nodes)
        elif isinstance(rule, Pin):  # a soft one: hard ones are read as avoided nodes
            pinned[tuple(sorted(rule.nodes))] += rule.guests
    for nodes_of, guests in sorted(pinned.items()):
        yield Pin(tuple(sorted(guests)), nodes_of, hard=False)
    shared: defaultdict[tuple[tuple[str, ...], bool], list[str]] = defaultdict(list)
    for (guest, hard), nodes in sorted(avoided.items()):
        shared[tuple(sorted(nodes)), hard].append(guest)
    for (nodes_of, hard), guests in sorted(shared.items()):
        rest = everywhere - set(nodes_of)
        # A soft pin is another score than a soft avoid; a hard one is the same.
        if hard and rest and len(nodes_of) >= len(rest):
            yield Pin(tuple(guests), tuple(sorted(rest)), hard)
        else:
            yield Avoid(tuple(guests), nodes_of, hard)


def orders(cib: etree._Element, guests: set[str]) -> Orders:
    """Return what guests wait for; orders that a file cannot say are left out."""
    after: defaultdict[str, list[str]] = defaultdict(list)
    halves = cib.iterfind(f"configuration/resources/clone/*[@type='{LOCKSTEP}']")
    clones = {f"{half.get('id')}-clone": str(half.get("id")) for half in halves}
    guests = guests | clones.keys()
    left_out = []
    for one in cib.iterfind("configuration/constraints/rsc_order"):
        then, first = str(one.get("then")), str(one.get("first"))
        members = {ref.get("id") for ref in one.iter("resource_ref")}
        if not members & guests and not {then, first} & guests:
            continue
        if one.get("id") in kinds.rule_ids(first) | kinds.rule_ids(then):
            continue
        why = _otherwise(one, guests)
        if why:
            left_out.append(f"constraint {one.get('id')}: {why}")
        else:
            after[clones.get(then, then)].append(first)
    waits = {guest: tuple(sorted(names)) for guest, names in after.items()}
    return Orders(waits, _delays(cib, guests - clones.keys()), tuple(left_out))


def _otherwise(one: etree._Element, guests: set[str]) -> str:
    """Return what an order says that ``after`` does not, "" where they say the same.

    Between guests ``after`` is a delay of the start, whatever the order demands besides
    (``start_order``); with any other resource it is rendered as a mandatory order, of
    the starts and the other way round of the stops.
    """
    then, first = str(one.get("then")), str(one.get("first"))
    if then not in guests or not _is_of_starts(one):
        return "an order of an unknown kind"
    kind = one.get("kind") or ("Mandatory" if _has_score(one) else "Optional")
    if kind == "Serialize":
        return (
            f"kind=Serialize only prevents {then} and {first} from starting at "
            "the same time"
        )
    if first in guests:
        return ""
    if kind != "Mandatory":
        return (
            f"with kind={kind} {then} also starts without {first}, and with after in "
            "a file it would not"
        )
    if is_false(one.get("symmetrical")):
        return (
            f"with symmetrical=false {first} may stop before {then}, and with after "
            "in a file it may not"
        )
    if is_false(one.get("require-all")):
        return f"with require-all=false {then} starts when a part of {first} runs"
    return ""


def _is_of_starts(one: etree._Element) -> bool:
    """Tell whether an order is one of two starts; both actions are alike by default."""
    first = one.get("first-action", "start")
    return not len(one) and first == "start" == one.get("then-action", first)


def _has_score(one: etree._Element) -> bool:
    return number(str(one.get("score", "INFINITY"))) > 0


def _delays(cib: etree._Element, guests: set[str]) -> dict[str, int]:
    found = {}
    for primitive in cib.iterfind("configuration/resources//primitive"):
        start = primitive.find("operations/op[@name='start']")
        delay = seconds(start.get("start-delay")) if start is not None else None
        if primitive.get("id") in guests and delay:
            found[str(primitive.get("id"))] = int(delay)
    return found
