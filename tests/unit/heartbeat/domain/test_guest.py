"""What each kind of guest can have done to it."""

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.guest import Feature, Guest

LXC = {"hypervisor": "lxc:///system"}


def ruled_out(guest):
    return {feature for feature in Feature if guest.obstacle(feature)}


@pytest.mark.parametrize(
    ("guest", "features"),
    [
        (Guest("db", {}), set()),
        (Guest("db", LXC), {Feature.BACKUP_DRILL, Feature.MOVE_DISKS}),
        (Guest("db", {"mirror": "db"}), set()),
        (Guest("db", {}, is_lockstep=True), {*Feature}),
    ],
)
def test_only_these_features_are_ruled_out(guest, features):
    assert ruled_out(guest) == features
    for feature in features:
        with pytest.raises(Refused, match=r"^db is .*[:;] \w"):
            guest.require(feature)
