"""Sites and replicas on their way from the cluster file to the CIB, and back."""

import pytest
from lab.clusters.examples import configuration, deadline, rendered

from vmha.agents.cib import Configuration
from vmha.heartbeat.apply.target import target
from vmha.heartbeat.clusterfile import reading, writing
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.corosync import reading as corosync
from vmha.heartbeat.importing import cluster
from vmha.heartbeat.importing.file import imported
from vmha.heartbeat.render import replica
from vmha.heartbeat.render.model import OtherSite, Replication

TEXT = """\
cluster: {name: north}
nodes:
  n1: {capacity: {cpu: 8, memory_mib: 8G}}
sites:
  south: {hosts: [s2, s1], bandwidth_mbit_s: 100, networks: {br0: br1}}
classes:
  gold: {priority: 1, replica: {site: south, every_s: 1min, rpo_s: 10min}}
guests:
  db: {cpu: 1, memory_mib: 1G, class: gold}
  tmp: {cpu: 1, memory_mib: 1G, class: gold, replica: false}
  web: {cpu: 1, memory_mib: 1G, replica: {site: south}}
"""
SITES = {"south": OtherSite(("s2", "s1"), 100, {"br0": "br1"})}
REPLICAS = {"db": Replication("south", 60, 600), "web": Replication("south", 300)}


def test_a_guest_is_replicated_as_its_class_unless_it_says_otherwise():
    file = reading.parse(TEXT, "f")
    assert {g.name: g.replica for g in file.guests} == {**REPLICAS, "tmp": None}
    assert file.sites == SITES
    assert reading.parse(writing.text_of(file), "f") == file


def test_the_cib_has_them_for_every_node_and_for_an_import():
    cib = rendered(TEXT)
    assert replica.replicated(Configuration(cib)) == REPLICAS
    file, left_out = imported(cib, cluster.read(cib, deadline()), corosync.parse(""))
    assert {g.name: g.replica for g in file.guests if g.replica} == REPLICAS
    assert file.sites == SITES
    assert [note for note in left_out if "replica" in note] == []


def test_apply_removes_what_the_file_no_longer_has():
    text = TEXT.partition("sites:")[0] + "guests: {db: {cpu: 1, memory_mib: 1G}}"
    made = target(rendered(TEXT), configuration(reading.parse(text, "f")), remove=True)
    cib = Configuration(made.cib)
    assert (replica.replicated(cib), replica.sites(cib)) == ({}, {})


@pytest.mark.parametrize(
    ("right", "wrong", "path"),
    [
        ("{site: south}", "{site: west}", "guests.web.replica"),
        ("{site: south}", "true", "guests.web.replica"),
        ("{site: south}", "south", "guests.web.replica"),
        ("{site: south}", "{}", "guests.web.replica.site"),
        ("1min", "30s", "classes.gold.replica.every_s"),
        ("10min", "1min", "classes.gold.replica"),
        ("name: north", "name: south", "sites.south"),
        ("s2,", "192.0.2.300,", "sites.south.hosts[0]"),
        ("br1", "'a,b'", "sites.south.networks.br0"),
        ("db: {", "db: {hypervisor: 'lxc:///', ", "guests.db.class"),
        ("web: {", "web: {ha: false, ", "guests.web.replica"),
    ],
)
def test_a_replica_that_cannot_work_is_refused_at_its_key(right, wrong, path):
    with pytest.raises(BadClusterFile) as refused:
        reading.parse(TEXT.replace(right, wrong), "f")
    assert [problem.path for problem in refused.value.problems] == [path]


def test_an_own_nodes_controller_proves_nothing_about_the_other_site():
    device = "{agent: fence_vmha_ipmi, ip: 10.0.9.%d, username: a, password_file: /b}"
    text = TEXT.replace("n1: {", f"n1: {{fencing: [[{device % 1}]], ")
    text = text.replace("networks:", f"controllers: {{s1: {device}}}, networks:")
    assert warned_of(text % 2) == []
    assert warned_of(text % 1) == ["sites.south.controllers.s1"]


def test_a_stored_file_with_an_impossible_port_opens_with_a_warning():
    assert warned_of(TEXT.replace("s2,", "'s2:65535',")) == []
    assert warned_of(TEXT.replace("s2,", "'s2:65536',")) == ["sites.south.hosts[0]"]


def warned_of(text):
    warnings = reading.parse(text, "f").warnings
    return [warning.split()[0] for warning in warnings if warning.startswith("sites.")]
