"""Acceptance and a bundle on three nodes, beside a guest that must notice nothing."""

import json
import os
import re
import shutil
import subprocess
import sys

import pytest
from lab import Progress
from lab.clusters import secretive
from lab.embedded import readme
from lab.embedded.sites import STEP_S, Site
from lab.images import root
from lab.waiting import until

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
OWN = "db"
RUN_S = 1200
OF_THE_GUEST = ("create", "migrate", "backup", "restore", "move-disk", "crash")
POINT = "/srv/guests"
# libvirt migrates a new guest only on storage that it knows as shared.
STORAGE = f"""
glusterd
gluster --mode=script volume create guests node1:/var/lib/gluster-brick force
gluster --mode=script volume start guests
pcs resource create store ocf:heartbeat:Filesystem device=node1:/guests \\
    directory={POINT} fstype=glusterfs clone interleave=true --wait=200
"""


@pytest.fixture(scope="module")
def site(debs, suite):
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    options = {"token_ms": 10000, "progress": Progress(sys.stderr), "quick": True}
    with Site(f"accept-{os.getpid()}", suite=suite, debs=debs, **options) as lab:
        readme.start_ssh(lab.nodes)
        lab.furnish()
        lab.nodes[0].run(["sh", "-ec", STORAGE], STEP_S)
        entry = lab.add_guest(OWN, is_idle=True)
        config = lab.outside(entry["config"])
        config.write_text(
            re.sub("(?s)<interface.*</interface>", "", config.read_text())
        )
        with lab.editing() as file:
            file["guests"] = {OWN: {**entry, "prefer": ["node1"]}}
        assert lab.home(OWN).name == "node1"
        yield lab


@pytest.fixture
def node(site):
    """Yield the first node; afterwards all must be as it was."""
    first = site.nodes[0]

    def state():
        return (
            # .vmha is that of the StorageGuard, which any guest there brings.
            first.run(
                ["find", POINT, "-name", ".vmha", "-prune", "-o", "-print"]
            ).stdout,
            site.vmha("edit", "--print").stdout,
            [node.guests() for node in site.nodes],
            first.path(f"/run/libvirt/qemu/{OWN}.pid").read_text(),
        )

    before = state()
    yield first
    assert state() == before


def accept(node, *options):
    argv = ["vmha", "acceptance", "--yes", "--json", f"--storage={POINT}", *options]
    result = node.run(argv, RUN_S, check=False)
    answer = json.loads(result.stdout)
    assert answer.get("done"), result.stdout + result.stderr
    report = node.path(answer["report"]).read_text()
    print(report)
    assert node.bmc.password not in report
    return {step["name"]: step["result"] for step in answer["steps"]}


def test_the_bundle_of_a_running_node_has_no_password_old_or_new(site, node, suite):
    package = "sosreport" if suite == "bookworm" else "sos"
    base = root.base(suite, site.progress)
    layer = root.extra_layer("sos", [package], base, site.progress)
    shutil.copytree(layer / "usr", node.path("/usr"), symlinks=True, dirs_exist_ok=True)
    change = ["crm_resource", "--resource=store", "--meta", "--set-parameter=password"]
    for password in ("PLANTED-old", "PLANTED-new"):
        node.run([*change, "--parameter-value", password])
        site.wait_idle()
    log = "var/log/pacemaker/pacemaker.log"
    assert b"PLANTED-old" in node.path(f"/{log}").read_bytes()
    answer = json.loads(site.vmha("support", "--json", on=node).stdout)
    print(*answer["missing"], sep="\n")
    files = secretive.unpacked(node.path(answer["path"]).read_bytes())
    assert secretive.leaks(files) == set()
    assert not [name for name in files if node.bmc.password.encode() in files[name]]
    for name in ("cib.xml", "vmha.yaml", "list.txt", "crm_mon.txt"):
        assert OWN.encode() in files[f"sos_commands/vmha/{name}"]
    assert {log, f"run/libvirt/qemu/{OWN}.xml", f"var/log/libvirt/qemu/{OWN}.log"} <= {
        *files
    }


def test_the_throw_away_guest_passes_each_step_and_is_gone(site, node):
    site.vmha("drill", "power", "node3", "--force", "--yes", on=node)  # as setup would
    results = accept(node, "--crash", "--fence", "node3")
    for step in ("versions", *OF_THE_GUEST, "fence", "clean-up", "other-guests"):
        assert results[step] == "passed", step
    assert results["denials"] == "not run"  # these nodes have no audit log


def test_a_run_that_is_killed_in_its_restore_is_cleaned_up(site, node):
    script = f"echo $$ >/run/accepting; exec vmha acceptance --yes --storage {POINT}"
    journal = node.path("/var/lib/vmha/acceptance/run.json")

    def is_restoring():
        assert run.poll() is None
        return journal.exists() and json.loads(journal.read_text())["is_restoring"]

    with subprocess.Popen(node.command(["sh", "-c", script])) as run:
        until(RUN_S, is_restoring, "the restore does not begin")
        node.run(["sh", "-c", "kill -KILL $(cat /run/accepting)"])
    print(site.vmha("acceptance", "--clean-up", on=node).stderr)
    assert not journal.exists()
