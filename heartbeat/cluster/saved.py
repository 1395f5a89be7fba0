"""Files in which the answers of a cluster were saved: a CIB, facts of nodes.

Called by whatever takes such a file by name. A file on a mount that hangs, or a pipe
that nobody writes to, ends with a sentence that names it.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.agents.protocol.files import read_input

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline

# The status has an entry for each guest on each node: 30 x 3000 need about 70 MB.
LARGEST_BYTES = 128 * 1024 * 1024
MOST_TAGS = 2_000_000  # a parsed element needs some hundred bytes, however short it is
MOST_VALUES = 10_000_000


class Unusable(Refused):
    """A file that was named holds nothing to work with; the text says why."""


def text(path: str, deadline: Deadline) -> str:
    """Return a file's text, "-" for standard input; raises Unusable."""
    try:
        content = read_input(path, deadline, LARGEST_BYTES).text
    except AgentError as error:
        raise Unusable(str(error)) from error
    if content.count("<") > MOST_TAGS:
        raise Unusable(f"{path} cannot be used: it has more than {MOST_TAGS} XML tags")
    if content.lstrip().startswith(("{", "[")) and _json_values(content) > MOST_VALUES:
        raise Unusable(f"{path} cannot be used: it has more than {MOST_VALUES} values")
    return content


def _json_values(content: str) -> int:
    """Return an upper bound: these characters may also be inside a string."""
    return sum(map(content.count, ",[{"))
