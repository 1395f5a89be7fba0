"""What is evident for the first guest of a cluster."""

import pytest
from lab.clusters.examples import live

from vmha.agents.cib import Configuration
from vmha.heartbeat.guests.create import choices
from vmha.heartbeat.operation.errors import CannotDo

GUARD = """<primitive id="{0}" class="ocf" provider="vmha" type="StorageGuard">
<instance_attributes id="{0}-i"><nvpair id="{0}-d" name="directory" value="/srv/{0}"/>
</instance_attributes></primitive>"""


def watching(*names):
    return Configuration(live(2, "".join(map(GUARD.format, names))))


def test_the_only_storage_of_the_cluster_file_takes_its_disks():
    assert choices.storage(watching("guests"), []) == "/srv/guests"


def test_of_two_none_is_chosen():
    with pytest.raises(CannotDo, match=r"/srv/fast.*/srv/slow"):
        choices.storage(watching("fast", "slow"), [])
