"""The script that finds out whether ``$device`` holds nothing, and nobody uses it."""

from __future__ import annotations

EMPTY = "empty"  # any other verdict ends a sentence about the device

# It needs only Debian's essential packages. The kernel refuses O_EXCL for a device that
# is mounted, is swap, or is part of another one. Raw data have no signature.
SCRIPT = r"""
verdict() {
    is() { echo "$*"; exit; }
    [ -b "$1" ] || is is not a block device
    kind=$(lsblk -dno TYPE "$1") && bytes=$(blockdev --getsize64 "$1") &&
        marks=$(wipefs --no-act --noheadings --output TYPE "$1") || is cannot be read
    [ "$kind" != lvm ] || is is a logical volume
    [ "$(blockdev --getro "$1")" = 0 ] || is is read-only
    [ -z "$marks" ] || is "holds data ($(echo "$marks" | sort -u | xargs))"
    [ "$(lsblk -no NAME "$1" | wc -l)" = 1 ] || is has partitions or is in use
    perl -MFcntl -e 'sysopen(F, $ARGV[0], O_RDONLY | O_EXCL) or exit 1' "$1" &&
        [ -z "$(find /proc/[0-9]*/fd -lname "$1")$(losetup -j "$1")" ] || is is in use
    [ "$bytes" -ge 67108864 ] || is has less than 64 MiB
    for offset in 0 $((bytes - 1048576)); do
        cmp -s -n 1048576 -i "$offset:0" "$1" /dev/zero
        case $? in 0) ;; 1) is holds data ;; *) is cannot be read ;; esac
    done
    is empty
}
device=$(readlink -m -- "$device")
echo "device=$device"
echo "verdict=$(verdict "$device")"
echo "size=$(blockdev --getsize64 "$device")"
echo "sector=$(blockdev --getss "$device")"
echo "wwn=$(lsblk -dno WWN "$device")"
"""
