"""Which files some guests need, with the backing files of their images.

Called by ``deletion`` and ``users``. Functions raise Refused. An image that no node can
read may have any file as its base.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from vmha.agents.domainxml import firmware
from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.errors import Refused
from vmha.agents.restore import overlay
from vmha.heartbeat.domain import inventory, removed_disks
from vmha.heartbeat.domain.definition import Definition, Disk
from vmha.heartbeat.domain.inventory import KnownDefinition
from vmha.heartbeat.guests import node_files
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import replicas
from vmha.heartbeat.storage.images import files_in

WITHOUT_BASE = ("", "raw", "iso", "fat", "dir")
"""Formats that have no backing file; libvirt takes a disk without a format as raw."""
# The image of a live restore builds only on a backup, which most nodes do not serve.
_CHAIN = """[ ! -e "$p" ] || {{
why=$(exec 2>&1 >&3; set -- -U --output=json -f {} -- "$p"
if head -c {} -- "$p" | grep -qaF {}
then own=$(qemu-img info "$@") && printf '[%s]' "$own"
else qemu-img info --backing-chain "$@"
fi)
}} 3>&1 || printf '!%s' "$why" """
_LIVE = f":{overlay.PORT}/{overlay.NAME}-"


class _Image(NamedTuple):
    """An image that may have a base. One on the network has no absolute ``path``."""

    guest: KnownDefinition
    path: str
    format: str
    is_declared: bool
    is_removed: bool = False


class _NodeUsage(NamedTuple):
    """The paths with their guests, and the images with whether their base is known."""

    paths: dict[str, str]
    images: list[tuple[_Image, bool]]
    unreadable: list[str]


def of_guests(
    context: Context, nodes: Sequence[str], guests: Sequence[KnownDefinition]
) -> dict[str, dict[str, str]]:
    """Return the paths of ``survey``; raises Refused if some are unknown."""
    needed, unknown = survey(context, nodes, guests)
    if unknown:
        raise Refused(unknown[0])
    return needed


def survey(
    context: Context, nodes: Sequence[str], guests: Sequence[KnownDefinition]
) -> tuple[dict[str, dict[str, str]], list[str]]:
    """Return for each node the paths that its guests need, each with one of them.

    The list has a sentence for each image whose base is unknown.
    """
    replies = inventory.of_each(context, nodes, lambda n: _of_node(context, n, guests))
    images = [pair for reply in replies.values() for pair in reply.images]
    known = {
        (identity, image.path)
        for image, is_known in images
        for identity in (image.guest.uuid, image.guest.name)
        if is_known
    }
    unknown = [
        f"{node}: {why}" for node, reply in replies.items() for why in reply.unreadable
    ]
    for image, _ in images:
        if (image.guest.uuid or image.guest.name, image.path) not in known:
            unknown.append(
                f"no node can read {image.path}, an image of {_name(image.guest)}, so "
                "it is unknown which files it is based on: make its storage available, "
                "start that guest, or correct its definition"
            )
    return {node: reply.paths for node, reply in replies.items()}, unknown


def users(
    context: Context,
    needed: Mapping[str, Mapping[str, str]],
    everywhere: Mapping[str, str],
    paths: Sequence[str],
) -> dict[str, str]:
    """Return those of some paths that are needed, under whatever name, with a user.

    ``needed`` is by node, as from ``survey``; ``everywhere`` adds to it on each node.
    """

    def of_node(node: str) -> dict[str, str]:
        used = {**needed[node], **everywhere}
        theirs = node_files.find(context, node, used, follows_links=True)
        return {
            file.path: used[other.path]
            for file in node_files.find(context, node, paths, follows_links=True)
            for other in theirs
            if file.may_be(other)
        }

    replies = inventory.of_each(context, needed, of_node).values()
    # The node that knows of the use may not see the file itself.
    by_name = {p: user for used in needed.values() for p, user in used.items()}
    named = {path: by_name[path] for path in paths if path in by_name}
    return {**named, **{p: user for reply in replies for p, user in reply.items()}}


def of_replicas(context: Context, guest: str) -> dict[str, str]:
    """Return the images into which other sites write, but for those of one guest."""
    paths = {}
    for paired in replicas.pairings().values():
        stored, unreadable = replicas.read(paired, context.deadline())
        if unreadable:
            raise Refused(f"it is unknown which files are replicas: {unreadable[0]}")
        for replica in stored:
            if replica.guest != guest and not replica.is_promoted:
                user = f"site {paired.site}'s replica of {replica.guest}"
                paths.update({image.path: user for image in replica.images})
    return paths


def _name(guest: KnownDefinition) -> str:
    return guest.resource or f"libvirt's guest {guest.name} on {guest.node}"


def _of_node(
    context: Context, node: str, guests: Sequence[KnownDefinition]
) -> _NodeUsage:
    paths: dict[str, str] = {}
    images = []
    for guest in (guest for guest in guests if guest.node == node):
        named = [firmware.nvram_path(guest.xml), firmware.tpm_path(guest.xml)]
        for key in ("file", "dev", "path", "template"):
            named += guest.xml.attributes(".//*", key)
        for disk in Definition.of(guest.xml).disks:
            named.append(path := _path(context, node, disk))
            image_format = disk.driver("type")
            if path and image_format not in WITHOUT_BASE:
                images.append(_Image(guest, path, image_format, _has_whole_chain(disk)))
        paths.update(dict.fromkeys(filter(os.path.isabs, named), _name(guest)))
        images += _removed_images(guest)
    chains = _chains(context, node, images)
    unreadable = []
    for image, chain in zip(images, chains):
        if chain.startswith("!"):
            unreadable.append(
                f"{image.path}, an image of {_name(image.guest)}, cannot be read, so "
                f"its base is unknown ({' '.join(chain[1:].split())})"
            )
        elif image.is_removed:  # the image itself may have gone to another guest
            user = f"{_name(image.guest)} (its removed disk {image.path})"
            for base in {*files_in(chain)} - {image.path}:
                paths.setdefault(base, user)
        else:
            paths.update(dict.fromkeys(files_in(chain), _name(image.guest)))
    known = [
        (i, i.is_declared or bool(chain))
        for i, chain in zip(images, chains)
        if not i.is_removed
    ]
    return _NodeUsage(paths, known, unreadable)


def _removed_images(guest: KnownDefinition) -> Iterator[_Image]:
    """These need their bases until a person deletes them, so they may be missing."""
    for removed in removed_disks.read(Definition.of(guest.xml).root).values():
        for disk in removed.definition().disks:
            image_format = disk.driver("type")
            if disk.path and image_format not in WITHOUT_BASE:
                yield _Image(guest, disk.path, image_format, False, is_removed=True)


def _chains(context: Context, node: str, images: Sequence[_Image]) -> list[str]:
    """Return qemu-img's answer for each image, "" if the node does not see it.

    An error begins with "!".
    """
    answers = {}
    for image_format in {image.format for image in images}:
        of_format = {i.path for i in images if i.format == image_format}
        paths = sorted(filter(os.path.isabs, of_format))
        command = _CHAIN.format(shlex.quote(image_format), overlay.HEADER_BYTES, _LIVE)
        for path, answer in zip(paths, node_files.each(context, node, command, paths)):
            answers[path, image_format] = answer
    return [answers.get((image.path, image.format), "") for image in images]


def _has_whole_chain(disk: Disk) -> bool:
    """Return whether a definition lists all backing files, as a running guest's does.

    An empty <backingStore/> ends the list (libvirt's domain XML, "Hard drives").
    """
    stores = disk.element.iter("backingStore")
    return any(store.find("source") is None for store in stores)


def _path(context: Context, node: str, disk: Disk) -> str:
    """Return where a disk is, "" for an empty drive."""
    pool, volume = disk.source("pool"), disk.source("volume")
    if pool and volume:
        script = shlex.join(virsh.volume_path(SYSTEM, pool, volume))
        return inventory.run(context, node, script).strip()
    if protocol := disk.source("protocol"):
        return f"{protocol}:{disk.source('name')}"
    return disk.path
