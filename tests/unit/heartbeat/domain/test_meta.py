"""Several meta attributes change at once, in any layout that pcs or crm has left."""

import pytest
from lab.clusters.examples import live

from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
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


def test_a_removed_guest_is_refused():
    with pytest.raises(Refused):
        with_meta(live(2, ""), "db", {"target-role": "Stopped"})
