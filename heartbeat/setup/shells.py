"""Scripts on the servers that run completely or not at all, if the connection breaks.

Called by ``vmha setup``. sshd does not end a script whose client is gone: it closes its
input and output. Half an input would become half of /etc/hosts, pcs would die at its
next message, and a new run would work beside the old one.

A script that may change the CIB waits while a guest migrates.
"""

from __future__ import annotations

import shlex

from vmha.agents import cib as cibs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.cluster import arming, transition
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.text.durations import at_most

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

LOCK = "/run/vmha-setup.lock"
END = "\x04"
ASKS_S = 30.0
FORMER_S = 3600.0

# The folder is beside the lock, in memory and for root only: the input may be a secret.
# No daemon that the script starts inherits the lock.
WHOLE = """\
folder=$(mktemp -d {lock}.XXXXXX) || exit
trap 'rm -rf "$folder"' EXIT
(umask 077; : >>{lock})
exec 9<{lock}
flock --shared 9
cat >"$folder/in"
[ "$(tail -c 1 "$folder/in")" = "$(printf '\\004')" ] || exit 1
truncate -s -1 "$folder/in"
sh -c {script} <"$folder/in" >"$folder/out" 2>"$folder/err" 9<&-
code=$?
cat "$folder/out"
cat "$folder/err" >&2
exit $code
"""
IS_BUSY = "[ ! -e {lock} ] || flock --wait 2 {lock} true || echo busy"
CIB = "timeout 20 cibadmin --query --local 2>/dev/null || :"  # none without a cluster
IS_IDLE = arming.IDLE + "! idle 2>/dev/null || echo idle"


class Shells(Nodes):
    """Nodes on which a script begins only with all its input, and runs to its end."""

    def __init__(
        self,
        own: str,
        environ: Mapping[str, str],
        tell: Callable[[str], None] = lambda _: None,
    ) -> None:
        super().__init__(own, environ)
        self._tell = tell

    def run(self, node: str, script: str, deadline: Deadline, stdin: str = "") -> str:
        """Return what a script prints on a node; raises Refused, Unreachable."""
        if transition.WRITES.search(script):
            patience = deadline.another(transition.WAITS_S)
            transition.wait(lambda: self._migrations(node), self._tell, patience)
            deadline.postpone(patience.elapsed_s())
        whole = WHOLE.format(lock=LOCK, script=shlex.quote(script))
        return super().run(node, whole, deadline, stdin + END)

    def _migrations(self, node: str) -> list[transition.Migration]:
        def is_idle() -> bool:
            return "idle" in self.run(node, IS_IDLE, Deadline(ASKS_S)).split()

        text = self.run(node, CIB, Deadline(ASKS_S))
        return transition.in_the_way(cibs.parse(text), is_idle) if text.strip() else []

    def wait(self, names: Sequence[str], tell: Callable[[str], None]) -> None:
        """Wait for the scripts of an interrupted run; raises Unreachable."""
        deadline = Deadline(FORMER_S)
        for name in names:
            while self._is_busy(name):
                text = f"{name} still works for an earlier vmha setup"
                if deadline.expired():
                    raise Unreachable(f'{text}: "fuser -v {LOCK}" there shows it')
                tell(f"{text}; waiting, at most {at_most(FORMER_S)}")

    def _is_busy(self, name: str) -> bool:
        try:
            answer = super().run(name, IS_BUSY.format(lock=LOCK), Deadline(ASKS_S))
        except AgentError:  # the first look at it reports that, with advice
            return False
        return "busy" in answer.split()
