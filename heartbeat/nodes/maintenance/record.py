"""How far the maintenance of each node is: an attribute of the node in the CIB.

All nodes see it, and it changes in one step together with the node's standby. So a
command may be killed at any moment, and the next one knows what was done. Written and
read by ``execute``. Pure: it works on a CIB that was read.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration, is_true
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.forecast.changes import with_entries
from vmha.heartbeat.nodes.moves import Halted, released
from vmha.heartbeat.render.marks import MAINTENANCE as NAME
from vmha.heartbeat.text import record as stored

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

STANDBY = "standby"

WAITING = "waiting"
"""Its turn has not come."""
EMPTYING = "emptying"
"""Its guests move away."""
EMPTY = "empty"
"""It is on standby, and nothing runs there; the work has not begun."""
WORKING = "working"
"""The command was started, or an administrator works there."""
CHECKING = "checking"
"""It is back and no longer on standby; its guests are kept away until it is healthy."""
RETURNING = "returning"
"""Its guests come back."""
PHASES = (WAITING, EMPTYING, EMPTY, WORKING, CHECKING, RETURNING)


class Record(NamedTuple):
    """The maintenance of one node.

    ``turn`` is its place in the order. ``command`` is run there, "" for work by hand;
    ``ident`` names its job, "" where there is nothing to wait for. ``guests`` were on
    the node, each with the place where it was put, "" while that is open. ``others``
    are further resources that ran there. ``returns``: the guests come back.
    ``restarts`` and ``uncovered`` are risks that were accepted. ``sleeps``: the work is
    to be switched off, for ``vmha power``. ``problem`` is why it has stopped.
    """

    node: str
    turn: int
    phase: str = WAITING
    command: str = ""
    ident: str = ""
    guests: Mapping[str, str] = {}
    others: tuple[str, ...] = ()
    returns: bool = True
    restarts: bool = False
    uncovered: bool = False
    sleeps: bool = False
    problem: str = ""


FORMAT = stored.Record(
    "maintenance",
    Record,
    remedy="use the version of vmha that has written it, or delete it",
)


def records(cib: etree._Element, sleeper: str = "") -> list[Record]:
    """Return the maintenance that has not ended: first what has begun, then by turn.

    Nodes that sleep are left out, or ``sleeper`` is the only one. Raises Refused for a
    record that this version cannot read.
    """
    wanted = [one for one in _all(cib) if one.sleeps == bool(sleeper)]
    found = [one for one in wanted if sleeper in ("", one.node)]
    return sorted(found, key=lambda one: (one.phase == WAITING, one.turn))


def sleepers(cib: etree._Element) -> list[str]:
    """Return the nodes that sleep, or are about to."""
    return [one.node for one in _all(cib) if one.sleeps]


def _all(cib: etree._Element) -> list[Record]:
    return [_read(node, text) for node, text in _texts(cib).items()]


def _texts(cib: etree._Element) -> dict[str, str]:
    known = Configuration(cib)
    return {
        node: text
        for node, element in known.hosts.items()
        if (text := known.pairs(element, "instance_attributes").get(NAME))
    }


def _read(node: str, text: str) -> Record:
    where = f"the attribute {NAME} of {node}"
    record = FORMAT.read(text, where, node=node)._replace(node=node)
    if record.phase not in PHASES:
        raise FORMAT.damaged(where, f"it has the phase {record.phase!r}")
    return record


def kept(cib: etree._Element, record: Record) -> etree._Element:
    """Return a CIB with this record instead of the node's former one."""
    former = None
    if text := _texts(cib).get(record.node):
        _read(record.node, text)  # one that cannot be read is not replaced
        former = FORMAT.parse(text, NAME)
    words = FORMAT.as_json(record, former)
    del words["node"]
    text = json.dumps(words, separators=(",", ":"))
    return with_attribute(cib, record.node, NAME, text)


