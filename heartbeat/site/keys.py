"""A pairing on one node: the site's private key, the other site's keys, the timers.

Called by ``pairing``. A private key travels only over ssh between its site's nodes.
Functions raise Refused or OSError.
"""

from __future__ import annotations

import hashlib
import os
import re
import shlex
import shutil
from collections.abc import Iterable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from vmha.agents.protocol import durable, process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.files import write_atomically
from vmha.heartbeat.cluster import fence_keys
from vmha.heartbeat.cluster.remote import THERE
from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import KEY, KNOWN_HOSTS, SITE, Pairing
from vmha.heartbeat.site.connection import ALIAS

COMMENT = " vmha-site"
HOST_KEYS = "/etc/ssh"
SYSTEMD = "/run/systemd/system"
TIMERS = ("vmha-replica.timer", "vmha-site-agree.timer")
NAME = r"[A-Za-z0-9_][A-Za-z0-9_.-]*"
HOST = rf"{NAME}(:[1-9][0-9]{{0,4}})?|([0-9A-Fa-f]*:){{2,7}}[0-9A-Fa-f.]*"
"""ssh takes no IPv6 address with a port in one word."""
ANSWERS_S = 30.0


class Keys(NamedTuple):
    """All that a node has of one pairing; ``host_keys`` are the other site's."""

    paired: Pairing
    host_keys: tuple[str, ...] = ()
    private: str = ""

    @property
    def revision(self) -> str:
        """Changes with the key of either site."""
        return hashlib.sha256((self.private + self.paired.key).encode()).hexdigest()


def check(kind: str, pattern: str, texts: Iterable[str]) -> None:
    """Refuse what could change the meaning of a line for ssh or sshd."""
    for text in texts:
        if not re.fullmatch(pattern, text):
            raise Refused(f"{text[:60]!r} is not accepted as {kind}")


def own_host_keys() -> tuple[str, ...]:
    """Return this node's public host keys."""
    files = sorted(vfs.glob(Path(HOST_KEYS), "ssh_host_*_key.pub"))
    return tuple(" ".join(file.read_text("latin-1").split()[:2]) for file in files)


def public(paired: Pairing) -> str:
    """Return this site's public key for another site; the first call makes the key."""
    _make_folder(paired)
    if not vfs.exists(paired.keys / KEY):
        with TemporaryDirectory(dir=paired.keys) as folder:
            _run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{folder}/new")
            write_atomically(str(paired.keys / KEY), Path(folder, "new").read_bytes())
    return " ".join(_run("ssh-keygen", "-y", "-f", str(paired.keys / KEY)).split()[:2])


def private(paired: Pairing) -> str:
    """Return the private key."""
    return (paired.keys / KEY).read_text("latin-1")


def stored(paired: Pairing) -> Keys:
    """Return what this node has."""
    lines = (paired.keys / KNOWN_HOSTS).read_text("latin-1").splitlines()
    return Keys(
        paired, tuple(text.partition(" ")[2] for text in lines), private(paired)
    )


def save(keys: Keys) -> None:
    """Write a pairing's files, the record last."""
    paired = keys.paired
    check("the name of a site", NAME, (paired.site, paired.own))
    check("a host", HOST, paired.hosts)
    check("an ssh key", fence_keys.KEY, (paired.key, *keys.host_keys))
    _make_folder(paired)
    write_atomically(str(paired.keys / KEY), keys.private)
    known = "".join(f"{ALIAS} {key}\n" for key in keys.host_keys)
    write_atomically(str(paired.keys / KNOWN_HOSTS), known)
    replicas.PAIRING.save(paired.keys / SITE, paired, 0o644)
    (paired.keys / SITE).chmod(0o644)  # vmha status needs no root
    durable.sync_file(paired.keys / SITE)


def install(keys: Keys) -> None:
    """Let this node send and receive."""
    save(keys)
    authorize(replicas.pairings().values())
    _timers("enable")


def remove(paired: Pairing) -> None:
    """Undo ``install``."""
    others = [
        other for other in replicas.pairings().values() if other.site != paired.site
    ]
    authorize(others)
    if not others:
        _timers("disable")
    (paired.keys / KEY).unlink(missing_ok=True)
    if vfs.exists(paired.keys):
        shutil.rmtree(paired.keys)
    durable.sync_name(paired.keys)


def authorize(pairings: Iterable[Pairing]) -> None:
    """Give each site's key its forced command; ``restrict`` forbids all else."""
    command = f"{THERE}vmha site-receive"
    lines = [
        f'restrict,command="{command} {shlex.quote(paired.site)}" {paired.key}{COMMENT}'
        for paired in pairings
    ]
    fence_keys.authorize(lines, COMMENT)


def _make_folder(paired: Pairing) -> None:
    durable.make_folders(paired.keys)
    for folder in (paired.keys.parent, paired.keys):
        folder.chmod(0o755)


def _timers(verb: str) -> None:
    if os.path.isdir(SYSTEMD):
        _run("systemctl", verb, "--now", "--quiet", *TIMERS)


def _run(*words: str) -> str:
    result = process.run(words, Deadline(ANSWERS_S))
    if result.exit_code:
        raise Refused(f"{words[0]} has failed: {' '.join(result.stderr.split())}")
    return result.stdout
