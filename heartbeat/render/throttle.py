"""Pacemaker's throttle, set for hosts of guests.

Pure. Called by ``rendering``, the import, the forecast and the doctor. Every 30 s each
node compares its load average with ``load-threshold`` times its processors
(controld_throttle.c, the same in Pacemaker 2.1 and 3.0). docs/explanation/failover.md
has the reasons for the values.
"""

from __future__ import annotations

import re

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping

    from vmha.heartbeat.render.model import Policy

LOAD, NODE_LIMIT, BATCH_LIMIT = "load-threshold", "node-action-limit", "batch-limit"
DEFAULTS = {LOAD: "1000%", NODE_LIMIT: "0", BATCH_LIMIT: "0"}
"""For a cluster that has no value. 0 is two for each processor, and no limit."""

PACEMAKERS_PERCENT = 80
ACTIONS_PER_PROCESSOR = 2
_ONE_PROCESSOR = 0.6  # what Pacemaker counts it as
_MODES = (
    (2.0, "one action at a time, and the cluster one for every two nodes"),
    (1.6, "a quarter of its actions at a time"),
    (1.2, "half of its actions at a time"),
)


def given(policy: Policy) -> dict[str, str]:
    """Return the options that the file sets itself."""
    values = {
        LOAD: policy.load_threshold_percent,
        NODE_LIMIT: policy.node_action_limit,
        BATCH_LIMIT: policy.batch_limit,
    }
    return {
        name: f"{value}%" if name == LOAD else str(value)
        for name, value in values.items()
        if value is not None
    }


def chosen(options: Mapping[str, str], name: str) -> int | None:
    """Return a cluster's value for the file, None for vmha's default.

    Also None for what a file cannot say, such as 87.5%: then the cluster keeps it.
    """
    text = options.get(name, DEFAULTS[name])
    found = re.fullmatch(r"([1-9][0-9]{0,4})%?", text)
    return int(found[1]) if found and text != DEFAULTS[name] else None


def effect(threshold: str | None, load: float, processors: float) -> str:
    """Return what a node may run at this load average, "" if it is not throttled."""
    found = re.match(r"[0-9]+(\.[0-9]+)?", threshold or "")
    percent = float(found[0]) if found else PACEMAKERS_PERCENT
    target = percent / 100 * (_ONE_PROCESSOR if processors == 1 else processors)
    return next((text for factor, text in _MODES if 0 < target * factor < load), "")
