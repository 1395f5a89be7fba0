"""Remote hosts from the cluster file to Pacemaker's tools, and back by import."""

import subprocess
from collections import Counter
from dataclasses import replace

import pytest
from lab.clusters.examples import configuration, rendered
from lxml import etree

from vmha.heartbeat.apply.difference import changes
from vmha.heartbeat.apply.target import target
from vmha.heartbeat.clusterfile import writing
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync import conf, reading
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.importing.cluster import of_document
from vmha.heartbeat.importing.file import imported

NODE = """\
  {name}:
    remote: {remote}
    addresses: [192.0.2.{number}]
    capacity: {{cpu: 8, memory_mib: 8192}}
    fencing: [[{{agent: fence_vmha_ipmi, ip: 10.0.9.{number}, password_file: /etc/b}}]]
"""


def text(members, hosts):
    names = [*(f"m{n}" for n in range(members)), *(f"h{n}" for n in range(hosts))]
    return "cluster: {name: vms}\nnodes:\n" + "".join(
        NODE.format(name=name, number=number, remote=str(name[0] == "h").lower())
        for number, name in enumerate(names, 1)
    )


def applied(live, wanted):
    return target(live, configuration(parse(wanted, "f")), remove=True)


def test_remote_hosts_do_not_change_corosync():
    assert conf.text(parse(text(2, 200), "f")) == conf.text(parse(text(2, 0), "f"))


@pytest.mark.parametrize(
    ("bad", "words"),
    [
        (text(0, 2), "needs members"),
        (text(3, 1).replace("h0", "0h"), "begin with a letter"),
        (text(3, 1).replace("2.4]", "2.4, 10.1.1.4]"), "one address"),
        (text(3, 1) + "watchdog: {timeout_s: 60}", "cannot have remote hosts"),
        (text(2, 1) + "guests: {g: {cpu: 1, memory_mib: 512, mirror: g}}", "no remote"),
    ],
    ids=["alone", "name", "rings", "watchdog", "mirror"],
)
def test_what_cannot_work_is_refused(bad, words):
    with pytest.raises(BadClusterFile) as refusal:
        parse(bad, "f")
    assert words in str(refusal.value.problems)


def test_import_gives_the_same_nodes():
    file, cib = parse(text(2, 2), "f"), rendered(text(2, 2))
    back = imported(cib, of_document(cib, {}), reading.parse(conf.text(file)))
    assert back.left_out == ()
    again = parse(writing.text_of(back.file), "f")
    assert replace(again, detection_ms=None, policy=file.policy) == file


def test_apply_adds_a_host_but_neither_removes_one_nor_converts_a_member():
    grown = applied(rendered(text(3, 0)), text(3, 1))
    assert grown.conflicts == ()
    assert changes(grown.cib, rendered(text(3, 1))) == ()
    assert changes(grown.cib, applied(grown.cib, text(3, 1)).cib) == ()
    assert applied(grown.cib, text(3, 0)).conflicts
    assert applied(grown.cib, text(3, 1).replace("false", "true", 1)).conflicts


def test_connections_spread_as_hosts_join_and_when_a_member_dies(tmp_path):
    def settled(cib, *events):
        path = tmp_path / "cib.xml"
        path.write_bytes(etree.tostring(cib))
        words = ["crm_simulate", "-S", "-x", path, "-O", path, "--output-as=xml"]
        answer = etree.fromstring(
            subprocess.check_output([*words, *events], timeout=60)
        )
        query = "revised_cluster_status//*[@resource_agent='ocf:pacemaker:remote']/node"
        counts = Counter(node.get("name") for node in answer.iterfind(query))
        fenced = [action.get("target") for action in answer.iter("fencing_action")]
        return etree.parse(path).getroot(), counts, fenced

    cib = with_state(rendered(text(3, 0)), {})
    for hosts in range(1, 7):
        cib, counts, fenced = settled(applied(cib, text(3, hosts)).cib)
    assert (counts, fenced) == ({"m0": 2, "m1": 2, "m2": 2}, [])
    assert settled(cib, "--node-fail=m1")[1:] == ({"m0": 3, "m2": 3}, ["m1"])
