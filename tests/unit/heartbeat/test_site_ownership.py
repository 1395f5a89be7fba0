"""Returns, confirmations and proofs, on two sites in memory."""

from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.operations.guests import RESOURCE
from lab.operations.ownership import two_sites
from lxml import etree

from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.vm import ownership as agent
from vmha.agents.vm.presence import identity
from vmha.heartbeat.cluster import fence_agent, shutdown
from vmha.heartbeat.nodes.shutdown import guests as startup
from vmha.heartbeat.records import replicas
from vmha.heartbeat.render import replica
from vmha.heartbeat.render.model import OtherSite
from vmha.heartbeat.site import booth, takeover
from vmha.heartbeat.site.owners import Owners

UUID = "11111111-2222-3333-4444-555555555555"


@pytest.fixture
def sites(tmp_path, monkeypatch):
    return two_sites(tmp_path, monkeypatch)


def unnoticed_failover(north, south):
    north.is_silent = True
    south.fail_over()
    north.is_silent = False


def test_a_cold_start_needs_the_answer_or_the_printed_confirmation(sites):
    north, south = sites
    north.cold_start()
    assert (north.may_start(), north.tick(), north.may_start()) == (False, 0, True)
    south.is_silent = True
    assert (north.tick(), north.may_start()) == (1, True)
    north.cold_start()
    code, _, said = north.resume("--yes")
    assert (code, north.tick(), north.may_start()) == (1, 1, False)
    assert north.resume(*said.split("vmha site resume")[1].split(), "--yes")[0] == 0
    assert north.may_start()


def test_the_lower_epoch_stops_and_its_disks_are_kept_before_any_delta(sites):
    north, south = sites
    unnoticed_failover(*sites)
    north.tick()
    assert (north.may_start(), south.may_start()) == (False, True)
    with pytest.raises(Refused, match="never sent"):
        north.owners.admit("db1", 2)
    north.owners.kept("db1")
    north.owners.admit("db1", 2)
    with pytest.raises(Refused, match="knows epoch 2"):
        north.owners.admit("db1", 1)
    north.grant("vmha-guest-db1")
    assert not north.may_start()


@pytest.mark.parametrize("loser", [0, 1])
def test_two_confirmations_are_loud_until_one_site_gives_up(sites, loser):
    north, _ = sites
    unnoticed_failover(*sites)
    north.cold_start()
    north.is_silent = True
    north.resume("--confirm-off", "south", "--yes")
    north.is_silent = False
    for site in sites:
        code, said, _ = site.resume()
        assert (code, "db1 --give-up" in said, site.may_start()) == (1, True, True)
        with pytest.raises(Refused, match="owns"):
            site.owners.admit("db1", 2)
    assert sites[loser].resume("db1", "--give-up", "--yes")[0] == 0
    assert [site.resume()[0] for site in sites] == [0, 0]
    assert [site.may_start() for site in sites] == [loser == 1, loser == 0]
    assert sites[loser].owners.get("db1").has_unsent
    assert {site.owners.get("db1").epoch for site in sites} == {3}


def test_no_confirmation_overrules_a_site_that_answers(sites):
    north, south = sites
    with pytest.raises(Refused, match="answers and owns"):
        south.fail_over()
    south.owners.admit("db1", 1)  # no claim is left
    unnoticed_failover(*sites)
    north.cold_start()
    north.resume("--confirm-off", "south", "--yes")
    assert not north.may_start()


def test_a_site_that_returns_between_proof_and_start_starts_nothing(sites):
    north, south = sites
    north.is_silent = True
    with takeover.taking(south.context, south.paired, {"db1": 1}, True):
        north.cold_start()
        north.is_silent = False
        assert (north.tick(), north.may_start()) == (0, False)
    assert (north.tick(), north.may_start(), south.may_start()) == (0, False, True)


def test_a_node_without_quorum_drops_its_ticket_and_neither_asks_nor_answers(sites):
    north, south = sites
    configuration = etree.tostring(north.cib[0])
    north.cib.set("have-quorum", "0")
    assert (north.tick(), north.may_start()) == (1, False)
    assert etree.tostring(north.cib[0]) == configuration
    assert south.proof().needs_confirmation


def test_a_hand_over_starts_nothing_and_only_one_site_can_accept_it(sites):
    north, south = sites
    north.owners.give_up("db1")
    assert (south.tick(), south.may_start()) == (0, False)
    with takeover.taking(south.context, south.paired, {"db1": 1}, False):
        assert north.proof().kind == takeover.ALIVE
    assert south.owners.get("db1")[:2] == north.owners.get("db1")[:2] == ("south", 2)


def test_a_record_stays_while_its_removal_could_start_a_second_copy(sites):
    north, south = sites
    unnoticed_failover(*sites)
    assert (north.tick(), south.tick()) == (0, 0)
    with pytest.raises(Refused, match="free to start"):
        north.owners.release("db1")
    south.owners.release("db1")


