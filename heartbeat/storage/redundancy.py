"""What guests' storage needs of the nodes, if it keeps its copies on their own disks.

Commands that take a node away or bring it back ask here, for all kinds at once. Storage
outside the cluster needs nothing of a node. Functions raise AgentError.
"""

from __future__ import annotations

from vmha.agents.cib import Configuration
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.storage.interface import Stranded

REPORTS_S = 120.0


def is_used(cib: Configuration) -> bool:
    """Return whether any guest has such a storage; it then decides where that runs."""
    return any(kind.is_used(cib) for kind in kinds.REDUNDANT)


def refusals(
    context: Context, cib: Configuration, node: str = "", guest: str = ""
) -> list[Refusal]:
    """Return what cannot do without a node; for "", all that lacks a current copy.

    With ``guest``, only its own storage counts.
    """
    return [
        refusal
        for kind in kinds.REDUNDANT
        for refusal in kind.refusals(context, cib, node, guest)
    ]


def await_copies(context: Context, cib: Configuration) -> list[str]:
    """Wait for current copies while they advance; return a sentence for each lack."""
    return [
        text for kind in kinds.REDUNDANT for text in kind.await_copies(context, cib)
    ]


def await_connections(context: Context, cib: Configuration) -> list[str]:
    """Wait only until guests could start; return a sentence for each that could not."""
    return [
        text
        for kind in kinds.REDUNDANT
        for text in kind.await_connections(context, cib)
    ]


def warnings_without_nodes(cib: Configuration) -> list[str]:
    """Return what to know before the cluster goes on without absent nodes."""
    return [kind.without_nodes for kind in kinds.REDUNDANT if kind.is_used(cib)]


def stranded(context: Context, wait_s: float = REPORTS_S) -> tuple[Stranded, ...]:
    """Return the guests that quorum alone does not start; wait so long for reports."""
    return tuple(
        guest for kind in kinds.REDUNDANT for guest in kind.stranded(context, wait_s)
    )
