"""The files a node's disk starts with: names, Corosync, libvirt, Pacemaker.

Pure texts first, then ``install`` which writes them to the disk of a node that is off.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import uuid
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from lab import stock
from lab.images import emulator

if TYPE_CHECKING:
    from collections.abc import Mapping

    from .plan import Plan

GUESTS = "/etc/vmha-lab/guests"
SERIALS = "/var/log/vmha-lab"
TRACES = "/var/log/vmha-lab-traces"
REMOTE_KEY = "/etc/pacemaker/authkey"
PROGRAMS = "/usr/local/bin"
# After each message the token goes round 30 times before it rests. Without a cable to
# slow it down, that only takes time from the processors that all nodes share.
ROUNDS = "seqno_unchanged_const"


def corosync_conf(plan: Plan) -> str:
    """corosync.conf(5) for the lab; an opening brace ends its line, as it must.

    The link has the ping timers that ``vmha render`` writes for this token. Without a
    token, all timers are Corosync's own.
    """
    interface = {
        "linknumber": "0",
        "knet_ping_interval": "200",
        "knet_ping_timeout": str(-(-plan.token_ms // 4) + 400),
    }
    token = {"token": str(plan.token_ms), "token_coefficient": "0"}
    text = _sections(
        {
            "totem": {
                "version": "2",
                "cluster_name": plan.site or plan.name,
                "transport": "knet",
                **(token if plan.token_ms else {}),
                **({ROUNDS: "2"} if plan.quick else {}),
                "crypto_cipher": "aes256",
                "crypto_hash": "sha256",
            },
            "quorum": {
                "provider": "corosync_votequorum",
                **({"two_node": "1"} if plan.nodes == 2 else {}),
            },
            "logging": {
                "to_logfile": "yes",
                "logfile": "/var/log/corosync/corosync.log",
                "to_syslog": "no",
                "to_stderr": "no",
                "timestamp": "hires",
            },
        }
    )
    link = _sections({"interface": interface}) if plan.token_ms else ""
    return text.replace("totem {\n", f"totem {{\n{link}", 1) + _nodelist(plan)


def _sections(sections: Mapping[str, Mapping[str, str]]) -> str:
    text = ""
    for name, settings in sections.items():
        lines = "".join(f"    {key}: {value}\n" for key, value in settings.items())
        text += f"{name} {{\n{lines}}}\n"
    return text


def _nodelist(plan: Plan) -> str:
    text = "nodelist {\n"
    for number, name in enumerate(plan.names()[: plan.nodes], 1):
        text += (
            "    node {\n"
            f"        ring0_addr: {plan.address(name)}\n"
            f"        name: {name}\n"
            f"        nodeid: {number}\n"
            "    }\n"
        )
    return text + "}\n"


def hosts(plan: Plan) -> str:
    """/etc/hosts: the nodes, and their BMCs as NAME-bmc."""
    lines = ["127.0.0.1 localhost"]
    for name in plan.names():
        lines.append(f"{plan.address(name)} {name}")
        lines.append(f"{plan.bmc_address(name)} {name}-bmc")
    return "\n".join(lines) + "\n"


def interfaces(address: str) -> str:
    """As Debian's installer writes it, but with "auto": a node has no udev events."""
    return (
        "source /etc/network/interfaces.d/*\n\nauto lo\niface lo inet loopback\n\n"
        f"auto eth0\niface eth0 inet static\n\taddress {address}/24\n"
    )


def texts(plan: Plan, name: str) -> dict[str, str]:
    """Every file the lab writes to a node's disk: path, content.

    libvirt's are appended to the packaged ones.
    """
    own = uuid.uuid5(uuid.NAMESPACE_DNS, f"{plan.name}.{name}")
    fresh = {
        "/etc/hostname": f"{name}\n",
        "/etc/machine-id": f"{own.hex}\n",
        # The default key exchange takes three times the processor time.
        "/etc/ssh/ssh_config.d/vmha-lab.conf": "KexAlgorithms curve25519-sha256\n",
    }
    if plan.bare:
        return {**fresh, "/etc/network/interfaces": interfaces(plan.address(name))}
    libvirt = stock.appended(kinds(plan), str(own))
    key = hashlib.sha512(plan.name.encode()).hexdigest()
    corosync = {
        "/etc/corosync/corosync.conf": corosync_conf(plan),
        "/etc/corosync/authkey": key,
    }
    return {
        **fresh,
        "/etc/hosts": hosts(plan),
        **({} if plan.is_remote(name) else corosync),
        **({REMOTE_KEY: key} if plan.remotes else {}),
        **{f"{stock.FOLDER}/{file}": text for file, text in libvirt.items()},
    }


def kinds(plan: Plan) -> tuple[str, ...]:
    """Which of the differences from a stock host this lab has."""
    return (stock.NODES, stock.QUICK) if plan.quick else (stock.NODES,)


def install(plan: Plan, name: str) -> None:
    """Write a node's first files to its empty disk."""
    disk = plan.node_directory(name) / "upper"
    for path, text in texts(plan, name).items():
        _directory(plan, disk, Path(path).parent)
        before = _packaged(plan, path) if path.startswith(stock.FOLDER) else ""
        (disk / path.lstrip("/")).write_text(before + text)
    if plan.bare:
        return
    if plan.remotes:
        groups = (line.split(":") for line in _packaged(plan, "/etc/group").split())
        haclient = next(int(group[2]) for group in groups if group[0] == "haclient")
        os.chown(disk / REMOTE_KEY[1:], 0, haclient)
        (disk / REMOTE_KEY[1:]).chmod(0o640)
    for place in (GUESTS, SERIALS, TRACES, PROGRAMS):
        _directory(plan, disk, Path(place))
    (disk / TRACES[1:]).chmod(0o777)  # QEMU is not root
    emulator.install(disk / PROGRAMS[1:], TRACES)


def _packaged(plan: Plan, path: str) -> str:
    """Return a file of the base below the disk."""
    below = (Path(lower, path.lstrip("/")) for lower in plan.lower)
    return next((file.read_text() for file in below if file.exists()), "")


def _directory(plan: Plan, disk: Path, directory: Path) -> None:
    """Make a directory on the disk with the mode it has in the base below."""
    for step in [*reversed(directory.parents), directory][1:]:
        own = disk / str(step)[1:]
        if own.exists():
            continue
        own.mkdir()
        for lower in plan.lower:
            below = Path(lower) / str(step)[1:]
            if below.exists():
                shutil.copystat(below, own)
                found = below.stat()
                shutil.chown(own, found.st_uid, found.st_gid)
                break


def consoles(directory: Path) -> list[Path]:
    """The guests' console files in a node's SERIALS; cheap enough for each sample."""
    try:
        return _consoles(directory, tuple(os.listdir(directory)))
    except FileNotFoundError:  # a bare node; any other error must break the watch
        return []


@lru_cache
def _consoles(directory: Path, names: tuple[str, ...]) -> list[Path]:
    return [directory / name for name in sorted(names) if name.endswith(".serial")]
