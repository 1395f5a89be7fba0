"""The clone of ``ocf:vmha:GuestWatch``, and which guests it watches.

Pure. Called by ``rendering`` and the doctor. No constraint names the clone, so it never
stops or delays a guest. docs/explanation/recovery.md describes its effect.
"""

from __future__ import annotations

from vmha.heartbeat.render.configuration import Operation, Primitive
from vmha.heartbeat.render.health import EXEMPT, STAYS
from vmha.heartbeat.render.marks import MARK, MARKED, PREFIX

AGENT = "ocf:vmha:GuestWatch"
"""The default of the parameter, for guests and the listener."""


def resource() -> Primitive:
    """Return the resource.

    It also runs on nodes that Pacemaker considers unhealthy, because guests may run
    there. A failed stop is ignored, so that it never fences a node. A failed start is
    repeated after a minute.
    """
    operations = (
        Operation("monitor", 5, 10),
        Operation("start", 0, 20),
        Operation("stop", 0, 20, {"on-fail": "ignore"}),
    )
    return Primitive(
        f"{PREFIX}guest-watch",
        AGENT,
        meta={MARK: MARKED, "failure-timeout": "60s"},
        operations=operations,
        clone={EXEMPT: "true", **STAYS},
    )
