"""Gives a running guest other parameters, for which Pacemaker would restart it.

Pacemaker restarts a resource if the digest of its parameters that are not reloadable
differs from that in its history. If only the digest of all parameters differs, it calls
reload-agent, and records that as a start with the new ones. So the patch that changes
the parameters also sets the first digest. Sources: pcmk__check_action_config(), and
update_history_cache() in controld_execd.c.
"""

from __future__ import annotations

import tempfile

from lxml import etree

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import answers

RESTART = "op-restart-digest"
_HISTORY = "status/node_state[@uname='{node}']/lrm/*/lrm_resource[@id='{guest}']"


def for_restart(cib: etree._Element, guest: str, node: str, deadline: Deadline) -> str:
    """Return the digest of a guest's parameters in this CIB; raises AgentError."""
    words = ["crm_resource", "--digests", "--resource", guest, "--node", node]
    with tempfile.NamedTemporaryFile(prefix="vmha-") as file:
        etree.ElementTree(cib).write(file.name)
        saved = {"CIB_file": file.name}
        answer = process.run([*words, "--output-as=xml"], deadline, saved)
    if answer.exit_code != 0:
        raise Refused(f"the digests of {guest} are unknown: {answers.reason(answer)}")
    root = etree.fromstring(answer.stdout.encode())
    return str(root.xpath("string(//digest[@type='nonreloadable']/@hash)"))


def accept(cib: etree._Element, guest: str, node: str, digest: str) -> None:
    """Put that digest into the guest's history. A forecast shows whether it is enough.

    A probe that has found the guest running has a second record without the digest.
    """
    for history in cib.iterfind(_HISTORY.format(node=node, guest=guest)):
        for action in history.findall("lrm_rsc_op[@interval='0'][@rc-code='0']"):
            if action.get("id") == f"{guest}_last_failure_0":
                history.remove(action)
            elif action.get(RESTART):
                action.set(RESTART, digest)
