"""Which fence parameters may reach the same controller."""

import pytest

from vmha.heartbeat.clusterfile import endpoints


def of(text):
    return endpoints.of_parameters(dict(one.split("=", 1) for one in text.split("|")))


@pytest.mark.parametrize(
    ("own", "other", "is_same"),
    [
        ("ipaddr=BMC1.example.", "ip=bmc1.example", True),
        ("ip=a|fallback_ip=b", "ip=b", True),
        ("hosts=n1=a n2=b", "ip=b", True),
        ("hosts=n1=a n2=b", "ip=c", False),
        ("port_as_ip=true|pcmk_host_map=n1:a;n2:b", "ip=b", True),
        ("ip=a|pcmk_host_map=n1:b", "ip=b", False),
        ("ip=a|ipport=623", "ip=a", True),
        ("ip=a|ipport=623", "ip=a:443", True),
        ("ip=a|ipport=8443", "ip=a:8443", True),
        ("ip=a|ipport=8443", "ip=a:8444", False),
        ("ip=fd00:0::1", "ip=[fd00::1]", True),
        ("ip=a|systems-uri=/Systems/1/", "ip=a|systems_uri=/Systems/1", True),
        ("ip=a|systems_uri=/Systems/1", "ip=a", True),
        ("ip=a|systems_uri=/Systems/1", "ip=a|systems_uri=/Systems/2", False),
        ("port_as_ip=1|pcmk_host_list=a,b", "ip=b", True),
        ("ip=a|target=0x82", "ip=a|target=130", True),
        ("ip=a|target=0x82", "ip=a|target=0x84", False),
        ("devices=/dev/sda", "ip=a", False),
    ],
)
def test_what_is_not_known_to_differ_is_the_same(own, other, is_same):
    assert endpoints.overlap(of(own), of(other)) == is_same


def test_every_address_that_a_rule_may_choose_counts():
    own = endpoints.of_values(lambda name: ["a", "b"] if name == "ip" else [])
    assert endpoints.overlap(own, of("ip=b"))


def test_a_device_that_names_no_node_may_take_any_nodes_name_for_the_address():
    values = {"port_as_ip": ["1"]}
    own = endpoints.of_values(lambda name: values.get(name, []), ["a", "b"])
    assert endpoints.overlap(own, of("ip=b"))
    assert not endpoints.overlap(own, of("ip=c"))
