"""``vmha image delete``: deletes an added image that no guest is known to need."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field

from vmha.agents.domainxml import document, identity
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import inventory
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.guests import node_files, usage
from vmha.heartbeat.guests.create import staging
from vmha.heartbeat.guests.library import folders, names
from vmha.heartbeat.guests.node_files import NodeFile
from vmha.heartbeat.operation import runner
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.operation.runner import Consent, Operation, Outcome, Plan
from vmha.heartbeat.operation.view import ClusterView
from vmha.heartbeat.render.backup import backed_up
from vmha.heartbeat.snapshot import shelf
from vmha.heartbeat.text.sizes import size

Copies = list[NodeFile]


def delete(context: Context, consent: Consent, image: str) -> Outcome[Copies, str]:
    """Delete an image by its name or path; the result is its path."""
    return runner.run(DeleteImage(image), context, consent)


@dataclass
class DeleteImage(Operation[Copies, str]):
    """Takes no claim: a full storage must not wait for hours of maintenance.

    A guest that gets the ISO after the second look later starts with an empty drive.
    """

    name = "image delete"
    image: str
    _compared: Copies = field(default_factory=list, init=False)

    def plan(self, context: Context) -> Plan[Copies]:
        """Find the file on all nodes, and what uses it."""
        view = context.view()
        online = [name for name, node in view.state.nodes.items() if node.is_online]
        copies = self._copies(context, view, online)
        path = copies[0].path
        context.progress("asking every node whether a guest uses it")
        return Plan(
            copies,
            f"Delete {path}?",
            None,
            list(_refusals(context, view, online, path)),
            {"path": path, "size_bytes": copies[0].size_bytes},
            loses=f"The file {path} ({size(copies[0].size_bytes)}).",
            summary="The image will be deleted. Guests made from it keep their disks.",
        )

    def _copies(self, context: Context, view: ClusterView, online: list[str]) -> Copies:
        known, _ = inventory.of_resources(context, view.cib, online)
        tops = [folder.path for folder in folders.shared(context, view.cib, known)]
        name = os.path.basename(self.image)
        paths = {f"{top}/{folders.LIBRARY}/{name}" for top in (*tops, folders.LOCAL)}
        if name != self.image:
            paths &= {os.path.abspath(self.image)}
        if not (paths and names.kind_of(name)):
            text = (
                f"{self.image} was not stored by vmha image add, so it is not deleted"
            )
            raise CannotDo(text, "IMAGE")
        by_node = inventory.of_each(
            context, online, lambda n: node_files.find(context, n, sorted(paths), False)
        )
        copies = [file for own in by_node.values() for file in own if file.is_regular]
        if not copies:
            text = f"no image {self.image} was added: see vmha image list"
            raise CannotDo(text, "IMAGE")
        if len(paths := {file.path for file in copies}) > 1:
            raise CannotDo(f"give one of the paths {listed(paths)}", "IMAGE")
        if copies != self._compared and not _are_equal(context, copies):
            raise CannotDo(
                f"{listed(file.node for file in copies)} have different files as "
                f"{min(paths)}: delete the unwanted one on its node",
                "IMAGE",
            )
        self._compared = copies
        return copies

    def look_again(self, context: Context, plan: Plan[Copies]) -> Sequence[Refusal]:
        """Ask all of it again."""
        now = self.plan(context)
        if now.details != plan.details:
            raise Refused(f"{self.image} has changed since the plan: try again")
        return now.refusals

    def execute(self, context: Context, plan: Plan[Copies]) -> str:
        """Delete each node's file; on shared storage the first one is all of them."""
        path = plan.details[0].path
        folder = shlex.quote(os.path.dirname(path))
        for file in plan.details:
            node_files.each(context, file.node, f'rm -f -- "$p"; sync {folder}', [path])
        return path


def _are_equal(context: Context, copies: Copies) -> bool:
    """Files on the nodes' own disks may have only their name and size in common."""
    if node_files.is_one_file(copies, is_changing=False):
        return True
    if len({file.size_bytes for file in copies}) > 1:
        return False
    context.progress("comparing the nodes' copies")
    script = f"sha256sum <{shlex.quote(copies[0].path)}"
    nodes = [file.node for file in copies]
    sums = inventory.of_each(
        context, nodes, lambda n: inventory.run(context, n, script)
    )
    return len(set(sums.values())) == 1


def _refusals(
    context: Context, view: ClusterView, online: list[str], path: str
) -> Iterator[Refusal]:
    name = os.path.basename(path)
    for node in view.state.nodes.values():
        if not node.is_online:
            text = f"{node.name} is {node.word}, so a guest there may need {name}"
            yield Refusal("not-whole", text, "" if node.is_unclean else "--force")
    known = inventory.take(context, view.cib, online)
    if unread := inventory.unread(view.cib, known):
        text = f"no node can read the definition of {listed(unread)}"
        yield Refusal("use-unknown", f"{text}, which may need {name}")
    resources = {g.uuid: g.resource for g in known if g.resource and g.uuid}
    known = [
        g._replace(resource=g.resource or resources.get(g.uuid, "")) for g in known
    ]
    needed, unknown = usage.survey(context, online, known)
    if unknown:
        yield Refusal("use-unknown", unknown[0])
    replicas = usage.of_replicas(context, "")
    if user := usage.users(context, needed, replicas, [path]).get(path):
        remedy = ": eject it first" if names.kind_of(name) == names.ISO else ""
        yield Refusal("in-use", f"{user} uses {name}{remedy}", facts={"user": user})
    if names.kind_of(name) == names.ISO:
        # Memory is saved beside a guest's first disk, or with its backups.
        tops = {os.path.dirname(file) for files in needed.values() for file in files}
        tops.update(backup.folder for backup in backed_up(view.cib).values())
        try:
            yield from _of_snapshots(sorted(tops), path)
        except AgentError as error:
            text = f"it is unknown which snapshots need {name}: {error}"
            yield Refusal("use-unknown", text, "--force")
    for host in staging.creating(context, online):
        text = f"{host} is creating a guest, perhaps from {name}: wait for its end"
        yield Refusal("use-unknown", text)


def _of_snapshots(tops: Iterable[str], path: str) -> Iterator[Refusal]:
    """Saved memory resumes only with the ISO that the guest had then."""
    name = os.path.basename(path)
    for place in (place for top in tops for place in shelf.survey(top)):
        if place.problem:
            text = f"the snapshot {place.name} may need {name}: {place.problem}"
            yield Refusal("use-unknown", text, "--force")
        elif place.entry and place.entry.definition:
            xml = document.parse(place.entry.definition, str(place.path))
            if path in map(os.path.normpath, Definition.of(xml).locations):
                user = f"the snapshot {place.name} of {identity.declared_name(xml)}"
                text = f"{user} cannot resume its memory without {name}"
                yield Refusal("in-use", text, "--force", facts={"user": user})
