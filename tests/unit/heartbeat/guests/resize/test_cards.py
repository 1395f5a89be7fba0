"""Network cards in a guest's XML, and what speaks against another one."""

from __future__ import annotations

import pytest
from lxml import etree

from vmha.heartbeat.guests.resize import cards, slots
from vmha.heartbeat.guests.resize.cards import Card, Networks, NewCard
from vmha.heartbeat.guests.resize.change import HardwareRequest
from vmha.heartbeat.guests.resize.definition import changed, hardware, parse
from vmha.heartbeat.guests.resize.journal import Resized

FIRST, SECOND, NEW = (f"52:54:00:00:00:0{n}" for n in (1, 2, 3))
TEXT = f"""\
<domain type='kvm'>
  <memory unit='GiB'>2</memory>
  <devices>
    <disk type='file'/>
    <interface type='bridge'>
      <mac address='{FIRST}'/>
      <source bridge='lan1'/>
      <mtu size='9000'/>
    </interface>
    <interface type='network'>
      <mac address='{SECOND}'/>
      <source network='default'/>
    </interface>
    <memballoon model='virtio'/>
  </devices>
</domain>
"""
RUNNING = """\
<domain><devices>
<controller type='pci' index='0' model='{}'/>
<controller type='pci' index='1' model='pcie-root-port'>
  <address type='pci' domain='0x0000' bus='0x00' slot='0x02' function='0x0'/>
</controller>
<controller type='pci' index='2' model='pcie-root-port'/>
<controller type='pci' index='3' model='pcie-root-port'><target hotplug='off'/>
</controller>
<interface type='network'><mac address='52:54:00:00:00:01'/>
<source network='default' portid='7' bridge='virbr0'/><target dev='vnet3'/>
<alias name='net0'/><address type='pci' bus='0x01' slot='0x00'/></interface>
</devices></domain>"""
BOTH = Networks(("bridge lan1", "network default"), (FIRST,))


def change(text: str, one: Resized) -> str:
    removed = {*one.before.macs} - {*one.after.macs}
    return changed(text, one.after, "web1", removed)


def macs(text: str) -> tuple[str, ...]:
    return hardware(parse(text, "web1"), "web1").macs


@pytest.mark.parametrize("removed", [(FIRST,), (SECOND,), (FIRST, SECOND)])
def test_a_removed_card_comes_back_to_its_place_with_all_its_settings(
    removed: tuple[str, ...],
) -> None:
    before = hardware(parse(TEXT, "web1"), "web1")
    after = before._replace(cards=cards.after(before.cards, (), removed))
    resized = Resized.of(before, after)
    without = change(TEXT, resized)
    assert {*macs(without)} == {FIRST, SECOND} - {*removed}
    again = change(without, resized.back())
    assert macs(again) == (FIRST, SECOND)
    if len(removed) == 1:
        assert again == TEXT.replace("'", '"')


def test_a_new_card_is_the_last_one_and_nothing_else_changes() -> None:
    before = hardware(parse(TEXT, "web1"), "web1")
    new = cards.made(NewCard("bridge", "lan1"), NEW, "0:10")
    after = before._replace(cards=cards.after(before.cards, (new,), ()))
    resized = Resized.of(before, after)
    made = change(TEXT, resized)
    assert macs(made) == (FIRST, SECOND, NEW)
    assert slots.taken(parse(made, "web1")) == ("0:10",)
    line = next(one for one in made.splitlines() if NEW in one)
    assert made.replace(f"{line}\n", "") == TEXT.replace("'", '"')
    assert change(made, resized.back()) == TEXT.replace("'", '"')


def test_what_libvirt_chose_for_this_run_is_not_kept() -> None:
    running = cards.read(etree.fromstring(RUNNING.format("pcie-root")))
    (card,) = map(cards.as_defined, running)
    assert card.mac == FIRST
    assert not any(word in card.xml for word in ("vnet3", "alias", "portid", "virbr"))
    assert "default" in card.xml


def test_a_definition_that_was_saved_from_a_running_guest_gets_its_card_back():
    text = TEXT.replace("bridge='lan1'", "network='lan' portid='7' bridge='lan1'")
    before = hardware(parse(text, "web1"), "web1")
    resized = Resized.of(before, HardwareRequest(removed=(FIRST,)).others(before))
    assert change(change(text, resized), resized.back()) == text.replace("'", '"')


@pytest.mark.parametrize(
    ("model", "free"),
    [
        ("pcie-root", ["2:0"]),
        ("pci-root", [*(f"0:{slot}" for slot in range(3, 32)), "2:0"]),
    ],
)
def test_a_slot_is_free_if_no_device_has_it_and_it_can_take_one(
    model: str, free: list[str]
) -> None:
    assert [*slots.free(etree.fromstring(RUNNING.format(model)))] == free


@pytest.mark.parametrize(
    ("wanted", "free", "expected"),
    [
        (NewCard("bridge", "lan1"), ["0:5"], []),
        (NewCard("network", "default", mac=NEW), ["0:5"], []),
        (NewCard("bridge", "lan1"), [], ["card-needs-restart"]),
        (NewCard("bridge", "default"), ["0:5"], ["no-network"]),
        (NewCard("bridge", "lan2"), ["0:5"], ["no-network"]),  # on one node only
        (NewCard("bridge", "lan1", mac=FIRST), ["0:5"], ["address-used"]),
    ],
)
def test_a_card_needs_its_network_on_every_node_and_an_address_of_its_own(
    wanted: NewCard, free: list[str], expected: list[str]
) -> None:
    nodes = {
        "n1": BOTH._replace(macs=()),
        "n2": BOTH._replace(links=(*BOTH.links, "bridge lan2"), macs=()),
        "n3": Networks((), (FIRST,)),  # it does not have this guest
    }
    found = cards.obstacles("web1", (wanted,), free, nodes, ["n1", "n2"])
    assert [one.code for one in found] == expected


@pytest.mark.parametrize(
    ("mac", "defined", "expected"),
    [
        (FIRST, (FIRST, SECOND), []),
        (FIRST, (SECOND,), []),  # somebody has removed it there already
        (FIRST, ("", SECOND), ["card-unknown"]),
        (NEW, (FIRST, SECOND), ["no-card"]),
    ],
)
def test_a_card_is_removed_only_where_it_is_known(
    mac: str, defined: tuple[str, ...], expected: list[str]
) -> None:
    running = (Card(FIRST, ""), Card(SECOND, ""))
    nodes = {"n1": tuple(Card(one, "") for one in defined)}
    found = cards.unremovable("web1", (mac,), running, nodes)
    assert [one.code for one in found] == expected


def test_a_new_address_is_one_that_nobody_has() -> None:
    drawn = iter([b"\0\0\x01", b"\0\0\x02", b"\0\0\x03"])
    assert cards.new_mac({FIRST, SECOND}, lambda _: next(drawn)) == NEW
