"""The files and volumes of a new guest, until the cluster has it.

Files are written in a ``staging`` folder beside their final paths, and volumes are
unfinished. So the next command for the same guest finds what a killed one has left.
``apply.registration`` decides whether they stay. Methods raise AgentError or OSError.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.storage import staging
from vmha.heartbeat.storage.interface import Storage
from vmha.heartbeat.storage.staging import Staging

DEFINITION = ".definition.xml"  # in one of the staging folders


class Allocation:
    """One command's attempt; ``prefix`` names the command and the guest."""

    def __init__(self, storage: Storage, prefix: str) -> None:
        self.storage = storage
        self.has_kept_volumes = False
        self._are_finished = False
        self._prefix = prefix
        self._stagings: dict[Path, Staging] = {}

    def abandoned(self, paths: Sequence[str]) -> list[Staging]:
        """Return what killed commands have left; nothing if the guest may have run."""
        attempts = self._earlier(paths)
        return [] if any(attempt.has_changed() for attempt in attempts) else attempts

    def require_free(self, paths: Sequence[str]) -> None:
        """Refuse a file that exists, unless a killed command has left it."""
        volumes = self.storage.volumes
        of_volumes = volumes.files if volumes else ()  # they go with unfinished ones
        own = [path for path in paths if path not in of_volumes]
        staging.require_free(own, self.abandoned(paths))

    def alone(self) -> AbstractContextManager[None]:
        """Be the only command that makes these volumes."""
        volumes = self.storage.volumes
        return volumes.alone() if volumes else nullcontext()

    def take_back_earlier(
        self, paths: Sequence[str], undefine: Callable[[str], None]
    ) -> None:
        """Delete what killed commands have left; only while no other one can run.

        ``undefine`` gets each definition that they have noted, and may have given out.
        """
        self.require_free(paths)  # the plan is as old as the question
        if volumes := self.storage.volumes:
            volumes.discard()  # it refuses those that were finished meanwhile
        for attempt in self.abandoned(paths):
            definition = attempt.folder / DEFINITION
            # Otherwise nobody has got it.
            if vfs.exists(definition) and attempt.published():
                undefine(definition.read_text("utf-8"))
            attempt.take_back()
        for attempt in self._earlier(paths):
            attempt.close()

    def staging(self, folder: str | Path) -> Path:
        """Return where the files for a folder are written until ``publish``."""
        folder = Path(folder)
        if folder not in self._stagings:
            self._stagings[folder] = staging.begin(folder, self._prefix)
        return self._stagings[folder].folder

    def staged(self, path: str) -> str:
        """Return where a file is written until ``publish``."""
        return str(self.staging(Path(path).parent) / Path(path).name)

    def note(self, definition: str) -> None:
        """Record, before ``publish``, a definition that the nodes will get after it."""
        if first := next(iter(self._stagings.values()), None):
            write_atomically(str(first.folder / DEFINITION), definition, 0o600)

    def publish(self, paths: Sequence[str], tpm_uuid: str = "") -> None:
        """Give all hosts the staged files at these paths."""
        for folder, attempt in self._stagings.items():
            own = [path for path in paths if Path(path).parent == folder]
            self.storage.publish(attempt, own, tpm_uuid)

    def keep(self) -> None:
        """Finish the volumes; a file shows by itself whether a guest has run on it."""
        volumes = self.storage.volumes
        if volumes and not self._are_finished:
            self.has_kept_volumes = True  # one host may finish them, and another fail
            volumes.keep()
            self._are_finished = True

    def take_back(self) -> None:
        """Delete all that this attempt has made."""
        for attempt in self._stagings.values():
            attempt.take_back()
        if volumes := self.storage.volumes:
            if self.has_kept_volumes:
                volumes.delete()
            else:
                volumes.discard()

    def close(self) -> None:
        """Leave all to the guest."""
        for attempt in self._stagings.values():
            attempt.close()

    def _earlier(self, paths: Sequence[str]) -> list[Staging]:
        folders = [Path(path).parent for path in paths]
        if self.storage.folder:  # an earlier attempt may have had more files
            folders.append(Path(self.storage.folder))
        attempts = []
        for folder in dict.fromkeys(folders):
            attempts += staging.earlier(folder, self._prefix)
        return attempts
