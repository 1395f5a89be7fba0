"""Four nodes with twenty guests are maintained one after the other, by one command.

It is killed while guests move, and again while a node is away, and continued. A client
pings every guest all the time.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from cluster.drills.test_drill import logged_in
from cluster.maintenance.test_maintenance import (
    AGREED,
    REBOOT,
    begun,
    kill,
    maintain,
    records,
    wait_phase,
    worked,
)
from lab import Lab, Progress
from lab.embedded import network, plan
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.images.guest import Image

if TYPE_CHECKING:
    from collections.abc import Iterator

NODES = 4
GUESTS = {f"web{number}": f"192.0.2.{number}" for number in range(1, 21)}
BRIDGE, CLIENT = "guests0", "192.0.2.254"
CARD = f"""<interface type='bridge'><source bridge='{BRIDGE}'/><model type='virtio'/>
</interface></devices>"""
PING_S, MOST_LOST_S = 0.25, 1.0
BOOT_S = 4.0
ALL_S = 7200.0


@pytest.fixture
def four(debs: list[Path], suite: str) -> Iterator[Lab]:
    """Bring up a lab of four nodes with twenty guests."""
    name, progress = f"four-{os.getpid()}", Progress(sys.stderr)
    lab = Lab(
        name, NODES, suite, debs, boot_delay_s=BOOT_S, token_ms=1000, progress=progress
    )
    with lab:
        lab.configure([])
        add_guests(lab)
        with logged_in(lab):
            yield lab


def add_guests(lab: Lab) -> None:
    """Start the guests, on a network that all nodes share."""
    network.build_for_guests(plan.read(lab.name), BRIDGE, CLIENT)
    folder = "shared/answering"
    files = initramfs.cached(CACHE, initramfs.answering())
    shutil.copytree(files, lab.directory / folder)
    image = Image(Path(f"/{folder}/vmlinuz"), Path(f"/{folder}/initrd.img"))
    for name, address in GUESTS.items():
        guest = replace(lab.guest(name, append=f"address={address}/24"), image=image)
        for node in lab.nodes:
            text = guest.xml().replace("</devices>", CARD)
            node.path(lab.guest_file(name)).write_text(text)
        lab.cluster.add_guest(name, lab.guest_file(name))
        lab.wait_idle()


@contextmanager
def pinged(lab: Lab, folder: Path) -> Iterator[None]:
    """Ping every guest; the output goes to a file with the guest's name."""
    ping = ["nsenter", f"--net={plan.read(lab.name).hub}", "ping", "-ni", str(PING_S)]
    clients = []
    try:
        for name, address in GUESTS.items():
            with (folder / name).open("w") as output:
                clients.append(subprocess.Popen([*ping, address], stdout=output))
        yield
    finally:
        for client in clients:
            client.send_signal(signal.SIGINT)
            client.wait(30)


def lost_s(output: str) -> float:
    """Return the longest time for which every ping was lost."""
    (sent,) = re.findall(r"(\d+) packets transmitted", output)
    answered = sorted(map(int, re.findall(r"icmp_seq=(\d+) ttl", output)))
    numbers = [0, *answered, int(sent) + 1]
    return PING_S * max(b - a - 1 for a, b in zip(numbers, numbers[1:]))


def reboot_in_turn(four: Lab) -> None:
    own, names = four.nodes[-1], [node.name for node in four.nodes]
    command = begun(four, own, *names[:-1], *AGREED, "--", REBOOT)
    wait_phase(four, own, command, "emptying")
    kill(own)
    wait_phase(four, own, begun(four, own, "--resume", *AGREED), "working")
    kill(own)
    said = maintain(own, "--resume", *AGREED, timeout_s=ALL_S)
    assert said.code == 0, said.stdout + said.stderr
    assert records(own) == []
    first = four.nodes[0]
    said = maintain(first, own.name, *AGREED, "--", REBOOT, timeout_s=ALL_S)
    assert said.code == 0, said.stdout + said.stderr
    assert [worked(node) for node in four.nodes] == [1] * NODES


@pytest.mark.long
@pytest.mark.timeout(ALL_S)
def test_twenty_guests_run_on_while_four_nodes_reboot_in_turn(
    four: Lab, tmp_path: Path, figures: list[str], is_bench: bool
) -> None:
    with four.watch() as watch:
        for guest in GUESTS:
            watch.wait_tick(guest, 0.0, 60.0)
        began_s = time.monotonic()
        with pinged(four, tmp_path):
            reboot_in_turn(four)
        broken = {guest: watch.breaks(guest) for guest in GUESTS}
        copies = {guest: watch.most_copies(guest) for guest in GUESTS}
        pauses = sorted(watch.blackout_s(guest, began_s) for guest in GUESTS)
    assert {guest: found for guest, found in broken.items() if found} == {}
    assert set(copies.values()) == {1}, [
        watch.evidence(guest) for guest in GUESTS if copies[guest] != 1
    ]
    lost = {guest: lost_s((tmp_path / guest).read_text()) for guest in GUESTS}
    figures.append(
        f"{NODES} nodes with {len(GUESTS)} guests in {time.monotonic() - began_s:.0f} "
        f"s; longest pause of a guest {pauses[-1]:.1f} s, median "
        f"{pauses[len(GUESTS) // 2]:.1f} s; pings lost for {max(lost.values())} s"
    )
    if is_bench:
        assert max(lost.values()) <= MOST_LOST_S, lost
