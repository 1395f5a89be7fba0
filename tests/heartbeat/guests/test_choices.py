"""``vmha networks`` and ``vmha choices`` offer what ``vmha create`` takes."""

import json

import pytest
from lab.operations.library import KEY, Library, card

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage.lvm import LvmStorage
from vmha.heartbeat.storage.shared import Capacity


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Library(tmp_path, monkeypatch)


def ask(site, *words):
    code, out, err = site.context.vmha(*words, "--json")
    assert site.context.vmha(*words)[0] == code < 2, out + err
    return code, json.loads(out)


def networks(site):
    code, answer = ask(site, "networks", "--cards")
    return code, {row["name"]: row for row in answer["networks"]}, answer["unknown"]


def test_the_defaults_are_those_of_create(site):
    site.adopt("db", card("br0.v20"))
    plan = ask(site, "create", "a", "--image", str(site.image), "--dry-run")[1]
    (network,) = (row for row in networks(site)[1].values() if row["is_default"])
    (storage,) = ask(site, "choices")[1]["storages"]
    assert plan["cards"][0]["network"] == f"{network['kind']}={network['name']}"
    assert (storage["name"], storage["is_default"]) == (plan["storage"], True)


def test_a_network_has_its_nodes_ports_vlans_and_cards(site):
    site.bridge("n1", "br0.v20", "br0.t20")
    site.bridge("n2", "dmz", "eno2", "down")
    site.adopt("db", card("br0.v20", "<link state='down'/>") + card("gone"))
    code, rows, _ = networks(site)
    assert (code, sorted(rows)) == (0, ["br0", "default", "dmz", "gone"])
    (own,) = rows["br0"]["cards"]
    assert (own["guest"], own["vlan"], own["is_connected"]) == ("db", 20, False)
    assert rows["dmz"]["nodes"] == {"n2": {"eno2": "down"}}
    assert (rows["gone"]["missing"], rows["gone"]["is_offered"]) == (
        ["n1", "n2"],
        False,
    )
    assert [name for name in rows if rows[name]["takes_vlan"]] == ["br0", "dmz"]


@pytest.mark.parametrize("fault", ["node", "libvirt"])
def test_a_node_without_an_answer_lacks_no_network(site, fault):
    if fault == "node":
        site.down.add("n2")
    else:
        (site.folder / "n2/net-list").unlink()
    code, rows, unknown = networks(site)
    assert (code, list(unknown), rows["default"]["missing"]) == (1, ["n2"], [])


def test_a_definition_that_only_another_node_has_is_read_there(site):
    site.adopt("db", card("br0"))
    site.seen_as["n1"][str(site.storage / "db.xml")] = "absent"
    assert len(networks(site)[1]["br0"]["cards"]) == 1


def test_a_storage_that_cannot_be_measured_has_no_free_space(site, monkeypatch):
    def capacity(settings, _deadline):
        if settings.name == "lost":
            raise Refused("no lock manager")
        return Capacity(9, 4)

    monkeypatch.setattr(LvmStorage, "capacity", capacity)
    site.name_storage("san", "lvm:one")
    site.name_storage("lost", "lvm:two")
    code, answer = ask(site, "choices")
    free = {row["name"]: row["free_bytes"] for row in answer["storages"]}
    assert (code, free["san"], free["lost"]) == (1, 4, None)
    assert not any(row["is_default"] for row in answer["storages"])


def test_a_pasted_key_reaches_cloud_init_unless_it_is_cut_off(site):
    words = [*site.words(), "--no-start", "--ssh-key-text"]
    assert (site.context.vmha(*words, KEY[:-12])[0], site.files()) == (2, [])
    assert site.context.vmha(*words, f"# mine\r\n{KEY}\r\n")[0] == 0
    assert KEY.encode() in (site.storage / "db-seed.iso").read_bytes()


def test_the_answers_keep_their_keys(site):
    site.put("a.iso")
    site.adopt("db", card("br0"))
    images = ask(site, "image", "list")[1]
    offered = ask(site, "choices")[1]
    listed = ask(site, "networks")[1]
    network = listed["networks"][0]
    for keys, answer in {
        "images folders unknown unread": images,
        "name path kind storage size_bytes modified_s": images["images"][0],
        "nodes guests is_added": images["images"][0],
        "name library is_shared room_bytes problem": images["folders"][0],
        "storages classes host_groups": offered,
        "name kind is_default size_bytes free_bytes problem": offered["storages"][0],
        "networks unknown unread": listed,
        "name kind nodes missing is_offered is_default is_internal takes_vlan": network,
        "guest mac model vlan is_connected": network["cards"][0],
    }.items():
        assert set(keys.split()) <= set(answer)
