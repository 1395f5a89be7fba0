"""``vmha image list``: the ISOs, disk images and exports, and who uses them."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import NamedTuple

from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.guests.library import folders, names
from vmha.heartbeat.guests.library.folders import Folder
from vmha.heartbeat.operation.context import Context


class ListedImage(NamedTuple):
    """``nodes`` have it; None on shared storage that all online nodes see.

    The definitions of ``guests`` name it. Only one that ``is_added`` can be deleted.
    """

    name: str
    path: str
    kind: str
    storage: str
    size_bytes: int
    modified_s: int
    nodes: Sequence[str] | None
    guests: Sequence[str]
    is_added: bool


class ImageList(NamedTuple):
    """New images go into ``folders``, by default the first.

    ``unknown`` says why images may be missing. The ``unread`` guests may use any.
    """

    images: list[ListedImage]
    folders: list[Folder]
    unknown: list[str]
    unread: list[str]

    def as_json(self) -> dict[str, object]:
        """Return it for programs."""
        keys = ("name", "library", "is_shared", "room_bytes", "problem")
        return {
            **self._asdict(),
            "images": [image._asdict() for image in self.images],
            "folders": [{k: getattr(f, k) for k in keys} for f in self.folders],
        }


def images(context: Context) -> ImageList:
    """List them; raises AgentError if the cluster does not answer."""
    view = context.view()
    own = context.nodes.own
    online = [name for name, node in view.state.nodes.items() if node.is_online]
    known, unread = inventory.of_resources(context, view.cib, online)
    users: dict[str, list[str]] = {}
    for guest in known:
        for path in Definition.of(guest.xml).locations:
            users.setdefault(os.path.normpath(path), []).append(guest.resource)
    shared = folders.shared(context, view.cib, known)
    local = folders.local(context, [own] if shared else sorted({own, *online}))
    listed: dict[str, ListedImage] = {}
    for node, folder in (*local.items(), *((own, folder) for folder in shared)):
        for image in _in_folder(folder, users):
            before = listed.get(image.path, image).nodes or ()
            nodes = None if folder.is_shared else (*before, node)
            listed[image.path] = image._replace(nodes=nodes)
    unknown = [f"{f.name} {f.problem}" for f in shared or local.values() if f.problem]
    if not shared:
        absent = (node for node in view.state.nodes.values() if node.name not in local)
        unknown += [f"{node.name} is {node.word}" for node in absent]
    others = [node for node in online if node != own]
    paths = [path for path, image in listed.items() if image.nodes is None]
    holders, silent = folders.holders(context, others, paths)
    unknown += silent
    for path, seeing in holders.items():
        if len(seeing) < len(others):
            listed[path] = listed[path]._replace(nodes=sorted([own, *seeing]))
    if not silent:
        # A node's own partition, such as /srv, is a mount like shared storage.
        alone = {listed[path].storage for path in holders if not holders[path]}
        shared = [f._replace(is_shared=f.name not in alone) for f in shared]
    return ImageList(sorted(listed.values()), shared or [local[own]], unknown, unread)


def _in_folder(folder: Folder, users: dict[str, list[str]]) -> list[ListedImage]:
    listed = []
    for path, size_bytes, modified_s in folder.files:
        parent, name = os.path.split(path)
        kind = names.kind_of(name)
        is_added = parent == folder.library
        guests = sorted(users.get(path, ()))
        is_disk = names.is_of_a_guest(name) or (guests and kind != names.ISO)
        if kind and (is_added or not is_disk):
            facts = (name, path, kind, folder.name, size_bytes, modified_s)
            listed.append(ListedImage(*facts, None, guests, is_added))
    return listed
