"""n1 is emptied, rebooted and filled again."""

from lab.clusters.town import HOMES, Town
from lab.operations import Case


def case(_, monkeypatch):
    town = Town(monkeypatch)
    return Case(
        town.context,
        ["maintain", "n1", "--yes", "--", "reboot"],
        lambda: len(town.jobs) == 1 and town.places == HOMES and town.is_clean(),
        [["maintain", "--resume"]],
    )


CASES = {"Maintain": case}
