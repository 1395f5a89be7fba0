"""The revisions of the cluster's own cluster file, and their copies on the nodes.

A revision never changes, and its file is named after its checksum. One cluster property
names the current one, so an old or damaged copy is never taken for it. Other nodes are
reached with shell commands: they may run an older vmha.
"""

from __future__ import annotations

import copy
import hashlib
import re
import shlex
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import lru_cache, partial
from pathlib import Path
from typing import NamedTuple

from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol import durable, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import write_atomically
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import connections
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.clusterfile import document
from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.text.record import Record

FOLDER = "/var/lib/vmha/cluster-file"
PROPERTY = "vmha-cluster-file"
ASKS_S = 10.0
UNUSED_S = 86400.0  # a revision is copied before the CIB names it
_PAIR = f"configuration/crm_config/cluster_property_set/nvpair[@name='{PROPERTY}']"
_CHECKSUM = re.compile(r"[0-9a-f]{64}")
_LIST = "cd {folder} 2>/dev/null && sha256sum -- *.json 2>/dev/null || :"
_WRITE = """\
set -eu
mkdir -p -m 700 {folder}; cd {folder}; umask 077
cat >$$.new; sync $$.new; mv $$.new {checksum}.json; sync . ..
"""


class Superseded(NamedTuple):
    """A setting's former value, which an outdated copy has; "" is none.

    ``known_to`` are the copies that have had the new value: they may go back.
    """

    setting: str
    value: str
    command: str
    known_to: tuple[str, ...] = ()


class Amendment(NamedTuple):
    """A guest's new sizes; without any, the guest is a new clone."""

    guest: str
    sizes: Mapping[str, int] = {}


class Revision(NamedTuple):
    """The file's text, and the last apply with its undo ``journal`` ("" for none).

    ``earlier`` are the revisions before the last applies, the newest first; "" stands
    for the cluster without a file. ``amendments`` came after the apply and outlast its
    undo. ``former_texts`` are checksums.
    """

    text: str
    node: str = ""
    at_s: float = 0.0
    journal: str = ""
    earlier: tuple[str, ...] = ()
    amendments: tuple[Amendment, ...] = ()
    superseded: tuple[Superseded, ...] = ()
    former_texts: tuple[str, ...] = ()


REVISION = Record("revision of the cluster file", Revision, is_stamped=True)


class Missing(Refused):
    """Neither this node nor one that answers has the revision."""


def checksum_of(text: str) -> str:
    """Return a text's SHA-256."""
    return hashlib.sha256(text.encode()).hexdigest()


def named(cib: etree._Element) -> str:
    """Return the checksum of the current revision, "" if the cluster has no file."""
    pair = cib.find(_PAIR)
    value = "" if pair is None else str(pair.get("value"))
    return value if _CHECKSUM.fullmatch(value) else ""


def naming(cib: etree._Element, checksum: str) -> etree._Element:
    """Return the CIB with another current revision, "" for none."""
    changed = copy.deepcopy(cib)
    if checksum and (present := changed.find(_PAIR)) is not None:
        present.set("value", checksum)
        return changed
    for section in changed.findall("configuration/crm_config"):
        section[:] = [options for options in section if options.get("id") != PROPERTY]
        if checksum:
            # In the usual set crm would warn of an unknown option. Every apply would
            # remove a pair whose id begins with "vmha-".
            options = etree.SubElement(section, "cluster_property_set", id=PROPERTY)
            ident = f"current-{PROPERTY}"
            etree.SubElement(options, "nvpair", id=ident, name=PROPERTY, value=checksum)
    return changed


