"""The declaration of ``ocf:vmha:StorageGuard``: its texts and parameters.

Imports only the protocol, because pcs and crm run meta-data very often.
"""

from __future__ import annotations

from vmha.agents.protocol.errors import BadParameter, MissingParameter
from vmha.agents.protocol.parameters import INTEGER, STRING, Parameter
from vmha.agents.vm.declared.checks import absolute_path, one_word

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.parameters import Values

NAME = "StorageGuard"
SHORTDESC = "Moves guests off a node that has lost its storage"
LONGDESC = """\
Checks a file system, volume group or Ceph pool each second, on each node. If it is
read-only, reports I/O errors or does not answer on one node only, Pacemaker recovers
its guests on other nodes. A node on which the storage does not answer is fenced,
because a guest there cannot be stopped safely. If no other node can use the storage
either, nothing is moved and no node is fenced. A full file system is not a failure.

Guests that are paused by a disk error continue when the storage works again, a few at a
time. They continue only while the node has quorum and Pacemaker shows them as running
here, with no operation in progress.

Create one resource for each of them, as a clone, and start it after
the storage. A probe overwrites one small file in the folder .vmha at the top of the
file system, or reads one block of each device of the volume group, or asks the pool
for one object."""

ALONE_S, WITH_PATHS_S = 10, 30  # the defaults of lost_after

PARAMETERS: tuple[Parameter, ...] = (
    Parameter(
        "directory",
        STRING,
        "Mount point of the file system",
        "Mount point of the file system that has the guests' disks. Give either this, "
        "volume_group or pool.",
        unique_group="storage",
        check=absolute_path,
    ),
    Parameter(
        "volume_group",
        STRING,
        "LVM volume group",
        "Name of the LVM volume group whose volumes are the guests' disks.",
        unique_group="storage",
        check=one_word,
    ),
    Parameter(
        "pool",
        STRING,
        "Pool in Ceph",
        "Name of the pool of a named storage. Its guests are those whose RBD images "
        "vmha has made there.",
        check=one_word,
    ),
    Parameter(
        "ceph_user",
        STRING,
        "Ceph's user for the pool",
        "The user that reads the pool, without the prefix client.",
        default="admin",
        check=one_word,
    ),
    Parameter(
        "ceph_conf",
        STRING,
        "Ceph's configuration for the pool",
        "Path of the ceph.conf that the guests' definitions name.",
        default="/etc/ceph/ceph.conf",
        check=absolute_path,
    ),
    Parameter(
        "lost_after",
        INTEGER,
        "Seconds until failing storage counts as lost",
        "For how many seconds the storage must fail on this node, while it works on "
        f"another one, before its guests are moved. Without a value {ALONE_S}, and "
        f"{WITH_PATHS_S} on multipath devices and Ceph, where a change of the path "
        "takes longer.",
        minimum=5,
        maximum=3600,
    ),
)


def require_storage(values: Values) -> None:
    """Raise BadParameter unless the parameters are valid and name one storage."""
    values.require_good()
    given = list(filter(values.given, ("directory", "volume_group", "pool")))
    if len(given) > 1:
        first, second = given[:2]
        raise BadParameter(second, values.text(second), f"{first} is given as well")
    if not given:
        raise MissingParameter("directory", "give a mount point, volume_group or pool")


def title(values: Values) -> str:
    """Return the storage for messages."""
    if values.given("directory"):
        return values.text("directory")
    if values.given("pool"):
        return f"Ceph pool {values.text('pool')}"
    return f"volume group {values.text('volume_group')}"
