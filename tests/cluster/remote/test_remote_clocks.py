"""A remote host fails while a member's clock is an hour ahead, which is then set."""

import sys
from contextlib import contextmanager

import pytest
from lab import Progress
from lab.soaking.embedded import one_site
from lab.waiting import until
from lxml import etree

from vmha.agents.cib import Configuration, membership

pytestmark = pytest.mark.long
AHEAD_S = 3600
STEP_S = 300.0


@pytest.fixture(scope="module")
def cluster(debs, suite):
    with one_site(3, 2, suite, debs, ["db1", "db2"], Progress(sys.stderr)) as made:
        yield made


def cib(cluster):
    printed = cluster.hosts[0].shell("cibadmin --query").stdout
    return Configuration(etree.fromstring(printed.encode()))


def connected(cluster):
    return membership.connected(cib(cluster))


def roles(cluster):
    """Return a remote host, the DC, and another member, which holds its connection."""
    hosts = {host.name: host for host in cluster.hosts}
    remotes = {host.name for host in cluster.hosts if not host.is_member}
    until(STEP_S, lambda: connected(cluster) == remotes, "a host stays offline")
    ask = cluster.hosts[0].shell
    assert ask(f"crm_resource --wait --timeout {STEP_S:.0f}s", STEP_S).ok
    dc = ask("crmadmin --dc_lookup --quiet").stdout.strip()
    holders = {
        n: ask(f"crm_resource -Q --locate -r {n}").stdout.strip() for n in remotes
    }
    remote = min(name for name in remotes if holders[name] != dc)
    return hosts[remote], {"dc": hosts[dc], "holder": hosts[holders[remote]]}


@contextmanager
def ahead(member):
    member.set_clock(AHEAD_S)
    try:
        yield
    finally:
        member.set_clock(0)


def wait_fenced(cluster, host):
    def is_fenced():
        return membership.is_fenced(membership.states(cib(cluster))[host.name])

    until(STEP_S, is_fenced, f"{host.name} is not fenced")


def wait_back(cluster, host):
    host.power_on()
    until(STEP_S, lambda: host.name in connected(cluster), f"{host.name} stays offline")


def banned(cluster, host):
    """Return the members whose attempt to connect has failed."""
    now = cib(cluster)
    count = f"fail-count-{host.name}#start_0"
    return {member for member in now.members if count in now.attributes(member)}


@pytest.mark.parametrize("role", ["dc", "holder"])
def test_the_host_is_connected_again(cluster, role):
    host, members = roles(cluster)
    with ahead(members[role]):
        host.power_off()
        wait_fenced(cluster, host)
    wait_back(cluster, host)


def test_also_after_each_member_has_tried_in_vain_and_none_stays_banned(cluster):
    host, members = roles(cluster)
    with host.cut():
        wait_fenced(cluster, host)
        with ahead(members["dc"]):
            until(STEP_S, lambda: len(banned(cluster, host)) == 3, "too few attempts")
    wait_back(cluster, host)
    until(STEP_S, lambda: not banned(cluster, host), "a member stays banned")
