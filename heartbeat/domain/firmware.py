"""The steps by which UEFI variables and TPM state get the content of a copy.

Called for a restore while the guest is stopped. Such a file may be shared, or each
node may have its own, and the guest may start on any node. So all nodes get it. What
each one had is kept in the folder of copies, and any node can give it back.

The content goes over standard input: it has the guest's keys.
"""

from __future__ import annotations

import base64
import hashlib
import shlex
from pathlib import Path
from typing import NamedTuple

from vmha.agents.domainxml.firmware import TPM_FOLDER
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.domain.hosts import Hosts
from vmha.heartbeat.records.restores import Part, Step
from vmha.heartbeat.text.record import Record

READ = """\
set -eu
[ -e {path} ] || exit 0
stat -L -c '%u:%g %a' {path}
base64 -w 0 {path}
"""
# swtpm must reach its folder. A node without the folder of another file has not mounted
# it, and cannot run the guest. If the owner is unknown here, libvirt sets its own.
WRITE = """\
set -eu
path=$(readlink -m {path})
if {makes_folder}; then (umask 066; mkdir -p "${{path%/*}}"); fi
[ -d "${{path%/*}}" ] || exit 3
umask 077
new=$path.vmha-new
trap 'rm -f "$new"' EXIT
rm -f "$new"
base64 -d > "$new"
if chown {owner} "$new" 2>/dev/null; then chmod {mode} "$new"; fi
sync "$new"
[ "$(sha256sum < "$new")" = "{digest}  -" ] || exit 4
mv -f "$new" "$path"
sync "${{path%/*}}"
for above in "${{path%/*}}/.." "${{path%/*}}/../.."; do
    if {makes_folder} && [ -r "$above" ]; then sync "$above"; fi
done
"""
REMOVE = """\
path=$(readlink -m {path})
rm -f "$path" && if [ -d "${{path%/*}}" ]; then sync "${{path%/*}}"; fi
"""


class Content(NamedTuple):
    """A file of one node: user:group, its mode in octal, and its bytes in base64."""

    owner: str
    mode: str
    encoded: str


FORMAT = Record("previous firmware", dict[str, Content], rows=(Content,))


class FirmwareSteps:
    """For a firmware file; see ``exchange.Steps``."""

    def __init__(self, hosts: Hosts) -> None:
        self._hosts = hosts

    def check(self, part: Part) -> None:
        """Do nothing: the locks of the disks show whether the guest runs."""

    def keep(self, part: Part) -> bool:
        """Read the file on every node, before any is written: they may share it."""
        answers = self._hosts.ask(READ.format(path=shlex.quote(part.path)))
        kept = {
            n: Content(*[*said.split(), "", "", ""][:3]) for n, said in answers.items()
        }
        write_atomically(part.former, FORMAT.text(kept))
        return True

    def put(self, part: Part) -> str:
        """Write the copy's file on each node whose own one is kept."""
        encoded = base64.b64encode(Path(part.new).read_bytes()).decode()
        usual = Content(part.owner, f"{part.mode:o}", encoded)
        done = [
            node
            for node, had in _kept(part).items()
            if self._write(node, part, (had or usual)._replace(encoded=encoded))
        ]
        return self._undone(part, done)

    def take_back(self, part: Part) -> str:
        """Give all nodes the file with which the guest ran last.

        If it was stopped before the restore, each node gets its own one again.
        """
        if part.step is Step.OLD:
            return ""
        kept = _kept(part)
        remove = REMOVE.format(path=shlex.quote(part.path))
        if last := kept.get(part.node):
            kept = dict.fromkeys(kept, last)
        # Removals come first: a node that did not see a shared file may see it by now.
        done = [n for n in kept if not kept[n] and self._hosts.run(n, remove, "")]
        done += [n for n, had in kept.items() if had and self._write(n, part, had)]
        return self._undone(part, [*done, *self._hosts.without(kept)])

    def _write(self, node: str, part: Part, content: Content) -> bool:
        is_own = node == self._hosts.nodes.own
        script = WRITE.format(
            path=shlex.quote(part.path),
            makes_folder=str(is_own or part.path.startswith(TPM_FOLDER)).lower(),
            owner=shlex.quote(content.owner),
            mode=shlex.quote(content.mode),
            digest=hashlib.sha256(base64.b64decode(content.encoded)).hexdigest(),
        )
        return self._hosts.run(node, script, content.encoded)

    def _undone(self, part: Part, done: list[str]) -> str:
        others = ", ".join(self._hosts.without(done))
        if not others:
            return ""
        return (
            f"{part.path} could not be written on {others}: unless the nodes share it, "
            "copy it there before the guest starts there"
        )


def _kept(part: Part) -> dict[str, Content | None]:
    """Return what each node had, None where it had no file."""
    kept = FORMAT.read(Path(part.former).read_bytes(), part.former)
    return {node: had if had.owner else None for node, had in kept.items()}
