"""A storage array in a room: tgt serves LUNs over iSCSI, in two networks.

tgt comes from the machines' disk, and runs unemulated.
"""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from . import disk

if TYPE_CHECKING:
    from collections.abc import Iterator

    from .machine import Machine
    from .room import Room

SECOND_NETWORK = "198.51.100"
PORTALS = (f"{disk.NETWORK}.254", f"{SECOND_NETWORK}.254")
TARGET = "iqn.2026-01.org.example:guests"
ADMIN = "tgtadm --lld iscsi"
# Between its empty ends the LUN has old data, which no guest may ever read.
SERVE = f"""
    ip address add {PORTALS[1]}/24 dev switch
    cd {{programs}}
    mount -t tmpfs run run
    truncate -s {{size_mib}}M run/lun
    yes former | head -c 254M | dd of=run/lun bs=1M seek=1 conv=notrunc status=none
    chroot . tgtd </dev/null >/dev/null 2>&1
    until chroot . {ADMIN} --mode target --op show 2>/dev/null; do sleep 1; done
    chroot . {ADMIN} --mode target --op new --tid 1 --targetname {TARGET}
    chroot . {ADMIN} --mode logicalunit --op new --tid 1 --lun 1 -b /run/lun
    chroot . {ADMIN} --mode target --op bind --tid 1 --initiator-address ALL
"""
# As docs/how-to/san.md says. The packages would have made the name and enabled the
# units.
CONNECT = rf"""
    echo "InitiatorName=$(iscsi-iname)" >/etc/iscsi/initiatorname.iscsi
    mkdir -p /etc/multipath/conf.d
    printf 'defaults {{\n user_friendly_names yes\n find_multipaths no\n}}\n' \
        >/etc/multipath/conf.d/guests.conf
    systemctl -q enable open-iscsi iscsid multipathd
    systemctl start iscsid multipathd
    for portal in {" ".join(PORTALS)}; do
        iscsiadm --mode discovery --type sendtargets --portal $portal --login
    done
    iscsiadm --mode node --op update --name node.startup --value automatic
"""


class Array:
    """One LUN of at least 256 MiB, which each connected machine has at ``device``."""

    device = "/dev/mapper/mpatha"

    def __init__(self, room: Room) -> None:
        self._room = room

    def serve(self, size_mib: int) -> None:
        self._room.shell(SERVE.format(programs=self._room.programs, size_mib=size_mib))

    def connect(self, machine: Machine) -> None:
        """Give a machine its address in the second network, and both paths."""
        address = f"{second_address(machine)}/24"
        machine.run(f"""
            echo Address={address} >>/etc/systemd/network/{machine.name}.network
            ip address add {address} dev eth0
            {CONNECT}""")
        self.await_paths(machine, len(PORTALS))

    def await_paths(self, machine: Machine, count: int) -> None:
        working = "multipathd show paths format %t | grep -c active"
        machine.until(f"[ $({working}) = {count} ]")

    @contextmanager
    def cut(self, machine: Machine, paths: int = len(PORTALS)) -> Iterator[None]:
        """Drop a machine's iSCSI packets on its first paths."""
        addresses = ", ".join([machine.address, second_address(machine)][:paths])
        table = f"table ip array-{machine.name}"
        rule = f"ip saddr {{ {addresses} }} tcp dport 3260 drop;"
        chain = f"chain cut {{ type filter hook input priority 0; {rule} }}"
        nft = f"chroot {self._room.programs} nft"
        self._room.shell(f"{nft} '{table} {{ {chain}; }}'")
        try:
            yield
        finally:
            self._room.shell(f"{nft} delete {table}")


def second_address(machine: Machine) -> str:
    """Return a machine's address in the second network."""
    return f"{SECOND_NETWORK}.{disk.NUMBERS[machine.name]}"
