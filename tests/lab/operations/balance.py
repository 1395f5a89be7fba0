"""All guests run on n1, where they wait for its processors."""

from lab.clusters.town import Town
from lab.operations import Case
from vmha.heartbeat.forecast.failures import Forecast
from vmha.heartbeat.nodes.balance import load, rounds, trial
from vmha.heartbeat.nodes.balance.load import GuestLoad, Host, Load, Pair

HOST = Pair(10.0, 100_000.0)


def measured(town, monkeypatch, cpus):
    """Let each measurement find that the guests use so many processors."""

    def of(*_):
        guests, hosts = {}, {}
        for name, node in town.places.items():
            needs = Pair(cpus[name], 1000.0)
            guests[name] = GuestLoad(node, needs, needs)
        for node in ("n1", "n2", "n3"):
            here = [guest.needs.cpu for guest in guests.values() if guest.node == node]
            waits = Pair(0.3 if sum(here) > 9 else 0.0, 0.0)
            hosts[node] = Host(HOST, Pair(sum(here), 1000.0 * len(here)), waits)
        return Load(hosts, guests)

    monkeypatch.setattr(rounds, "domains", lambda _: {name: name for name in cpus})
    monkeypatch.setattr(rounds, "read", lambda *_: {})
    monkeypatch.setattr(load, "of", of)


def crowded(tmp_path, monkeypatch):
    """Return a cluster that needs two moves, and has no objection to them."""
    town = Town(monkeypatch)
    town.places = dict.fromkeys(town.places, "n1")
    measured(town, monkeypatch, dict.fromkeys(town.places, 2.0))
    monkeypatch.setattr(rounds, "PATH", str(tmp_path / "balance.json"))
    monkeypatch.setattr(Forecast, "plan", lambda *_: None)
    monkeypatch.setattr(trial, "objection", lambda *_: None)
    return town


def case(tmp_path, monkeypatch):
    town = crowded(tmp_path, monkeypatch)

    def is_done():
        town.context.sleep(3600)  # without a guard, a constraint has to expire
        return town.moved == 2 and town.is_clean()

    return Case(town.context, ["balance", "--yes"], is_done)


CASES = {"Balance": case}
