"""What the start of a disk says about its firmware. Pure.

Source: the UEFI specification, chapter 5.
"""

from __future__ import annotations

from uuid import UUID

HEAD_BYTES = 32 * 1024
"""So much holds the partition table, also with sectors of 4 KiB."""
_EFI_PARTITION = UUID("c12a7328-f81f-11d2-ba4b-00a0c93ec93b").bytes_le
_BOOT_CODE_BYTES = 440
_MARK_AT = 510


def has_boot_mark(head: bytes) -> bool:
    """Return whether it has a boot sector or a partition table."""
    return head.startswith(b"\x55\xaa", _MARK_AT)


def has_efi_partition(head: bytes) -> bool:
    """Return whether a GPT lists one."""
    return _EFI_PARTITION in head


def needs_uefi(head: bytes) -> bool:
    """Return whether it has an EFI partition, and no code that a BIOS could run."""
    return has_efi_partition(head) and not any(head[:_BOOT_CODE_BYTES])
