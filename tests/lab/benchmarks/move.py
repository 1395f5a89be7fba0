"""A live move of disks, by ``vmha move --storage`` and by ``virsh blockcopy``.

One guest with random data moves between folders of the temporary directory. Its cluster
is one host with a CIB in a file, so vmha's time has no ssh and no Corosync in it.
"""

from __future__ import annotations

import json
import os
import statistics
import tempfile
import time
from pathlib import Path

from lab.checkout import ocf_root
from lab.hosts.host import Host
from lab.hosts.moving import MovableGuest
from lab.images import numbered

PROMISED = 1.2
LIMIT_S = 3600


def run(size_mib: int, rounds: int, numbers: Path | None) -> int:
    """Print both times; 1 when vmha takes longer than is promised."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o711)
        host = Host("alpha", folder / "host", "127.0.0.1 localhost alpha\n")
        try:
            host.start_libvirtd()
            guest = _started(host, folder, size_mib)
            times = [_round(guest) for _ in range(rounds)]
        finally:
            host.end()
    ours_s, paused_s, theirs_s = map(statistics.median, zip(*times))
    ratio = ours_s / theirs_s
    print(
        f"{size_mib} MiB: vmha {ours_s:.1f} s with a pause of {paused_s:.2f} s, virsh "
        f"blockcopy {theirs_s:.1f} s; ratio {ratio:.2f} (promised: at most {PROMISED})"
    )
    if numbers:
        medians = {"ours_s": ours_s, "paused_s": paused_s, "theirs_s": theirs_s}
        numbers.write_text(json.dumps(medians, indent=2) + "\n")
    return int(ratio > PROMISED)


def _started(host: Host, folder: Path, size_mib: int) -> MovableGuest:
    agent = ocf_root.build(folder / "ocf") / "resource.d/vmha/VirtualMachine"
    guest = MovableGuest(host, agent, folder)
    raw = folder / "first.raw"
    with raw.open("ab") as file:
        for _ in range(size_mib):
            file.write(os.urandom(1 << 20))
    image = f"{guest.old}/{guest.name}-vda.qcow2"
    convert = ("qemu-img", "convert", "-tnone", "-fraw", "-Oqcow2", str(raw), image)
    host.run(*convert, timeout_s=LIMIT_S)
    raw.unlink()
    guest.start()
    return guest


def _round(guest: MovableGuest) -> tuple[float, float, float]:
    """virsh ends its copy with --finish, which leaves the guest to the next round."""
    began_s = time.monotonic()
    copy = guest.new / "copy.qcow2"
    words = ("virsh", "blockcopy", guest.name, numbered.TARGETS[0], str(copy))
    guest.host.run(*words, "--wait", "--finish", timeout_s=LIMIT_S)
    theirs_s = time.monotonic() - began_s
    copy.unlink()
    began_s = time.monotonic()
    paused_s = guest.move("--storage", guest.new)["paused_s"]
    ours_s = time.monotonic() - began_s
    guest.move("--confirm")
    guest.require_whole()
    guest.old, guest.new = guest.new, guest.old
    return ours_s, paused_s, theirs_s
