"""Reads the snapshots of a guest, whether it is a virtual machine or a container."""

from __future__ import annotations

from functools import partial

from vmha.agents.cib import Configuration
from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import declared_uuid
from vmha.heartbeat.domain import disks
from vmha.heartbeat.domain.container import folders
from vmha.heartbeat.domain.lookup import OtherDisks, definition_of, disks_of_others
from vmha.heartbeat.domain.snapshot import Snapshot
from vmha.heartbeat.snapshot import container, stored


def of_guest(cib: Configuration, guest: str) -> list[Snapshot]:
    """Return a guest's snapshots, also those with a problem; raises AgentError."""
    definition = definition_of(guest, cib.parameters(guest) or {})
    return of_definition(definition, partial(disks_of_others, cib, guest))


def of_definition(definition: Document, others: OtherDisks) -> list[Snapshot]:
    """Return the snapshots in the images or folders that a definition names."""
    if folders.is_container(definition):
        own, _ = folders.chosen(definition, others())
        return container.snapshots(own, declared_uuid(definition))
    return stored.snapshots(disks.chosen(definition)[0])
