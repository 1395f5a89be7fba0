"""The load of guests, in virtual time."""

from unit.agents.world import Clock

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import measuring


def test_the_load_is_a_share_of_all_processors_and_never_guessed():
    clock = Clock()

    def gone():
        raise Refused("no such guest")

    guests = {
        "one of four": lambda: (1 + round(clock.now_s * 1e9), 4),
        "idle": lambda: (7, 1),
        "restarted": lambda: (1 if clock.now_s else 10**9, 1),
        "stopped": lambda: (0, 1),
        "gone": gone,
    }
    loads = measuring.loads(guests, Deadline(600, clock, clock.sleep))
    assert loads == {"one of four": 25.0, "idle": 0.0}
