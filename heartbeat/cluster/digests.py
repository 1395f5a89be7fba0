"""Gives a running guest other parameters, for which Pacemaker would restart it.

Pacemaker restarts a resource if the digest of its parameters that are not reloadable
differs from that in its history. If only the digest of all parameters differs, it calls
reload-agent, and records that as a start with the new ones. So the patch that changes
the parameters also sets the first digest. Sources: pcmk__check_action_config(), and
update_history_cache() in controld_execd.c.
"""

from __future__ import annotations

import re
import tempfile

from lxml import etree

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import answers, libcib

RESTART = "op-restart-digest"
ELECTING_FEATURES = [3, 19]  # Pacemaker 2.1.7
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


def needs_libcib(cib: etree._Element, patch: str) -> bool:
    """Return whether a patch sets a digest that would not last if cibadmin sent it."""
    return _elects(cib) and f'<change-attr name="{RESTART}"' in patch


def why_unacceptable(cib: etree._Element, deadline: Deadline) -> str:
    """Say why this host cannot send such a patch to the live cluster; else ""."""
    if not _elects(cib):
        return ""
    answer = process.run(libcib.command(), deadline, stdin="")
    return f"libcib: {answers.reason(answer)}" if answer.exit_code else ""


def _elects(cib: etree._Element) -> bool:
    numbers = re.findall(r"\d+", cib.get("crm_feature_set", ""))
    return [int(number) for number in numbers] >= ELECTING_FEATURES
