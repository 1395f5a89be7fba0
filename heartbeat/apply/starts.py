"""Which starts have failed between two readings of a CIB. Pure.

Called by ``vmha apply --wait`` and its like: Pacemaker is also idle after it has given
up. It keeps the last failure of each resource on each node in the status section.
"""

from __future__ import annotations

TYPE_CHECKING = False
if TYPE_CHECKING:
    from lxml import etree

_FAILED = (
    "status/node_state/lrm/lrm_resources/lrm_resource/lrm_rsc_op[@operation='start']"
)


def failed(before: etree._Element, after: etree._Element) -> list[str]:
    """Return a sentence for each failed start that is new."""
    earlier = _failures(before)
    return [text for key, text in _failures(after).items() if key not in earlier]


def _failures(cib: etree._Element) -> dict[tuple[str, ...], str]:
    found: dict[tuple[str, ...], str] = {}
    for start in cib.iterfind(_FAILED):
        resource, is_failure, _ = str(start.get("id")).rpartition("_last_failure_")
        if is_failure:
            node = str(next(start.iterancestors("node_state")).get("uname"))
            why = start.get("exit-reason") or f"exit code {start.get('rc-code')}"
            key = resource, node, str(start.get("transition-key"))
            found[key] = f"{resource} failed to start on {node} ({why})"
    return found
