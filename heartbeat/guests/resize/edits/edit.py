"""One edit on one node, and ``vmha node-hardware --edit``, which brings it there."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from vmha.heartbeat.domain.hardware import DiskReport, InterfaceReport
from vmha.heartbeat.text.record import SAME_VERSION, Record

# What ``name``, and ``before`` and ``after`` are:
IMAGE = "image"  # a path; "" or the bytes of a new image
VISIBLE = "visible"  # a path that the node must see; nothing
DISK = "disk"  # a name such as vdb; "" or the disk's XML
MEDIUM = "medium"  # a CD drive; "" or the path of an ISO
SIZE = "size"  # nothing; the text of ``size.of``
GROW = "grow"  # a disk of a stopped guest; its bytes
VOLUME = "volume"  # a volume's key; "" or the bytes of a new volume
EXTEND = "extend"  # the same; its bytes
OF_VOLUMES = (VOLUME, EXTEND)  # these are for all hosts at once: see ``volumes``
ATTACHMENT = "attachment"  # a disk whose data stays; "" or its source
LINK = "link"  # a card's hardware address; UP or DOWN
BRIDGE = "bridge"  # the same; the name of its bridge, which has the VLAN tag
BOOT = "boot order"  # nothing; the devices, with spaces between them
DESCRIPTION = "description"  # nothing; the text
# Only for nodes that send ``devices``:
OF_DEVICES = (ATTACHMENT, LINK, BRIDGE, BOOT, DESCRIPTION)
UP, DOWN = "up", "down"
# What a request asks for:
LOOK, DO, UNDO, IS_TAKEN = "look", "do", "undo", "is-taken"


class Edit(NamedTuple):
    """A change of a definition or an image; with ``is_live``, of the running guest.

    ``part`` is the same in all edits that are kept or undone together.
    """

    node: str
    kind: str
    name: str
    before: str = ""
    after: str = ""
    part: str = ""
    is_live: bool = False

    def back(self) -> Edit:
        """Return what takes it back."""
        return self._replace(before=self.after, after=self.before)


class Drive(NamedTuple):
    """A disk or CD drive; ``path`` is "" unless it holds a file.

    ``block_device`` is the path of any volume, also of one on the network.
    """

    device: str
    path: str
    format: str
    is_written: bool
    has_source: bool
    block_device: str = ""


class Devices(NamedTuple):
    """What the edits OF_DEVICES change; the first four as ``vmha show`` has them.

    ``bridges`` has those cards that are on a Linux bridge, by their addresses.
    """

    firmware: str
    boot_order: tuple[str, ...]
    disks: tuple[DiskReport, ...]
    interfaces: tuple[InterfaceReport, ...]
    bridges: Mapping[str, str]
    description: str | None = None  # an older vmha sends none


class EditRequest(NamedTuple):
    """As ``calls.Request``. LOOK also examines ``iso``, ``size`` and ``disks``.

    The running guest is to give up the disks ``unplugged``; ``attached`` are to return.
    """

    step: str
    source: str
    uri: str
    operation: str = ""
    edit: Edit = Edit("", "", "")
    iso: str = ""
    size: str = ""
    disks: tuple[str, ...] = ()
    timeout_s: float = 10.0
    unplugged: tuple[str, ...] = ()
    attached: tuple[str, ...] = ()


class EditReply(NamedTuple):
    """The drives in a node's definition and running guest, or why a step failed.

    ``sizes`` are the bytes of the disks and the ISO that were asked for, ``objections``
    sentences by their codes. ``free_bytes`` is the room beside the guest's first image,
    ``memory_kib`` that of the node. ``is_taken``: the guest uses what an edit gave it.
    An older vmha sends no ``devices``. ``removed`` has the sources of removed disks,
    ``mounted`` the mount points that the guest's agent reports, both by disk.
    """

    defined: Mapping[str, Drive] = {}
    running: Mapping[str, Drive] = {}
    sizes: Mapping[str, int] = {}
    objections: Mapping[str, str] = {}
    free_bytes: int = 0
    memory_kib: int = 0
    is_taken: bool = False
    refused: str | None = None
    silent: str | None = None
    devices: Devices | None = None
    running_devices: Devices | None = None
    removed: Mapping[str, str] = {}
    mounted: Mapping[str, str] = {}


REQUEST = Record("edit request", EditRequest, remedy=SAME_VERSION)
REPLY = Record("edit answer", EditReply, remedy=SAME_VERSION)
