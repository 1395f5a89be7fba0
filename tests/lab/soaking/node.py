"""A node of an embedded lab, as the soak uses it."""

from __future__ import annotations

import struct
from contextlib import contextmanager, suppress

from lab.commands import Result, run
from lab.embedded import files, network
from lab.errors import CommandFailed, LabError, NotUp, TimedOut

MOUNT = "/srv/guests"
OFFSET = "/etc/vmha-lab/clock"
UNREACHED = 255


class Host:
    """Each method may meet a node that has no power."""

    def __init__(self, lab, node):
        self._node, self._plan = node, lab.plan
        self.name, self.site = node.name, lab.plan.site
        self.is_member = not node.is_remote
        self.export = lab.plan.shared / "storage"
        self.exchange = "/shared/read.raw", lab.outside("/shared/read.raw")
        self._storage_faults = []
        self._mounted_in = None

    def shell(self, script, limit_s=120):
        try:
            return run(self._node.command(["sh", "-c", script]), limit_s, check=False)
        except (NotUp, TimedOut) as error:
            return Result([script], UNREACHED, "", str(error))

    def console(self, guest):
        return self._node.disk / files.SERIALS[1:] / f"{guest}.serial"

    def log(self):
        return (self._node.disk / "var/log/messages").read_text(errors="replace")

    def power_off(self):
        with suppress(TimedOut):  # a fencing has switched it on again
            self._node.power_off()

    def power_on(self):
        if self._node.power() == "off":
            self._node.power_on()

    def start_cluster(self):
        with suppress(NotUp):
            self._node.service("start", "pacemaker")

    def nft(self, rules):
        """Change the rules of its switch."""
        network.inside(self._plan.hub, ["chroot", self._plan.lower[-1], "nft", rules])

    def set_clock(self, offset_s):
        with (self._node.disk / OFFSET[1:]).open("r+b") as file:
            file.write(struct.pack("l", offset_s))
        self._note_clock()
        return True  # the offset outlasts a boot

    def _note_clock(self):
        """Do what vmha-clock.timer does at boot and after a step."""
        self.shell("vmha node-clock")

    @contextmanager
    def cut(self):
        self._node.cut()
        yield
        self._node.heal()

    @contextmanager
    def dead_controller(self):
        with suppress(CommandFailed):  # another step has unplugged it
            self._node.bmc.unplug()
        yield
        self._node.bmc.plug()

    @contextmanager
    def failing_storage(self, fault):
        self._storage_faults.append(fault)
        yield
        self._storage_faults.remove(fault)

    def tend_storage(self):
        """Mount the guests' storage after each boot, and keep its fault in force."""
        node = self._node
        with suppress(LabError, OSError):
            init = node.init()
            if init and init.pid != self._mounted_in and node.path("/run/lab").exists():
                node.storage.end()
                node.storage.serve(self.export, MOUNT, init.pid)
                self._mounted_in = init.pid
                self._note_clock()
            if faults := self._storage_faults[:1]:
                node.storage.fail(*faults)
            else:
                node.storage.work()
