"""Host groups, judged by Pacemaker's scheduler and by cibadmin."""

import re
import subprocess

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents.cib import Configuration, host_groups, membership
from vmha.agents.cib.constraints import locations
from vmha.agents.pacemaker import Cluster
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.apply import single
from vmha.heartbeat.apply.host_groups import chosen
from vmha.heartbeat.apply.proposal import propose, proposed
from vmha.heartbeat.backup.clone import resource
from vmha.heartbeat.clusterfile import writing
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.forecast import state
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.importing.cluster import of_document
from vmha.heartbeat.render.model import GuestEntry

TEXT = """
cluster: {name: groups}
policy: {tolerate: 0}
nodes:
  m1: {ROOM}
  m2: {ROOM}
  m3: {host_group: a, ROOM}
  r1: {host_group: a, remote: true, ROOM}
  r2: {host_group: b, remote: true, ROOM}
  r3: {host_group: b, remote: true, ROOM}
guests:
  web: {host_group: a, config: /web.xml, cpu: 1, memory_mib: 2048, runs_on: r1}
  db: {host_group: b, config: /db.xml, cpu: 1, memory_mib: 1024, runs_on: r2}
""".replace("ROOM", "capacity: {cpu: 8, memory_mib: 8192}")
FREE = TEXT.replace("web: {host_group: a, ", "web: {")


def running(text=TEXT):
    return state.of_file(parse(text, "vmha.yaml"))


def conflicts(live, text):
    return propose(live, parse(text, "vmha.yaml"), deadline(), True, True).conflicts


def test_pacemaker_probes_a_guest_only_in_its_group():
    cib = running()
    for history in cib.xpath("//lrm_resource[@type='VirtualMachine']"):
        history.getparent().remove(history)
    words = ["crm_simulate", "--simulate", "--xml-pipe"]
    steps = subprocess.check_output(words, input=etree.tostring(cib), timeout=60)
    probes = re.findall(r"(web|db) +monitor on (\w+)", steps.decode())
    assert set(probes) == {("web", "m3"), ("web", "r1"), ("db", "r2"), ("db", "r3")}


def test_a_guest_runs_nowhere_if_its_group_has_lost_all_hosts():
    cib = running()
    for pair in cib.xpath("//node//nvpair[@value='a']"):
        pair.getparent().remove(pair)
    assert decide(cib, deadline()).where("web") is None
    known = Configuration(cib)
    assert {p.node for p in locations(known)["web"] if p.is_ban} == set(known.hosts)


def test_groups_and_soft_rules_survive_writing_and_import():
    file = parse(TEXT + "rules: [{avoid: [db], nodes: [r3], hard: false}]", "vmha.yaml")
    assert parse(writing.text_of(file), "vmha.yaml") == file
    cib = state.of_file(file)
    assert set(cib.xpath("//rsc_location/@node")) == {"r2", "r3"}
    live = of_document(cib, {})
    assert [n.host_group for n in live.nodes] == [None, None, "a", "a", "b", "b"]
    assert [guest.host_group for guest in live.guests] == ["b", "a"]
    assert (live.rules, live.unread) == (file.rules, ())


@pytest.mark.parametrize(
    "text",
    [
        *(
            FREE.replace("web: {", f"web: {{host_group: {value}, ")
            for value in ("c", "A", "[a]", "''", "a, prefer: [r2]")
        ),
        TEXT + "rules: [{pin: [web], to: [r2]}]",
        TEXT + "rules: [{avoid: [web], nodes: [m3, r1]}]",
        TEXT + "rules: [{together: [web, db]}]",
    ],
    ids=range(8),
)
def test_a_group_that_cannot_work_is_refused(text):
    with pytest.raises(BadClusterFile) as caught:
        parse(text, "vmha.yaml")
    assert any(p.path.startswith("guests.web.") for p in caught.value.problems)


@pytest.mark.parametrize("name", ["web", "r1"])
def test_no_change_leaves_a_running_guest_outside_its_group(name):
    text = TEXT.replace(f"{name}: {{host_group: a", f"{name}: {{host_group: b")
    (conflict,) = conflicts(running(), text)
    assert (conflict.subject, conflict.option) == ("resource web", "")
    assert proposed(running(), running(text), deadline()).conflicts == (conflict,)


def test_a_guest_may_leave_its_group_and_join_that_of_its_host():
    assert not conflicts(running(), FREE)
    assert not conflicts(running(FREE), TEXT)
    assert not conflicts(running(), TEXT.replace("m3: {host_group: a, ", "m3: {"))


def test_a_host_that_has_not_been_probed_is_not_closed():
    live = running(FREE)
    (history,) = live.xpath("//node_state[@uname='r3']//lrm_resource[@id='web']")
    history.getparent().remove(history)
    assert [conflict.subject for conflict in conflicts(live, TEXT)] == ["resource web"]


def test_a_new_guest_gets_the_emptiest_group_and_a_clone_that_of_its_original():
    cib = Configuration(running())
    assert (chosen(cib, None), chosen(cib, "a")) == ("b", "a")
    assert chosen(Configuration(running(FREE)), None) is None
    with pytest.raises(Refused):
        chosen(cib, "c")
    more = single.added(
        cib.root, GuestEntry("new", 1, 128, config="/n", host_group="b")
    )
    more = resource.added(more, "web", resource.NewResource("twin", {}, 1, 128))
    decision = decide(more, deadline())
    assert (decision.where("new"), decision.where("twin")) in {
        (new, twin) for new in ("r2", "r3") for twin in ("m3", "r1")
    }


def excerpt(cib, folder):
    (folder / "cib.xml").write_bytes(etree.tostring(cib))
    cluster = Cluster({"CIB_file": str(folder / "cib.xml")})
    return cluster.read_about("web", "/web.xml", deadline())


def test_an_excerpt_has_what_a_start_needs_and_no_other_guest(tmp_path):
    cib = single.added(running(), GuestEntry("sharer", 1, 128, config="/./web.xml"))
    former = cib.find("status/node_state[@uname='r3']/lrm/lrm_resources")
    etree.SubElement(former, "lrm_resource", id="web")
    part, whole = excerpt(cib, tmp_path), Configuration(cib)
    assert part.guests("vmha", "VirtualMachine") == ["web", "sharer"]
    assert (part.meta("web"), part.options) == (whole.meta("web"), whole.options)
    assert part.capacity("r1") == whole.capacity("r1")
    for known in (part, whole):
        assert membership.online(known) == list(whole.hosts)
        assert host_groups.unconcerned(known, "web") == {"m1", "m2", "r2"}


def test_a_reference_into_another_guest_needs_the_whole_cib(tmp_path):
    cib = running()
    (other,) = cib.xpath("//primitive[@id='db']/meta_attributes/@id")
    own = cib.find(".//primitive[@id='web']")
    etree.SubElement(own, "meta_attributes", {"id-ref": other})
    assert "db" in excerpt(cib, tmp_path).primitives


@pytest.mark.parametrize(("remote", "delay"), [("true", "500ms"), ("false", "100ms")])
def test_many_guests_on_remote_hosts_get_a_longer_transition_delay(remote, delay):
    more = "".join(f"  g{n}: {{cpu: 1, memory_mib: 128}}\n" for n in range(99))
    cib = running(TEXT.replace("remote: true", f"remote: {remote}") + more)
    assert Configuration(cib).options["transition-delay"] == delay
