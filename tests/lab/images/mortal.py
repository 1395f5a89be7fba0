"""The Linux guest that really panics, hangs or is busy, on an order to its qemu-ga.

It counts on its console like the tiny guest, and has the pvpanic driver. Its definition
has the agent's channel and no panic device. After a panic it does not reboot.
"""

from __future__ import annotations

import json
import shutil
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from . import agent, initramfs
from .cache import CACHE
from .guest import Guest, Image

if TYPE_CHECKING:
    from collections.abc import Callable

PANIC = "echo c > /proc/sysrq-trigger"
HANG = f"rmmod pvpanic_mmio; {PANIC}"  # the dead kernel spins, and tells nobody
BUSY = "while :; do :; done"
STUCK_AGENT = "kill -STOP $PPID"
IDLE = "echo > /rest"  # it stops counting


def image() -> Image:
    """Return its kernel and initramfs on this machine, built on first use."""
    begins = "\nn=0\nwhile :; do\n"
    rests = "    [ ! -e /rest ] || sleep 9999\n"
    init = initramfs.INIT.replace(begins, initramfs.REAL_AGENT + begins + rests)
    recipe = initramfs.Recipe(
        (*initramfs.MODULES, *initramfs.DISK_MODULES, "pvpanic", "pvpanic-mmio"),
        (*initramfs.APPLETS, "halt", "rmmod", "sleep"),
        {**initramfs.PLACES, "/init": init},
        copies=("/usr/sbin/qemu-ga",),
    )
    folder = initramfs.cached(CACHE, recipe)
    return Image(folder / "vmlinuz", folder / "initrd.img")


def shared(lab_directory: Path) -> Image:
    """Copy the image into an embedded lab; return it as the nodes see it."""
    if not (lab_directory / "shared/mortal").exists():
        shutil.copytree(image().kernel.parent, lab_directory / "shared/mortal")
    return Image(Path("/shared/mortal/vmlinuz"), Path("/shared/mortal/initrd.img"))


def xml(guest: Guest, files: Image) -> str:
    """Return the definition that makes a guest this one."""
    text = replace(guest, image=files, append=f"{guest.append} panic=0").xml()
    return text.replace("</devices>", f"{agent.CHANNEL}</devices>")


def await_agent(virsh: Callable[..., str], name: str) -> None:
    """Wait until its agent answers; ``virsh`` is as for ``agent.shell``."""
    agent.shell(virsh, name, ":")


def order(virsh: Callable[..., str], name: str, *scripts: str) -> None:
    """Have it run these scripts, after ``await_agent``; no reply is certain."""
    script = "; ".join(("sleep 0.1", *scripts))
    arguments = {"path": "/bin/sh", "arg": ["-c", script]}
    command = json.dumps({"execute": "guest-exec", "arguments": arguments})
    virsh("qemu-agent-command", "--timeout", "10", name, command)