def test_another_guest_of_the_same_name_is_left_alone(sites):
    north, south = sites
    south.owners.release("db1")
    south.cib.find(".//resources").append(etree.fromstring(RESOURCE.format("db1")))
    assert (south.tick(), south.may_start()) == (0, True)
    north.is_silent = True
    for act in (lambda: south.owners.admit("db1", 1), south.fail_over):
        with pytest.raises(Refused, match="another guest"):
            act()


@pytest.mark.parametrize(
    "words",
    ["--give-up", "db9", "--confirm-off north", "--automatic db1", "db9 --give-up"],
)
def test_bad_input_changes_nothing(sites, words):
    north, _ = sites
    north.context.effects.clear()
    assert (north.resume(*words.split(), "--yes")[0], north.context.effects) == (2, [])


@pytest.mark.parametrize(
    ("codes", "is_proven"),
    [("222", True), ("220", False), ("212", False), ("22", False), ("", False)],
)
def test_only_all_controllers_read_as_off_are_proof(
    sites, monkeypatch, codes, is_proven
):
    north, south = sites
    given = {f"n{n}": {"agent": "a", "ip": code} for n, code in enumerate(codes, 1)}
    south.set_options(
        replica.properties({"north": OtherSite(("n1",), controllers=given)})
    )

    def call(_device, _agent, parameters, action, _deadline):
        assert action == {"action": "status"}
        return fence_agent.FenceResult(int(parameters["ip"]), "", 0)

    monkeypatch.setattr(fence_agent, "call", call)
    south.tick()
    north.cib.set("have-quorum", "0")
    assert south.proof().needs_confirmation  # a host answers
    north.is_silent = True
    assert south.proof().is_proven == is_proven


@pytest.mark.parametrize(
    ("setting", "option", "is_proven"),
    [
        ("", {}, False),  # booth ignores the default
        ("acquire-after = 140", {}, True),
        ("acquire-after = 139", {}, False),
        ("acquire-after = 140\nmode = manual", {}, False),
        ("acquire-after = 140", {"stonith-timeout": "2min"}, False),
        ("acquire-after = 140", {"maintenance-mode": "true"}, False),
        ("acquire-after = 140", {"stonith-enabled": "false"}, False),
    ],
)
def test_a_lease_is_proof_if_it_covers_stop_and_fencing(
    sites, setting, option, is_proven
):
    north, south = sites
    Path(booth.CONFIG).write_text(
        f'ticket=__defaults__\nacquire-after=140\nticket="vmha-lease-north"\n{setting}'
    )
    north.set_options(option)
    north.grant("vmha-lease-north")
    assert (north.tick(), south.tick()) == (0, 0)
    north.is_silent = True
    assert south.proof().needs_confirmation
    south.grant("vmha-lease-north")
    assert south.proof().is_proven == is_proven


def test_the_lease_proves_nothing_for_a_guest_that_its_site_has_forgotten(sites):
    north, south = sites
    Path(booth.CONFIG).write_text("ticket=vmha-lease-north\nacquire-after=900")
    north.grant("vmha-lease-north")
    assert (north.tick(), south.tick()) == (0, 0)
    north.owners.release("db1")
    south.tick()
    north.is_silent = True
    south.grant("vmha-lease-north")
    assert south.proof().needs_confirmation


def test_the_lease_of_a_dead_booth_ends(sites, monkeypatch):
    north, _ = sites
    Path(booth.CONFIG).write_text("ticket=vmha-lease-north")
    north.grant("vmha-lease-north", expires="1")
    monkeypatch.setattr(booth, "call", lambda *_: None)
    assert (north.tick(), north.tick(), north.may_start()) == (0, 0, True)

    def dead(*_):
        raise Refused("no booth")

    monkeypatch.setattr(booth, "call", dead)
    assert (north.tick(), north.may_start()) == (1, False)


def test_a_single_server_keeps_its_records_in_its_folder(sites):
    north, south = sites
    south.paired = south.paired._replace(is_single=True)
    south.owners = Owners(south.context, south.paired)
    north.cold_start()
    assert (north.tick(), north.may_start()) == (1, False)  # it is not mounted
    (south.paired.root / replicas.MARK).touch()
    unnoticed_failover(*sites)
    assert (north.tick(), north.owners.get("db1").site) == (0, "south")


@pytest.mark.parametrize("text", ["", "{", "[]", '{"format":2,"site":"n","peer":"s"}'])
def test_an_unreadable_record_starts_nothing(sites, text):
    north, _ = sites
    north.cib.find(".//nvpair[@name='vmha-owner-db1']").set("value", text)
    with pytest.raises(AgentError):
        agent.require(north.owners.cib(), "db1")


def test_without_the_cib_no_guest_starts_that_may_have_an_owner(
    sites, tmp_path, monkeypatch
):
    stored, error = tmp_path / "cib.xml", Unreachable("no answer")
    monkeypatch.setattr(agent, "STORED_CIB", str(stored))
    monkeypatch.setattr(agent, "SITES", str(tmp_path / "none"))
    agent.refuse_unknown("db1", error)
    monkeypatch.setattr(agent, "SITES", str(tmp_path / "north"))
    with pytest.raises(Refused):
        agent.refuse_unknown("db", error)
    stored.write_bytes(etree.tostring(sites[0].cib))
    agent.refuse_unknown("db", error)
    with pytest.raises(Refused):
        agent.refuse_unknown("db1", error)


