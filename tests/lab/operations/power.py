"""n1 is switched off and on again, by a person and by the timer."""

from types import SimpleNamespace

from lab.clusters.town import Town
from lab.operations import Case
from vmha.agents.cib import Configuration
from vmha.agents.protocol import process
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster import fence_agent, sleepers
from vmha.heartbeat.forecast import fencing
from vmha.heartbeat.nodes.balance import rounds
from vmha.heartbeat.nodes.maintenance import prediction, record
from vmha.heartbeat.nodes.power import boot, proposal, shutdown

NODE = "n1"
STEPS = {
    shutdown.LEAVE: "leave",
    shutdown.SWITCH_OFF: "shut down",
    shutdown.RETURN: "return",
}


class Hosts(Town):
    """The cluster with power switches; ``log`` has what was done to n1, in order."""

    refuses = ""
    hangs = False

    def __init__(self, monkeypatch):
        super().__init__(monkeypatch)
        self.log = []
        monkeypatch.setattr(fencing, "own_ways", lambda *_: [("fence-n1",)])
        monkeypatch.setattr(fence_agent, "switch", self._switch)
        monkeypatch.setattr(fence_agent, "unproven", lambda *_: {})
        monkeypatch.setattr(process, "run", self._program)
        monkeypatch.setattr(prediction, "without", lambda *_: None)
        monkeypatch.setattr(proposal, "has_room", lambda *_: True)
        monkeypatch.setattr(rounds, "age_s", lambda _: 0.0)
        # Without threads, so that a kill ends the caller.
        monkeypatch.setattr(boot, "together", lambda do, _: {n: do[n]() for n in do})

    def run(self, node, script, deadline, stdin=""):
        if script == shutdown.SWITCH_OFF and self.refuses:
            raise Refused(self.refuses)
        if script in STEPS:
            self._do(STEPS[script], node)
        return super().run(node, script, deadline, stdin)

    def _program(self, words, *_):
        self._do(words[0], NODE)
        return process.Result(0, "", "")

    def _do(self, step, node):
        assert step != "shut down" or node in self.away, "it was still a member"
        self.context.effect(step)
        self.log.append(step)
        if step == "leave":
            self.away.add(node)
        elif step in ("return", "stonith_admin"):
            self.away.discard(node)

    def _switch(self, _cib, _device, node, action, _deadline):
        assert action == fence_agent.STATUS, "the power is never cut"
        is_off = node in self.away and not self.hangs
        return SimpleNamespace(exit_code=fence_agent.IS_OFF if is_off else 0)

    def rest(self):
        return sleepers.read(Configuration(self.cib))[NODE]

    def is_awake(self):
        is_back = self.is_clean() and not (self.away or record.sleepers(self.cib))
        return is_back and self.rest().state == sleepers.AWAKE


def asleep(monkeypatch):
    """Return a cluster in which n1 sleeps."""
    town = Hosts(monkeypatch)
    shutdown.put_to_sleep(town.context, NODE)
    town.log.clear()
    town.context.effects.clear()
    return town


def sleep(_, monkeypatch):
    town = Hosts(monkeypatch)
    words, wake = ["power", "sleep", NODE, "--yes"], ["power", "wake", NODE]
    return Case(town.context, words, lambda: town.log[-1:] == ["shut down"], [wake])


def wake(_, monkeypatch):
    town = asleep(monkeypatch)
    return Case(
        town.context,
        ["power", "wake", NODE],
        lambda: not town.away if town.context.rival else town.is_awake(),
        beside="its vote may be missing; only the end of its standby has to wait",
    )


def step(_, monkeypatch):
    town = asleep(monkeypatch)
    town.away.add("n2")
    return Case(
        town.context,
        ["power", "--timer"],
        lambda: NODE not in town.away,
        beside="a node is lost, and its guests need the room",
    )


CASES = {"Sleep": sleep, "Wake": wake, "PowerStep": step}
