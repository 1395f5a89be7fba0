"""A request is answered alike on this node and on another one."""

import json
from types import SimpleNamespace

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.operation.node_call import NodeCall
from vmha.heartbeat.text.record import Record

NUMBERS = Record("numbers", dict[str, int])


def doubled(_context, request, _deadline):
    return {name: 2 * number for name, number in request.items()}


CALL = NodeCall(["node-double"], NUMBERS, NUMBERS, doubled)


def over_ssh(node, argv, deadline, text):
    assert (node != "n1", argv) == (True, ["node-double"])
    if node == "off":
        raise Refused("ssh cannot reach it")
    reply = json.dumps(CALL.serve(None, text, deadline))
    return SimpleNamespace(stdout=reply[:-1] if node == "cut" else reply)


def test_each_node_has_its_reply_or_the_reason_why_not():
    context = SimpleNamespace(nodes=SimpleNamespace(own="n1", call=over_ssh))
    requests = {node: {"a": 2} for node in ("n1", "n2", "off", "cut")}
    replies = CALL.ask_each(context, requests, Deadline(600))
    assert replies["n1"] == replies["n2"] == {"a": 4}
    assert isinstance(replies["off"], AgentError)
    assert isinstance(replies["cut"], AgentError)


def test_a_node_that_does_not_know_its_name_blames_no_other_one():
    class Nameless:
        deadline = Deadline

        @property
        def nodes(self):
            raise Refused("crm_node has failed")

    queries = {"n2": {"db": guest_details.GuestQuery("", "db", "", True, False)}}
    with pytest.raises(Refused, match="crm_node"):
        guest_details.ask(Nameless(), queries)
