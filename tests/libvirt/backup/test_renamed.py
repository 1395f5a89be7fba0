"""A renamed guest with the real libvirt, QEMU and agent, and a saved CIB."""

import json
from types import SimpleNamespace

import pytest
from lab.clusters.examples import probed
from lab.hosts import guests
from lab.hosts.backups import back_up, write
from lab.hosts.box import NAMED, STATE
from lab.hosts.command import CIB, words
from lxml import etree

from vmha.heartbeat.domain.meta import with_meta

WITHOUT_PACEMAKER = """
from vmha.heartbeat.api import rename
from vmha.heartbeat.cluster import live
from vmha.heartbeat.command import offline
rename.Rename.accepts_saved = True
offline.admitted = lambda _, __, environ, ___: environ
live.Cluster.is_idle = live.Cluster.settle = lambda *_: True
"""


def ask(host, *command):
    cib = probed(etree.fromstring(host.path(CIB).read_bytes()))
    host.path(CIB).write_bytes(etree.tostring(cib))
    line = words(*command, "--json")
    line[3] = line[3].replace("raise Sys", f"{NAMED}{WITHOUT_PACEMAKER}raise Sys")
    done = host.run(*line, check=False, environ={"CIB_file": CIB}, timeout_s=300)
    assert done.returncode == 0, done.stdout + done.stderr
    return json.loads(done.stdout)


@pytest.mark.long
def test_it_starts_and_has_its_snapshots_and_backups(alpha, agent, protected, request):
    resource, old = protected
    back_up(alpha, old)
    write(alpha, old, 10, "1M")
    changes = back_up(alpha, old)
    assert changes["parent"]
    ask(alpha, "snapshot", "create", old.name, "pre")
    assert resource.but(shutdown_mode="acpi").call(alpha, "stop").code == 0
    cib = etree.fromstring(alpha.path(CIB).read_bytes())
    cib.attrib.update({"have-quorum": "1", "dc-uuid": "1"})
    etree.SubElement(cib.find(".//nodes"), "node", id="1", uname="alpha")
    cib.find("status").append(etree.fromstring(STATE))
    cib = with_meta(cib, old.name, {"target-role": "Stopped"})
    alpha.path(CIB).write_bytes(etree.tostring(cib))

    ask(alpha, "rename", old.name, "crm", "--yes")
    request.addfinalizer(lambda: alpha.run("sh", "-c", "rm -f /run/guests/crm.*"))
    new = SimpleNamespace(name="crm", uuid=old.uuid, disk="/run/guests/crm.qcow2")
    resource = guests.resource(agent, new, shutdown_mode="acpi")
    assert not alpha.path(old.disk).exists()
    alpha.path(old.disk).write_text("of a new guest")
    assert resource.call(alpha, "start").code == 0
    guests.await_tick(alpha, old)  # its console has the same file
    assert alpha.virsh("domuuid", "crm").strip() == old.uuid
    full = back_up(alpha, new)
    assert (full["parent"], back_up(alpha, new)["parent"]) == ("", full["name"])
    assert resource.call(alpha, "stop").code == 0
    ask(alpha, "snapshot", "revert", "crm", "pre", "--yes")

    restore = ("backup", "restore", "crm", "--at", changes["name"], "--yes")
    alpha.run("qemu-io", "-c", "write -P 9 10M 1M", new.disk)
    ask(alpha, *restore)
    alpha.run("qemu-io", "-r", "-c", "read -P 5 10M 1M", new.disk)
    ask(alpha, "backup", "confirm", "crm", "--yes")
    alpha.run("rm", new.disk, guests.config_path(new))
    ask(alpha, *restore, "--foreign")
    assert alpha.path(old.disk).read_text() == "of a new guest"
    assert resource.call(alpha, "start").code == 0
    guests.await_tick(alpha, old)
    assert new.disk in alpha.virsh("domblklist", "crm")
    assert resource.call(alpha, "stop").code == 0
