"""The definition of a new guest on the nodes: on all of them, or on none.

Called by what makes a guest (``vmha clone``). A definition may contain secrets: it goes
over standard input, and is never readable by more users than that of the guest after
which it is made. One that is there already, with another text, is left as it is.
"""

from __future__ import annotations

import shlex
from functools import partial
from typing import NamedTuple

from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster.parallel import together

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes

# On shared storage the nodes write the same file at once, which must do no harm.
WRITE = """\
set -eu
umask 077
new={path}.vmha-new.$(uname -n).$$
trap 'rm -f "$new"' EXIT
cat > "$new"
if [ -e {like} ]; then
    chown --reference={like} "$new"
    chmod --reference={like} "$new"
fi
sync "$new"
[ -e {path} ] || mv -n "$new" {path}
if [ -e "$new" ] && ! cmp -s "$new" {path}; then
    echo "there is another file "{path} >&2
    exit 1
fi
rm -f "$new"
sync "$(dirname {path})"
"""
REMOVE = "if cmp -s - {path}; then rm -f {path}; fi"


class File(NamedTuple):
    """A definition in a file; it gets the owner and the mode of the file ``like``."""

    path: str
    like: str

    def made(self) -> str:
        """Return the script that makes it from standard input."""
        return WRITE.format(path=shlex.quote(self.path), like=shlex.quote(self.like))

    def removed(self) -> str:
        """Return the script that removes it, if it is the one on standard input."""
        return REMOVE.format(path=shlex.quote(self.path))


class Persistent(NamedTuple):
    """A definition that libvirt keeps itself."""

    uuid: str
    uri: str

    def made(self) -> str:
        """Return the script that makes it from standard input."""
        return virsh.define(self.uri)

    def removed(self) -> str:
        """Return the script that removes it."""
        return virsh.undefine(self.uri, self.uuid)


def spread(
    nodes: Nodes,
    names: Sequence[str],
    place: File | Persistent,
    xml: str,
    deadline: Deadline,
) -> None:
    """Give every node the definition; raises Refused, and then none has it."""
    script = place.made()
    asked = {name: partial(nodes.run, name, script, deadline, xml) for name in names}
    failed = [
        f"{name}: {answer}"
        for name, answer in together(asked, deadline).items()
        if isinstance(answer, AgentError)
    ]
    if failed:
        withdraw(nodes, names, place, xml, deadline)
        raise Refused(f"not every node can have the definition: {'; '.join(failed)}")


def withdraw(
    nodes: Nodes,
    names: Sequence[str],
    place: File | Persistent,
    xml: str,
    deadline: Deadline,
) -> None:
    """Take the definition away again, where a node answers."""
    script = place.removed()
    limit = deadline.part(60.0)
    together({n: partial(nodes.run, n, script, limit, xml) for n in names}, limit)
