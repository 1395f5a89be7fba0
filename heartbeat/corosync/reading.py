"""``corosync.conf`` as nested sections, and its settings for quorum.

Called by forecasts (two_node and qdevice stand in no CIB), by import and by the doctor.
Pure, but for ``read_own``. Sections may repeat, so each is a list.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.files import BYTE_ORDER_MARK, SAVE_PLAIN, read_input

PATH = "/etc/corosync/corosync.conf"
TWO = 2
# Seen with "corosync -t" of 3.1.7: a byte order mark is a parser error, CRLF is not.
NOT_PLAIN = f"Corosync cannot start with this node's {PATH}: {SAVE_PLAIN}."


@dataclass
class Section:
    """One section: its words, and the sections in it by their name."""

    words: dict[str, str] = field(default_factory=dict)
    inner: dict[str, list[Section]] = field(default_factory=dict)

    def first(self, *path: str) -> Section:
        """Return the first section at a path; an empty one where there is none."""
        found = self
        for name in path:
            found = found.inner.get(name, [Section()])[0]
        return found


class BadConf(ValueError):
    """A line is no part of a corosync.conf; ``line`` is its number."""

    def __init__(self, line: int, text: str) -> None:
        self.line = line
        super().__init__(f"line {line} of corosync.conf is not understood: {text!r}")


def parse(text: str) -> Section:
    """Return the file's sections; raises BadConf."""
    stack = [Section()]
    for number, raw in enumerate(text.splitlines(), 1):
        line = raw.strip()
        if not line or line.startswith("#"):
            continue
        if line.startswith(BYTE_ORDER_MARK):  # of a node's file, as Corosync gets it
            raise BadConf(number, "a byte order mark")
        if line.endswith("{"):
            made = Section()
            stack[-1].inner.setdefault(line[:-1].strip(), []).append(made)
            stack.append(made)
        elif line == "}" and len(stack) > 1:
            stack.pop()
        elif ":" in line:
            name, _, value = line.partition(":")
            stack[-1].words[name.strip()] = value.strip()
        else:
            raise BadConf(number, line)
    if len(stack) > 1:
        raise BadConf(len(text.splitlines()), "the end, before a section's")
    return stack[0]


def has_two_node(conf: Section) -> bool:
    """Return whether votequorum lets one of two nodes go on."""
    return conf.first("quorum").words.get("two_node") == "1"


def qdevice_host(conf: Section) -> str | None:
    """Return the host of the arbiter, None without one."""
    return conf.first("quorum", "device", "net").words.get("host")


def has_last_man(conf: Section) -> bool:
    """Return whether the arbiter lets the last node go on: lms with its own votes.

    With fewer votes than corosync-qdevice(8) gives by itself it could not.
    """
    device = conf.first("quorum", "device")
    is_lms = device.first("net").words.get("algorithm") == "lms"
    return is_lms and "votes" not in device.words


def addresses(
    conf: Section, ids: Mapping[str, str] | None = None
) -> dict[str, tuple[str, ...]]:
    """Return each node's addresses by its name, link by link.

    A node without a name has the one that ``ids`` gives for its nodeid, else its first
    address.
    """
    found = {}
    for node in conf.first("nodelist").inner.get("node", []):
        links = sorted(n for n in node.words if n.startswith("ring"))
        rings = tuple(node.words[n] for n in links if n.endswith("_addr"))
        name = node.words.get("name") or (ids or {}).get(node.words.get("nodeid", ""))
        name = name or (rings[0] if rings else "")
        if name:
            found[name] = rings
    return found


def read_own(
    deadline: Deadline, saved: set[str] | None
) -> tuple[Section, tuple[str, ...]]:
    """Return this node's corosync.conf; another, and why, where it is unread.

    ``saved`` are the nodes of a saved CIB. The file of another cluster than theirs says
    nothing of them; two nodes are then taken for two_node, as the doctor does.
    """
    try:
        file = read_input(PATH, deadline)
        conf = parse(file.text)
    except (AgentError, BadConf) as error:
        if saved is None:
            sentence = f"{error}: vmha assumes neither two_node nor a qdevice."
            return Section(), (sentence,)
    else:
        listed = conf.first("nodelist").inner.get("node", [])
        if saved is None or {one.words.get("name") for one in listed} == saved:
            is_accepted = file.encoding == "UTF-8" and not file.mark
            return conf, () if is_accepted else (NOT_PLAIN,)
    if len(saved) != TWO:
        return Section(), ()
    sentence = (
        "This is a saved CIB without its cluster's corosync.conf: vmha assumes "
        "two_node for its two nodes, and no qdevice."
    )
    return parse("quorum {\n two_node: 1\n}"), (sentence,)
