"""Agreement as a whole table, and in every order of steps that two sites can take."""

import itertools

import pytest

from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.site.agreement import agreed, given_up, is_released, taken

# North has epoch 2. South's answer: no record, or the owner and epoch that it knows.
ANSWERS = ("-", "N1", "N2", "N3", "S1", "S2", "S3")
# + ticket, ! contested, * unsent changes
TABLE = {
    ("-", "quiet"): "-    -    -    -    S1   S2   S3",
    ("-", "claims"): "-    -    -    -    S1   S2   S3",
    ("-", "runs"): "-    -    -    -    S1   S2   S3",
    ("S2", "quiet"): "S2   S2   S2   S2   S2   S2   S3",
    ("S2", "claims"): "S2   S2   S2   S2   S2   S2   S3",
    ("S2", "runs"): "S2   S2   S2   S2   S2   S2   S3",
    ("S2+", "quiet"): "S2   S2   S2   S2   S2   S2   S3",
    ("S2+", "claims"): "S2   S2   S2   S2   S2   S2   S3",
    ("S2+", "runs"): "S2   S2   S2   S2   S2   S2   S3",
    ("N2", "quiet"): "N2   N2+  N2+  N2   N2   N2!  S3*",
    ("N2", "claims"): "N2   N2   N2   N2   N2   N2!  S3*",
    ("N2", "runs"): "N2   N2!  N2!  N2   N2!  N2!  S3*",
    ("N2+", "quiet"): "N2+  N2+  N2+  N3+  N2+  N2+! S3*",
    ("N2+", "claims"): "N2+  N2+  N2+  N3+  N2+  N2+! S3*",
    ("N2+", "runs"): "N2+  N2+! N2+! N3+! N2+! N2+! S3*",
}


def holding(text, peer, is_claimed=False):
    if text == "-":
        return Holding()
    flags = {"is_contested": "!" in text, "has_unsent": "*" in text}
    record = Ownership(text[0], int(text[1]), peer, is_claimed=is_claimed, **flags)
    return Holding(record, "+" in text)


@pytest.mark.parametrize(("ours", "south"), TABLE)
def test_each_answer_has_its_outcome_and_a_second_round_changes_nothing(ours, south):
    for at, answer in enumerate(ANSWERS):
        theirs = holding(answer, "N", south == "claims").record
        after = agreed(holding(ours, "S"), theirs, south == "runs")
        assert after == holding(TABLE[ours, south].split()[at], "S"), answer
        assert agreed(after, theirs, south == "runs") == after


def steps(site, state, peer):
    """Yield a site's next states: its holding, and an answer that is under way."""
    held, heard = state
    ours = held.record
    yield held, (ours, peer)
    yield Holding(ours), None  # a cold start
    yield given_up(ours, False), None
    if not ours.is_ours:
        yield Holding(ours._replace(is_claimed=True)), heard
    if heard and heard[0] == ours:
        yield agreed(held, *heard[1]), None
        if (ours.is_claimed or ours.is_ours) and is_released(*heard[1]):
            yield taken(ours, site, heard[1].record.epoch), None


def test_without_a_confirmation_no_order_of_steps_gives_both_sites_the_ticket():
    todo = [((holding("N1+", "S"), None), (holding("N1", "N"), None))]
    seen = set(todo)
    while todo:
        north, south = todo.pop()
        assert not (north[0].is_granted and south[0].is_granted)
        following = {(state, south) for state in steps("N", north, south[0])}
        following |= {(north, state) for state in steps("S", south, north[0])}
        new = {s for s in following - seen if all(h.record.epoch < 5 for h, _ in s)}
        seen |= new
        todo += new
    assert any(south[0].is_granted for _, south in seen)


@pytest.mark.parametrize("counts", list(itertools.product((1, 3), repeat=2)))
def test_the_site_at_which_people_confirm_more_often_does_not_win(counts):
    for site, peer, count in zip("NS", "SN", counts):
        record = Ownership("N", 4, peer)
        for _ in range(count):
            record = taken(record, site, 0).record
        assert (record.site, record.epoch) == (site, 5)


def test_a_hand_over_that_is_taken_back_unseen_counts_once():
    """So a peer with an older vmha, which compares epochs alone, does not yield."""
    north = taken(given_up(Ownership("N", 1, "S"), False).record, "N", 0).record
    south = taken(Ownership("N", 1, "N"), "S", 0).record
    assert north.epoch == south.epoch


@pytest.mark.parametrize("epoch", [1, 2, 3, 9])
@pytest.mark.parametrize("is_active", [False, True])
def test_two_unseen_takeovers_are_contested_whatever_the_epochs(epoch, is_active):
    north = Ownership("N", 2, "S", is_unilateral=True)
    south = Ownership("S", epoch, "N", is_unilateral=True)
    contested = Holding(north._replace(is_contested=True), True)
    assert agreed(Holding(north, True), south, is_active) == contested
