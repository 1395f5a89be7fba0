"""Each scenario has a room of its own; the logs of one that fails are kept."""

import os
import sys

import pytest
from lab import Progress
from lab.checkout.builds import ROOT, built_once
from lab.machines import disk
from lab.machines.bare import opened_bare
from lab.machines.cluster import Cluster
from lab.machines.machine import Machine
from lab.machines.room import Room, on_each, opened

KEPT = ROOT / "build/tests/logs"
PROGRESS = pytest.StashKey[Progress]()
SCENARIO_S = 7200  # against a hang only
EXPORTS = """
    mkdir -p /guests /backup
    for folder in /guests /backup; do
        echo "$folder 192.0.2.0/24(rw,no_root_squash,no_subtree_check)"
    done >/etc/exports
    systemctl start nfs-server
"""
BACKUP_FOLDER = """
    mkdir /srv/backup
    echo 'nas:/backup  /srv/backup  nfs  _netdev,soft,timeo=600  0  0' >>/etc/fstab
    mount /srv/backup
"""


def pytest_configure(config):
    """Show progress past pytest's capture: one scenario takes many minutes."""
    stream = os.fdopen(os.dup(sys.stderr.fileno()), "w")
    config.add_cleanup(stream.close)
    config.stash[PROGRESS] = Progress(stream)


def pytest_collection_modifyitems(items):
    for item in items:
        if ROOT / "tests/machines" in item.path.parents:
            item.add_marker(pytest.mark.timeout(SCENARIO_S))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    room = getattr(item, "funcargs", {}).get("room")
    if report.failed and report.when != "teardown" and isinstance(room, Room):
        room.keep_logs(KEPT / item.path.stem)
    return report


@pytest.fixture(scope="module")
def room(request, tmp_path_factory, pytestconfig):
    """Its machines are emulated, unless the test's module has ``USER_MODE = True``.

    With ``BARE = True`` they are freshly installed. They also get the module's
    ``MORE_PACKAGES``.
    """
    progress = pytestconfig.stash[PROGRESS]
    debs = list(built_once(tmp_path_factory.getbasetemp()).values())
    is_user_mode = getattr(request.module, "USER_MODE", False)
    suite = pytestconfig.getoption("--suite") if is_user_mode else disk.SUITE
    more = getattr(request.module, "MORE_PACKAGES", ())
    system = disk.cached(debs, progress, is_user_mode, suite, more)
    opening = opened_bare if getattr(request.module, "BARE", False) else opened
    with progress.step("machines"), opening(system, progress) as empty:
        yield empty


@pytest.fixture(scope="module")
def is_xen():
    return False


@pytest.fixture(scope="module")
def pair(room, is_xen):
    """Two nodes with fencing, and a stock NFS server that also takes their backups."""
    room.boot("node1", "node2", is_xen=is_xen)
    room.boot("nas", spare="4G")
    *nodes, server = room.machines
    on_each(room.machines, Machine.wait_booted)
    server.run(EXPORTS)
    cluster = Cluster(room, nodes, server)
    cluster.start()
    on_each(nodes, lambda node: node.run(BACKUP_FOLDER))
    return cluster
