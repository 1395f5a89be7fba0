"""Corrects what crm_mon shows of a resource that has a pending monitor. Pure.

If a first monitor fails or ends as degraded, its result gets another record, and its
own stays pending for good. Pacemaker shows only the first pending record of a resource
(unpack.c, unpack_rsc_op). So that one hides each later start, stop and migration.
"""

from __future__ import annotations

from vmha.agents.protocol.exitcodes import DEGRADED

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Element

MONITORING = "Monitoring"
_PENDING = "lrm_rsc_op[@op-status='-1']"
# cibadmin fails without a match, and the nodes are always there.
QUERY = (
    *("cibadmin", "--query", "--xpath"),
    f"/cib/configuration/nodes|/cib/status/node_state[.//{_PENDING}]",
)
# As in native.c, native_pending_state.
_ROLES = {
    "start": "Starting",
    "stop": "Stopping",
    "migrate_to": "Migrating",
    "migrate_from": "Migrating",
}


def monitored(shown: Element) -> list[Element]:
    """Return the resources in crm_mon's answer that may need a correction.

    A clone's instances are left out: each has the history of its own node.
    """
    return [
        resource
        for path in ("resources/resource", "resources/group/resource")
        for resource in shown.findall(f"{path}[@pending='{MONITORING}']")
    ]


def correct(resource: Element, histories: Element) -> None:
    """Show what is really under way; ``histories`` is the answer to ``QUERY``."""
    nodes = [node.get("name") for node in resource.findall("node")]
    role = ""
    is_monitoring = False
    for node in histories.findall("node_state"):
        for history in node.findall(f"lrm/*/*[@id='{resource.get('id')}']"):
            for record in history.findall(_PENDING):
                if record.get("interval") == "0":
                    role = _ROLES.get(str(record.get("operation")), role)
                elif node.get("uname") in nodes and not _has_result(record, history):
                    is_monitoring = True
    if role:
        resource.set("role", role)
    if role or not is_monitoring:
        resource.set("pending", "")


def _has_result(record: Element, history: Element) -> bool:
    """Several monitors that are degraded share one result: that of the last one."""
    key = record.get("transition-key")
    if len(history.findall(f"lrm_rsc_op[@transition-key='{key}']")) > 1:
        return True
    degraded = history.findall(f"lrm_rsc_op[@rc-code='{DEGRADED}']")
    return any(_began_s(result) >= _began_s(record) for result in degraded)


def _began_s(record: Element) -> int:
    return int(record.get("last-rc-change") or 0)
