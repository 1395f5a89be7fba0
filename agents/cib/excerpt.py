"""The part of a large CIB that an operation on one guest needs, on a remote host.

With 500 guests a CIB has megabytes. For a remote host a member compresses, unpacks and
forwards them, and its controller does nothing else meanwhile. So the CIB manager
selects by XPath. Left out are the guests that cannot have the same definition, their
constraints, the fence devices, and all status except tickets, which nodes are up, and
the history of this guest and of the connections. So ``stopped`` misses no host in it,
but may doubt one that has left in order.
"""

from __future__ import annotations

import os
from xml.etree.ElementTree import Element, SubElement

from vmha.agents.cib import Configuration, is_false, parse, tickets

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable

_SECTIONS = ("crm_config", "nodes", "rsc_defaults", "op_defaults")


def read(
    query: Callable[[list[str]], str], guest: str, definition: str
) -> Configuration:
    """Return the excerpt, or the whole CIB where an excerpt could mislead.

    ``query`` runs ``cibadmin --query`` with more words. ``definition`` is the guest's
    parameter config or domain.
    """
    name = os.path.basename(os.path.normpath(definition))
    if "'" in guest + name:  # XPath has no escape for it
        return parse(query([]))
    root = Element("cib")
    section = SubElement(root, "configuration")
    resources, constraints = (
        SubElement(section, t) for t in ("resources", "constraints")
    )
    parents = {**dict.fromkeys(_SECTIONS, section), "rsc_location": constraints}
    for match in parse(query(["--xpath", _configured(guest, name)])).root:
        parents.get(match.tag, resources).append(match)
    cib = Configuration(root)
    # In an opt-in cluster, constraints of a group or a pattern may allow its hosts.
    is_opt_in = is_false(cib.options.get("symmetric-cluster"))
    if is_opt_in or root.find(".//*[@id-ref]") is not None:
        return parse(query([]))
    words = ["--no-children", "--xpath", _observed(guest)]
    _add_status(SubElement(root, "status"), parse(query(words)).root)
    return cib


def _observed(guest: str) -> str:
    """Return the XPath for the status."""
    states = "/cib/status/node_state"
    histories = f"{states}/lrm/lrm_resources/lrm_resource"
    own = f"{histories}[@id='{guest}']"
    of_use = "lrm_rsc_op[not(@operation='monitor' and @interval='0' and @rc-code='7')]"
    connections = f"{histories}[@type='remote'][{of_use}]"
    paths = (
        "/cib/configuration",  # it always matches: no match is an error
        states,
        *(own, f"{own}/lrm_rsc_op"),
        *(connections, f"{connections}/{of_use}"),
        f"/cib/{tickets.STATES}",
    )
    return "|".join(paths)


def _add_status(status: Element, matches: Element) -> None:
    """Nest the matches again: each one follows its parent."""
    granted = SubElement(status, "tickets")
    resources = history = status
    for match in matches:
        if match.tag == "ticket_state":
            granted.append(match)
        elif match.tag == "node_state":
            status.append(match)
            resources = match
        elif match.tag == "lrm_resource":
            if resources.tag == "node_state":
                resources = SubElement(SubElement(resources, "lrm"), "lrm_resources")
            resources.append(match)
            history = match
        elif match.tag == "lrm_rsc_op":
            history.append(match)


def _configured(guest: str, name: str) -> str:
    """Return the XPath for the configuration; matches come in the CIB's order."""
    needed = (
        "not(self::primitive[@type='VirtualMachine' or @class='stonith'])",
        f"@id='{guest}'",
        f"instance_attributes[@id-ref or nvpair[@id-ref or contains(@value,'{name}')]]",
    )
    paths = (
        *_SECTIONS,
        f"resources/*[{' or '.join(needed)}]",
        f"constraints/rsc_location[@rsc='{guest}']",
    )
    return "|".join(f"/cib/configuration/{path}" for path in paths)
