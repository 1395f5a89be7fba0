"""Several meta attributes change at once, in any layout that pcs or crm has left."""

from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext
from lab.clusters.examples import live

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.domain.meta import with_meta

GUEST = """<primitive id="db" class="ocf" provider="vmha" type="VirtualMachine">
{}</primitive>"""
SET = """<meta_attributes id="{0}">{1}
<nvpair id="{0}-target-role" name="target-role" value="Started"/></meta_attributes>"""
LAYOUTS = {
    "no set": "",
    "two sets": SET.format("a", "") + SET.format("b", ""),
    "a rule has the usual ids": SET.format("db-meta_attributes", '<rule id="r"/>'),
}


@pytest.mark.parametrize("sets", LAYOUTS.values(), ids=LAYOUTS)
def test_values_are_set_and_deleted(sets):
    values = {"target-role": "Stopped", "vmha-exchange": "backup revert db"}
    held = with_meta(live(2, GUEST.format(sets)), "db", values)
    assert values.items() <= Configuration(held).meta("db").items()
    ids = held.xpath("configuration/resources//@id")
    assert len(ids) == len(set(ids))
    released = with_meta(held, "db", dict.fromkeys(values, ""))
    assert values.keys().isdisjoint(Configuration(released).meta("db"))
    assert len(released.xpath("//rule/../nvpair[@value='Started']")) == sets.count(
        "<rule"
    )


def test_a_guest_that_shares_a_set_is_not_stopped_too():
    other = GUEST.replace('"db"', '"web"').format('<meta_attributes id-ref="m"/>')
    cib = live(2, GUEST.format('<meta_attributes id="m"/>') + other)
    held = Configuration(with_meta(cib, "db", {"target-role": "Stopped"}))
    assert held.meta("db")["target-role"] == "Stopped"
    assert "target-role" not in held.meta("web")


@pytest.mark.parametrize(
    "sets",
    [
        '<meta_attributes id-ref="m"/>',
        '<meta_attributes id="w"><nvpair id-ref="m-target-role"/></meta_attributes>',
    ],
)
@pytest.mark.parametrize(("guest", "other"), [("db", "web"), ("web", "db")])
def test_a_guest_that_shares_its_role_is_not_stopped_too(sets, guest, other):
    web = GUEST.replace('"db"', '"web"').format(sets)
    cib = live(2, GUEST.format(SET.format("m", "")) + web)
    held = Configuration(with_meta(cib, guest, {"target-role": "Stopped"}))
    assert held.meta(guest)["target-role"] == "Stopped"
    assert held.meta(other)["target-role"] == "Started"


def test_a_guest_whose_role_has_a_rule_is_not_held():
    cib = live(2, GUEST.format(SET.format("by-day", '<rule id="r"/>')))
    context = FakeContext(SimpleNamespace(read=lambda _: cib))
    with pytest.raises(Refused, match="by-day"):
        Downtime(context, "db").hold("backup restore db")


def test_a_removed_guest_is_refused():
    with pytest.raises(Refused):
        with_meta(live(2, ""), "db", {"target-role": "Stopped"})


@pytest.mark.parametrize("score", ["0", "5"])
def test_a_stop_overrules_the_role_in_a_template(score):
    sets = SET.format("m", "").replace('id="m"', f'id="m" score="{score}"')
    template = GUEST.replace("primitive", "template").replace('"db"', '"t"')
    guests = '<primitive id="db" template="t"/><primitive id="web" template="t"/>'
    cib = live(2, template.format(sets) + guests)
    held = Configuration(with_meta(cib, "db", {"target-role": "Stopped"}))
    assert held.meta("db")["target-role"] == "Stopped"
    assert held.meta("web")["target-role"] == "Started"
