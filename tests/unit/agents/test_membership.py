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


def test_a_missing_state_is_left_to_crm_mon():
    assert online(of("")) == []


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        ("in_ccm='true' node_fenced='0'", ["a", "r"]),
        ("in_ccm='1766000000'", ["a", "r"]),
        ("", ["a", "r"]),
        ("in_ccm='true' node_fenced='1766000000'", ["a"]),
        ("in_ccm='false' node_fenced='0'", ["a", "r"]),  # as after a restart
    ],
)
def test_a_remote_host_counts_until_it_is_off_and_a_guest_node_never(state, expected):
    states = (
        "<node_state uname='b' in_ccm='0' crmd='0'/>"
        f"<node_state uname='r' remote_node='true' {state}/>"
        "<node_state uname='guest' remote_node='true' in_ccm='true'/>"
    )
    assert online(of(states, REMOTE)) == expected
