"""What the commands may ask of a guest's storage, whatever its kind.

A disk is an image file or a volume. Commands handle files themselves. A kind that makes
volumes is a ``VolumeStorage``, and ``kinds`` finds it. Methods raise AgentError or
OSError.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection, Mapping, Sequence
from contextlib import AbstractContextManager
from typing import ClassVar, NamedTuple

from lxml import etree

from vmha.agents.domainxml import rbd

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.cib import Configuration
    from vmha.agents.domainxml.document import Document
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.operation.refusal import Refusal
    from vmha.heartbeat.render.model import GuestEntry
    from vmha.heartbeat.storage.staging import Staging

# What a <disk> says about its present image, and would be wrong for another one.
_OF_THE_IMAGE = ("source", "backingStore", "mirror", "auth", "encryption")


class DiskForm(NamedTuple):
    """How a definition has a disk: its type, the key of its <source>, its <driver>."""

    type: str
    key: str
    driver: Mapping[str, str]

    @property
    def format(self) -> str:
        """Return QEMU's name for the format of the data."""
        return self.driver["type"]

    def point(self, element: etree._Element, path: str) -> None:
        """Let a <disk> or <nvram> have its data at a path; ``Disk.location`` reads it.

        Its <driver>, if it has one, gets the settings of this form.
        """
        for tag in _OF_THE_IMAGE:
            for child in element.findall(tag):
                element.remove(child)
        element.text = None
        element.set("type", self.type)
        if image := rbd.at(path):
            element.append(image.source())
        else:
            etree.SubElement(element, "source", {self.key: path})
        for driver in element.iterfind("driver"):
            etree.strip_elements(driver, "metadata_cache")
            etree.strip_attributes(driver, "discard")  # not every storage can take one
            for name, value in self.driver.items():
                driver.set(name, value)
            if driver.get("io") == "native":  # that needs direct I/O
                del driver.attrib["io"]


IMAGE = DiskForm("file", "file", {"type": "qcow2", "cache": "none", "discard": "unmap"})
RBD = DiskForm("network", "name", {"type": "raw", "cache": "none", "discard": "unmap"})


class Volume(NamedTuple):
    """A guest opens ``path``, and its data is in ``backing``.

    qemu-img opens the ``path`` as a raw image. It need not be one of the file system,
    so read and write it through ``images``.
    A resize's journal stores the ``key``, so no other kind may take it for its own.
    """

    key: str
    path: str
    backing: str


class Storage(ABC):
    """Where one guest has its disks. A new guest's other files go into ``folder``."""

    noun: ClassVar[str]  # for sentences: "db1 is on a NOUN"
    form: ClassVar[DiskForm]  # of the disks that vmha makes
    has_shared_files: ClassVar[bool]  # otherwise each host has its own ``folder``
    folder: str

    @property
    @abstractmethod
    def volumes(self) -> VolumeStorage | None:
        """Return what has its volumes; None if its disks are files."""

    @property
    @abstractmethod
    def parameters(self) -> dict[str, str]:
        """Return the parameters by which a resource names it."""

    @abstractmethod
    def entered(self, guest: GuestEntry) -> GuestEntry:
        """Return a guest of the cluster file that is on it."""

    @abstractmethod
    def when_ready(self, cib: etree._Element) -> etree._Element:
        """Return the CIB for a forecast, as it will be once a new one can be used."""

    @abstractmethod
    def objections(self, guest: GuestEntry, deadline: Deadline) -> list[Refusal]:
        """Return why it would not protect a guest that is to be added."""

    @abstractmethod
    def remarks(self, sizes: Sequence[int], free_bytes: int) -> list[str]:
        """Return what to know of new disks; ``folder`` has so many bytes free."""

    @abstractmethod
    def publish(self, staging: Staging, paths: Sequence[str], tpm_uuid: str) -> None:
        """Give all hosts the staged files at their final paths, in this order."""

    @abstractmethod
    def spread(self, path: str) -> None:
        """Give a file of this node to each host that has nothing at its path."""

    @abstractmethod
    def copies(self, node: str) -> dict[str, str]:
        """Return the condition of each other host's copy of the disks on ``node``."""


