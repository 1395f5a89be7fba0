"""Sizes for people: the one reader and the one printer. Pure.

Every unit is a power of 1024, so 4G, 4GB and 4 GiB are the same. The units in a domain
definition are libvirt's, where a GB is 10**9 bytes; they are not read here.
"""

from __future__ import annotations

import re

KIB = 1024
MIB = 1024**2
GIB = 1024**3
TIB = 1024**4
MEANT_AS_GIB = 64  # no guest lives on so few MiB
_UNITS = {"TiB": TIB, "GiB": GIB, "MiB": MIB, "KiB": KIB, "B": 1}
_BY_LETTER = {name[0]: length for name, length in _UNITS.items()}
_SIZE = r"(?=\.?\d)(\d{0,30})(?:\.(\d{1,30}))?\s*((?ai:[KMGT](?:i?B|i)?|B))?"


def read(text: str, bare_unit: int | None = None) -> int:
    """Return the bytes of 4G, 4GB, 4 GiB, 4096M or 1.5G, rounded up.

    A number alone counts in ``bare_unit`` bytes; without that it is refused. Raises
    ValueError with a sentence.
    """
    match = re.fullmatch(_SIZE, text.strip())
    if not match:
        raise ValueError(f"{text!r} is not a size: give one such as 512M, 4G or 1.5GiB")
    whole, decimals, name = match.groups("")
    unit = _BY_LETTER[name[0].upper()] if name else bare_unit
    if unit is None:
        raise ValueError(f"{text!r} has no unit: add M, G or T")
    divisor: int = 10 ** len(decimals)
    return -(-int(whole + decimals) * unit // divisor)


def read_mib(text: str, bare_unit: int | None = MIB) -> int:
    """Return a size in whole MiB, rounded up. Raises ValueError with a sentence."""
    size_bytes = read(text, bare_unit)
    if 0 < size_bytes < MIB:
        raise ValueError(f"{text!r} is less than 1 MiB")
    return -(-size_bytes // MIB)


def size(size_bytes: float, exact: bool = False) -> str:
    """Return bytes in the largest unit that they fill, to a tenth: 4 GiB, 1.5 GiB.

    With ``exact`` the unit is the largest that needs no rounding, as in 4100 MiB: for
    what is configured, and for what a person is to type.
    """
    amount = round(size_bytes)
    for name, unit in _UNITS.items():
        fills = abs(amount) >= unit - unit / KIB / 20  # 1023.96 MiB is 1 GiB
        if fills and not (exact and amount * 10 % unit):
            return f"{amount / unit:.1f}".removesuffix(".0") + f" {name}"
    return "0 B"


def of_mib(size_mib: int) -> str:
    """Return the memory of a guest or a node, exactly."""
    return size(size_mib * MIB, exact=True)
