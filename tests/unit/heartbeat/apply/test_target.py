"""A configuration worked into a live CIB: what changes, what stays, what is asked."""

from __future__ import annotations

import dataclasses

import pytest
from lab.clusters.examples import THREE, configuration, live
from lxml import etree

from vmha.agents.cib.times import seconds
from vmha.heartbeat.apply.difference import changes, meaning
from vmha.heartbeat.apply.target import Target, target
from vmha.heartbeat.clusterfile.reading import parse

WANTED = configuration(parse(THREE, "vmha.yaml"))


def applied(cib: etree._Element | None = None) -> etree._Element:
    made = target(live() if cib is None else cib, WANTED)
    assert made.conflicts == ()
    return made.cib


def with_option(name: str, value: str) -> etree._Element:
    cib = live()
    sets = cib.find(".//cluster_property_set")
    assert sets is not None
    words = {"id": f"by-hand-{name}", "name": name, "value": value}
    etree.SubElement(sets, "nvpair", words)
    return cib


def put(cib: etree._Element, path: str, tag: str, **words: str) -> None:
    parent = cib.find(path)
    assert parent is not None
    made = etree.SubElement(parent, tag)
    for name, value in words.items():
        made.set(name, value)


def test_what_was_applied_is_not_changed_again() -> None:
    once = applied()
    assert changes(once, applied(once)) == ()
    assert etree.tostring(applied(once)) == etree.tostring(once)


def test_guests_are_inserted_in_sorted_order_among_vmhas() -> None:
    fewer = THREE.replace(
        "  own: {domain: own, cpu: 1, memory_mib: 512, ha: false, runs_on: n3}\n", ""
    )
    first = target(live(), configuration(parse(fewer, "vmha.yaml"))).cib
    ids = [one.get("id") for one in applied(first).iterfind(".//primitive")]
    assert ids == sorted(str(ident) for ident in ids)
    assert "own" in ids


def test_a_second_listener_is_not_added() -> None:
    cib = live()
    words = {"class": "ocf", "provider": "vmha", "type": "GuestWatch"}
    put(cib, "configuration/resources", "clone", id="own-clone")
    put(cib, "configuration/resources/clone", "primitive", id="own", **words)
    made = target(cib, WANTED)
    assert len(made.cib.findall(".//primitive[@type='GuestWatch']")) == 1
    assert any("own" in text for text in made.kept)


GUARDED = THREE.replace("after: [app1]", "after: [files]") + "storage: [/srv/guests]\n"
FILES = '<primitive id="files" class="ocf" provider="heartbeat" type="Filesystem"/>'
OWN_GUARD = """<clone id="guard-clone">
    <primitive id="guard" class="ocf" provider="vmha" type="StorageGuard">
    <instance_attributes id="guard-i">
    <nvpair id="guard-d" name="directory" value="/srv/guests"/>
    </instance_attributes></primitive></clone>"""
GUARD = "vmha-storage-srv-guests-clone"


def guarded(cib: etree._Element) -> Target:
    return target(cib, configuration(parse(GUARDED, "vmha.yaml")))


def test_a_guard_that_is_left_out_gets_no_order() -> None:
    order = f".//rsc_order[@then='{GUARD}']"
    assert guarded(live(3, FILES)).cib.find(order) is not None
    made = guarded(live(3, FILES + OWN_GUARD))
    assert made.conflicts == ()
    assert GUARD not in etree.tostring(made.cib, encoding="unicode")
    assert made.cib.find(".//rsc_order[@then='db1']") is not None


def test_a_guest_whose_id_is_taken_gets_no_constraint() -> None:
    cib = live()
    put(cib, "configuration/crm_config", "cluster_property_set", id="web1")
    made = target(cib, WANTED)
    assert [conflict.subject for conflict in made.conflicts] == ["web1"]
    assert applied().xpath("//constraints/*[@*='web1']")
    assert not made.cib.xpath("//constraints/*[@*='web1']")


