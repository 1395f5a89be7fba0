"""stop and restart let a guest shut down before Pacemaker has to wait for it."""

import pytest
from lab.operations.lifecycle import Deaf, own_guest

from vmha.heartbeat.cluster import transition
from vmha.heartbeat.cluster.remote import TooOld
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.guests import early_shutdown

STOP = (
    '<operations><op id="{0}-stop" name="stop" interval="0" '
    'timeout="100"/></operations>'
)
SAVES = (
    '<instance_attributes id="p"><nvpair id="s" name="save_config_on_stop" '
    'value="true"/></instance_attributes>'
)


def resource(name, more=""):
    return own_guest(name).replace("</prim", STOP.format(name) + more + "</prim")


class Slow(Deaf):
    """``ends`` has each guest's last progress, and the number of calls before it."""

    def __init__(self, monkeypatch, constraints="", more="", **ends):
        resources = resource("a", more) + resource("b")
        super().__init__(monkeypatch, resources, constraints, a="n1", b="n2")
        self.ends, self.calls, self.presses, self.asked = ends, [], 0, set()
        monkeypatch.setattr(early_shutdown.CALL, "ask_each", self.shut_down)

    def shut_down(self, _, requests, __):
        answers = {}
        for node, request in requests.items():
            (name,) = request.modes
            self.asked.add(name)
            self.presses += request.presses
            end, calls = self.ends.get(name, ("runs", 0))
            end = end if len(self.calls) >= calls else "runs"
            if end is KeyboardInterrupt:
                raise end
            is_error = isinstance(end, Exception)
            answers[node] = (
                end if is_error else early_shutdown.ShutdownAnswer({name: end})
            )
        self.calls.append((tuple(self.actions), self.context.is_claimed))
        self.context.sleep(3)
        return answers


@pytest.mark.parametrize("verb", ["stop", "restart"])
@pytest.mark.parametrize(
    ("end", "calls", "is_powered_off"),
    [
        ("ended", 5, False),
        ("impossible", 5, False),
        (TooOld("no --early"), 5, False),
        ("power-off", 5, True),
        ("runs", 32, True),
    ],
)
def test_neither_pacemaker_nor_the_claim_waits_for_a_slow_guest(
    monkeypatch, verb, end, calls, is_powered_off
):
    cluster = Slow(monkeypatch, a=(end, 4))
    assert cluster.context.vmha(verb, "a", "--yes")[0] == 0
    claimed = 7 if verb == "restart" else 0
    assert cluster.calls == [((), call < claimed) for call in range(calls)]
    assert cluster.presses == (5 if end == "runs" else 2)
    assert bool(cluster.powered_off) == is_powered_off
    assert cluster.actions[0] == ("stop", "a")
    assert (("start", "a") in cluster.actions) == (verb == "restart")


def test_a_quick_guest_does_not_wait_for_a_slow_one(monkeypatch):
    cluster = Slow(monkeypatch, a=("ended", 3), b=("ended", 0))
    assert cluster.context.vmha("stop", "a", "b", "--yes")[0] == 0
    assert cluster.calls[1][0] == (("stop", "b"),)


def test_after_ctrl_c_pacemaker_finishes_the_stop(monkeypatch):
    cluster = Slow(monkeypatch, a=(KeyboardInterrupt, 2))
    assert cluster.context.vmha("stop", "a", "--yes")[0] == 130
    assert (cluster.actions, cluster.powered_off) == ([("stop", "a")], [])


def test_a_restart_ends_although_another_operation_has_begun(monkeypatch):
    cluster = Slow(monkeypatch, a=("ended", 10))

    def beside(*arguments):
        cluster.context.rival = "maintain"
        return cluster.shut_down(*arguments)

    monkeypatch.setattr(early_shutdown.CALL, "ask_each", beside)
    assert cluster.context.vmha("restart", "a", "--yes")[0] == 0
    assert cluster.actions == [("stop", "a"), ("start", "a")]


@pytest.mark.parametrize(
    ("kind", "words", "early"),
    [("Mandatory", ["--force"], set()), ("Optional", ["b"], {"b"})],
)
def test_no_guest_shuts_down_before_one_that_needs_it(monkeypatch, kind, words, early):
    order = f'<rsc_order id="o" first="a" then="b" kind="{kind}"/>'
    cluster = Slow(monkeypatch, order, b=("ended", 0))
    assert cluster.context.vmha("stop", "a", *words, "--yes")[0] == 0
    assert cluster.asked == early


def test_a_guest_whose_definition_is_saved_is_left_to_the_agent(monkeypatch):
    cluster = Slow(monkeypatch, more=SAVES)
    assert cluster.context.vmha("stop", "a", "--yes")[0] == 0
    assert cluster.asked == set()


def test_the_mark_is_renewed_while_a_migration_delays_the_stop(monkeypatch):
    cluster = Slow(monkeypatch, a=("ended", 1))
    monkeypatch.setattr(
        transition,
        "in_the_way",
        lambda *_: ["b"] if 0 < len(cluster.calls) < 50 else [],
    )
    assert cluster.context.vmha("stop", "a", "--yes")[0] == 0
    assert (len(cluster.calls), cluster.powered_off) == (50, [])


def test_a_guest_that_a_restore_takes_keeps_no_other_from_stopping(monkeypatch):
    cluster = Slow(monkeypatch, a=("ended", 0), b=("ended", 2))

    def taken(*arguments):
        cluster.cib = with_meta(cluster.cib, "a", {"vmha-exchange": "backup restore a"})
        return cluster.shut_down(*arguments)

    monkeypatch.setattr(early_shutdown.CALL, "ask_each", taken)
    assert cluster.context.vmha("stop", "a", "b", "--yes")[0] == 2
    assert cluster.actions == [("stop", "b")]
