"""An undo journal without passwords, for other nodes. Pure.

A step holds whole elements of the CIB, with what others have put there. A secret that
the apply has left in place is taken from the CIB again. One that it has changed or
removed is only in the journal of the node that applied.
"""

from __future__ import annotations

import copy
from collections.abc import Iterator

from lxml import etree

from vmha.heartbeat.apply.undo import Step
from vmha.heartbeat.clusterfile import comments, secrets

IN_CIB, GONE = "(withheld: in the CIB)", "(withheld: no longer in the CIB)"
PLACEHOLDER = "lrm://"  # stands for a value that cibsecret keeps


def hidden(steps: list[Step]) -> list[Step]:
    """Return the steps with a mark in place of each secret."""
    steps = copy.deepcopy(steps)
    for step in steps:
        stay = {(e.get("id"), key, value) for e, key, value in _values(step.after)}
        for element, key, value in _values(step.before, step.after):
            if _is_secret(element, key, value):
                is_kept = (element.get("id"), key, value) in stay
                element.set(key, IN_CIB if is_kept else GONE)
        for root in (step.before, step.after):
            if root is None:
                continue
            for remark in root.iter(etree.Comment):
                remark.text = comments.masked(remark.text or "")
    return steps


def filled(steps: list[Step], live: etree._Element) -> tuple[list[Step], list[str]]:
    """Return the steps with the CIB's secrets, and the ids whose value is left out."""
    steps = copy.deepcopy(steps)
    lost = set()
    present = {
        (e.get("id"), key): v for e, key, v in _values(live.find("configuration"))
    }
    for step in steps:
        for element, key, value in _values(step.before, step.after):
            if value == IN_CIB and (element.get("id"), key) in present:
                element.set(key, present[element.get("id"), key])
            elif value in (IN_CIB, GONE):
                element.set(key, "")
                lost.add(str(element.get("id")))
    return steps, sorted(lost)


def _values(*roots: etree._Element | None) -> Iterator[tuple[etree._Element, str, str]]:
    for root in roots:
        if root is None:
            continue
        for element in root.iter("*"):
            for key in ("value", "description"):
                if value := element.get(key):
                    yield element, key, value


def _is_secret(element: etree._Element, key: str, value: str) -> bool:
    name = element.get("name", "") if key == "value" else ""
    is_named = secrets.is_secret(name) or secrets.may_tell(name, value)
    return (is_named and value != PLACEHOLDER) or comments.masked(value) != value
