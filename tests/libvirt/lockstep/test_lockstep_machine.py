"""ocf:vmha:LockstepMachine with real relays and QEMUs; the test plays Pacemaker."""

from __future__ import annotations

import os
import signal

import pytest
from lab.hosts import cluster
from lab.hosts.operation import Resource
from lab.lockstep import guest
from lab.waiting import until
from lxml import etree

from vmha.agents.lockstep import published
from vmha.agents.lockstep.parameters import CLONE_META
from vmha.agents.lockstep.published import PRIMARY, READY, SECONDARY
from vmha.agents.protocol import daemon

CIB = """<cib validate-with="none" epoch="1" num_updates="0" admin_epoch="0">
<configuration><crm_config><cluster_property_set id="options">
<nvpair name="stonith-enabled" value="yes"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="alpha"/><node id="2" uname="beta"/></nodes>
<resources><clone id="db-clone"><meta_attributes>{}</meta_attributes>
<primitive id="db" class="ocf" provider="vmha" type="LockstepMachine"/></clone>
</resources></configuration><status>
<node_state uname="alpha" in_ccm="true" crmd="online"><transient_attributes>
<instance_attributes/></transient_attributes></node_state>
<node_state uname="beta" in_ccm="true" crmd="online"/></status></cib>"""
KEYS, SERIAL = "/etc/corosync", "/run/serial/ledger.log"


class Side:
    """One node's instance, with a CIB of its own for its attributes."""

    def __init__(self, host, agent, config):
        self.host, self.config = host, config
        self.uuid = etree.parse(config).findtext("uuid")
        self.resource = Resource(
            agent.with_name("LockstepMachine"),
            "db",
            config=str(config),
            allow_emulation="yes",
            migration_transport="tcp",
            force_stop="yes",
            settle_time="3600",
            detection_time="20",
        )
        self.cib = self.resource.cib = config.with_name(f"{host.name}.cib")
        pairs = (f'<nvpair name="{n}" value="{v}"/>' for n, v in CLONE_META.items())
        self.cib.write_text(CIB.format("".join(pairs)))

    def __call__(self, action, timeout_s=120, **notified):
        meta = {f"notify_{key}": value for key, value in notified.items()}
        interval_s = 2 if action == "monitor" else 0
        action = action.replace("probe", "monitor")
        answer = self.resource.call(self.host, action, timeout_s, interval_s, **meta)
        print(self.host.name, action, answer)
        self.reason = answer.reason
        return answer.code

    def attribute(self, prefix):
        return etree.parse(self.cib).xpath(f"string(//*[@name='{prefix}db']/@value)")

    def score(self):
        return int(self.attribute(published.SCORE) or 0)

    def protection(self):
        return published.parse(self.attribute(published.ATTRIBUTE))

    def emulators(self):
        return self.host.emulators(self.uuid)

    def relay(self):
        return daemon.holder(str(self.host.path(f"/run/vmha/lockstep/{self.uuid}")))


def edit(path, old, new):
    path.write_text(path.read_text().replace(old, new))


@pytest.fixture
def sides(alpha, beta, agent, tmp_path):
    config = tmp_path / "guest/guest.xml"
    guest.install(config.parent)
    config.write_text(guest.xml(str(config.parent), SERIAL))
    edit(config, f"'{guest.BRIDGE}'", "'br-lockstep'")
    both = [Side(host, agent, config) for host in (alpha, beta)]
    for host in (alpha, beta):
        host.run("mount", "-t", "tmpfs", "keys", KEYS)
        host.path(f"{KEYS}/authkey").write_bytes(bytes(range(256)))
        cluster.keep_attributes(host)
        host.run("ip", "link", "add", "br-lockstep", "up", "type", "bridge")
        host.path(SERIAL).unlink(missing_ok=True)
        cluster.online(host, "alpha", "beta")
    yield both
    for side in both:
        side.host.revive()
        side.resource.parameters["force_stop"] = "yes"
        side("stop")
        side.host.run("umount", "--lazy", KEYS)
        side.host.run("ip", "link", "delete", "br-lockstep")


@pytest.mark.long
def test_the_guest_runs_from_promote_to_demote(sides):
    a, _ = sides
    assert [a("probe"), a("stop"), a("promote"), a("start")] == [7, 0, 1, 0]
    assert (a("demote"), a("monitor"), a.score(), a.emulators()) == (0, 0, READY, [])
    edit(a.cib, '"yes"', '"no"')
    assert (a("promote"), a.score(), a.emulators()) == (6, 0, [])
    edit(a.cib, '"no"', '"yes"')
    assert [a("promote"), a("promote"), a("start"), a("probe")] == [0, 0, 0, 8]
    assert (a.score(), a.protection().is_in_lockstep) == (PRIMARY, False)
    os.kill(*a.emulators(), signal.SIGKILL)
    until(30, lambda: a("monitor") == 9, "the dead primary is not noticed")
    assert (a.score(), a.protection()) == (0, None)
    assert [a("demote"), a("monitor"), a("stop"), a("probe")] == [0, 0, 0, 7]
    assert (a.score(), a.relay()) == (0, 0)


