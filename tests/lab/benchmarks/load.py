"""What vmha-load.timer costs on one host with 300 guests, with libvirtd's share.

One guest is real. The others are copies of libvirt's record of it, each with its own
UUID, network device and RRD file; their counters are read from that one QEMU.
"""

from __future__ import annotations

import json
import tempfile
import uuid
from dataclasses import replace
from pathlib import Path

from lab.benchmarks.meter import Command, facts, measured
from lab.hosts import command, guests
from lab.hosts.host import Host
from vmha.heartbeat.api.load import ROUND_S
from vmha.heartbeat.load import archive, node

GUESTS = 300
PROMISED = 0.02
CARD = "<interface type='ethernet'><target dev='tap0'/></interface></devices>"


def run(rounds: int, path: Path | None) -> int:
    """Print the cost; 1 when it is more than is promised."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o711)
        host = Host("alpha", Path(folder), "127.0.0.1 localhost alpha\n")
        try:
            host.start_libvirtd()
            _fill(host, Path(folder))
            pause = Command(("/bin/sleep", "2"), {})
            timer = Command(tuple(command.words("node-load", "--timer")), {})
            _, cost = measured(host, rounds, [[pause], [timer]])
            last = node.ROUND.load(host.path(node.LAST_ROUND))
            assert (last.problem, len(last.stored_s)) == ("", GUESTS + 1)
            kib = (Path(folder) / "load/node.rrd").stat().st_size // 1024
        finally:
            host.end()
    share = (cost.cpu_s + cost.daemon_cpu_s) / ROUND_S
    print(
        f"{GUESTS} guests: {1000 * cost.cpu_s:.0f} ms with rrdtool, and "
        f"{1000 * cost.daemon_cpu_s:.1f} ms of libvirtd, every {ROUND_S} s: "
        f"{share:.2%} of a core (promised: under {PROMISED:.0%}); {kib} KiB each"
    )
    if path:
        path.write_text(json.dumps({**facts(cost), "share_of_a_core": share}) + "\n")
    return int(share >= PROMISED)


def _fill(host: Host, folder: Path) -> None:
    (folder / "load").mkdir()  # on a disk, as on a real host
    host.run("mount", "--mkdir", "--bind", str(folder / "load"), str(archive.FOLDER))
    (folder / "disk.raw").write_bytes(bytes(2**20))
    guest = replace(guests.define("real"), disk=str(folder / "disk.raw"))
    config = guests.put_config(host, guest, guest.xml().replace("</devices>", CARD))
    host.virsh("create", config, "--paused")
    status = host.path("/run/libvirt/qemu/real.xml")
    taps = []
    for number in range(1, GUESTS):
        text = status.read_text().replace(guest.uuid, str(uuid.uuid4()))
        status.with_stem(f"g{number}").write_text(text.replace("tap0", f"tap{number}"))
        taps.append(f"tuntap add tap{number} mode tap\n")
    host.path("/run/taps").write_text("".join(taps))
    host.run("ip", "-batch", "/run/taps")
