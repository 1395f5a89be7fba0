"""What is different for the clone of a container: folders, network, and its own names.

Called by ``new_guest`` and ``register``. No program of the container is run, and no
link in it is followed.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator, Mapping, Sequence
from ipaddress import ip_interface
from pathlib import Path
from tempfile import TemporaryDirectory

from lxml import etree

from vmha.agents.protocol import durable, process, vfs
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain import identity
from vmha.heartbeat.domain.container import trees
from vmha.heartbeat.domain.container.folders import ROOT, Folder, outer
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.identity import Identity, Renewed, at, remove
from vmha.heartbeat.storage.seed import DHCP, Network, host_name

KEYS_S = 120.0
KEY_TYPES = ("rsa", "ecdsa", "ed25519")


def defined(
    definition: str,
    who: Identity,
    paths: Mapping[Folder, str],
    is_connected: bool,
    network: Network | None,
) -> Renewed:
    """Return the new definition; ``paths`` replace the original's folders."""
    root = identity.parsed(definition)
    lacks = [*_folders(root, paths), *_network(root, is_connected, network)]
    mounts = [mount.element for mount in Definition(root).filesystems]
    for mount in mounts:  # a virtual machine's copy gets none
        remove(mount)
    renewed = identity.renewed(identity.written(root), who)
    root = identity.parsed(renewed.xml)
    at(root, "devices")[0].extend(mounts)
    return Renewed(identity.written(root), (*lacks, *renewed.lacks))


def _folders(root: etree._Element, paths: Mapping[Folder, str]) -> Iterator[str]:
    """Change the mounts, and yield those to which only the original may write."""
    definition = Definition(root)
    for mount in definition.filesystems:
        if mount.kind in ("ram", "bind"):
            continue
        (source,) = at(mount.element, "source")
        if inside := outer(str(source.get("dir", "")), [*paths]):
            source.set("dir", str(Path(paths[inside[0]], inside[1])))
        elif not mount.is_read_only:
            remove(mount.element)
            yield f"the folder {mount.target}"
    if not any(mount.target == ROOT for mount in definition.filesystems):
        raise Refused(
            "the original has no root folder of its own, so a second container would "
            "write to the same files"
        )


def _network(
    root: etree._Element, is_connected: bool, network: Network | None
) -> Iterator[str]:
    """Yield what is taken away: libvirt cannot unplug the card of a container."""
    cards = [card.element for card in Definition(root).interfaces]
    if network and (network.dns or not (cards and is_connected)):
        raise Refused(
            "for a container --address needs a network card and --connected, and "
            "--dns is not supported"
        )
    had_own = cards or at(root, "devices/hostdev[@type='net']")
    shared = at(root, "*[local-name()='namespace']")
    if (had_own or shared or not is_connected) and not at(root, "features/privnet"):
        features = at(root, "features") or [etree.SubElement(root, "features")]
        etree.SubElement(features[0], "privnet")  # without cards it has the node's
    addresses = [one for card in cards for one in card.iter("ip", "route")]
    for element in (*shared, *(addresses if is_connected else cards)):
        remove(element)
    if shared:
        yield "the namespaces that it shares"
    if not is_connected:
        yield "a network"
    elif addresses:
        yield "the IP addresses in the original's definition"
    if network and network.address != DHCP:
        own = ip_interface(network.address)
        family = f"ipv{own.version}"
        prefix = str(own.network.prefixlen)
        words = {"family": family, "address": str(own.ip), "prefix": prefix}
        etree.SubElement(cards[0], "ip", words)
        if network.gateway:
            words |= {"address": str(type(own.ip)(0)), "prefix": "0"}
            etree.SubElement(cards[0], "route", words, gateway=network.gateway)


def renew(name: str, uuid: str, folders: Sequence[Folder]) -> str:
    """Renew host name, machine id and host keys in trees that nobody uses.

    Returns why not all of that was done, "" if it was.
    """
    machine = f"{uuid.replace('-', '')}\n".encode()
    try:
        etc = _inside("/etc", folders)
        _replace(etc / "hostname", f"{host_name(name)}\n".encode(), 0o644)
        _replace(etc / "machine-id", machine, 0o444)
        _renew_keys(_inside("/etc/ssh", folders), name)
        second = _inside("/var/lib/dbus", folders) / "machine-id"
        if not vfs.is_symlink(second) and vfs.exists(second):
            _replace(second, machine, 0o444)
    except (AgentError, OSError) as error:
        return str(error)
    return ""


def _renew_keys(folder: Path, name: str) -> None:
    for kind in KEY_TYPES:
        key = folder / f"ssh_host_{kind}_key"
        if not os.path.lexists(key):
            continue
        with TemporaryDirectory() as scratch:
            new = os.path.join(scratch, kind)
            words = ["ssh-keygen", "-q", "-t", kind, "-N", "", "-C", name, "-f", new]
            done = process.run(words, Deadline(KEYS_S))
            if done.exit_code != 0:
                raise Refused(f"ssh-keygen has failed: {done.stderr.strip()}")
            _replace(key, Path(new).read_bytes(), 0o600)
            _replace(Path(f"{key}.pub"), Path(f"{new}.pub").read_bytes(), 0o644)


def _inside(path: str, folders: Sequence[Folder]) -> Path:
    """Return where a folder of the container is on the node; raises Refused."""
    around = [folder for folder in folders if trees.is_within(path, folder.target)]
    if not around:
        raise Refused(f"its {path} is not its own")
    target, source = max(around)
    place = Path(source)
    for name in Path(path).relative_to(target).parts:
        place /= name
        if vfs.is_symlink(place):
            raise Refused(f"its {path} is behind a symbolic link")
    return place


def _replace(file: Path, content: bytes, mode: int) -> None:
    """Write a new file with the owner of the former one, or else of its folder."""
    former = (file if os.path.lexists(file) else file.parent).lstat()
    if stat.S_ISREG(former.st_mode):
        mode = stat.S_IMODE(former.st_mode)
    file.unlink(missing_ok=True)
    file.touch(0o600, exist_ok=False)
    file.write_bytes(content)
    os.chown(file, former.st_uid, former.st_gid)
    file.chmod(mode)
    durable.sync_file(file)
    durable.sync_name(file)
