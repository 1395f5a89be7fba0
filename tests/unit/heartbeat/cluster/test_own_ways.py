"""vmha itself switches a node only by devices that cannot be another node's."""

from __future__ import annotations

import pytest
from lab.clusters.examples import TWO, rendered

from vmha.agents.cib import Configuration, parse
from vmha.heartbeat.forecast import fencing

BMC, STRIP = "fence_ipmilan", "fence_apc_snmp"


@pytest.mark.parametrize(
    ("agent", "given", "is_own"),
    [
        (BMC, {"ip": "a", "pcmk_host_list": "N2"}, True),
        (BMC, {"ip": "a"}, False),
        (BMC, {"ip": "a", "pcmk_host_list": "n1 n2"}, False),
        (BMC, {"ip": "a", "pcmk_host_list": "n1"}, False),
        (BMC, {"port_as_ip": "1", "pcmk_host_map": "n1:a;n2:b"}, True),
        ("fence_vmha_ipmi", {"hosts": "n1=a n2=b"}, True),
        (STRIP, {"ip": "a", "pcmk_host_map": "n1:1;n2:2"}, True),
        (STRIP, {"ip": "a", "plug": "1"}, False),
    ],
)
def test_a_device_with_one_switch_must_name_this_node_alone(
    agent: str, given: dict[str, str], is_own: bool
) -> None:
    pairs = "".join(f'<nvpair id="{n}" name="{n}" value="{given[n]}"/>' for n in given)
    cib = parse(
        f"""<cib><configuration><resources>
        <primitive id="f" class="stonith" type="{agent}">
        <instance_attributes id="i">{pairs}</instance_attributes>
        </primitive></resources></configuration></cib>"""
    )
    assert fencing.own_ways(cib, "n2") == ([("f",)] if is_own else [])


def test_an_address_that_two_nodes_have_is_used_for_neither():
    cib = rendered(TWO)
    first, second = cib.iterfind(".//primitive[@class='stonith']//nvpair[@name='ip']")
    assert fencing.own_ways(Configuration(cib), "n2")
    second.set("value", first.get("value"))
    assert [fencing.own_ways(Configuration(cib), n) for n in ("n1", "n2")] == [[], []]
