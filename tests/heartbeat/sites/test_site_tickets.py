"""What a guest's ticket does to other commands, with Pacemaker's own tools."""

import json
from types import SimpleNamespace

import pytest
from lab.clusters.commanded import Vmha
from lab.clusters.context import FakeContext
from lab.clusters.examples import deadline
from lab.commands import run
from lxml import etree

from vmha.agents.cib import excerpt
from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.agents.vm import ownership as agent
from vmha.heartbeat.cluster import fence_agent
from vmha.heartbeat.cluster.ownership import Holding, Ownership
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.domain.downtime import Downtime
from vmha.heartbeat.forecast import scheduler, state
from vmha.heartbeat.guests.resize.plan import place
from vmha.heartbeat.history.finding import incidents
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records.event import STOP, Event
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.site import booth, rounds, takeover
from vmha.heartbeat.site.owners import Owners

DEVICE = "agent: fence_vmha_ipmi, username: a, password_file: /etc/b m"
NODES = "".join(
    f"""\
  n{n}:
    addresses: [10.0.0.{n}]
    capacity: {{cpu: 8, memory_mib: 8192}}
    fencing: [[{{{DEVICE}, ip: 10.0.9.{n}}}]]
"""
    for n in (1, 2, 3)
)
UUID = "11111111-2222-3333-4444-555555555555"
DOMAIN = f"""<domain type='kvm'><name>{{}}</name><uuid>{UUID}</uuid>
<memory unit='MiB'>512</memory><vcpu>1</vcpu><os><type>hvm</type></os></domain>"""
REPLICA = ", replica: {site: south}"
GUEST = f"  db1: {{domain: db1, cpu: 1, memory_mib: 512{REPLICA}}}\n"
FILE = f"""\
cluster: {{name: north}}
policy: {{tolerate: 0, health: false}}
sites:
  south:
    hosts: [s1]
    controllers:
      s1: {{{DEVICE}, ip: "fd00::1", options: {{ipport: 624}}}}
nodes:
{NODES}guests:
  web1: {{domain: web1, cpu: 1, memory_mib: 512}}
{GUEST}"""


@pytest.fixture
def vmha(tmp_path):
    command = Vmha(tmp_path)
    command.file.write_text(FILE)
    assert command.on_file("apply", "--yes") == 0, command.said
    runs(command, db1="n1")
    command.context = Context({"CIB_file": str(command.cib)})
    command.owners = Owners(command.context, Pairing("south", "north", str(tmp_path)))
    command.owners.sending("db1")
    return command


def runs(vmha, **places):
    cib = state.with_state(vmha.configured(), {"web1": "n2", **places})
    vmha.cib.write_bytes(etree.tostring(cib))


def planned(vmha):
    """Return whether Pacemaker would touch db1, and its node afterwards."""
    (then,) = scheduler.decide_all([vmha.cib.read_bytes()], deadline())
    return any(action.resource == "db1" for action in then.actions), then.where("db1")


def test_turning_replication_on_and_off_leaves_a_running_guest_alone(vmha):
    assert planned(vmha) == (False, "n1")
    assert vmha.on_file("diff") == 0
    vmha.edit(REPLICA, "")
    assert vmha.on_file("apply", "--yes") == 0
    assert planned(vmha) == (False, "n1")
    vmha.owners.release("db1")
    assert planned(vmha) == (False, "n1")
    assert "site-by-vmha" not in vmha.cib.read_text()


def test_a_member_that_is_cut_off_hands_no_guest_over(vmha, tmp_path):
    """With two nodes, it would keep its quorum."""

    def cut_off(*_):
        lost = whole.nodes["n2"]._replace(is_online=False, is_unclean=True)
        context.observed = whole._replace(nodes={**whole.nodes, "n2": lost})
        raise Unreachable("no route to host")

    whole = vmha.context.state(deadline())._replace(dc="n1", has_quorum=True)
    context = FakeContext(vmha.context.cluster, SimpleNamespace(run=cut_off), whole)
    with pytest.raises(Refused, match="may not have reached all members"):
        Owners(context, Pairing("south", "north", str(tmp_path))).give_up("db1")


