"""The section guest_clusters of a cluster file. Called by ``reading``."""

from __future__ import annotations

from collections.abc import Iterator

from vmha.heartbeat.clusterfile.document import Section
from vmha.heartbeat.clusterfile.errors import Problem
from vmha.heartbeat.clusterfile.guesses import Guesser, listed
from vmha.heartbeat.text import ssh_keys

SECTION = "guest_clusters"
_KINDS = (
    "ssh-ed25519",
    "ssh-rsa",
    "ecdsa-sha2-nistp256",
    "ecdsa-sha2-nistp384",
    "ecdsa-sha2-nistp521",
)


def read(root: Section) -> dict[str, tuple[str, ...]]:
    """Return the keys of each guest cluster, without their comments."""
    return {
        name: tuple(sorted({public_key(text) for _, text in group.texts("keys")}))
        for name, group in root.section(SECTION).sections()
    }


def problems(root: Section, guesser: Guesser) -> Iterator[Problem]:
    """Yield unknown groups and unusable keys. No key is shown: it may be private."""
    groups = root.section(SECTION)
    owners = dict[str, str]()
    for name, guest in root.section("guests").sections():
        given = guest.get("guest_cluster")
        if isinstance(given, str) and given not in groups:
            text = f"there is no guest cluster {given!r}{guesser.meant(given, groups)}"
            path = ("guests", name, "guest_cluster")
            yield root.problem(path, f"{text} (known: {listed(groups)})")
    for name, group in groups.sections():
        for at, given in group.texts("keys"):
            if not (key := public_key(given)):
                text = "this is not a public ssh key; give the line of its .pub file"
            elif (first := owners.setdefault(key, name)) != name:
                text = f"guest cluster {first} has the same key; give each its own"
            else:
                continue
            yield root.problem((SECTION, name, "keys", at), text)


def public_key(text: str) -> str:
    """Return "TYPE BASE64", or "" unless it is one whole key (RFC 4253, 6.6)."""
    try:
        kind, encoded, *_ = text.split()
    except ValueError:
        return ""
    is_whole = kind in _KINDS and ssh_keys.is_whole(kind, encoded)
    return f"{kind} {encoded}" if is_whole and "\n" not in text.strip() else ""
