"""Reads what Pacemaker remembers: its fencing history, and last operations in the CIB.

Pure. Called by ``node``. These survive rotated logs, but have one entry for each
operation of a resource on a node, and often whole seconds only.
"""

from __future__ import annotations

import re

from lxml import etree

from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.records.event import (
    CLUSTER,
    FENCED,
    MIGRATE_FROM,
    MIGRATE_TO,
    MONITOR,
    OK,
    START,
    STOP,
    SUCCESSES,
    Event,
)
from vmha.heartbeat.records.lines import WHOLE_S, of_words

_KINDS = (START, STOP, MIGRATE_TO, MIGRATE_FROM, MONITOR)
_MOMENT = re.compile(r"(\S+ [\d:]{8})(?:\.(\d+))? ?(\S*)")


def fencings(text: str) -> list[Event]:
    """Read ``stonith_admin --history``; its times are exact since Pacemaker 2.1.6."""
    parser = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
    try:
        root = etree.fromstring(text.encode(), parser)
    except etree.XMLSyntaxError as error:
        raise Unreachable(f"the answer of the fencer is not XML: {error}") from error
    return [event for one in root.iter("fence_event") for event in _fencing(one)]


def _fencing(one: etree._Element) -> list[Event]:
    moment = _MOMENT.fullmatch(str(one.get("completed") or ""))
    if one.get("action") not in ("off", "reboot") or moment is None:
        return []  # one under way has no time
    digits = moment[2] or ""
    at_s = of_words(moment[1], moment[3])
    at_s += float(f"0.{digits}") if digits else WHOLE_S
    is_done = one.get("status") == "success"
    return [
        Event(
            at_s,
            FENCED,
            str(one.get("target")),
            str(one.get("delegate") or ""),
            CLUSTER,
            0.001 if digits else WHOLE_S,
            result=OK if is_done else "failed",
            text=str(one.get("exit-reason") or ""),
        )
    ]


def operations(cib: etree._Element, node: str) -> list[Event]:
    """Read the last operations of each resource on a node; by that node's clock."""
    found = []
    for state in cib.iterfind("status/node_state"):
        if state.get("uname") != node:
            continue
        for resource in state.iterfind("lrm/lrm_resources/lrm_resource"):
            name = str(resource.get("id")).partition(":")[0]
            for one in resource.iterfind("lrm_rsc_op"):
                event = _operation(one, name, node)
                found += [event] if event else []
    return found


def _operation(one: etree._Element, resource: str, node: str) -> Event | None:
    """Return an operation; ``last-rc-change`` is between its beginning and its end."""
    kind, code = str(one.get("operation")), str(one.get("rc-code"))
    interval_s, took_s = (
        int(text) / 1000 if text.isdigit() else 0.0
        for text in (str(one.get("interval")), str(one.get("exec-time")))
    )
    at = str(one.get("last-rc-change"))
    is_monitor = kind == MONITOR
    is_probe = is_monitor and not interval_s
    is_plain = is_monitor and code in SUCCESSES
    if kind not in _KINDS or not at.isdigit() or is_probe or is_plain:
        return None
    if str(one.get("op-status")) not in ("0", "2", "4"):  # done, timed out, failed
        return None
    return Event(
        int(at) + WHOLE_S,
        kind,
        resource,
        node,
        CLUSTER,
        WHOLE_S + took_s,
        interval_s if is_monitor else took_s,
        OK if code in SUCCESSES else code,
        str(one.get("exit-reason") or ""),
    )