def test_no_apply_and_no_undo_frees_a_guest_of_the_other_site(vmha):
    vmha.owners.give_up("db1")
    assert planned(vmha) == (True, None)
    runs(vmha)
    old = FILE.replace(REPLICA, "")
    for text in (old, FILE.replace(GUEST, ""), old):
        vmha.file.write_text(text)
        assert vmha.on_file("apply", "--yes", "--remove", "--force") == 0, vmha.said
        assert planned(vmha) == (False, None)
    assert "site south owns it" in vmha.said
    for _ in range(3):
        assert vmha("undo", "--yes", "--force") == 0, vmha.said
        assert planned(vmha) == (False, None)


def test_a_guest_that_waits_is_down_and_one_that_is_away_is_not(vmha):
    def row():
        vmha("status", "--json")
        return next(g for g in json.loads(vmha.said)["guests"] if g["name"] == "db1")

    runs(vmha)
    vmha.context.cluster.delete(["//tickets"], deadline())
    assert row()["state"] == "down"
    vmha("explain", "db1")
    assert "--confirm-off south" in " ".join(vmha.said.split())
    vmha.owners.give_up("db1")
    assert row()["state"] == "stopped"
    view = vmha.context.view()
    assert list(view.forecast.guests) == ["web1"]
    with pytest.raises(Refused, match="are the replica"):
        place("db1", view, may_be_stopped=True)
    with pytest.raises(Refused, match="are the replica"):
        Downtime(vmha.context, "db1").check_free("backup")


@pytest.mark.parametrize(
    ("has_lease", "is_disabled", "cause"),
    [(False, False, "ticket"), (True, False, "admin"), (False, True, "admin")],
)
def test_a_stop_for_a_lost_lease_is_an_outage(
    vmha, monkeypatch, has_lease, is_disabled, cause
):
    leased = Ownership("north", 1, "south", lease="vmha-lease-north")
    vmha.owners.amend(["db1"], lambda _: Holding(leased, True))
    if is_disabled:
        words = ["crm_resource", "-r", "db1", "--meta", "-p", "target-role"]
        run([*words, "-v", "Stopped"], 60, environ=vmha.context.environ)
    events = [Event(100.0, STOP, "db1", "n1", "agent")]

    def record(_context, kind, subject, **facts):  # the timer is later than Pacemaker
        events.append(Event(110.0, kind, subject, "n2", "agent", **facts))

    monkeypatch.setattr(Context, "record", record)
    monkeypatch.setattr(booth, "holds", lambda *_: has_lease)
    paired = Pairing("south", "north", "/nowhere")
    for _ in range(2):
        rounds.drop_stale_tickets(vmha.context, paired, vmha.owners.cib())
    (incident,) = incidents(events, ["db1"], 200.0)
    assert [outage.cause for outage in incident.outages] == [cause]
    assert len(events) <= 2, "each round of the timer records it again"


def test_a_remote_host_sees_the_ticket(vmha):
    def query(words):
        return run(["cibadmin", "-Q", *words], 60, environ=vmha.context.environ).stdout

    agent.require(excerpt.read(query, "db1", "db1"), "db1")
    vmha.context.cluster.delete(["//tickets"], deadline())
    with pytest.raises(Refused):
        agent.require(excerpt.read(query, "db1", "db1"), "db1")


def test_controllers_are_imported_and_checked(vmha):
    vmha("import")
    assert "site-by-vmha" not in vmha.said
    assert parse(vmha.said, "imported").sites == parse(FILE, "given").sites
    line = next(line for line in FILE.splitlines(True) if "fd00" in line)
    for wrong, why in (
        (line + line.replace("s1", "s2"), "controller of s1"),
        (line.replace("ipport", "password"), "password_file"),
        (line.replace("vmha_ipmi", "dummy"), "fence_vmha_redfish"),
    ):
        vmha.file.write_text(FILE.replace(line, wrong))
        assert vmha.on_file("render") == 2
        assert why in vmha.said


