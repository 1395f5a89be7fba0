"""A new guest gets only what the QEMU of the RHEL 9 family is built with."""

from types import SimpleNamespace

import pytest
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.guests.create import hosts
from vmha.heartbeat.guests.create.machine import Card, Machine, NewDisk

RHEL = ("pc-i440fx-rhel7.6.0", "pc-q35-rhel8.6.0", "pc-q35-rhel9.2.0")
UBUNTU = ("pc-q35-noble", "pc-q35-8.2", "pc-q35-4.0.1", "ubuntu-q35")
GUEST = Machine("db", "", 1, 128, (NewDisk(512),), (Card(""),))
LSI = GUEST._replace(disks=(NewDisk(512, "scsi"),), scsi_model="lsilogic")


def machine_type(types, guest):
    machines = "".join(f"<machine>{name}</machine>" for name in types)
    capabilities = etree.fromstring(
        "<capabilities><host><topology><cells><cell><memory>1048576</memory></cell>"
        f"</cells></topology></host><guest><arch name='x86_64'>{machines}</arch>"
        "</guest></capabilities>"
    )
    for_guests = etree.Element("domainCapabilities")
    host = hosts.Host(capabilities, for_guests, None, "", "", False, "", [])
    nodes = SimpleNamespace(own="n1", run=lambda *_: "<cpu/>")
    context = SimpleNamespace(nodes=nodes, deadline=lambda: None)
    return hosts.platform(context, {"n1": host}, guest).machine_type


@pytest.mark.parametrize(
    ("guest", "named"),
    [
        (LSI, "lsilogic"),
        (GUEST._replace(cards=(Card("", "vmxnet3"),)), "vmxnet3"),
        (GUEST._replace(chipset="pc", firmware="uefi"), "q35"),
    ],
)
def test_a_guest_that_could_not_start_is_refused(guest, named):
    with pytest.raises(Refused, match=named):
        machine_type(RHEL, guest)


def test_a_controller_without_disks_is_no_obstacle():
    assert machine_type(RHEL, LSI._replace(disks=GUEST.disks)) == "pc-q35-rhel9.2.0"


def test_another_qemu_has_these_devices():
    assert machine_type(UBUNTU, LSI) == "pc-q35-8.2"
