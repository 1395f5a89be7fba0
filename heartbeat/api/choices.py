"""``vmha choices``: the storages, classes and host groups that a new guest can get."""

from __future__ import annotations

from functools import partial
from typing import NamedTuple

from vmha.agents.cib import Configuration, host_groups, storages
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.apply import cluster_file
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.guests.library import folders
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.records import revisions
from vmha.heartbeat.storage import kinds
from vmha.heartbeat.storage.shared import Capacity


class StorageChoice(NamedTuple):
    """``name`` is for --storage. With a ``problem`` the sizes are unknown."""

    name: str
    kind: str
    is_default: bool
    size_bytes: int | None = None
    free_bytes: int | None = None
    problem: str = ""


class Choices(NamedTuple):
    """``classes`` is None if unknown; ``host_groups`` has the hosts of each."""

    storages: list[StorageChoice]
    classes: list[str] | None
    host_groups: dict[str, list[str]]

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        return {**self._asdict(), "storages": [s._asdict() for s in self.storages]}


def choices(context: Context) -> Choices:
    """Measure from this node; raises AgentError if the cluster does not answer."""
    view = context.view()
    online = [name for name, node in view.state.nodes.items() if node.is_online]
    groups: dict[str, list[str]] = {}
    for host, group in sorted(host_groups.of_hosts(view.cib).items()):
        groups.setdefault(group, []).append(host)
    classes: list[str] | None = []
    if revisions.named(view.document):
        try:
            classes = list(cluster_file.read(context).file.classes)
        except CannotDo as error:
            context.notice(f"warning: the classes are unknown: {error}")
            classes = None
    return Choices(_storages(context, view.cib, online), classes, groups)


def _storages(
    context: Context, cib: Configuration, online: list[str]
) -> list[StorageChoice]:
    names = kinds.names(cib)
    usual = ""
    if default := kinds.default(context, cib, "new"):
        usual = kinds.name_of(cib, default.parameters, [default.folder])
    known, _ = inventory.of_resources(context, cib, online)
    offered = []
    for folder in folders.shared(context, cib, known):
        is_default = folder.name == usual if names else folder.is_default
        facts = (folder.size_bytes, folder.free_bytes, folder.problem)
        offered.append(StorageChoice(folder.name, storages.FOLDER, is_default, *facts))
    configured = storages.configured(cib)
    kind = {
        name: configured[name].kind if name in configured else name for name in names
    }
    questions = {
        name: partial(_capacity, context, cib, name)
        for name in names
        if kind[name] != storages.FOLDER
    }
    for name, answer in together(questions, context.deadline(folders.LOOKS_S)).items():
        choice = StorageChoice(name, kind[name], name == usual)
        if isinstance(answer, AgentError):
            offered.append(choice._replace(problem=f"on {context.nodes.own}: {answer}"))
        else:
            offered.append(choice._replace(**answer._asdict()))
    return sorted(offered, key=lambda choice: (not choice.is_default, choice.name))


def _capacity(context: Context, cib: Configuration, name: str) -> Capacity:
    deadline = context.deadline(folders.LOOKS_S)
    if settings := storages.configured(cib).get(name):
        return kinds.shared_kind(settings).capacity(settings, deadline)
    return kinds.on_own_disk(cib, deadline)[name]