@pytest.mark.parametrize(
    ("own", "ip", "is_proof"),
    [
        ("ip: 10.0.9.3", "10.0.9.4", True),
        ("ip: 10.0.9.3", "10.0.9.3", False),
        ("plug: 10.0.9.3, options: {port_as_ip: 1}", "10.0.9.3", False),
    ],
)
def test_an_own_node_that_is_off_proves_nothing_about_the_other_site(
    vmha, monkeypatch, tmp_path, own, ip, is_proof
):
    vmha.edit("ip: 10.0.9.3", own)
    vmha.edit('"fd00::1", options: {ipport: 624}', ip)
    assert vmha.on_file("apply", "--yes") == 0, vmha.said
    assert ("sites.south.controllers.s1 is" in vmha.said) != is_proof
    vmha.owners.note_hosts(("s1",))
    is_off = fence_agent.FenceResult(fence_agent.IS_OFF, "", 0.0)
    monkeypatch.setattr(fence_agent, "call", lambda *_: is_off)
    paired = Pairing("south", "north", str(tmp_path))

    proofs = takeover.of_silence(vmha.context, paired, ["db1"], Unreachable("silent"))

    assert proofs["db1"].is_proven == is_proof


@pytest.fixture
def configured(vmha, tmp_path):
    """db1 has a file as its definition, and its record has the UUID."""
    for name in ("db1", "copy"):
        (tmp_path / f"{name}.xml").write_text(DOMAIN.format(name))
    vmha.edit("domain: db1", f"config: {tmp_path}/db1.xml")
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    vmha.owners.sending("db1")
    runs(vmha)
    return vmha


@pytest.mark.parametrize("is_away", [False, True])
def test_a_replicated_guest_keeps_its_name(vmha, is_away):
    if is_away:
        vmha.owners.give_up("db1")
    vmha.edit("  db1:", "  database:")
    assert vmha.on_file("apply", "--yes", "--remove", "--force") == 1
    assert "database is the same guest as db1" in vmha.said
    assert "database" not in vmha.owners.cib().primitives


def test_no_other_name_and_no_other_file_gets_a_guest_of_the_other_site(configured):
    vmha = configured
    vmha.owners.give_up("db1")
    vmha.edit("  db1:", "  database:")
    vmha.edit("db1.xml", "copy.xml")
    assert vmha.on_file("apply", "--yes", "--remove", "--force") == 1
    assert "database is the same guest as db1" in vmha.said


def test_the_agent_on_a_remote_host_knows_a_guest_by_its_uuid(configured):
    def query(words):
        environ = configured.context.environ
        return run(["cibadmin", "-Q", *words], 60, environ=environ).stdout

    agent.require(excerpt.read(query, "db1", "db1"), "db1", UUID)
    with pytest.raises(Refused, match="vmha site forget db1"):
        agent.require(excerpt.read(query, "web1", "web1"), "web1", UUID)
    configured.owners.give_up("db1")
    cib = excerpt.read(query, "web1", "web1")
    agent.require(cib, "web1", UUID.replace("1", "9"))
    with pytest.raises(Refused, match="vmha site forget db1"):
        agent.require(cib, "web1", UUID)


def test_a_record_without_a_uuid_gets_that_of_its_resource(configured):
    old = '{"site":"south","epoch":3,"peer":"south"}'
    words = ["crm_attribute", "-n", "vmha-owner-db1", "-v", old]
    run(words, 60, environ=configured.context.environ)
    configured.owners.with_uuids()
    assert configured.owners.get("db1") == Ownership("south", 3, "south", uuid=UUID)


def test_a_guest_that_was_given_up_may_still_run_on_an_unclean_node(vmha):
    runs(vmha)
    vmha.owners.give_up("db1")
    assert takeover.of_answer(vmha.owners.peer_status(), "north", "db1").is_proven
    vmha.context.cluster.delete(["//node_state[@uname='n2']"], deadline())
    assert not takeover.of_answer(vmha.owners.peer_status(), "north", "db1").is_proven


def test_a_guest_of_the_other_site_is_not_added_again(configured, tmp_path):
    vmha = configured
    vmha.owners.give_up("db1")
    words = ("--file", str(vmha.file), "--yes", "--force")
    assert vmha("remove", "db1", *words) == 0, vmha.said
    assert vmha("add", str(tmp_path / "copy.xml"), *words) == 1
    assert "copy is the same guest as db1" in vmha.said