def stopped(cib: etree._Element, problem: str, sleeper: str = "") -> etree._Element:
    """Return a CIB that says why maintenance has stopped; with "" it goes on."""
    stored = records(cib, sleeper)
    if stored and stored[0].problem != problem:
        return kept(cib, stored[0]._replace(problem=problem))
    return cib


def erased(cib: etree._Element, node: str) -> etree._Element:
    """Return a CIB without the record of a node."""
    return with_attribute(cib, node, NAME, None)


def on_standby(cib: etree._Element, node: str, is_on: bool) -> etree._Element:
    """Return a CIB in which a node is on standby, or no longer."""
    return with_attribute(cib, node, STANDBY, "on" if is_on else None)


def is_on_standby(cib: etree._Element, node: str) -> bool:
    """Return whether the configuration has a node on standby."""
    known = Configuration(cib)
    pairs = known.pairs(known.hosts.get(node), "instance_attributes")
    return is_true(pairs.get(STANDBY))


def planned(
    names: Sequence[str],
    own: str,
    command: str,
    returns: bool,
    restarts: bool,
    uncovered: bool,
) -> list[Record]:
    """Return the records of nodes before their turn; the own node comes last."""
    ordered = sorted(dict.fromkeys(names), key=lambda name: name == own)
    return [
        Record(
            name,
            turn,
            command=command,
            returns=returns,
            restarts=restarts,
            uncovered=uncovered,
        )
        for turn, name in enumerate(ordered, 1)
    ]


def begun(cib: etree._Element, planned: Sequence[Record]) -> etree._Element:
    """Return a CIB with new records; raises Refused while others are there."""
    former = records(cib)
    if former:
        raise Refused(unfinished(former))
    for one in planned:
        cib = kept(cib, one)
    return cib


def taken_back(cib: etree._Element, is_away: bool, sleeper: str = "") -> etree._Element:
    """Return a CIB in which no node is worked on any more, and the last one comes back.

    If that node ``is_away``, it stays on standby and nothing else is left: it would
    take guests as soon as it is repaired. Raises Refused if nothing has begun.
    """
    found = records(cib, sleeper)
    if not found:
        raise Refused("no maintenance has begun: there is nothing to take back")
    for one in found:
        if one.phase == WAITING or is_away:
            cib = erased(cib, one.node)
        elif one.phase != RETURNING:
            back = one._replace(phase=WORKING, command="", ident="", returns=True)
            cib = kept(cib, back)
    return released(cib) if is_away else cib


def unfinished(found: Sequence[Record]) -> str:
    """Return the sentence about maintenance that was interrupted."""
    names = ", ".join(f"{one.node} ({one.phase})" for one in found)
    return (
        f"the maintenance of {names} has not ended: continue it with vmha maintain "
        "--resume, or take it back with --undo"
    )


def known(cib: etree._Element, one: Record) -> etree._Element:
    """Return a CIB with the next record of a node; raises Halted if it has none."""
    if not any(one.node == found.node for found in _all(cib)):
        raise Halted(
            f"somebody has deleted the record of {one.node}: its work ends here"
        )
    return kept(cib, one)


def with_attribute(
    cib: etree._Element, node: str, name: str, value: str | None
) -> etree._Element:
    """Set or remove an attribute, with the ids that crm_attribute(8) uses."""
    made = with_entries(cib, [] if value is None else [node])
    for element in made.iterfind("configuration/nodes/node"):
        if element.get("uname") != node:
            continue
        present = element.findall(f"instance_attributes/nvpair[@name='{name}']")
        for pair in present:
            parent = pair.getparent()
            if parent is not None:
                parent.remove(pair)
        if value is not None:
            ident = f"nodes-{element.get('id')}"
            own = element.find(f"instance_attributes[@id='{ident}']")
            if own is None:
                own = etree.SubElement(element, "instance_attributes", id=ident)
            words = {"id": f"{ident}-{name}", "name": name, "value": value}
            etree.SubElement(own, "nvpair", words)
    return made
