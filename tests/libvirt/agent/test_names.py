"""Guests with names that libvirt takes, and that a shell, virsh or QEMU misreads."""

from __future__ import annotations

import json
import re
import subprocess
from dataclasses import replace

import pytest
from lab.hosts import guests
from lab.hosts.backups import SIZE, STORE, back_up, configure
from lab.hosts.command import vmha, words
from lab.hosts.operation import Resource
from lab.waiting import until

from vmha.agents.hypervisor import virsh
from vmha.agents.hypervisor.uri import SYSTEM
from vmha.heartbeat.cluster import site
from vmha.heartbeat.domain import running
from vmha.heartbeat.drill import steps
from vmha.heartbeat.guests.resize.calls import LOOK, REQUEST, Request
from vmha.heartbeat.nodes.balance import counters

AWKWARD = "Büro 10,a;id 'b' \"$c\" \\n"


def shell(host, script):
    """Run a script as Nodes does: its output may be a file in any encoding."""
    output = subprocess.check_output(host.inside(["sh", "-ec", script]), timeout=120)
    return output.decode(errors="surrogateescape")


def named(guest, name):
    return guest.xml().replace(f"<name>{guest.name}<", f"<name>{name}<")


def for_reboot(host, **parameters):
    name = site.read(shell(host, site.question(parameters, ""))).domain
    answer = shell(host, virsh.describe(parameters.get("hypervisor", SYSTEM), name))
    return running.read("guest", host.name, parameters, answer)


@pytest.mark.parametrize("name", ["the ID of another", "-x", AWKWARD])
def test_a_remedy_and_a_reboot_reach_the_right_guest(alpha, agent, fresh, name):
    guest = fresh()
    if name == "the ID of another":
        other = fresh()
        alpha.virsh("create", "--paused", guests.config_path(other))
        name = alpha.virsh("domid", other.uuid).strip()
    guests.put_config(alpha, guest, named(guest, name))
    alpha.virsh("define", guests.config_path(guest))
    try:
        alpha.virsh("autostart", guest.uuid)
        resource = Resource(agent, guest.name, domain=name, autostart="refuse")
        refusal = resource.call(alpha, "start").reason
        shell(alpha, re.search("run (virsh .*) there", refusal)[1])
        assert resource.call(alpha, "start").code == 0
        assert name in site.read(shell(alpha, site.question({}, ""))).domains
        found = for_reboot(alpha, domain=name, hypervisor="qemu:///system?mode=auto")
        assert found.domain == guest.uuid
        reset = virsh.restart(found.uri, found.domain, "", found.answers, 60, True)
        assert "restarted=" in shell(alpha, reset)
        assert resource.but(force_stop="true").call(alpha, "stop").code == 0
        assert not alpha.emulators(guest.uuid)
    finally:
        alpha.virsh("undefine", guest.uuid)


def test_a_guest_with_any_name_is_copied_measured_and_drilled(alpha, agent, fresh):
    guest, name = fresh(), f".{AWKWARD} "
    disk, config = f"/run/guests/{name}.qcow2", guests.config_path(guest)
    alpha.run("mkdir", "-p", STORE)
    alpha.run("qemu-img", "create", "-q", "-f", "qcow2", disk, SIZE)
    xml = named(replace(guest, disk=disk), name).replace("'raw'", "'qcow2'")
    alpha.path(config).write_text(xml, "utf-16")
    configure(alpha, guest)
    resource = guests.resource(agent, guest)
    assert resource.call(alpha, "start").code == 0
    assert resource.call(alpha, "monitor").code == 0

    assert back_up(alpha, guest)["name"] == back_up(alpha, guest)["parent"]
    vmha(alpha, "snapshot", "create", guest.name, "before")
    assert "before" in vmha(alpha, "snapshot", "list", guest.name).stdout
    request = REQUEST.text(Request(LOOK, config, SYSTEM, guest.name))
    command = alpha.inside(words("node-hardware"))
    hardware = subprocess.check_output(command, input=request.encode(), timeout=120)
    assert json.loads(hardware)["running"]
    assert for_reboot(alpha, config=config).domain == guest.uuid
    counted = alpha.run("sh", "-c", counters.QUESTION).stdout
    assert name in counters.read(counted, alpha.name).guests

    shell(alpha, steps._emulator("KILL", name))
    until(60, lambda: not alpha.emulators(guest.uuid), "the drill has missed it")
    assert resource.call(alpha, "stop").code == 0
    alpha.run("rm", "-rf", STORE, disk)
