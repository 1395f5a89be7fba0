"""The online nodes by a CIB's status, in the forms of Pacemaker 2.1.5 and 3.0."""

from __future__ import annotations

import pytest

from vmha.agents import cib
from vmha.agents.cib.membership import online

REMOTE = "<primitive id='r' class='ocf' provider='pacemaker' type='remote'/>"


def of(second, resources=""):
    return cib.parse(
        "<cib><configuration><nodes><node id='1' uname='a'/><node id='2' uname='b'/>"
        f"</nodes><resources>{resources}</resources></configuration><status>"
        f"<node_state uname='a' in_ccm='true' crmd='online'/>{second}</status></cib>"
    )


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ("in_ccm='true' crmd='online'", ["a", "b"]),
        ("in_ccm='1766000000' crmd='1766000001'", ["a", "b"]),
        ("in_ccm='false' crmd='online'", ["a"]),
        ("in_ccm='true' crmd='offline'", ["a"]),
        ("in_ccm='0' crmd='0'", ["a"]),
        ("in_ccm='true'", []),
    ],
)
def test_a_node_is_online_if_it_is_a_member_with_a_controller(state, expected):
    assert online(of(f"<node_state uname='b' {state}/>")) == expected


def test_a_missing_state_and_remote_nodes_are_left_to_crm_mon():
    assert online(of("")) == []
    assert online(of("<node_state uname='b' in_ccm='0' crmd='0'/>", REMOTE)) == []
