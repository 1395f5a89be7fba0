"""Refuses to start a replicated guest that this site may not run.

Called by start. A ticket keeps Pacemaker from ordering such a start. This also holds
for debug-start, without the constraint, and for a start that was ordered earlier.
"""

from __future__ import annotations

import os

from vmha.agents.cib import tickets
from vmha.agents.protocol.errors import AgentError, Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.agents.vm.presence.claims import Claims
    from vmha.agents.vm.presence.identity import Identity

STORED_CIB = "/var/lib/pacemaker/cib/cib.xml"
SITES = "/etc/vmha/sites"


def require(cib: Configuration, guest: str, uuid: str = "") -> None:
    """Raise Refused for a guest of the other site, or one without its ticket.

    A guest is its UUID, and a ticket holds only the resource with the record's name. So
    a resource of another name is refused at the owner too.
    """
    for name, text in cib.options.items():
        owned = name.removeprefix(tickets.PROPERTY)
        if owned == name:
            continue
        if owned == guest:
            _require_record(cib, owned, text)
        elif uuid and uuid in text:  # also in a record that is damaged otherwise
            raise Refused(f"{guest} is not started: {tickets.renamed(owned)}")


def require_defined(ours: Claims, guest: Identity, uuid: str) -> None:
    """Do as ``require`` for a guest whose UUID only libvirt has named."""
    if guest.uuid or not uuid:
        return
    try:
        cib = ours.configuration()
    except AgentError as error:
        refuse_unknown(ours.resource, error, uuid)
    else:
        require(cib, ours.resource, uuid)


def _require_record(cib: Configuration, owned: str, text: str) -> None:
    from vmha.agents.protocol.formats import KEY, Format

    refusal = f"{owned} is not started"
    form = Format("ownership")
    where = f"the property {tickets.PROPERTY}{owned}"
    record = form.parse(text, where)
    if not isinstance(record, dict) or not (record.get("site") and record.get("peer")):
        raise form.damaged(where, "it names no site")
    form.check(record.get(KEY), where)
    if record["site"] == record["peer"]:
        raise Refused(f"{refusal}: site {record['site']} owns it")
    needed = {tickets.TICKET + owned, str(record.get("lease") or "")} - {""}
    if not needed <= tickets.granted(cib):
        raise Refused(
            f"{refusal}: site {record['peer']} may have taken it over; "
            f"run vmha site resume {owned}"
        )


def refuse_unknown(guest: str, error: AgentError, uuid: str = "") -> None:
    """Raise Refused if a guest may have an owner, although the CIB cannot be read.

    A remote host has no CIB on disk: if it is paired, any guest may have one.
    """
    try:
        with open(STORED_CIB, "rb") as file:
            stored = file.read().decode(errors="replace")
        marks = [f'"{tickets.PROPERTY}{guest}"']
        if uuid:
            marks.append(f"&quot;uuid&quot;:&quot;{uuid}")
        may_have_owner = any(mark in stored for mark in marks)
    except OSError:
        may_have_owner = os.path.isdir(SITES) and bool(os.listdir(SITES))
    if may_have_owner:
        raise Refused(
            f"{guest} is not started: which site owns it is unknown: {error}"
        ) from error