@pytest.mark.long
def test_a_bad_definition_bans_a_node_but_spares_the_primary(sides):
    a, b = sides
    assert [a("validate-all"), a("start"), a("promote")] == [0, 0, 0]
    edit(a.config, "'pc'", "'q35'")
    assert [b("validate-all"), b("start"), b("stop"), a("monitor")] == [2, 2, 0, 8]
    a.config.unlink()
    assert [a("probe"), a("stop"), a.emulators(), a("probe")] == [8, 0, [], 7]


@pytest.mark.long
def test_a_guest_of_virtual_machine_is_neither_doubled_nor_stopped(sides, agent):
    a, b = sides
    plain = Resource(agent, "plain", config=str(b.config), force_stop="yes")
    assert plain.call(b.host, "start", 120).code == 0
    try:
        assert [b("probe"), b("start", 10), b("stop")] == [7, 1, 0]
        assert [a("start"), a("promote", 30)] == [0, 1]
        assert "runs on beta" in a.reason
        assert (a.emulators(), len(b.emulators())) == ([], 1)
    finally:
        plain.call(b.host, "stop", 120)


@pytest.mark.long
def test_it_is_no_stranger_to_a_resource_without_definition(sides, agent):
    a, _ = sides
    assert [a("start"), a("promote")] == [0, 0]
    typo = Resource(agent, "typo", config="/missing.xml")
    assert typo.call(a.host, "stop", 120).code == 0
    assert a("monitor") == 8


@pytest.mark.long
def test_a_guest_started_by_hand_is_no_primary(sides):
    a, _ = sides
    a.host.virsh("create", str(a.config))
    assert [a("probe"), a("stop"), a.emulators()] == [1, 0, []]


@pytest.mark.long
def test_no_cold_start_while_a_node_does_not_answer(sides):
    a, b = sides
    b.host.signal_libvirtd(signal.SIGKILL)
    assert [a("start"), a("promote", 15), a.emulators()] == [0, 1, []]
    assert "may run elsewhere: beta" in a.reason


@pytest.mark.long
def test_without_relay_and_libvirt_it_runs_on_and_can_be_stopped(sides):
    a, _ = sides
    assert [a("start"), a("promote")] == [0, 0]
    a.host.virsh("suspend", guest.NAME)
    assert a("monitor") == 191
    a.host.virsh("resume", guest.NAME)
    a.host.signal_libvirtd(signal.SIGKILL)
    os.kill(a.relay(), signal.SIGKILL)
    assert [a("monitor"), a("stop"), a.emulators(), a.relay()] == [8, 0, [], 0]


def pair_up(primary, secondary):
    def is_paired():
        assert (primary("monitor"), secondary("monitor")) == (8, 0)
        return primary.protection().is_in_lockstep and secondary.score() == SECONDARY

    until(60, is_paired, "they do not pair up")


@pytest.mark.long
def test_demote_hands_over_or_shuts_down(sides):
    a, b = sides
    for side in sides:
        side.resource.parameters.update(settle_time="10", force_stop="no")
    assert [a("start"), b("start"), a("promote")] == [0, 0, 0]
    pair_up(a, b)
    heir = b.emulators()
    assert [b("probe"), b("demote"), b("promote"), b("monitor")] == [0, 0, 1, 0]
    assert [a("demote", promote_uname="beta"), a.emulators()] == [0, []]
    assert [b("monitor"), b("promote"), b.emulators()] == [0, 0, heir]
    assert b.protection().origin == published.TAKEOVER
    pair_up(b, a)
    assert b("demote", stop_uname="alpha beta") == 0
    assert "Power down" in b.host.path(SERIAL).read_text()
    assert (a("promote"), a.protection().origin) == (0, published.START)


@pytest.mark.long
def test_a_secondary_that_is_passed_over_makes_way(sides):
    a, b = sides
    a.resource.parameters["settle_time"] = "10"
    assert [a("start"), b("start"), a("promote")] == [0, 0, 0]
    pair_up(a, b)
    os.kill(*a.emulators(), signal.SIGKILL)
    assert [a("demote"), a("stop"), a("start"), a("promote", 30)] == [0, 0, 0, 1]
    assert b("notify", type="pre", operation="promote", promote_uname="alpha") == 0
    assert (b.emulators(), b.score(), a("promote")) == ([], READY, 0)