@pytest.mark.parametrize(
    ("section", "xml"),
    [
        ("constraints", f'<rsc_order id="mine" first="files" then="{GUARD}"/>'),
        ("tags", f'<tag id="mine"><obj_ref id="{GUARD}"/></tag>'),
        (
            "acls",
            f'<acl_role id="mine"><acl_permission id="p" reference="{GUARD}"/>'
            "</acl_role>",
        ),
    ],
)
def test_a_clone_that_others_name_is_not_removed(section: str, xml: str) -> None:
    cib = guarded(live(3, FILES)).cib
    assert target(cib, WANTED).cib.find(f".//clone[@id='{GUARD}']") is None
    if cib.find(f"configuration/{section}") is None:
        put(cib, "configuration", section)
    cib.findall(f"configuration/{section}")[0].append(etree.fromstring(xml))
    made = target(cib, WANTED)
    (conflict,) = made.conflicts
    assert "mine names it" in conflict.sentence
    assert made.cib.find(f".//clone[@id='{GUARD}']") is not None


def test_a_fence_device_in_a_level_of_others_is_not_removed() -> None:
    cib = applied()
    words = {"target": "n1", "index": "3", "devices": "other,vmha-fence-n1"}
    put(cib, "configuration/fencing-topology", "fencing-level", id="mine", **words)
    rest = tuple(one for one in WANTED.resources if one.id != "vmha-fence-n1")
    (conflict,) = target(cib, dataclasses.replace(WANTED, resources=rest)).conflicts
    assert "fencing level mine" in conflict.sentence


def test_the_listener_leaves_with_the_last_guest_that_it_watches() -> None:
    """It is no guest: nobody has to confirm that it stops."""
    rest = [one for one in WANTED.resources if one.clone is None]
    made = target(applied(), dataclasses.replace(WANTED, resources=tuple(rest)))
    assert made.conflicts == ()
    assert made.cib.find(".//clone") is None


@pytest.mark.parametrize("name", ["stonith-enabled", "fencing-enabled"])
def test_an_option_of_another_is_taken_over_only_when_told(name: str) -> None:
    """Under whichever spelling it stands there; no second one appears beside it."""
    cib = with_option(name, "false")
    refused = target(cib, WANTED)
    assert [c.option for c in refused.conflicts] == ["--adopt"]
    assert meaning(refused.cib)["option stonith-enabled"] == {"value": "false"}
    adopted = target(cib, WANTED, adopt=True)
    assert adopted.conflicts == ()
    assert meaning(adopted.cib)["option stonith-enabled"] == {"value": "true"}
    names = [p.get("name") for p in adopted.cib.iterfind("configuration/crm_config//")]
    assert not {"stonith-enabled", "fencing-enabled"} <= set(names)


@pytest.mark.parametrize("value", ["true", "yes", "on", "1"])
def test_an_option_that_means_the_same_is_left(value: str) -> None:
    made = target(with_option("stonith-enabled", value), WANTED)
    assert made.conflicts == ()
    assert made.cib.find(".//nvpair[@name='stonith-enabled']").get("value") == value  # type: ignore[union-attr]


def test_an_option_that_vmha_wrote_goes_when_the_file_drops_it() -> None:
    dropped = THREE.replace("{migration_limit: 2}", "{health: false}")
    made = target(applied(), configuration(parse(dropped, "vmha.yaml")))
    assert "option migration-limit" not in meaning(made.cib)
    assert made.conflicts == ()


def test_an_option_of_another_stays_when_the_file_says_nothing_of_it() -> None:
    made = applied(with_option("cluster-delay", "90s"))
    assert meaning(made)["option cluster-delay"] == {"value": "90s"}


def test_what_an_administrator_added_to_a_guest_stays_and_is_told() -> None:
    cib = applied()
    path = ".//primitive[@id='web1']/meta_attributes"
    put(cib, path, "nvpair", id="by-hand", name="maintenance", value="true")
    put(cib, path, "nvpair", id="by-stop", name="target-role", value="Stopped")
    made = target(cib, WANTED)
    assert len(made.cib.xpath("//nvpair[@id='by-hand' or @id='by-stop']")) == 2
    assert [text for text in made.kept if "web1" in text] == [
        "resource web1: meta_attributes maintenance was not written by vmha"
    ]


