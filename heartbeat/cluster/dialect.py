"""A CIB of a newer Pacemaker, in the words that this machine's tools understand.

For a saved CIB, and on a remote host whose members are upgraded. Called by ``observed``
and the forecast for the copy that crm_mon or crm_simulate gets; never give that to a
cluster. Source: lib/pengine/unpack.c of Pacemaker 2.1.5 and 3.0.0.

- The tools do not look at a CIB of a newer feature set than their own (3.0.0: every
  node is offline; 2.1.5: an assertion, where it has to write it). What the scheduler
  makes of a CIB has not changed since 3.0.14, so the copy says that.
- Since 2.1.7 a DC writes ``in_ccm`` and ``crmd`` as times, 0 for "no". Older tools read
  each time as "no", and newer ones still read the words.
- A newer schema is too new.
"""

from __future__ import annotations

import os
from contextlib import suppress

from lxml import etree

from vmha.agents.protocol import linux
from vmha.agents.protocol.errors import Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import BinaryIO

    Change = tuple[etree._Element, str, str]

FEATURES = "3.0.14"
SCHEMAS = "/usr/share/pacemaker"
WORDS = {"in_ccm": ("true", "false"), "crmd": ("online", "offline")}


def written(cib: etree._Element, changes: Iterable[Change] = ()) -> bytes:
    """Return a CIB as text for any crm_mon or crm_simulate, with changed attributes.

    The CIB stays as it is. A large cluster is so written once for each failure, and not
    copied as well.
    """
    changed = [*_in_words(cib), *changes, (cib, "crm_feature_set", FEATURES)]
    before = [(element, key, element.get(key)) for element, key, _ in changed]
    for element, key, value in changed:
        element.set(key, value)
    text = etree.tostring(cib)
    for element, key, old in before:
        if old is None:
            del element.attrib[key]
        else:
            element.set(key, old)
    return text


def has_times(cib: etree._Element) -> bool:
    """Return whether the status is that of a DC with Pacemaker 2.1.7 or later."""
    return any(_in_words(cib))


def _in_words(cib: etree._Element) -> Iterator[Change]:
    for state in cib.iterfind("status/node_state"):
        for name, (yes, no) in WORDS.items():
            since = state.get(name, "")
            if since.isdecimal():
                yield state, name, yes if int(since) else no


def in_memory(content: bytes = b"") -> BinaryIO:
    """Return a file that has no name and no place on a disk: a CIB holds passwords."""
    file = os.fdopen(linux.memfd_create("vmha"), "w+b")
    file.write(content)
    file.flush()
    file.seek(0)
    return file


def require_known_schema(cib: etree._Element) -> None:
    """Raise Refused if a newer schema is why a tool has not accepted a CIB."""
    schema = cib.get("validate-with", "")
    if not schema.startswith("pacemaker-") or not os.path.isdir(SCHEMAS):
        return
    if not os.path.exists(f"{SCHEMAS}/{schema}.rng"):
        raise Refused(
            f"the configuration is from a newer Pacemaker (schema {schema}) than that "
            "of this machine: run vmha on a member of that cluster"
        )


def require_known_file(path: str) -> None:
    """The same for a saved CIB; what else is wrong with it is left to the tool."""
    if not os.path.isfile(path):  # a pipe has been read already
        return
    with suppress(OSError, etree.XMLSyntaxError), open(path, "rb") as file:
        _, root = next(etree.iterparse(file, ("start",), resolve_entities=False))
        require_known_schema(root)
