"""The live cluster: its CIB read, and changed against the very one that was read.

Called by apply, undo and daily operations; diff, import and the doctor only read.
Nothing is changed while a guest migrates: see ``transition``. Pacemaker's tools do the
work: ``cibadmin``, ``crm_diff``; they take the CIB from CIB_file where the environment
names one.
"""

from __future__ import annotations

import copy
import os
import tempfile

from lxml import etree

from vmha.agents import pacemaker
from vmha.agents.cib import Configuration
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import (
    answers,
    dialect,
    digests,
    libcib,
    shutdown,
    transition,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from vmha.agents.protocol.deadline import Deadline

# Without a timeout, crmadmin 2.1.5 spins for ever if the node that it asks is lost.
ADMIN = ("crmadmin", "--output-as=xml", "--timeout=10s")
ADMIN_S = 15.0
ANSWERS_S = 30.0
REACTION_S = 1.0  # after which Pacemaker has seen a change
PAUSE_S = 0.5
QUIET = 3  # idle so often in a row: between two transitions it is so once

ENVIRONMENT = ("CIB_file", "CIB_shadow", "CIB_shadow_dir")


class Moved(AgentError):
    """The CIB has changed since it was read; nothing was applied."""

    def __init__(self, read: str, found: str) -> None:
        self.read = read
        self.found = found
        self.is_status = read.rpartition(".")[0] == found.rpartition(".")[0]
        part = "status" if self.is_status else "configuration"
        super().__init__(
            f"nothing was changed: the cluster's {part} has changed since the "
            f"difference was shown (version {read} then, {found} now); look at the "
            "difference again"
        )


class Migrating(Refused):
    """A change was planned while a guest migrated; nothing was applied."""

    def __init__(self, migrations: list[transition.Migration]) -> None:
        super().__init__(
            f"nothing was changed: {transition.described(migrations)}, and a change "
            "could restart it; try again when no guest migrates"
        )


class ShutDown(Refused):
    """Pacemaker does not run here, and its last ``cib`` has a whole shutdown."""

    def __init__(self, cib: Configuration, record: shutdown.Shutdown) -> None:
        self.cib = cib
        self.shutdown = record
        super().__init__(f"Pacemaker does not run on this node; {record.text}")


class Cluster:
    """The cluster of this node, or the file that CIB_file names.

    Each method raises NotInstalled, Unreachable, or Refused with the tool's words.
    ``tell`` gets what a change waits for.
    """

    def __init__(
        self, environ: Mapping[str, str], tell: Callable[[str], None] = lambda _: None
    ) -> None:
        self._tell = tell
        self._environ = {n: environ[n] for n in ENVIRONMENT if n in environ}
        self._is_saved = "CIB_file" in environ

    def read(self, deadline: Deadline) -> etree._Element:
        """Return the CIB with its status."""
        return parsed(self._run(["cibadmin", "--query"], deadline))

    def version(self, deadline: Deadline) -> str:
        """Return the CIB's version, without reading the CIB."""
        words = ["cibadmin", "--query", "--no-children"]
        return version(parsed(self._run(words, deadline)))

    def change(
        self, before: etree._Element, after: etree._Element, deadline: Deadline
    ) -> None:
        """Make ``after`` of ``before`` in one step, or raise Moved or Migrating.

        The patch carries the versions of both. Pacemaker refuses it where the CIB is
        no longer ``before``, be it one status update later: what was predicted from it
        would then not hold. So a migration that has begun since is safe, too.
        """
        if migrations := self._in_the_way(before, deadline):
            raise Migrating(migrations)
        with tempfile.TemporaryDirectory(prefix="vmha-") as folder:
            paths = [os.path.join(folder, name) for name in ("old.xml", "new.xml")]
            for path, cib in zip(paths, (before, after)):
                etree.ElementTree(cib).write(path)
            words = ["crm_diff", "--original", paths[0], "--new", paths[1]]
            patch = process.run(words, deadline)
        if patch.exit_code not in (0, 1) or not patch.stdout:  # 1: they differ
            raise Refused(f"crm_diff failed: {answers.reason(patch)}")
        words = ["cibadmin", "--patch", "--xml-pipe"]
        if not self._environ and digests.needs_libcib(before, patch.stdout):
            words = libcib.command()
        answer = process.run(words, deadline, self._environ, patch.stdout)
        if answer.exit_code == 0:
            return
        found = version(self.read(deadline))
        if found != version(before):
            raise Moved(version(before), found)
        raise Refused(f"Pacemaker refuses the change: {answers.reason(answer)}")

    def amend(
        self,
        make: Callable[[etree._Element], etree._Element],
        deadline: Deadline,
    ) -> etree._Element:
        """Read the CIB, make another one of it, and change it; return what was made.

        Where somebody was faster, it begins again with theirs: nothing is overwritten.
        The time that it waits for migrations is added to the deadline.
        """
        patience = deadline.another(transition.WAITS_S)
        while True:
            before = self.read(deadline)
            after = make(before)
            if etree.tostring(after) == etree.tostring(before):
                return before
            try:
                self.change(before, raised(after), deadline)
                return after
            except Migrating:
                deadline.postpone(self.await_migrations(patience))
            except Moved:
                if deadline.expired():
                    raise
                deadline.sleep(PAUSE_S)

    def delete(self, paths: list[str], deadline: Deadline) -> None:
        """Delete what these XPaths match, in one step; no match is no error."""
        deadline.postpone(self.await_migrations(deadline.another(transition.WAITS_S)))
        self._run(
            ["cibadmin", "--delete-all", "--force", "--xpath", "|".join(paths)],
            deadline,
        )

    def _in_the_way(
        self, cib: etree._Element, deadline: Deadline
    ) -> list[transition.Migration]:
        if self._is_saved:
            return []
        return transition.in_the_way(Configuration(cib), lambda: self.is_idle(deadline))

    def await_migrations(self, patience: Deadline) -> float:
        """Wait until the CIB may be changed; return the seconds that it took."""

        def look() -> list[transition.Migration]:
            limit = patience.another(ANSWERS_S)
            return self._in_the_way(self.read(limit), limit)

        began_s = patience.elapsed_s()
        transition.wait(look, self._tell, patience)
        return patience.elapsed_s() - began_s

    def settle(self, deadline: Deadline) -> bool:
        """Wait until Pacemaker has nothing left to do; tell whether that came about.

        The deciding node is asked for its state. ``crm_resource --wait`` makes a
        calculation of its own instead, without the numbers of resources on each node,
        and waits for moves that nobody intends.
        """
        if self._is_saved:
            return True
        deadline.sleep(REACTION_S)
        quiet = 0
        while quiet < QUIET and not deadline.expired():
            quiet = quiet + 1 if self.is_idle(deadline) else 0
            deadline.sleep(PAUSE_S)
        return quiet == QUIET

    def is_idle(self, deadline: Deadline) -> bool:
        """Return whether there is a deciding node, and it idles (crmadmin(8))."""
        if self._is_saved:  # crmadmin would ask the running cluster
            return False
        limit = deadline.part(ADMIN_S)
        try:
            found = _xml(self._run([*ADMIN, "--dc_lookup"], limit))
            node = found.find("dc")
            if node is None:
                return False
            name = str(node.get("node_name"))
            state = _xml(self._run([*ADMIN, f"--status={name}"], limit))
        except (AgentError, etree.XMLSyntaxError):
            return False
        return any(one.get("state") == "S_IDLE" for one in state.iter())

    def _run(self, words: list[str], deadline: Deadline) -> str:
        answer = process.run(words, deadline, self._environ)
        if answer.exit_code != 0:
            if self._is_saved:
                dialect.require_known_file(self._environ["CIB_file"])
            if answer.exit_code == pacemaker.DISCONNECTED and not self._is_saved:
                refuse_if_shut_down()
            reason = answers.reason(answer)
            raise pacemaker.refusal(words[0], answer.exit_code, reason)
        return answer.stdout


def refuse_if_shut_down() -> None:
    """Raise ShutDown if that is why Pacemaker has not answered."""
    cib = shutdown.stored_cib()
    if (record := shutdown.read(cib)) and record.is_whole:
        raise ShutDown(cib, record)


def _xml(text: str) -> etree._Element:
    return etree.fromstring(text.encode())


def version(cib: etree._Element) -> str:
    """Return a CIB's version, as its three numbers with points."""
    names = ("admin_epoch", "epoch", "num_updates")
    return ".".join(str(cib.get(name, "0")) for name in names)


def raised(cib: etree._Element) -> etree._Element:
    """Return the CIB with the version that a change of it gets."""
    newer = copy.deepcopy(cib)
    newer.set("epoch", str(int(newer.get("epoch", "0")) + 1))
    newer.set("num_updates", "0")
    return newer


def parsed(text: str, source: str = "the cluster's configuration") -> etree._Element:
    """Parse a CIB; entities are not expanded. Raises Refused for what is none."""
    parser = etree.XMLParser(resolve_entities=False, remove_blank_text=True)
    try:
        root = answers.document(text.encode(errors="surrogateescape"), parser)
    except etree.XMLSyntaxError as error:
        raise Refused(f"{source} is not XML: {error}") from error
    if root.tag != "cib":
        raise Refused(f"{source} is not a CIB: its root is <{root.tag}>")
    return root