def test_a_value_that_was_changed_behind_the_file_is_set_back() -> None:
    cib = applied()
    pair = cib.find(".//primitive[@id='web1']/utilization/nvpair[@name='hv_memory']")
    assert pair is not None
    pair.set("value", "1")
    found = changes(cib, target(cib, WANTED).cib)
    assert [one.subject for one in found] == ["resource web1"]
    assert found[0].details == ("utilization hv_memory 1 -> 1024",)


def test_a_node_of_the_file_that_is_no_member_stands_in_the_way() -> None:
    made = target(live(2), WANTED)
    assert (
        "node n3 is in the file, but not in the cluster" in made.conflicts[0].sentence
    )
    assert made.conflicts[0].option == ""


def test_what_a_guest_waits_for_must_exist() -> None:
    text = THREE.replace("after: [app1]", "after: [nfs-clone]")
    made = target(live(), configuration(parse(text, "vmha.yaml")))
    assert "nfs-clone, which does not exist" in made.conflicts[0].sentence
    clone = (
        '<clone id="nfs-clone"><primitive id="nfs" class="ocf" provider="heartbeat" '
        'type="Filesystem"/></clone>'
    )
    made = target(live(3, clone), configuration(parse(text, "vmha.yaml")))
    assert made.conflicts == ()


def test_a_guest_that_a_strange_constraint_names_cannot_be_removed() -> None:
    cib = applied()
    words = {"id": "mine", "rsc": "web3", "node": "n1", "score": "5"}
    put(cib, "configuration/constraints", "rsc_location", **words)
    line = next(x for x in THREE.splitlines(True) if x.startswith("  web3:"))
    rest = THREE.replace(line, "").replace(
        "  - {avoid: [web3], nodes: [n1], hard: false}\n", ""
    )
    wanted = configuration(parse(rest, "vmha.yaml"))
    made = target(cib, wanted, remove=True)
    assert "constraint mine names it" in made.conflicts[0].sentence
    assert made.cib.find(".//primitive[@id='web3']") is not None


def test_another_level_for_the_same_node_stands_in_the_way() -> None:
    cib = live()
    topology = etree.Element("fencing-topology")
    words = {"id": "fl", "target": "n1", "index": "1", "devices": "mine"}
    etree.SubElement(topology, "fencing-level", words)
    cib.find("configuration").append(topology)  # type: ignore[union-attr]
    refused = target(cib, WANTED)
    assert [c.option for c in refused.conflicts] == ["--adopt"]
    taken = meaning(target(cib, WANTED, adopt=True).cib)
    assert taken["fencing level n1 1"] == {"devices": "vmha-fence-n1"}


def test_a_strange_resource_with_a_guests_name_is_never_adopted() -> None:
    ip = '<primitive id="web1" class="ocf" provider="heartbeat" type="IPaddr2"/>'
    made: Target = target(live(3, ip), WANTED, adopt=True)
    assert "with another agent: IPaddr2" in made.conflicts[0].sentence


@pytest.mark.parametrize(
    ("text", "length"),
    [("120", 120), ("120s", 120), ("2min", 120), ("500ms", 0.5), ("1h", 3600)],
)
def test_times_are_read_as_pacemaker_writes_them(text: str, length: float) -> None:
    assert seconds(text) == length


@pytest.mark.parametrize("text", ["", None, "soon", "INFINITY", "-5s"])
def test_what_is_no_time_is_none(text: str | None) -> None:
    assert seconds(text) is None


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("password", "hunter2"),
        ("snmp_auth_passwd", "hunter2"),
        ("secret_key", "hunter2"),
        ("password_script", "echo hunter2"),
    ],
)
def test_a_difference_shows_no_secret_of_a_device(name: str, value: str) -> None:
    device = f"""<primitive id="f" class="stonith" type="fence_x">
        <instance_attributes id="f-i"><nvpair id="f-p" name="{name}" value="{value}"/>
        </instance_attributes></primitive>"""
    found = changes(live(3, device), live(3)) + changes(live(3), live(3, device))
    other = live(3, device.replace(value, "other"))
    found += changes(live(3, device), other)
    assert "hunter2" not in str(found)
    assert f"parameter {name} (another secret)" in str(found)
