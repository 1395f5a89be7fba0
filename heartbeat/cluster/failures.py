"""Takes away the failures that an operation has caused, and no older ones.

Called by drills, and after guests were moved that could not move live.
"""

from __future__ import annotations

import contextlib

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

    from vmha.heartbeat.cluster.observed import Observed

REFRESH_S = 20.0


def refresh(
    before: Observed, after: Observed, await_migrations: Callable[[], None]
) -> bool:
    """Forget the failures that came between two looks; return whether there were any.

    A refresh, not a cleanup, which may restart a guest (decision 0030).
    """
    old = {one.resource for one in before.failures}
    new = {one.resource for one in after.failures} - old
    for name in sorted(new):
        with contextlib.suppress(AgentError):
            await_migrations()
            words = ["crm_resource", "--refresh", "--resource", name]
            process.run(words, Deadline(REFRESH_S))
    return bool(new)