class Space(ABC):
    """The volumes and the free room at one moment, for the plan of a resize."""

    @abstractmethod
    def existing(self) -> list[Volume]:
        """Return the volumes."""

    @abstractmethod
    def unused(self, count: int) -> list[Volume]:
        """Return the volumes that can be added next."""

    @abstractmethod
    def take(self, volume: Volume, size_bytes: int) -> None:
        """Count a volume with this size from now on; refused if there is no room."""


class VolumeSnapshot(NamedTuple):
    """A snapshot of the volumes at ``paths``, with the ``notes`` that it was given.

    It is not ``is_whole`` after a kill while it was taken or deleted, or if a volume
    has lost its part. Then it can only be deleted.
    """

    name: str
    paths: tuple[str, ...]
    notes: Mapping[str, str]
    is_whole: bool


class Snapshots(ABC):
    """The storage's own snapshots of one guest's volumes; any host can ask."""

    @abstractmethod
    def listing(self) -> list[VolumeSnapshot]:
        """Return them, the oldest first."""

    @abstractmethod
    def take(self, name: str, paths: Sequence[str], notes: Mapping[str, str]) -> None:
        """Take one, volume by volume: the guest must not write meanwhile.

        ``notes`` may be as large as a definition. A name that is in use is refused.
        """

    @abstractmethod
    def roll_back(self, name: str) -> None:
        """Give a stopped guest's volumes its data and sizes; all snapshots stay.

        After a kill their data is mixed, until this is repeated.
        """

    @abstractmethod
    def delete(self, name: str) -> None:
        """Delete what there is of it."""


