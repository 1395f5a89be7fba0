"""Makes, grows and deletes volumes in a shared volume group. Raises AgentError.

This node changes the group, and LVM's locks keep other commands out meanwhile. The
other members only activate and deactivate, by ``vmha node-lvm``. A member that is
offline has nothing active, and reads the group anew when it starts.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from vmha.agents.cib import Configuration
from vmha.agents.lvm import activation, volumes
from vmha.agents.lvm.volumes import GROWTH, UNFINISHED, SharedVolume, lvm, report
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.storage import guest_files
from vmha.heartbeat.storage import volumes as local_volumes
from vmha.heartbeat.storage.progress import Watch
from vmha.heartbeat.storage.volumes import EXTENT_BYTES
from vmha.heartbeat.text.record import SAME_VERSION, Record
from vmha.heartbeat.text.sizes import MIB

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.heartbeat.operation.context import Context

STEP_S = 300.0
TURN_S = 2.0
SYNCHRONIZE, REQUIRE_UNUSED, DEACTIVATE = "synchronize", "require-unused", "deactivate"
# LVM wants an exclusive lock for any change of a volume, and each node has a shared
# one. A tag or a longer end harms none of them; the group's lock is still taken.
WHILE_SHARED = ("--lockopt", "skiplv")


class Request(NamedTuple):
    """A step for the volumes of ``owner``, or for those with these ``names``."""

    step: str
    group: str
    owner: str
    names: tuple[str, ...] = ()


class Reply(NamedTuple):
    """Why the step was not done; "" if it was."""

    refused: str = ""


def _handle(_context: Context, request: Request, deadline: Deadline) -> Reply:
    step, group, owner, names = request
    try:
        if step == SYNCHRONIZE:
            activation.synchronize(group, owner, deadline)
        elif step == DEACTIVATE:
            activation.deactivate(group, names, deadline)
        elif step != REQUIRE_UNUSED:
            return Reply(f"there is no step {step}: {SAME_VERSION}")
        elif pids := activation.users(group, names):
            return Reply(f"a volume of {owner} is in use by process {min(pids)}")
    except (AgentError, OSError) as error:
        return Reply(str(error))
    return Reply()


REQUEST = Record("LVM request", Request, remedy=SAME_VERSION)
REPLY = Record("LVM answer", Reply, remedy=SAME_VERSION)
CALL = NodeCall(["node-lvm"], REQUEST, REPLY, _handle)


def free_ranges(group: str, deadline: Deadline) -> dict[str, int]:
    """Return the free extents as DEVICE:FIRST-LAST, each range with its bytes.

    Extents are small, because UEFI variables need an exact size. Each range has whole
    MiB, so that a disk behind such a volume is still aligned to the array's blocks.
    """
    fields = "pv_name,segtype,pvseg_start,pvseg_size,vg_extent_size"
    rows = report(deadline, "pvs", fields, "--segments", "--select", f"vg_name={group}")
    if not rows:
        raise Refused(f"this node does not find the volume group {group}")
    per_mib = MIB // EXTENT_BYTES
    ranges = {}
    for device, kind, start, count, extent_bytes in rows:
        if int(extent_bytes) != EXTENT_BYTES:
            raise Refused(f"the volume group {group} was not made by vmha setup --lvm")
        first = int(start) + -int(start) % per_mib
        end = (int(start) + int(count)) // per_mib * per_mib
        if kind == "free" and first < end:
            ranges[f"{device}:{first}-{end - 1}"] = (end - first) * EXTENT_BYTES
    return ranges


class OwnVolumes:
    """The volumes of one owner, on all members."""

    def __init__(self, context: Context, group: str, owner: str) -> None:
        self._context = context
        self._group = group
        self._owner = owner

    def listing(self) -> list[SharedVolume]:
        """Return them as the LUN has them."""
        return volumes.listing(self._group, self._owner, Deadline(STEP_S))

    def create(self, new: SharedVolume) -> None:
        """Make an unfinished one that reads as zeros, and is active on this node."""
        deadline = Deadline(STEP_S)
        activation.require_active(self._group)
        lvm(
            deadline,
            *("lvcreate", "--yes", "--type", "linear", "--activate", "n"),
            *("--zero", "n", "--setautoactivation", "n", "--addtag", UNFINISHED),
            *("--name", new.name, "--size", f"{new.size_bytes}b", self._group),
            *free_ranges(self._group, deadline),
        )
        activation.activate(new, deadline)
        watch = Watch(f"a disk of {self._owner}", self._context.progress)
        offset: int | None = 0
        while offset is not None:
            watch(offset / new.size_bytes, offset, "zeroing")
            try:
                offset = local_volumes.zero(new.path, offset, Deadline(TURN_S))
            except OSError as error:
                text = f"{new.path} cannot be zeroed: {error.strerror}"
                raise Refused(text) from error

    def extend(self, disk: SharedVolume, size_bytes: int) -> None:
        """Append zeroed extents; the nodes see them after ``synchronize``.

        They are zeroed first, as a volume of their own: a guest that restarts uses a
        longer disk at once. If another command takes them in between, LVM refuses.
        """
        growth = disk._replace(kind=GROWTH, size_bytes=size_bytes - disk.size_bytes)
        self.create(growth)
        rows = report(Deadline(STEP_S), "lvs", "seg_pe_ranges", growth.path)
        self._on_members(DEACTIVATE, [growth])
        deadline = Deadline(STEP_S)
        intact = ("--config", "devices/issue_discards=0")  # that need not keep zeros
        lvm(deadline, "lvremove", "--yes", *intact, growth.path)
        grown = ("--size", f"{size_bytes}b", disk.path, *(row[0] for row in rows))
        lvm(deadline, "lvextend", *WHILE_SHARED, *grown)

    def keep(self, own: Sequence[SharedVolume]) -> None:
        """Record that a guest may use them."""
        if paths := [volume.path for volume in own if volume.is_unfinished]:
            change = ("--deltag", UNFINISHED, *paths)
            lvm(Deadline(STEP_S), "lvchange", *WHILE_SHARED, *change)

    def synchronize(self) -> None:
        """Let all members have the disks as they are now."""
        self._on_members(SYNCHRONIZE, ())

    def remove(self, own: Sequence[SharedVolume]) -> None:
        """Delete them, unless a member uses one."""
        if not own:
            return
        activation.require_active(self._group)
        self._on_members(REQUIRE_UNUSED, own)
        try:
            self._on_members(DEACTIVATE, own)
            lvm(Deadline(STEP_S), "lvremove", "--yes", *(volume.path for volume in own))
        except AgentError:
            with suppress(AgentError):
                self.synchronize()
            raise

    def _on_members(self, step: str, own: Sequence[SharedVolume]) -> None:
        """The list of members is read now: one may have returned during the zeroing."""
        context = self._context
        cib = Configuration(context.cluster.read(context.deadline()))
        members = [n for n in guest_files.online(context, cib) if n in cib.members]
        request = Request(step, self._group, self._owner, tuple(v.name for v in own))
        requests = dict.fromkeys(members, request)
        for node, reply in CALL.ask_each(context, requests, Deadline(STEP_S)).items():
            if isinstance(reply, AgentError):
                raise Refused(f"{node}: {reply}") from reply
            if reply.refused:
                raise Refused(f"{node}: {reply.refused}")
