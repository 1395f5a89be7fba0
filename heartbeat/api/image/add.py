"""``vmha image add``: stores a file, an upload or a download as an image."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.cluster import local_files
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.guests.library import folders, names, origins, receiving
from vmha.heartbeat.guests.library.folders import Folder
from vmha.heartbeat.guests.library.receiving import NewImage, Received
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan


class ImageOptions(NamedTuple):
    """``origin`` is a path, a URL, or "-" for standard input."""

    origin: str
    name: str = ""
    storage: str = ""
    size_bytes: int | None = None
    checksum: str = ""


class AddPlan(NamedTuple):
    """The ``others`` get a copy of an ISO, because they do not share its folder.

    The ``sharing`` nodes are expected to see the file itself.
    """

    image: NewImage
    others: list[str]
    sharing: list[str]


def add(
    context: Context, consent: Consent, options: ImageOptions
) -> Outcome[AddPlan, Received]:
    """Store an image; raises CannotDo or AgentError."""
    try:
        return runner.run(AddImage(options), context, consent)
    except BrokenPipeError:
        raise
    except OSError as error:
        text = f"the image cannot be stored: {error.strerror or error}"
        raise CannotDo(text, "--storage") from error


@dataclass
class AddImage(Operation[AddPlan, Received]):
    """Takes no claim and asks nothing: it only makes a new file."""

    name = "image add"
    options: ImageOptions

    def plan(self, context: Context) -> Plan[AddPlan]:
        """Check the name, the origin and the room."""
        origin = self.options.origin
        name = self.options.name or origins.name_of(origin)
        names.require_valid(name)
        view = context.view()
        own = context.nodes.own
        online = [host for host, node in view.state.nodes.items() if node.is_online]
        known, _ = inventory.of_resources(context, view.cib, online)
        shared = folders.shared(context, view.cib, known)
        local = {} if shared else folders.local(context, sorted({own, *online}))
        folder = _chosen(shared or [local[own]], self.options.storage)
        path = Path(folder.library, name)
        receiving.require_free(path)
        for node, theirs in local.items():
            if any(file.path == str(path) for file in theirs.files):
                raise CannotDo(f"{node} has {name} already: choose another name")
        size_bytes = self._size_bytes()
        freed = sum(left.used_bytes() for left in receiving.abandoned(path.parent))
        receiving.require_room(path, size_bytes or 0, freed)
        others = []
        if local and names.kind_of(name) == names.ISO:
            others = [node for node in view.state.nodes if node != own]
        facts = {
            "origin": origins.shown(origin),
            "path": str(path),
            "size_bytes": size_bytes,
            "copied_to": others,
        }
        image = NewImage(origin, path, size_bytes, self.options.checksum)
        sharing = [node for node in online if node != own] if shared else []
        return Plan(AddPlan(image, others, sharing), "", None, facts=facts)

    def _size_bytes(self) -> int | None:
        with origins.opened(self.options.origin) as stream:
            size_bytes = stream.size_bytes
        if self.options.size_bytes is not None:
            size_bytes = self.options.size_bytes
        origin = origins.shown(self.options.origin)
        if size_bytes == 0:
            raise CannotDo(f"{origin} is empty", "SOURCE")
        if size_bytes is None and not self.options.checksum:
            raise CannotDo(
                f"the size of {origin} is unknown, so a part would pass for the whole: "
                "give --checksum or --size",
                "--checksum",
            )
        return size_bytes

    def look_again(self, context: Context, plan: Plan[AddPlan]) -> Sequence[Refusal]:
        """Object to nothing: room and name are checked while it is written."""
        return []

    def execute(self, context: Context, plan: Plan[AddPlan]) -> Received:
        """Store it here, and then on the others."""
        received = receiving.receive(context, plan.details.image)
        for node in plan.details.others:
            try:
                _copy(context, node, received)
            except AgentError as error:
                context.notice(f"warning: {node} has no copy of it: {error}")
        unseen = folders.unseen(context, plan.details.sharing, received.path)
        for node, reason in unseen.items():
            context.notice(f"warning: {node} may not have the image: {reason}")
        return received


def _chosen(candidates: Sequence[Folder], wanted: str) -> Folder:
    for folder in candidates:
        if wanted in ("", folder.name) or os.path.abspath(wanted) == folder.path:
            if folder.problem:
                raise CannotDo(f"{folder.name} {folder.problem}", "--storage")
            return folder
    known = listed(folder.name for folder in candidates)
    raise CannotDo(f"{wanted} is no folder for images (known: {known})", "--storage")


def _copy(context: Context, node: str, received: Received) -> None:
    context.progress(f"copying it to {node}")
    folder = folders.local(context, [node])[node]
    if (folder.room_bytes or 0) < received.size_bytes:
        raise Refused(folder.problem or f"{folder.path} has too little room there")
    local_files.copy(context.nodes, context.nodes.own, node, [received.path])