class Revisions:
    """This node's folder, and those of the nodes that are online in a CIB."""

    def __init__(self, nodes: Callable[[], Nodes], folder: str = FOLDER) -> None:
        self.folder = Path(folder)
        self._nodes = nodes
        self._quoted = shlex.quote(folder)

    def local(self, checksum: str) -> Revision | None:
        """Return a revision if this node has it intact; raises BadRecord if newer."""
        text = self._text(checksum)
        return REVISION.read(text, self._path(checksum)) if text else None

    def glance(self, cib: etree._Element) -> Section:
        """Return the current file's YAML unchecked, empty unless this node has it."""
        with suppress(BadRecord):
            if revision := self.local(named(cib)):
                return _glanced(revision.text)
        return Section(0)

    def get(self, checksum: str, cib: etree._Element) -> Revision:
        """Return a revision, from another node if need be; raises Missing."""
        problems = self._fetch([checksum], cib)
        if revision := self.local(checksum):
            return revision
        why = "".join(f" ({problem})" for problem in problems)
        raise Missing(f"no node that answers has the cluster's file{why}")

    def spread(self, revision: Revision, cib: etree._Element) -> tuple[str, list[str]]:
        """Store a revision; return its checksum, and why nodes did not get it.

        Raises OSError if this node cannot store it.
        """
        text = REVISION.text(revision)
        checksum = checksum_of(text)
        self._write(text)
        script = _WRITE.format(folder=self._quoted, checksum=checksum)
        return checksum, _failures(self._ask(cib, script, text))

    def catch_up(self, cib: etree._Element, now_s: float) -> None:
        """Fetch the current revision and its history, and delete the others.

        Raises Missing, BadRecord and OSError.
        """
        if not (checksum := named(cib)):
            return
        needed = [checksum, *filter(None, self.get(checksum, cib).earlier)]
        self._fetch(needed, cib)
        for path in (
            *vfs.glob(self.folder, "*.json"),
            *vfs.glob(self.folder, "*.new"),
        ):
            with suppress(FileNotFoundError):
                if path.stem not in needed and path.stat().st_mtime < now_s - UNUSED_S:
                    path.unlink()

    def holders(self, cib: etree._Element) -> dict[str, bool | AgentError]:
        """Return for each online node whether it has the current revision."""
        checksum = named(cib)
        answers = self._ask(cib, _LIST.format(folder=self._quoted))
        others = {
            node: _lists(answer, checksum) if isinstance(answer, str) else answer
            for node, answer in answers.items()
        }
        return {self._nodes().own: bool(self._text(checksum)), **others}

    def _fetch(self, checksums: Iterable[str], cib: etree._Element) -> list[str]:
        """Copy what this node lacks from others; return what went wrong."""
        lacking = [checksum for checksum in checksums if not self._text(checksum)]
        answers = self._ask(cib, _LIST.format(folder=self._quoted)) if lacking else {}
        problems = _failures(answers)
        for node, listing in answers.items():
            try:
                for checksum in lacking:
                    if _lists(str(listing), checksum) and not self._text(checksum):
                        script = shlex.join(["cat", str(self._path(checksum))])
                        self._write(self._nodes().run(node, script, Deadline(ASKS_S)))
            except (AgentError, OSError) as error:
                problems.append(f"copying from {node}: {error}")
        return problems

    def _ask(
        self, cib: etree._Element, script: str, stdin: str = ""
    ) -> dict[str, str | AgentError]:
        nodes = self._nodes()
        deadline = Deadline(ASKS_S)
        online = set(connections.online(Configuration(cib)))
        questions = {
            node: partial(nodes.run, node, script, deadline, stdin)
            for node in sorted(online - {nodes.own})
        }
        return together(questions, deadline)

    def _text(self, checksum: str) -> str:
        try:
            text = self._path(checksum).read_text("ascii")
        except (OSError, ValueError):
            return ""
        return text if checksum_of(text) == checksum else ""

    def _write(self, text: str) -> None:
        durable.make_folders(self.folder, 0o700)
        write_atomically(str(self._path(checksum_of(text))), text)

    def _path(self, checksum: str) -> Path:
        return self.folder / f"{checksum}.json"


def _lists(listing: str, checksum: str) -> bool:
    return f"{checksum}  {checksum}.json" in listing


def _failures(answers: Mapping[str, str | AgentError]) -> list[str]:
    return [f"{n}: {why}" for n, why in answers.items() if isinstance(why, AgentError)]


@lru_cache(maxsize=1)  # vmha watch looks after each change
def _glanced(text: str) -> Section:
    return document.parse(text)[0]
