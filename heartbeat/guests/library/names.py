"""Which names an image may have, and what its ending says. Pure."""

from __future__ import annotations

import re

from vmha.heartbeat.operation.errors import CannotDo

ISO, IMAGE, FOREIGN, PART = "iso", "image", "foreign", "part"
"""For --iso, --image and --from of ``vmha create``; a FOREIGN file names its PARTs."""
LONGEST_BYTES = 200
# The path of an ISO becomes a rule of AppArmor, in which these have a meaning.
FORBIDDEN = '/\\"*?[]{}^'
_KINDS = {
    PART: r".+\.mf|((vm|base)-\d+-disk-\d+|disk-drive-[\w-]+)(\.raw|\.qcow2)?",
    ISO: r".+\.iso",
    IMAGE: r".+\.(qcow2|img|raw)(\.(xz|gz|zst|bz2))?",
    FOREIGN: r".+\.(ova|ovf|conf|vmdk|vhdx?)",
}
# What create, clone, resize and move put beside a definition.
_OF_A_GUEST = re.compile(r"-(seed|disk\d+|[vsh]d[a-z]{1,2})\b|_VARS")


def kind_of(name: str) -> str:
    """Return the kind of a file, "" if it is none of an image."""
    if name.startswith(".") or not name.isprintable():
        return ""
    matching = (k for k, form in _KINDS.items() if re.fullmatch(form, name.lower()))
    return next(matching, "")


def is_of_a_guest(name: str) -> bool:
    """Return whether vmha gives this name to a file of a guest."""
    return bool(_OF_A_GUEST.search(name))


def require_valid(name: str) -> None:
    """Raise CannotDo unless a new image can have this name."""
    if not name.isprintable() or set(name).intersection(FORBIDDEN):
        flaw = f"has a control character or one of {' '.join(FORBIDDEN)}"
    elif name.startswith((".", "-", " ")):
        flaw = "begins with a dot, a hyphen or a space"
    elif len(name.encode()) > LONGEST_BYTES:
        flaw = f"is longer than {LONGEST_BYTES} bytes"
    elif not kind_of(name):
        flaw = "has no known ending, such as .iso, .qcow2, .img, .raw.xz, .ova or .vmdk"
    else:
        return
    raise CannotDo(f"the name {name!r} {flaw}", "--name")
