"""The change that enters a storage in the cluster file and the CIB, for ``setup``."""

from __future__ import annotations

from vmha.agents.cib.storages import NamedStorage
from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.apply.change import Limits
from vmha.heartbeat.apply.cluster_file import Draft
from vmha.heartbeat.apply.comparison import Scope
from vmha.heartbeat.apply.file_change import Apply
from vmha.heartbeat.clusterfile import editing, storages
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo


def change(
    context: Context, limits: Limits, storage: NamedStorage, path: str | None = None
) -> Apply:
    """Return the operation; its plan is empty if the cluster has the storage."""
    draft = entered(cluster_file.editable(context, path), storage)
    return Apply(limits, draft, Scope(), command="setup", is_announced=False)


def entered(draft: Draft, storage: NamedStorage) -> Draft:
    """Return the file with the storage; raises CannotDo and BadClusterFile."""
    known = draft.file.storages.get(storage.name)
    if known is None:
        try:
            return draft.changed(storages.with_storage(draft.text, storage))
        except editing.Unfit as error:
            raise CannotDo(f"{error}; add {storage.name} with vmha edit") from error
    if storages.location(known) != storages.location(storage):
        raise CannotDo(
            f"the storage {known.name} is {known.kind}: {known.place} already: choose "
            "another name"
        )
    return draft.changed(draft.text)
