"""A drill of lost storage, on a real network file system that one member serves.

GlusterFS needs nothing of the kernel but FUSE. The drill blocks its packets on one
node, whose guest must then start elsewhere, although the server stays a member.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

import pytest
from cluster.counting import definition
from cluster.doctor.test_doctor import connect
from cluster.drills.test_drill import done, hang_up, wait_clean
from cluster.storage.test_storage_guard import DISK, GUARD, GUEST, POINT
from cluster.usual import answer
from lab.embedded.doctor import punctual

from vmha.agents.health.storage.judgement import RETURNS_S

if TYPE_CHECKING:
    from collections.abc import Iterator

    from lab import Lab
    from lab.embedded.watch import Watch

VOLUME = "guests"
BRICK = "/var/lib/gluster-brick"
BEGINS_S = 60.0
# As in docs/reference/storage-recipes.md: the guest and the guard follow the mount.
ORDERED = (
    ("order", "start", f"{VOLUME}-clone", "then", f"{GUARD}-clone"),
    ("colocation", "add", f"{GUARD}-clone", "with", f"{VOLUME}-clone"),
)
FOLLOWS = (
    ("order", "start", f"{VOLUME}-clone", "then", GUEST),
    ("colocation", "add", GUEST, "with", f"{VOLUME}-clone"),
)


@pytest.fixture
def served(lab: Lab) -> Iterator[Lab]:
    """A lab with a guest whose disk is on a volume that the last node serves."""
    hang_up(lab)
    connect(lab)
    server, pcs = lab.nodes[-1], lab.cluster.pcs
    server.run(["glusterd"])
    gluster = ("gluster", "--mode=script", "volume")
    server.run([*gluster, "create", VOLUME, f"{server.name}:{BRICK}", "force"])
    server.run([*gluster, "start", VOLUME])
    mount = (f"device={server.name}:/{VOLUME}", f"directory={POINT}")
    create = ("resource", "create")
    kind = ("ocf:heartbeat:Filesystem", *mount, "fstype=glusterfs")
    pcs(*create, VOLUME, *kind, "clone", "interleave=true")
    guard = ("ocf:vmha:StorageGuard", f"directory={POINT}")
    pcs(*create, GUARD, *guard, "clone", "interleave=true")
    for words in ORDERED:
        pcs("constraint", *words)
    lab.wait_idle()
    server.run(["truncate", "-s", "1M", DISK])
    text = definition(lab, GUEST, DISK).xml()
    for node in lab.nodes:
        node.path(lab.guest_file(GUEST)).write_text(text)
    lab.cluster.add_guest(GUEST, lab.guest_file(GUEST))
    for words in FOLLOWS:
        pcs("constraint", *words)
    pcs("constraint", "location", GUEST, "avoids", server.name)
    lab.wait_idle()
    yield lab
    lab.recover()
    for resource in (GUEST, GUARD, VOLUME):
        pcs("resource", "delete", resource, timeout_s=120)
    lab.wait_idle()
    server.run([*gluster, "stop", VOLUME, "force"])
    server.run(["pkill", "-x", "glusterd"])
    hang_up(lab)


@pytest.mark.long
def test_a_node_that_loses_its_network_storage_costs_what_was_predicted(
    served: Lab, watch: Watch, figures: list[str]
) -> None:
    source = served.cluster.wait_running(GUEST)
    watch.wait_tick(GUEST, 0.0, BEGINS_S, node=source)
    time.sleep(RETURNS_S)  # only then the other guards confirm that it works there
    checked = punctual(lambda: answer(served.nodes[0], "check", codes=(0, 1, 2, 3)))
    findings = checked["findings"]
    waits = [one["subject"] for one in findings if one["check"] == "lock-wait"]
    assert waits == [f"storage {POINT}"], checked
    planned = served.nodes[0].run(["vmha", "plan"], BEGINS_S, check=False).stdout
    assert f"{GUEST} waits for {POINT}" in planned
    began_s = time.monotonic()
    found = done(served.nodes[-1], "storage", source)
    assert found["result"] == "ok", found["differences"]
    assert found["forecast"]["lock_wait_s"] == {GUEST: 42}
    watch.wait_tick(GUEST, began_s, BEGINS_S, not_on=source)
    started_s = next(s["after_s"] for s in found["stages"] if s["subject"] == GUEST)
    expected_s = found["forecast"]["outage_s"][GUEST]
    figures.append(f"drill storage: {started_s:.1f} s, expected {expected_s:.1f} s")
    wait_clean(served)
