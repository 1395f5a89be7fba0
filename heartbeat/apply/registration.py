"""The way of a new guest into the cluster, for ``create``, ``clone`` and a restore.

The resource comes last, because Pacemaker starts the guest at once. If a step fails,
all steps before it are undone. They stay if the cluster may have the guest already:
then its disks are in use.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import connections, definitions
from vmha.heartbeat.cluster.definitions import File, Persistent
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.storage.allocation import Allocation

ANSWERS_S = 60.0
SPREADS_S = 120.0


class Registration:
    """One guest; ``place`` takes its definition, unless that is among its files."""

    def __init__(
        self,
        context: Context,
        name: str,
        allocation: Allocation,
        place: File | Persistent | None = None,
    ) -> None:
        self._context = context
        self._name = name
        self._allocation = allocation
        self._place = place
        self._hosts: Sequence[str] = ()
        self._definition = ""
        self._is_offered = False

    @contextmanager
    def attempt(self, paths: Sequence[str]) -> Iterator[None]:
        """Surround all work, up to the change of the CIB; ``paths`` are its files.

        The caller keeps out other commands that would write the same files.
        """
        with self._allocation.alone():
            cib = self._cib()
            if self._name in cib.primitives:  # or its files would be taken back
                raise Refused(f"there is already a guest {self._name}")
            volumes = self._allocation.storage.volumes
            self._hosts = volumes.hosts if volumes else connections.hosts(cib)
            self._allocation.take_back_earlier(paths, self._undefine)
            try:
                yield
            except BaseException:
                with uninterrupted():
                    self._give_up()
                raise
            self._allocation.close()

    def define(self, definition: str) -> None:
        """Give every host the definition at its ``place``."""
        if self._place is None:
            raise ValueError(f"the definition of {self._name} has no place")
        self._context.progress(f"{self._name}: writing its definition on every node")
        self._definition = definition
        deadline = self._context.deadline(SPREADS_S)
        nodes = self._context.nodes
        definitions.spread(nodes, self._hosts, self._place, definition, deadline)

    def offer(self) -> None:
        """Call this before a change of the CIB that may add the guest."""
        self._allocation.keep()
        self._is_offered = True

    def _give_up(self) -> None:
        """Take all back, unless the cluster has the guest or cannot be asked."""
        name = self._name
        notice = self._context.notice
        try:
            if self._is_offered and name in self._cib().primitives:
                self._allocation.close()
                notice(f"{name} is complete and in the cluster all the same")
                return
            if self._place and self._definition:
                definitions.withdraw(
                    self._context.nodes,
                    self._hosts,
                    self._place,
                    self._definition,
                    self._context.deadline(SPREADS_S),
                )
            self._allocation.take_back()
        except (AgentError, OSError) as error:
            if self._allocation.has_kept_volumes:
                notice(
                    f"the disks of {name} stay ({error}): unless vmha list shows it, "
                    f"delete them with vmha remove {name} --delete-disks"
                )
            else:
                notice(f"the files of {name} stay until you try again: {error}")

    def _undefine(self, definition: str) -> None:
        """Take the definition of a killed command away; every host must answer."""
        place = self._place
        if place is None:
            return
        if isinstance(place, Persistent):
            parsed = document.parse(definition, "the definition of a killed command")
            place = place._replace(uuid=declared_uuid(parsed))
        for host in self._hosts:
            deadline = self._context.deadline(ANSWERS_S)
            self._context.nodes.run(host, place.removed(), deadline, definition)

    def _cib(self) -> Configuration:
        deadline = self._context.deadline(ANSWERS_S)
        return Configuration(self._context.cluster.read(deadline))
