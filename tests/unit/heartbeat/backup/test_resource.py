"""The resource of a new guest: like the original's, without what is its alone."""

from __future__ import annotations

import pytest
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup.clone.resource import NewResource, added

NEW = NewResource("web2", {"config": "/srv/web2.xml"}, 2, 1024)
CIB = """<cib><configuration><crm_config/><nodes/><resources>
<primitive id="web1" class="ocf" provider="vmha" type="VirtualMachine">
 <instance_attributes id="web1-i">
  <nvpair id="web1-c" name="config" value="/srv/web1.xml"/>
  <nvpair id="web1-s" name="migration_transport" value="ssh"/></instance_attributes>
 <meta_attributes id="web1-m"><nvpair id="m1" name="priority" value="20"/>
  <nvpair id="m2" name="target-role" value="Stopped"/>
  <nvpair id="m3" name="written-by" value="vmha"/>
  <nvpair id="m4" name="vmha-after" value="db1"/>
  <nvpair id="m5" name="vmha-backup-folder" value="/copies"/></meta_attributes>
 <utilization id="u"><nvpair id="u1" name="hv_memory" value="9"/></utilization>
 <operations><op id="o1" name="start" interval="0" timeout="5min" start-delay="9s"/>
  <op id="o2" name="monitor" interval="10s" timeout="30s"/></operations>
</primitive>
<primitive id="db1" class="ocf" provider="vmha" type="VirtualMachine"/>
<clone id="fs-clone">
 <primitive id="fs" class="ocf" provider="heartbeat" type="Filesystem"/></clone>
<group id="g">
 <primitive id="old" class="ocf" provider="vmha" type="VirtualMachine"/></group>
</resources><constraints>
<rsc_location id="vmha-place-web1-n3" rsc="web1" node="n3" score="-INFINITY"/>
<rsc_location id="cli-ban-web1-on-n1" rsc="web1" node="n1" score="-INFINITY"/>
<rsc_order id="vmha-after-fs-web1" first="fs-clone" then="web1" kind="Mandatory"/>
<rsc_colocation id="apart" rsc="web1" with-rsc="db1" score="-INFINITY"/>
<rsc_location id="db" rsc="db1" node="n2" score="9"/>
</constraints></configuration><status/></cib>"""


def cib() -> etree._Element:
    return etree.fromstring(CIB)


def test_the_new_guest_is_run_like_the_original() -> None:
    made = Configuration(added(cib(), "web1", NEW))
    assert made.agent("web2") == made.agent("web1")
    assert made.parameters("web2") == {
        "hang_policy": "fail",
        "panic_device": "add",
        "config": "/srv/web2.xml",
        "migration_transport": "ssh",
    }
    assert made.meta("web2") == {
        "priority": "20",
        "vmha-backup-folder": "/copies",
        "migration-threshold": "3",
    }
    assert made.utilization("web2") == {"cpu": "2", "hv_memory": "1024"}
    operations = made.primitives["web2"].findall("operations/op")
    words = [(o.get("name"), o.get("interval"), o.get("timeout")) for o in operations]
    assert words == [("start", "0s", "300s"), ("monitor", "10s", "30s")]
    assert "start-delay" not in operations[0].attrib


@pytest.mark.parametrize(
    ("answers", "inherited"),
    [
        ("tcp/5432", "tcp/5432"),
        ("tcp/192.0.2.7:5432", None),
        ("https://web1.example/", None),
        ("/usr/bin/pg_isready -h web1", None),
    ],
)
def test_a_clone_has_the_policy_but_never_asks_the_original(answers, inherited):
    live = cib()
    for name, value in {"vmha-answers": answers, "vmha-recovery": "manual"}.items():
        pairs = live.find(".//meta_attributes")
        etree.SubElement(pairs, "nvpair", id=name, name=name, value=value)
    made = Configuration(added(live, "web1", NEW))
    assert made.meta("web2").get("vmha-answers") == inherited
    assert made.meta("web2")["vmha-recovery"] == "manual"
    assert "hang_policy" not in made.parameters("web2")


def test_a_guest_for_a_check_has_no_backup() -> None:
    made = Configuration(added(cib(), "web1", NEW._replace(is_backed_up=False)))
    assert made.meta("web2") == {"priority": "20", "migration-threshold": "3"}


def test_it_follows_the_rules_about_nodes_and_storage_but_not_about_guests() -> None:
    made = added(cib(), "web1", NEW)
    found = {
        str(one.get("id")): dict(one.attrib)
        for one in made.iterfind("configuration/constraints/*")
        if "web2" in one.attrib.values()
    }
    assert set(found) == {"web2-place-web1-n3", "web2-after-fs-web1"}
    assert found["web2-after-fs-web1"]["first"] == "fs-clone"


def test_every_id_is_there_once() -> None:
    made = added(added(cib(), "web1", NEW), "web1", NEW._replace(name="web3"))
    ids = [one.get("id") for one in made.iter() if one.get("id")]
    assert len(ids) == len(set(ids))


@pytest.mark.parametrize(("original", "name"), [("web1", "db1"), ("old", "web2")])
def test_a_name_that_is_taken_and_a_guest_in_a_group_are_refused(
    original: str, name: str
) -> None:
    with pytest.raises(Refused):
        added(cib(), original, NEW._replace(name=name))


def test_what_depends_on_the_original_does_not_depend_on_the_new_guest() -> None:
    rules = """<rsc_order id="o" first="web1" then="ip"/>
    <rsc_colocation id="c" rsc="ip" with-rsc="web1" score="INFINITY"/></constraints>"""
    made = added(etree.fromstring(CIB.replace("</constraints>", rules)), "web1", NEW)
    assert not made.xpath("//*[@first='web2' or @with-rsc='web2']")
