"""What keeps two servers from mirroring, and which network they choose."""

from ipaddress import IPv4Network

import pytest

from vmha.agents.mirror.resource import Host
from vmha.heartbeat.setup import mirror
from vmha.heartbeat.setup.plan import Site
from vmha.heartbeat.storage.local_mirror import LINK, Link

LAN, CABLE = ({"a": f"10.0.{n}.1", "b": f"10.0.{n}.2"} for n in (0, 1))
FINE = mirror.Server("/dev/sdb", "empty", "1", "512", drbd="8.4.11")
ON_LAN = LINK.text(Link(*map(Host._make, LAN.items())))


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"verdict": "is in use"}, "/dev/sdb on b is in use"),
        ({"verdict": ""}, "cannot be read"),
        ({"group": "x"}, "vmha has not made"),
        ({"group": "x", "tags": mirror.TAG, "disks": "/dev/sdc"}, "on /dev/sdc"),
        ({"drbd": "9.2.1"}, "DRBD 9.2.1"),
        ({"global_filter": '["a|.*|"]'}, "would scan"),
        ({"sector": "4096"}, "sector sizes"),
        ({"wwn": "0x5"}, "same disk"),
        ({"link": ON_LAN, "mirrors": "db"}, "cannot change"),
    ],
)
def test_each_obstacle_is_named_alone(changes, reason):
    servers = {"a": FINE._replace(wwn="0x5"), "b": FINE._replace(**changes)}
    (said,) = mirror.obstacles(servers, CABLE)
    assert reason in said


@pytest.mark.parametrize(
    ("cable", "recorded", "network", "wanted"),
    [
        ("10.0.1.2/1000", "", None, CABLE),
        ("10.0.1.2/100", "", None, LAN),
        ("", "", None, LAN),
        ("10.0.1.2/1000", ON_LAN, None, LAN),
        ("10.0.1.2/", "", IPv4Network("10.0.1.0/24"), CABLE),
        ("", "", IPv4Network("10.0.1.0/24"), {}),
    ],
)
def test_the_network_is_the_named_recorded_or_fastest(cable, recorded, network, wanted):
    servers = {
        "a": mirror.parse(f"reached=10.0.0.2/1000\nreached={cable}\nlink={recorded}"),
        "b": mirror.parse("reached=10.0.0.1/1000\nreached=10.0.1.1/1000"),
    }
    assert mirror.chosen(Site((), (LAN, CABLE)), servers, network) == wanted
