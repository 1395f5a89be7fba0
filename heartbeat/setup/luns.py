"""What the members see of shared LUNs, and what is against using one. Pure.

A LUN has another name on each node, and after each boot. So it is known by its WWID;
only a disk without one, such as a shared virtual disk, is known by its path.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

MAP, PATH, PLAIN = (
    "map",
    "path",
    "plain",
)  # a multipath device, one of its paths, others
# LVM reads a shared group in this way also where lvmlockd does not run.
UNLOCKED = (
    "--shared --nolocking --config 'global/use_lvmlockd=0 devices/hints=\"none\"'"
)

# Each line is a key and its words. The kernel hides the paths of an NVMe namespace.
SCRIPT = rf"""
for folder in /sys/block/*; do
    ! grep -qs 1 "$folder/hidden" || continue
    kind={PLAIN} below=$folder
    ! grep -qs ^mpath- "$folder"/holders/*/dm/uuid || kind={PATH}
    if grep -qs ^mpath- "$folder/dm/uuid"; then
        kind={MAP}
        for below in "$folder"/slaves/*; do
            ! grep -qs . "$below/device/wwid" || break
        done
    elif [ -d "$folder/dm" ]; then
        continue
    fi
    name=/dev/${{folder##*/}}
    [ $kind != {MAP} ] || name=/dev/mapper/$(cat "$folder/dm/name")
    wwid=$(cat "$below/wwid" "$below/device/wwid" | head -n 1 | tr -s ' ' _)
    printf '%s\n' "disk /dev/${{folder##*/}} $name $kind $wwid"
done
[ -z "$device" ] || echo "given $(readlink -m -- "$device")"
vgs {UNLOCKED} --noheadings -o vg_name,vg_uuid,pv_name,vg_tags |
    while read -r name uuid disk tags; do
        echo "group $name $uuid $(readlink -m "$disk") $tags"
    done
"""


class BlockDevice(NamedTuple):
    """``node`` is the kernel's name for it, and ``name`` the one that people use."""

    node: str
    name: str
    kind: str
    wwid: str = ""

    @property
    def identity(self) -> str:
        """What is the same on all members."""
        return self.wwid or self.node


class GroupDisk(NamedTuple):
    """A volume group, and one of its disks."""

    name: str
    uuid: str
    node: str
    tags: str = ""


class Member:
    """The lines that a member has printed."""

    def __init__(self, text: str) -> None:
        self._lines = [line.split() for line in text.splitlines() if line.strip()]
        self.disks = [BlockDevice(*words) for words in self._rows("disk")]

    def words(self, key: str) -> list[str]:
        """Return the words of all lines with a key."""
        return [word for row in self._rows(key) for word in row]

    def group(self, name: str) -> list[GroupDisk]:
        """Return the disks of the volume groups with a name."""
        return [GroupDisk(*row) for row in self._rows("group") if row[0] == name]

    def identities(self, group: str) -> list[str]:
        """Return the LUNs of a volume group."""
        nodes = {disk.node for disk in self.group(group)}
        return [disk.identity for disk in self.disks if disk.node in nodes]

    def devices(self, identity: str) -> list[str]:
        """Return a LUN's multipath device, or else all its paths."""
        own = [disk for disk in self.disks if disk.identity == identity]
        return [disk.name for disk in [d for d in own if d.kind == MAP] or own]

    @property
    def given(self) -> BlockDevice | None:
        """The disk that the administrator has named; None if it is no whole disk."""
        return next((d for d in self.disks if [d.node] == self.words("given")), None)

    def _rows(self, key: str) -> list[list[str]]:
        return [words for first, *words in self._lines if first == key]


def against_given(node: str, member: Member, device: str) -> Iterator[str]:
    """Yield why the administrator's device does not name a LUN."""
    disk = member.given
    if disk is None:
        yield f"{device} on {node} is not a whole disk: name the LUN as lsblk shows it"
    elif (whole := member.devices(disk.identity)) and disk.name not in whole:
        yield f"{device} on {node} is only one path of {whole[0]}: name that device"


def against_lun(members: Mapping[str, Member], identity: str) -> Iterator[str]:
    """Yield the members that do not have a LUN as exactly one device."""
    for node, member in members.items():
        devices = member.devices(identity)
        if not devices:
            yield (
                f"{node} does not see the LUN {identity}: connect it "
                "(docs/how-to/san.md)"
            )
        elif len(devices) > 1:
            yield (
                f"{node} sees the LUN as {' and '.join(devices)}: install "
                "multipath-tools, so that these are one device (docs/how-to/san.md)"
            )
