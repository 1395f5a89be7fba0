"""``vmha edit``: the cluster's file in an editor, until it is applied or given up.

The edited text is in a file of its own, which is deleted only once it is applied.
Programs give their settings to ``merge`` instead.
"""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

from vmha.agents.protocol import process, vfs
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.apply.change import ChangeOutcome, Limits
from vmha.heartbeat.apply.cluster_file import NAME, Draft, Overtaken
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.cluster.live import Migrating, Moved
from vmha.heartbeat.clusterfile import editing, merging, reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.runner import Consent, Outcome, Plan
from vmha.heartbeat.records.revisions import FOLDER, Revision

EDITORS = ("editor", "nano", "vi")
AGAIN = "Edit it again?"
RESTLESS = "nothing was changed: the cluster changes all the time"
TRIES = 3


def current(context: Context) -> Revision:
    """Return the cluster's file; raises CannotDo without one."""
    _, revision = cluster_file.current(context)
    return revision


def edit(
    context: Context,
    limits: Limits,
    consent: Consent,
    scope: Scope,
    asks: Callable[[str], bool],
) -> ChangeOutcome:
    """Edit and apply; after an error or a refusal it ``asks`` whether to go on."""
    copy = WorkingCopy(context)
    try:
        while True:
            copy.open_editor()
            try:
                outcome = copy.apply(limits, consent, scope)
            except (BadClusterFile, CannotDo) as error:
                if not asks(f"{error}\n{AGAIN}"):
                    raise
                continue
            if not (outcome.refusals and asks(AGAIN)):
                return outcome
    finally:
        copy.close()


def merge(
    context: Context, limits: Limits, consent: Consent, scope: Scope, path: str
) -> ChangeOutcome:
    """Apply the cluster's file with the settings at ``path``.

    Raises BadClusterFile and CannotDo.
    """
    settings = merging.parse(reading.read_text(path), path)
    for _ in range(TRIES):
        checksum, revision = cluster_file.current(context)
        try:
            text = merging.merged(revision.text, settings, path)
        except editing.Unfit as error:
            raise CannotDo(str(error), "--merge") from error
        draft = Draft(text, reading.parse(text, NAME), checksum)
        operation = Apply(limits, draft, scope, command="edit")
        if outcome := _attempt(operation, context, consent):
            return outcome
    raise CannotDo(RESTLESS)


def _attempt(
    operation: Apply, context: Context, consent: Consent
) -> ChangeOutcome | None:
    """Run it; return None if it must be planned again."""
    try:
        return runner.run(operation, context, consent)
    except Migrating:
        context.await_migrations()
    except (Moved, Overtaken):
        context.notice("The cluster has changed meanwhile.")
    return None


class WorkingCopy:
    """The file in the editor; ``base`` is the text of the revision that it replaces."""

    def __init__(self, context: Context) -> None:
        self.context = context
        self.revision, current = cluster_file.current(context)
        self.base = current.text
        self.is_applied = False
        folder = context.revisions.folder if context.revisions else FOLDER
        try:
            descriptor, name = tempfile.mkstemp(".yaml", "edit-", folder)
            with os.fdopen(descriptor, "w", encoding="utf-8") as file:
                file.write(self.base)
        except OSError as error:
            raise CannotDo(f"{folder} cannot be written: {error.strerror}") from error
        self.path = Path(name)

    def open_editor(self) -> None:
        """Run the editor, which may have arguments; raises CannotDo if it fails."""
        environ = self.context.environ
        editor = environ.get("VISUAL") or environ.get("EDITOR")
        if not (editor := editor or next(filter(shutil.which, EDITORS), "")):
            raise CannotDo("no editor is installed: set EDITOR")
        words = ["/bin/sh", "-c", f'trap : INT; {editor} "$1"', "sh", str(self.path)]
        former = signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C is the editor's
        try:
            code = subprocess.call(words)
        finally:
            signal.signal(signal.SIGINT, former)
        if code:
            raise CannotDo(f"nothing was changed: {editor} has ended with code {code}")

    def apply(self, limits: Limits, consent: Consent, scope: Scope) -> ChangeOutcome:
        """Apply the text; if the cluster changes meanwhile, show it and ask again."""
        for _ in range(TRIES):
            if reading.read_text(str(self.path)) == self.base:
                self.context.conclude("The file was not changed.")
                return Outcome(runner.PLANNED, Plan(None, "", None, is_empty=True))
            self._merge()
            text = reading.read_text(str(self.path))
            draft = Draft(text, reading.parse(text, NAME), self.revision)
            operation = Apply(limits, draft, scope, command="edit")
            if outcome := _attempt(operation, self.context, consent):
                self.is_applied = outcome.state == runner.EXECUTED
                return outcome
        raise CannotDo(RESTLESS)

    def _merge(self) -> None:
        """Work in what others have changed; raises CannotDo if it overlaps."""
        revision, current = cluster_file.current(self.context)
        if current.text == self.base:
            self.revision = revision
            return
        with tempfile.TemporaryDirectory(prefix="vmha-") as folder:
            base, theirs = Path(folder, "base"), Path(folder, "theirs")
            base.write_text(self.base, "utf-8")
            theirs.write_text(current.text, "utf-8")
            labels = ("-L", "yours", "-L", "before", "-L", "the cluster's")
            words = ["diff3", "-m", "-E", *labels, *map(str, (self.path, base, theirs))]
            merged = process.run(words, self.context.deadline())
        if merged.exit_code not in (0, 1):
            raise Overtaken
        write_atomically(str(self.path), f"{merged.stdout}\n")
        self.revision, self.base = revision, current.text
        if merged.exit_code:
            raise CannotDo(
                f"somebody has changed the same lines of {NAME} meanwhile: choose "
                "between the versions at <<<<<<<"
            )
        self.context.notice(f"Somebody has changed {NAME} meanwhile; that is kept.")

    def close(self) -> None:
        """Delete the file, unless it has a text that would be lost."""
        if not vfs.exists(self.path):
            return
        if self.is_applied or self.path.read_bytes() == self.base.encode():
            self.path.unlink()
        else:
            way = shlex.join(["vmha", "apply", str(self.path)])
            self.context.notice(f"Your text is kept. To use it later: {way}")
