"""Two bare servers without a controller, and a witness: sbd on the kernel's softdog.

The tests are one story. The order of a reset and a start is seen from the host.
"""

import json
import time

import pytest
import yaml
from lab.checkout import guide
from lab.images import bootsector
from lab.machines import bare, guest
from lab.machines.machine import Machine
from lab.machines.room import on_each
from lab.machines.usermode import OUTSIDE

pytestmark = pytest.mark.long
USER_MODE = BARE = True
FAILOVER_S = 900
# libvirt's first look at QEMU takes longer here than the agent waits.
PREPARE = """
    truncate -s 16M /srv/web.raw
    sync
    virsh capabilities >/dev/null"""
WEB = """
<primitive id="web" class="ocf" provider="vmha" type="VirtualMachine">
  <instance_attributes id="given">
    <nvpair id="config" name="config" value="/srv/web.xml"/>
  </instance_attributes>
  <meta_attributes id="meta">
    <nvpair id="stays" name="resource-stickiness" value="INFINITY"/>
  </meta_attributes>
  <operations>
    <op id="start" name="start" interval="0" timeout="300"/>
    <op id="stop" name="stop" interval="0" timeout="600"/>
    <op id="monitor" name="monitor" interval="600" timeout="300"/>
  </operations>
</primitive>"""
LIFE = "cat /proc/sys/kernel/random/boot_id; pidof corosync; virsh domid web"
REPORT = "/run/check.json"
DEAD_CONTROLLER = {
    "agent": "fence_vmha_ipmi",
    "ip": "192.0.2.11",
    "username": "fence",
    "password_file": "/etc/pacemaker/bmc",
}


def documented():
    """Return the manual's arguments for two nodes and a witness."""
    ((_, _, commands),) = guide.blocks("how-to/watchdog.md")
    return commands.splitlines()[-1].removeprefix("vmha setup ")


def set_up(room, words):
    """Run vmha setup on the administrator's machine."""
    return bare.at_desk(room, f"vmha setup {words} --yes")


def cluster_file(room):
    return yaml.safe_load(bare.at_desk(room, "cat vmha.yaml").stdout)


@pytest.fixture(scope="module")
def nodes(room):
    room.boot("node1", "node2", "nas")
    for machine in room.machines:
        bare.greet(room, machine)
    return room.machines[:2]


def test_setup_resets_each_node_once(room, nodes):
    done = set_up(room, documented().replace("--watchdog", "--softdog"))
    assert done.ok, done
    for node in nodes:
        node.hang_up()
        assert len(node.resets()) == 1
        node.run("systemctl is-active sbd")
    assert "the witness must stay" in set_up(room, "--no-witness").stderr


def console(node):
    return node.outside / "web.console"


def wait_for(holds):
    ends = time.monotonic() + FAILOVER_S
    while not holds():
        assert time.monotonic() < ends
        time.sleep(0.2)


def cut_off(lost, survivor):
    """Part a node from the others; its guest must not start before it has reset."""
    resets = len(lost.resets())
    console(survivor).unlink(missing_ok=True)
    lost.isolate()
    cut_s = time.time()
    wait_for(console(survivor).exists)  # libvirt makes it before the emulator runs
    started_s = time.time()
    (reset_s,) = lost.resets()[resets:]
    assert cut_s < console(lost).stat().st_mtime < reset_s < started_s
    lost.hang_up()
    wait_for(lambda: b"wrote" in console(survivor).read_bytes())


def test_a_guest_starts_elsewhere_only_after_its_node_has_reset(room, nodes):
    xml = guest.without_kvm(guest.definition("/srv/web.raw"))
    xml = xml.replace(guest.CONSOLE, f"{OUTSIDE}/web.console")
    for node in nodes:
        node.write("/srv/web.raw", bootsector.image())
        node.write("/srv/web.xml", xml)
    on_each(nodes, lambda node: node.run(PREPARE))
    nodes[0].run(f"cibadmin --create --scope resources --xml-text '{WEB}'")
    wait_for(lambda: any(console(node).exists() for node in nodes))
    survivor, lost = sorted(nodes, key=lambda node: console(node).exists())
    wait_for(lambda: b"wrote" in console(lost).read_bytes())
    cut_off(lost, survivor)
    assert len(survivor.resets()) == 1
    assert not lost.call("systemctl is-active pacemaker").ok, "it is back too early"
    lost.cut_power()


def test_the_commands_know_the_watchdog(room, nodes):
    lost, node = sorted(nodes, key=Machine.is_on)
    assert f"{lost.name} counts as reset" in node.call("vmha history --stages").stdout
    written = cluster_file(room)
    assert (
        yaml.safe_load(node.call("vmha import").stdout)["watchdog"]
        == written["watchdog"]
    )
    status = json.loads(node.call("vmha status --json").stdout)
    assert (status["watchdogs"], status["unfenced"]) == (["node1", "node2"], [])
    assert "Fenced by its watchdog" in node.call("vmha plan --live").stdout
    # On a busy host the node may miss check's time limit; its watchdog is unknown then.
    node.until(f"vmha check --json >{REPORT}; grep -q 'softdog is a timer' {REPORT}")
    report = node.run(f"cat {REPORT}")
    assert "no reset has proven" not in report
    assert "sbd does not" not in report


def test_a_replacement_proves_its_watchdog_before_it_joins(room, nodes):
    lost, survivor = sorted(nodes, key=Machine.is_on)
    life, resets = survivor.run(LIFE), len(lost.resets())
    bare.break_down(lost)
    lost.isolate(False)
    bare.reinstall(room, lost)
    assert "add --softdog" in set_up(room, documented()).stderr
    done = set_up(room, documented().replace("--watchdog", "--softdog"))
    assert done.ok, done
    lost.hang_up()
    assert len(lost.resets()) == resets + 1
    lost.run("systemctl is-active sbd; test -s /srv/web.xml")
    lost.until("[ $(corosync-quorumtool -s | grep -c A,V,) = 2 ]")
    assert survivor.run(LIFE) == life, "the survivor and its guest were left alone"
    lost.run("systemctl stop pacemaker")
    lost.cut_power()
    survivor.until(f"crm_node --list | grep '{lost.name} lost'")
    survivor.run("crm_resource --wait")


def test_it_is_the_second_level_behind_a_dead_controller(room, nodes):
    lost, survivor = sorted(nodes, key=Machine.is_on)
    file = cluster_file(room)
    file["nodes"][lost.name]["fencing"] = [[DEAD_CONTROLLER]]
    survivor.run("umask 077; echo any >/etc/pacemaker/bmc")
    survivor.write("vmha.yaml", yaml.safe_dump(file))
    survivor.run("vmha apply vmha.yaml --yes --force")
    survivor.until(f"stonith_admin --list-registered | grep vmha-fence-{lost.name}")
    limit = "$(crm_attribute --query --quiet --name stonith-timeout)"
    survivor.run(f"stonith_admin --reboot {lost.name} --timeout {limit}")
    log = survivor.run("grep pacemaker-fenced /var/log/pacemaker/pacemaker.log")
    assert "assumed complete" in log.partition(f"using vmha-fence-{lost.name}")[2]
