"""The version that a start raises during a move of disks survives a power cut."""

from lab.hosts import lone_node
from lxml import etree

from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.deadline import Deadline


def test_each_rise_is_a_change_that_pacemaker_writes_to_disk(tmp_path):
    """One condition raises the epoch and has cib.xml written: is_config_change()."""
    file = tmp_path / "cib.xml"
    file.write_text(lone_node.cib({}))
    for version in (("1", "2"), ("2", "3")):
        Cluster({"CIB_file": str(file)}).raise_admin_epoch(Deadline(60))
        cib = etree.parse(file).getroot()
        assert (cib.get("admin_epoch"), cib.get("epoch")) == version