class VolumeStorage(Storage):
    """A storage that makes, grows and deletes the volumes of one guest.

    New volumes are unfinished until ``keep``. The storage records that itself, so every
    node can tell what a killed command has left from the disks of a removed guest.
    """

    parameter: ClassVar[str]  # of the guest's resource; its value is the ``name``
    is_exclusive: ClassVar[bool]  # while ``opened``, no other node can start the guest
    helpers: ClassVar[Mapping[str, str]]  # the resources of ``add_rules``: id and agent

    def __init__(self, context: Context, name: str) -> None:
        self._context = context
        self.name = name

    def __str__(self) -> str:
        return f"the {self.noun} {self.name}"

    @property
    def volumes(self) -> VolumeStorage:
        """Return itself."""
        return self

    @property
    def parameters(self) -> dict[str, str]:
        """Return its name as its parameter."""
        return {self.parameter: self.name}

    def entered(self, guest: GuestEntry) -> GuestEntry:
        """Return the guest with its name."""
        return self.entered_as(guest, self.name)

    @property
    def snapshots(self) -> Snapshots | None:
        """Return its own snapshots; None if this kind has none."""
        return None

    # What ``kinds`` asks of each kind.

    @classmethod
    @abstractmethod
    def entered_as(cls, guest: GuestEntry, name: str) -> GuestEntry:
        """Return a guest of the cluster file that is on the one with this name."""

    @classmethod
    @abstractmethod
    def is_default(cls, cib: Configuration) -> bool:
        """Return whether this cluster is set up to put new guests on this kind."""

    @classmethod
    @abstractmethod
    def named_in(cls, context: Context, definition: Document) -> str:
        """Return the name of the one whose volumes a definition has, or "".

        Refused if they are unfinished, unusable or another guest's.
        """

    @classmethod
    @abstractmethod
    def owned_by(cls, context: Context, cib: Configuration, guest: str) -> str:
        """Return the name of a guest's, or of the one that it has left; or ""."""

    @classmethod
    @abstractmethod
    def is_volume(cls, path: str) -> bool:
        """Return whether a path has the form of its volumes; that proves no owner."""

    @classmethod
    @abstractmethod
    def of_key(cls, key: str) -> tuple[str, Volume] | None:
        """Return the name and the volume for a key; None for that of another kind."""

    @classmethod
    @abstractmethod
    def add_rules(cls, cib: etree._Element, guest: str, name: str) -> None:
        """Put the constraints and resources that a new guest needs into a CIB."""

    @classmethod
    @abstractmethod
    def rule_ids(cls, guest: str) -> Collection[str]:
        """Return the ids of the constraints of ``add_rules``."""

    # Making and deleting it.

    @property
    @abstractmethod
    def hosts(self) -> list[str]:
        """Return the nodes that have it; all must be online to make or delete it."""

    @property
    @abstractmethod
    def files(self) -> tuple[str, str]:
        """Return the definition and the seed that are deleted with the volumes."""

    @abstractmethod
    def alone(self) -> AbstractContextManager[None]:
        """Be the only command that makes or deletes it."""

    @abstractmethod
    def planned(self, sizes: Sequence[int]) -> list[Volume]:
        """Return what ``make`` would make now, or raise why it would not."""

    @abstractmethod
    def require_room(self, sizes: Sequence[int]) -> None:
        """Refuse volumes that would not fit in the place of its present ones."""

    @abstractmethod
    def make(self, sizes: Sequence[int]) -> list[Volume]:
        """Make volumes that read as zeros, while ``alone``; not always as planned."""

    @abstractmethod
    def keep(self) -> None:
        """Finish it, before the cluster can start a guest on it."""

    @abstractmethod
    def discard(self) -> None:
        """Delete it if it is unfinished; any other one is refused."""

    @abstractmethod
    def paths(self) -> list[str]:
        """Return all that ``delete`` would delete on any host, sorted."""

    @abstractmethod
    def users(self, cib: Configuration) -> list[str]:
        """Return the guests whose resources name it."""

    @abstractmethod
    def delete(self) -> None:
        """Delete it and its ``files``; refused while a host uses it."""

    # The data of a stopped guest.

    @abstractmethod
    def is_lost(self) -> bool:
        """Return whether all hosts answer that they have none of its data."""

    @abstractmethod
    def require_current(self, remedy: str) -> None:
        """Refuse unless what this node writes is what the guest starts with."""

    @abstractmethod
    def find(self, path: str) -> Volume | None:
        """Return its volume at a path, None if it has none there."""

    @abstractmethod
    def size_bytes(self, volume: Volume) -> int:
        """Return the size that a guest sees; it need not be ``opened``."""

    @abstractmethod
    def opened(self) -> AbstractContextManager[None]:
        """Make its volumes usable on this node; that ends also after a kill."""

    def find_lost(self, path: str) -> Volume | None:
        """Return its volume at a path if that is gone, and ``add`` can make it anew."""
        return None

    # A running guest that arrives or leaves without its agent.

    def open_for_guest(self) -> None:
        """Do on this node what the agent's start does; also for unfinished volumes."""

    def close_for_guest(self) -> None:
        """Do what the agent's stop does; also again, or if the volumes are gone."""

    # A resize, also of a running guest.

    @abstractmethod
    def require_resizable(
        self, guest: str, offline: Sequence[str], sizes: Collection[int]
    ) -> None:
        """Refuse while these members are offline, or sizes that it cannot have."""

    @abstractmethod
    def space(self) -> Space:
        """Look at its room; refused if it cannot grow now."""

    @abstractmethod
    def add(self, volume: Volume, size_bytes: int) -> None:
        """Make a volume that reads as zeros."""

    @abstractmethod
    def grow(self, volume: Volume, size_bytes: int) -> None:
        """Give a volume at least this size; it can be repeated."""

    @abstractmethod
    def prune(self, *added: Volume) -> None:
        """Delete what an unfinished growth has left, and volumes that ``add`` made."""


class Stranded(NamedTuple):
    """A guest that waits for a person, the command for it, and what to know before."""

    guest: str
    command: str
    text: str


class Redundancy(ABC):
    """All storages of a kind that keeps its copies on the nodes' own disks.

    Commands use it through ``redundancy``, whose functions say more.
    """

    without_nodes: ClassVar[str]  # the warning before the cluster goes on without some

    @abstractmethod
    def is_used(self, cib: Configuration) -> bool:
        """Return whether a guest is on this kind."""

    @abstractmethod
    def refusals(
        self, context: Context, cib: Configuration, node: str, guest: str
    ) -> list[Refusal]:
        """Return one for each storage that needs the node; "" stands for any."""

    @abstractmethod
    def await_copies(self, context: Context, cib: Configuration) -> list[str]:
        """Wait until all copies are current; describe those that stopped advancing."""

    @abstractmethod
    def await_connections(self, context: Context, cib: Configuration) -> list[str]:
        """Wait until guests can start; describe the storages that stay unusable."""

    @abstractmethod
    def stranded(self, context: Context, wait_s: float) -> list[Stranded]:
        """Return the guests for which no present node has a current copy."""
