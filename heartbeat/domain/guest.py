"""A guest of the cluster, and the one table of what each kind of guest cannot do.

It is made from the CIB alone: the guest may be stopped, or run on any node. What its
state forbids just now (a migration, a lost node) is for each operation to check.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.hypervisor.uri import LXC, SYSTEM, driver
from vmha.agents.protocol.errors import Refused

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context
    from vmha.heartbeat.storage.interface import Storage


class Kind(Enum):
    """What a guest is."""

    MACHINE = "virtual machine"
    CONTAINER = "container"
    LOCKSTEP = "lockstep guest"


class Feature(Enum):
    """What not every guest can have done to it."""

    BACKUP = "backups, and the clones that are made of them"
    BACKUP_DRILL = "a boot of its backup where it reaches nobody"
    SNAPSHOT = "snapshots"
    RESIZE = "other hardware and limits"
    CONTROL = "a reboot, or a program inside it, by way of libvirt"
    POWER_OFF = "a stop that does not wait for its shutdown"
    DELETE_DISKS = "the deletion of its disks with it"
    RENAME = "another name"
    MOVE_DISKS = "another storage"


_LOCKSTEP = (
    "{{guest}} is a lockstep guest, which rules out {}: stop it and turn lockstep off "
    "first (docs/how-to/lockstep-guest.md)"
)
_NO_COPIES = _LOCKSTEP.format("backups, clones and snapshots")

# A pair that is missing here is supported. Each sentence says what to do instead.
UNSUPPORTED = {
    # Its primary and its secondary must stay equal.
    (Kind.LOCKSTEP, Feature.BACKUP): _NO_COPIES,
    (Kind.LOCKSTEP, Feature.BACKUP_DRILL): _NO_COPIES,
    (Kind.LOCKSTEP, Feature.SNAPSHOT): _NO_COPIES,
    (Kind.LOCKSTEP, Feature.RESIZE): _LOCKSTEP.format("changes of hardware and limits"),
    (Kind.LOCKSTEP, Feature.DELETE_DISKS): _LOCKSTEP.format("--delete-disks"),
    (Kind.LOCKSTEP, Feature.RENAME): _LOCKSTEP.format("a rename"),
    (Kind.LOCKSTEP, Feature.MOVE_DISKS): _LOCKSTEP.format("a move of its disks"),
    (Kind.LOCKSTEP, Feature.CONTROL): (
        "{guest} is a lockstep guest: do that from inside the guest"
    ),
    (Kind.LOCKSTEP, Feature.POWER_OFF): (
        "{guest} is a lockstep guest, whose stop cannot be cut short: use vmha stop "
        "{guest}"
    ),
    (Kind.CONTAINER, Feature.MOVE_DISKS): (
        "{guest} is a container, and has no disks to move: stop it, copy its folders, "
        "and name them in its definition"
    ),
    # It shares the node's kernel, and is not shut in.
    (Kind.CONTAINER, Feature.BACKUP_DRILL): (
        "{guest} is a container, and a drill boots only virtual machines; to try its "
        "backup: vmha backup restore {guest} --as {guest}-check"
    ),
}


class Guest(NamedTuple):
    """``parameters`` are its resource's; there are none if rules decide on them."""

    name: str
    parameters: Mapping[str, str]
    is_lockstep: bool = False

    @classmethod
    def of(cls, cib: Configuration, name: str) -> Guest:
        """Return a guest; whether the cluster has it is for the caller to say."""
        return cls(name, cib.parameters(name) or {}, cib.is_lockstep(name))

    @property
    def uri(self) -> str:
        """The libvirt that runs it."""
        return self.parameters.get("hypervisor") or SYSTEM

    @property
    def kind(self) -> Kind:
        """What its resource says that it is."""
        if self.is_lockstep:
            return Kind.LOCKSTEP
        return Kind.CONTAINER if driver(self.uri) == LXC else Kind.MACHINE

    def storage(self, context: Context) -> Storage:
        """Return where it has its disks; no node is asked."""
        from vmha.heartbeat.storage import kinds  # slow, and few callers need it

        return kinds.of_parameters(context, self.parameters)

    def obstacle(self, feature: Feature) -> str:
        """Return why its kind rules a feature out; or ""."""
        return UNSUPPORTED.get((self.kind, feature), "").format(guest=self.name)

    def require(self, feature: Feature) -> None:
        """Raise Refused if there is an ``obstacle``."""
        if sentence := self.obstacle(feature):
            raise Refused(sentence)
