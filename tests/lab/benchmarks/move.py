"""A live move of disks, by ``vmha move --storage`` and by ``virsh blockcopy``.

One guest with random data moves between folders of the temporary directory. Its cluster
is one host with a CIB in a file, so vmha's time has no ssh and no Corosync in it.
Both copy from qcow2 to qcow2 without the page cache, flush, and take turns to be first.
virsh has its defaults, and copies only the large disk. vmha also moves a small one and
a seed, and gives QEMU a larger buffer.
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
BUDGET_S = 400  # no further round begins that would end later
PIECE_MIB = 64


def run(size_mib: int, rounds: int, numbers: Path | None) -> int:
    """Print both times; 1 when vmha takes longer than is promised."""
    ends_s = time.monotonic() + BUDGET_S
    times: list[dict[str, float]] = []
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o711)
        host = Host("alpha", folder / "host", "127.0.0.1 localhost alpha\n")
        try:
            host.start_libvirtd()
            guest = _started(host, folder, size_mib)
            for number in range(rounds):
                began_s = time.monotonic()
                first, second = (_ours, _theirs) if number % 2 else (_theirs, _ours)
                times.append({**first(guest), **second(guest)})
                print(f"round {number + 1}: {_listed(times[-1])}", flush=True)
                if time.monotonic() - began_s > ends_s - time.monotonic():
                    break
        finally:
            host.end()
    median = {key: statistics.median(row[key] for row in times) for key in times[0]}
    print(f"median of {len(times)}: {_listed(median)}")
    ours_s, paused_s, theirs_s = median["vmha"], median["pause"], median["virsh"]
    ratio = ours_s / theirs_s
    print(
        f"{size_mib} MiB: vmha {ours_s:.1f} s with a pause of {paused_s:.2f} s, virsh "
        f"blockcopy {theirs_s:.1f} s; ratio {ratio:.2f} (promised: at most {PROMISED})"
    )
    if numbers:
        medians = {"ours_s": ours_s, "paused_s": paused_s, "theirs_s": theirs_s}
        numbers.write_text(json.dumps(medians, indent=2) + "\n")
    return int(ratio > PROMISED)


def _listed(times: dict[str, float]) -> str:
    steps = (f"{k} {s:.2f}" for k, s in times.items() if k not in ("virsh", "vmha"))
    totals = f"virsh {times['virsh']:.2f} s, vmha {times['vmha']:.2f} s"
    return f"{totals} = {' + '.join(steps)}"


def _started(host: Host, folder: Path, size_mib: int) -> MovableGuest:
    agent = ocf_root.build(folder / "ocf") / "resource.d/vmha/VirtualMachine"
    guest = MovableGuest(host, agent, folder)
    piece = folder / "piece"
    piece.write_bytes(os.urandom(PIECE_MIB << 20))
    end_mib = numbered.USED_MIB + size_mib
    writes = [
        f"-cwrite -q -s {piece} {at}M {min(PIECE_MIB, end_mib - at)}M"
        for at in range(numbered.USED_MIB, end_mib, PIECE_MIB)
    ]
    image = f"{guest.old}/{guest.name}-vda.qcow2"
    host.run("qemu-img", "resize", "-q", image, f"{end_mib}M")
    host.run("qemu-io", "-tnone", "-fqcow2", *writes, image, timeout_s=LIMIT_S)
    guest.start()
    return guest


def _begin(guest: MovableGuest) -> float:
    """Return the time, once the file system has dealt with the last deleted copy."""
    guest.host.run("sync", "--file-system", str(guest.new), timeout_s=LIMIT_S)
    return time.monotonic()


def _theirs(guest: MovableGuest) -> dict[str, float]:
    """virsh ends its copy with --finish, which leaves the guest to the next round."""
    copy = guest.new / "copy.qcow2"
    words = ("virsh", "blockcopy", guest.name, numbered.TARGETS[0], str(copy))
    began_s = _begin(guest)
    guest.host.run(*words, "--wait", "--finish", timeout_s=LIMIT_S)
    spent_s = time.monotonic() - began_s
    copy.unlink()
    return {"virsh": spent_s}


def _ours(guest: MovableGuest) -> dict[str, float]:
    notes = guest.new.with_name("times")
    notes.write_text(f"start-up {_begin(guest)}\n")
    guest.move("--storage", guest.new, TIMES=str(notes))
    ended_s = time.monotonic()
    words = notes.read_text().split()
    moments = [*map(float, words[1::2]), ended_s]
    guest.move("--confirm")
    guest.require_whole()
    guest.old, guest.new = guest.new, guest.old
    steps = {step: moments[n + 1] - moments[n] for n, step in enumerate(words[::2])}
    return {"vmha": ended_s - moments[0], **steps}
