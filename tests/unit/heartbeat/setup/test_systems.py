"""What a set-up does differently on Ubuntu and the RHEL family, and what it refuses."""

import json
import subprocess

import pytest
from lab.operations.servers import STARTED, bare, member, site
from unit.heartbeat.setup.test_command import said, servers
from unit.heartbeat.setup.test_joining import codes
from unit.heartbeat.setup.test_steps import Shells, steps

from vmha.heartbeat.setup import (
    installers,
    notes,
    plan,
    selinux,
    systems,
    undoing,
    watchdog,
)
from vmha.heartbeat.setup.machine import PACKAGES

__all__ = ["servers"]  # a fixture

ROCKY = {"system": "rocky 9.4", "packages": frozenset(systems.RHEL.named(PACKAGES))}
ROCKY["packages"] |= {"chrony"}


@pytest.mark.parametrize(
    ("first", "second", "refused"),
    [
        ("rhel 9.4", "almalinux 9.6", []),
        ("centos 9", "ol 9.5", []),
        ("ubuntu 24.04", "ubuntu 24.04", []),
        ("ubuntu 24.04", "ubuntu 22.04", ["system"]),
        ("rocky 9.4", "rocky 10.0", ["system"]),
        ("debian 12", "rocky 9.4", ["mixed-systems"]),
        ("debian 12", "ubuntu 24.04", ["mixed-systems", "older-pacemaker"]),
    ],
)
def test_the_nodes_have_one_supported_distribution(first, second, refused):
    both = site(bare(1, system=first), bare(2, system=second))
    assert [refusal.code for refusal in plan.obstacles(both, True)] == refused


def test_a_hosts_file_that_cloud_init_writes_at_each_boot_is_noted():
    hosts = "# Your system has configured 'manage_etc_hosts' as True.\n"
    usual = set(notes.of_site(site(bare(1), bare(2))))
    (note,) = set(notes.of_site(site(bare(1), bare(2, hosts=hosts)))) - usual
    assert "/etc/hosts on node2." in note


def test_a_remote_host_has_it_too():
    assert codes(member(1), member(2), bare(3, is_remote=True, **ROCKY)) == [
        "mixed-systems"
    ]


@pytest.mark.parametrize(
    ("own", "refused"), [("", []), ("3.17.4", ["older-pacemaker"])]
)
def test_rhels_pacemaker_is_compared_once_it_is_installed(own, refused):
    members = [member(n, features="3.19.0", **ROCKY) for n in (1, 2)]
    assert codes(*members, bare(3, features=own, **ROCKY)) == refused


@pytest.mark.parametrize(
    ("facts", "flags", "code"),
    [
        ({}, ["--mirror", "/dev/sdb"], "mirror"),
        ({"has_fips": True}, [], "system"),
        ({"packages": frozenset({"vmha"})}, [], "packages"),
        ({"packages": ROCKY["packages"] - {"vmha"}}, [], "packages"),  # only DEBs
    ],
)
def test_the_plan_refuses_what_rhel_cannot_do(servers, facts, flags, code):
    servers.now = [bare(n, **(ROCKY | facts)) for n in (1, 2)]
    result, out, _ = said("--yes", "--json", *flags)
    assert (result, servers.taken) == (1, [])
    assert json.loads(out)["refused"][0]["code"] == code


@pytest.mark.parametrize("facts", [{}, ROCKY, {"system": "ubuntu 24.04"}])
def test_the_plan_of_an_untested_system_names_the_acceptance_checks(servers, facts):
    servers.now = [bare(n, **facts) for n in (1, 2)]
    _, out, err = said("--dry-run")
    assert "To do" in out
    assert ("vmha acceptance" in " ".join((out + err).split())) == bool(facts)


@pytest.mark.parametrize("unit", ["virtqemud.socket", "libvirtd.socket"])
def test_libvirts_sockets_are_started_only_where_none_listens(unit):
    units = {**STARTED, unit: ("active", "enabled")}
    (step,) = plan.steps(site(member(1, **ROCKY), member(2, units=units, **ROCKY)))
    assert (step.kind, step.nodes) == (plan.LIBVIRT, ("node1",))


def test_rhels_daemons_get_their_settings_where_they_read_them():
    shells = Shells()
    both = site(member(1, **ROCKY), member(2, **ROCKY))
    steps(shells).take(plan.Step(plan.JOIN, ("node2",), ""), both)
    steps(shells).release("node2", both)
    undoing.take(plan.Step(plan.CLUSTER, both.names, ""), both, steps(shells), "")
    sbd = watchdog.script(both.machines[1], "hpwdt", 10, False)
    scripts = [*shells.scripts["node2"], sbd]
    assert sum("/etc/sysconfig/" in script for script in scripts) == 4
    assert "/etc/default" not in "".join(scripts)


def test_only_intels_watchdog_is_suspected_of_its_second_expiry():
    assert "ipmi_watchdog" in watchdog.script(bare(1), "iTCO_wdt", 10, False)
    assert "ipmi_watchdog" not in watchdog.script(bare(1), "hpwdt", 10, False)


def test_selinux_allows_nfs_and_the_storage_that_is_in_use():
    names = ("virt_use_nfs", "virt_use_samba", "virt_use_fusefs", "sanlock_use_nfs")
    off = "\n".join(f"{name} --> off" for name in names)
    assert selinux.lacking({"file-systems": "nfs4"}) == ()
    assert selinux.lacking({"booleans": off.replace("off", "on")}) == ()
    assert selinux.lacking({"booleans": off, "file-systems": "xfs\ncifs"}) == names[:2]
    assert names[3] in selinux.lacking({"booleans": off, "sanlock": "lock_manager"})
    shells = Shells()
    both = site(member(1), member(2, booleans=names[:1]))
    steps(shells).take(*plan.steps(both), both)
    assert "setsebool -P virt_use_nfs=on" in shells.given["node2"][0]


@pytest.mark.parametrize("own", ["", "its own\n"])
def test_a_node_gets_the_repository_of_another_but_keeps_its_own(
    tmp_path, monkeypatch, own
):
    file = tmp_path / "vmha.sources"
    file.write_text(own)
    apt = installers.APT._replace(repository=str(file), commands='echo "$@"; exit\n')
    monkeypatch.setattr(systems, "of", lambda _: systems.System("Debian", "", apt))
    shells = Shells()
    steps(shells).install([member(1, repository="URIs:"), bare(2)], {"node2": ["vmha"]})
    words = ["sh", "-c", shells.scripts["node2"][0]]
    asked = subprocess.check_output(words, input=shells.given["node2"][0], text=True)
    assert (asked, file.read_text()) == ("vmha\n", own or "URIs:\n")
