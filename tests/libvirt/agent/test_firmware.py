"""UEFI variables and TPM state in a failover (docs/how-to/firmware.md)."""

from __future__ import annotations

import json

import pytest
from lab.hosts import command, guests
from lab.storage import Storage
from lab.waiting import until

from vmha.heartbeat.domain.prerequisites import lacks

TPM = "<tpm><backend type='emulator' version='2.0'/></tpm></devices>"
STATES, SHARED = "/var/lib/libvirt/swtpm", "/run/shared"


def facts_of(host, guest):
    words = command.words("node-facts", "--config", guests.config_path(guest))
    return host.run(*words, timeout_s=120)


def objections(host, guest):
    """Return what ``vmha add`` hears from a host."""
    said = facts_of(host, guest)
    return list(lacks(said.stdout))


def defined(hosts, guest, xml):
    for host in hosts:
        guests.put_config(host, guest, xml)


def setups(host, guest):
    """Count how often libvirt has made a new TPM for the guest on a host."""
    log = host.path(f"/var/log/swtpm/libvirt/qemu/{guest.name}-swtpm.log")
    return log.read_text().count("Starting vTPM manufacturing") if log.exists() else 0


@pytest.fixture
def shared(alpha, beta, tmp_path):
    """Give both hosts a file system that libvirt takes for shared."""
    servers = {host: Storage(tmp_path / host.name) for host in (alpha, beta)}
    for host, server in servers.items():
        server.serve(tmp_path / "backing", SHARED, host.pid)
    yield
    for host, server in servers.items():
        for point in (STATES, SHARED):
            host.run("umount", "--lazy", point, check=False)
        server.end()


def test_a_guest_with_libvirts_default_paths_is_not_added(alpha, fresh):
    guest = fresh()
    xml = guest.xml().replace("</devices>", TPM).replace("<os>", "<os firmware='efi'>")
    defined([alpha], guest, xml)

    variables, tpm = objections(alpha, guest)

    assert f"/var/lib/libvirt/qemu/nvram/{guest.name}_VARS.fd" in variables
    assert f"{STATES}/{guest.uuid}" in tpm


@pytest.mark.long
def test_after_the_remedy_another_host_has_the_same_variables_and_tpm(
    alpha, beta, agent, fresh, shared
):
    guest, both = fresh(), (alpha, beta)
    xml = guest.xml().replace("</devices>", TPM).replace("<os>", "<os firmware='efi'>")
    defined(both, guest, xml)
    resource = guests.resource(
        agent, guest, force_stop="yes", migration_transport="tcp"
    )
    assert resource.call(alpha, "start", 120).code == 0
    assert resource.call(alpha, "stop").code == 0
    variables, tpm = objections(beta, guest)
    old = variables.partition("(")[2].partition(")")[0]
    assert guest.uuid in tpm

    new = f"{SHARED}/{guest.name}_VARS.fd"
    alpha.run("cp", "-a", old, new)
    alpha.run("install", "-d", "-m", "711", f"{SHARED}/swtpm")
    alpha.run("cp", "-a", f"{STATES}/{guest.uuid}", f"{SHARED}/swtpm/")
    for host in both:
        host.run("mkdir", "-p", STATES)
        host.run("mount", "--bind", f"{SHARED}/swtpm", STATES)
    defined(both, guest, xml.replace("</os>", f"<nvram>{new}</nvram></os>"))

    assert objections(alpha, guest) == objections(beta, guest) == []
    assert setups(alpha, guest) == 1
    made = setups(beta, guest)
    started = resource.call(beta, "start", 120)
    assert started.code == 0, started
    assert new in beta.virsh("dumpxml", guest.name)
    assert setups(beta, guest) == made

    # vmha and libvirt agree on the price.
    facts = facts_of(beta, guest)
    problem = json.loads(facts.stdout)["immovable"]
    if "cmdarg-migration" in beta.run("swtpm", "socket", "--print-capabilities").stdout:
        assert problem == ""
    else:
        assert problem in resource.migrate_to(beta, alpha).answer().reason
        words = ("migrate", "--live", guest.name, "qemu+tcp://alpha/system")
        refusal = beta.run("virsh", *words, check=False).stderr
        assert "swtpm does not support migration with shared storage" in refusal
    assert resource.call(beta, "stop").code == 0
    assert list(alpha.path(f"{STATES}/{guest.uuid}").glob("*/*.permall"))


@pytest.mark.long
def test_a_start_waits_until_another_hosts_lock_on_the_tpm_is_released(
    alpha, beta, agent, fresh, tmp_path
):
    guest, both = fresh(), (alpha, beta)
    defined(both, guest, guest.xml().replace("</devices>", TPM))
    resource = guests.resource(agent, guest, force_stop="yes")
    log = beta.path(f"/var/log/libvirt/qemu/{guest.name}.log")
    try:
        for host in both:
            host.run("mkdir", "-p", STATES)
            host.run("mount", "--bind", str(tmp_path), STATES)
        tmp_path.chmod(0o711)
        assert resource.call(alpha, "start", 120).code == 0

        starting = resource.begin(beta, "start", 120)
        until(60, lambda: log.exists() and "=failed" in log.read_text(), "no refusal")
        assert resource.call(alpha, "stop").code == 0

        answer = starting.answer()
        assert answer.code == 0, answer
        assert resource.call(beta, "stop").code == 0
    finally:
        for host in both:
            host.run("umount", "--lazy", STATES, check=False)