@pytest.mark.parametrize("is_applied", [False, True])
def test_a_rebuilt_site_learns_that_its_guest_is_away(sites, is_applied):
    north, _ = sites
    unnoticed_failover(*sites)
    north.owners.release("db1")
    meta = etree.SubElement(north.cib.find(".//primitive"), "meta_attributes", id="m")
    etree.SubElement(meta, "nvpair", id="r", name=replica.SITE, value="south")
    if not is_applied:
        north.cib.find(".//resources").clear()
    assert (north.resume()[0], north.may_start()) == (0, False)


@pytest.mark.parametrize("answers", [False, True])
def test_a_step_of_the_startup_waits_for_its_tickets_but_not_for_ever(sites, answers):
    north, _ = sites
    now_s = north.context.now_s()
    record = shutdown.Shutdown("starting", False, now_s, (), {"db1": "n2"}, ("db1",))
    north.cib, north.settle = startup.written(north.cib, record), lambda _: True
    north.cib.set("have-quorum", "1")
    north.cold_start()
    startup.step_up(north.context)
    assert shutdown.read(north.owners.cib()).held
    north.tick() if answers else north.context.sleep(startup.AGREES_S)
    startup.step_up(north.context)
    assert not shutdown.read(north.owners.cib()).held


@pytest.fixture
def leased(sites, monkeypatch):
    """North's guest depends on its lease, and south relies on that."""
    north, south = sites
    Path(booth.CONFIG).write_text("ticket=vmha-lease-north\nacquire-after=900")
    monkeypatch.setattr(booth, "call", lambda *_: None)
    north.grant("vmha-lease-north")
    assert (north.tick(), south.tick()) == (0, 0)
    return sites


def test_a_resume_without_the_lease_waits_until_the_other_site_knows(leased):
    north, south = leased
    north.cold_start()
    code, _, said = north.resume("--yes", "--confirm-off", "south")
    assert (code, north.may_start(), "still relies" in said) == (2, False, True)
    north.context.sleep = lambda _: south.tick()
    assert (north.resume("--yes")[0], north.may_start()) == (0, True)
    south.is_silent = True
    south.grant("vmha-lease-north")
    assert south.proof().needs_confirmation


def test_a_site_that_has_lost_its_quorum_no_longer_relies_on_the_lease(leased):
    north, south = leased
    north.is_silent = True
    south.grant("vmha-lease-north")
    assert south.proof().is_proven
    south.cib.set("have-quorum", "0")
    south.tick()
    south.cib.set("have-quorum", "1")
    assert south.proof().needs_confirmation


def test_a_site_with_an_unclean_node_proves_no_hand_over(sites):
    north, south = sites
    north.unclean = {"n2"}
    north.owners.give_up("db1")
    with pytest.raises(Refused, match="may still run on n2"):
        south.fail_over()
    with pytest.raises(Refused, match="may still run on n2"):
        north.owners.admit("db1", 2)
    north.unclean = set()
    south.fail_over(is_confirmed=False)


def test_an_unclean_node_at_the_other_site_delays_a_start_and_is_no_contest(sites):
    north, south = sites
    south.cib.find(".//resources").append(etree.fromstring(RESOURCE.format("db1")))
    south.unclean = {"n3"}
    north.cold_start()
    code, _, said = north.resume()
    assert (code, north.may_start(), "run on n3" in said) == (1, False, True)
    assert not north.owners.get("db1").is_contested
    south.unclean = set()
    assert (north.tick(), north.may_start()) == (0, True)


def test_an_unclean_node_is_harmless_at_a_site_that_never_had_the_guest(sites):
    north, south = sites
    south.unclean = {"n3"}
    north.cold_start()
    assert (north.tick(), north.may_start()) == (0, True)
    south.owners.admit("db1", 1)


@pytest.mark.parametrize("is_readable", [True, False])
def test_a_guest_whose_uuid_only_libvirt_knows_is_checked_too(
    sites, tmp_path, monkeypatch, is_readable
):
    _, south = sites
    south.owners.admit("db1", 1, UUID)
    (tmp_path / "cib.xml").write_bytes(etree.tostring(south.cib))
    monkeypatch.setattr(agent, "STORED_CIB", str(tmp_path / "cib.xml"))

    def configuration():
        if not is_readable:
            raise Unreachable("no answer")
        return south.owners.cib()

    ours = SimpleNamespace(resource="database", configuration=configuration)
    defined = identity.of_source("db1", "", south.context.deadline())
    agent.require_defined(ours, defined, UUID.replace("1", "9"))
    with pytest.raises(Refused):
        agent.require_defined(ours, defined, UUID)
