"""How a guest recovers from a fault, as settings of its resource, and back. Pure.

The policy and the service are meta attributes, so no change of them restarts a guest.
"""

from __future__ import annotations

from collections.abc import Mapping

from vmha.heartbeat.render.marks import PREFIX

POLICY = f"{PREFIX}recovery"
ANSWERS = f"{PREFIX}answers"
AUTO, SERVICE, MANUAL = "auto", "service", "manual"
POLICIES = (AUTO, SERVICE, MANUAL)


def policy(meta: Mapping[str, str]) -> str:
    """Return the policy of a guest with these meta attributes.

    An unknown value counts as manual: whoever set it did not want the default.
    """
    given = meta.get(POLICY, "").lower() or AUTO
    return given if given in POLICIES else MANUAL
