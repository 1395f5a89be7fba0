"""n1 is alone after a power cut, and waits for n2."""

from types import SimpleNamespace

from lab.clusters.context import FakeContext
from lab.clusters.examples import live
from lab.operations import Case
from vmha.agents.protocol import process
from vmha.heartbeat.cluster import fence_agent
from vmha.heartbeat.cluster.observed import NodeState, Observed
from vmha.heartbeat.corosync import running
from vmha.heartbeat.forecast import fencing, proof
from vmha.heartbeat.nodes.unblock import ADMIN, STATUS_IS_OFF, WAITS

SETTINGS = {
    "nodelist.node.0.name": "n1",
    "nodelist.node.0.nodeid": "1",
    "nodelist.node.1.name": "n2",
    "nodelist.node.1.nodeid": "2",
    "runtime.members.1.status": "joined",
    WAITS: "1",
}


def alone(monkeypatch, is_off=True):
    """Return the context; its effects are the programs that were run.

    With ``is_off`` n2 has a proven device, which says "off".
    """
    nodes = {"n2": NodeState("n2", False, is_unclean=not is_off)}
    state = Observed("n1", "", False, nodes, {}, (), ())
    context = FakeContext(SimpleNamespace(read=lambda _: live(2)), state=state)

    def run(words, _):
        context.effect(words[0])
        context.observed = state._replace(has_quorum=True)
        if words[0] == ADMIN:
            nodes["n2"] = NodeState("n2", False)
        return process.Result(0, "", "")

    monkeypatch.setattr(running, "settings", lambda _: SETTINGS)
    monkeypatch.setattr(process, "run", run)
    if is_off:
        device(monkeypatch, STATUS_IS_OFF)
    return context


def device(monkeypatch, exit_code):
    """Give n2 a proven fence device whose status ends with this code."""
    answer = SimpleNamespace(exit_code=exit_code, said="")
    monkeypatch.setattr(fencing, "own_ways", lambda *_: [("fence-n2",)])
    monkeypatch.setattr(proof, "is_proven", lambda *_: True)
    monkeypatch.setattr(fence_agent, "switch", lambda *_: answer)


def case(_, monkeypatch):
    context = alone(monkeypatch)
    why = "the holder of the claim may be waiting for quorum"
    words = ["unblock", "--yes"]
    return Case(context, words, lambda: context.observed.has_quorum, beside=why)


CASES = {"Unblock": case}
