"""``vmha setup`` says how long a failover waits on NFS, and how to shorten that."""

from __future__ import annotations

import subprocess

import pytest
from lab.checkout import guide
from lab.clusters.mountstats import ROOT, nfs
from unit.heartbeat.setup.test_command import said, servers
from unit.heartbeat.setup.test_machine import SAID
from unit.heartbeat.setup.test_plan import member

from vmha.heartbeat.cluster.shares import MOUNTSTATS
from vmha.heartbeat.setup import machine

__all__ = ["servers"]


def mount(servers, text):
    """Let the servers have this mount, as the line of their script passes it on."""
    (line,) = [one for one in machine.SCRIPT.splitlines() if MOUNTSTATS in one]
    words = ["sh", "-c", line.partition("; ")[2].replace(MOUNTSTATS, "-")]
    kept = subprocess.check_output(words, input=ROOT + text, text=True)
    found = machine.parse("n", SAID.replace("@@mounts\n", f"@@mounts\n{kept}")).locking
    mounted = frozenset(one.directory for one in found)
    servers.now = [member(n, shares=mounted, locking=found) for n in (1, 2)]


def commands(answer):
    return [line.strip() for line in answer.splitlines() if line.startswith("  ")]


@pytest.mark.parametrize("page", ["tutorial/getting-started.md", "tutorial/by-hand.md"])
@pytest.mark.parametrize("text", ["", nfs()], ids=["not mounted", "default lease"])
def test_it_prints_the_commands_of_the_guides(servers, page, text):
    mount(servers, text)
    (block,) = [b for *_, b in guide.blocks(page) if b.startswith("# on the NFS")]
    code, answer, _ = said()
    assert (code, commands(answer)) == (0, block.splitlines()[1:])
    assert ("192.0.2.50" in answer) == bool(text)
    assert servers.scripts == []


def test_the_grace_time_covers_the_old_lease(servers):
    mount(servers, nfs(lease_s=120))
    assert "grace-time=120" in commands(said("--dry-run")[1])[0]


def test_a_short_lease_is_stated_and_needs_no_command(servers):
    mount(servers, nfs(lease_s=10))
    answer = said()[1]
    assert "for 10 s" in answer.partition("is proven")[2]
    assert commands(answer) == []
