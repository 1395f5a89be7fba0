"""Two user-mode machines with real DRBD and systemd, made by setup and create."""

from __future__ import annotations

from contextlib import contextmanager, suppress
from time import time

from lab.commands import Result
from lab.errors import LabError
from lab.images import numbered
from lab.machines import bare, disk
from lab.machines.machine import Machine
from lab.machines.room import bmc_address, on_each
from lab.machines.usermode import OUTSIDE

from .disks import BACKING
from .node import UNREACHED

SETUP = "vmha setup node1 node2 --mirror /dev/ubdb --controllers controllers --yes"
CREATE = "vmha create {} --cpu 1 --memory 128 --network none {} --yes"
PREPARE = """
    virsh capabilities >/dev/null
    systemctl unmask vmha-ledger.timer vmha-clock.timer
    systemctl start vmha-ledger.timer vmha-clock.timer
    sync"""
# The host's load must not look like a sick node.
POLICY = """
    { vmha edit --print; echo policy:; echo '  health: false'; } | vmha apply - --yes"""
VOLUME = BACKING.format(guest="db1")


class Host:
    """See ``node.Host``."""

    site = ""
    is_member = True

    def __init__(self, room, machine):
        self._room, self._machine = room, machine
        self.name = machine.name
        self.exchange = f"{OUTSIDE}/read.raw", machine.outside / "read.raw"

    def shell(self, script, _limit_s=None):
        try:
            return self._machine.call(script)
        except LabError as error:
            return Result([script], UNREACHED, "", str(error))

    def console(self, guest):
        return self._machine.outside / f"{guest}.console"

    def power_off(self):
        with suppress(LabError):  # a fencing has switched it on again
            self._machine.cut_power()

    def power_on(self):
        self._machine.switch_on()

    def start_cluster(self):
        self.shell("systemctl start --no-block corosync pacemaker")

    def nft(self, rules):
        self._room.shell(f"chroot {self._room.programs} nft '{rules}'")

    def set_clock(self, offset_s):
        return self.shell(f"date -s @{time() + offset_s:.0f}").ok

    @contextmanager
    def _dropped(self, name, hook, rules):
        table = f"table bridge {name}_{self.name}"
        chain = f"chain own {{ type filter hook {hook} priority 0; {rules}; }}"
        self.nft(f"{table} {{ {chain}; }}")
        yield
        self.nft(f"add {table}; delete {table}")

    def cut(self):
        """It still reaches the controllers, so both nodes may fence."""
        rules = f"iifname {self.name} drop; oifname {self.name} drop"
        return self._dropped("cable", "forward", rules)

    def dead_controller(self):
        return self._dropped("bmc", "input", f"ip daddr {bmc_address(self.name)} drop")

    @contextmanager
    def failing_storage(self, fault):
        assert fault == "hang"
        yield self.shell(f"dmsetup suspend --nolockfs {VOLUME}").ok
        self.shell(f"dmsetup resume {VOLUME}")


class Cluster:
    """See ``embedded.Cluster``. Its emulators cannot be watched from outside."""

    place = f"--image /srv/guest.raw --disk {numbered.USED_MIB}M --timeout 600"
    backup_servers = ()
    watch = None
    journals = ()
    is_mirrored = True

    def __init__(self, room):
        self.hosts = [Host(room, machine) for machine in room.machines]
        self.keep_logs = room.keep_logs


@contextmanager
def pair(suite, debs, guests, progress):
    with bare.opened_bare(disk.cached(debs, progress, True, suite), progress) as room:
        room.boot("node1", "node2", spare="512M")
        nodes = room.machines
        for node in nodes:
            room.connect_bmc(node)
            bare.greet(room, node)
            node.write("/srv/guest.raw", numbered.program(rate=1, disks=1))
            node.run("sync")
        with progress.step("vmha setup"):
            bare.at_desk(room, SETUP).checked()
        on_each(nodes, Machine.hang_up)
        on_each(nodes, lambda node: node.run(PREPARE))
        nodes[0].run(POLICY)
        for guest in guests:
            nodes[0].run(CREATE.format(guest, Cluster.place))
        yield Cluster(room)
