"""docs/how-to/lost-site.md, typed as it stands in a new cluster."""

import json
import os
import shutil
import sys
from contextlib import contextmanager

import pytest
from cluster.counting import COUNT, definition
from cluster.doctor.test_doctor import connect
from lab import Lab, Progress
from lab.checkout import guide
from lab.embedded import files, sweep
from lab.images.cache import RUN
from lab.waiting import until


def blocks(page):
    """Return the commands in the steps of a page."""
    return [body for _, kind, body in guide.blocks(page) if kind == "sh nodes"]


SETTINGS, INIT = blocks("how-to/off-site.md")
LOST = blocks("how-to/lost-site.md")
FAR = ("sftp:backup@far.example.org:/srv/restic", "/shared/far")
GUEST, CONFIG, DISK = "db1", "/srv/guests/db1.xml", "/srv/guests/db1.qcow2"
STEP_S = 300.0


@contextmanager
def cluster(name, debs, suite):
    """Two nodes with empty storage, and restic's settings."""
    how = {"token_ms": 3000, "progress": Progress(sys.stderr), "quick": True}
    name = f"{name}-{os.getpid()}"
    lab = Lab(name, 2, suite, debs, more_packages=["restic"], **how)
    try:
        with lab:
            lab.configure([])
            connect(lab)
            for node in lab.nodes:
                for part in ("guests", "backup"):
                    node.run(["mkdir", "-p", f"/shared/{part}", f"/srv/{part}"])
                    node.run(["mount", "--bind", f"/shared/{part}", f"/srv/{part}"])
            follow(lab, SETTINGS.replace(*FAR))
            yield lab
    finally:
        sweep.sweep(RUN / lab.name)


def follow(lab, block):
    """Type a block of the page, and return what it prints."""
    _, where, text = guide.PLACE.split(block)
    nodes = lab.nodes if where == "every node" else lab.nodes[:1]
    words = ["bash", "-euo", "pipefail", "-c", text]
    return "".join(node.run(words, STEP_S).stdout for node in nodes)


def counts(lab):
    """Return the number that the guest has found on its disk at each boot."""
    node = lab.node(lab.cluster.wait_running(GUEST))
    console = node.path(f"{files.SERIALS}/{GUEST}.serial")
    text = console.read_text(errors="replace") if console.exists() else ""
    return [int(one) for one in COUNT.findall(text)]


@pytest.mark.long
@pytest.mark.timeout(3000)
def test_the_repository_and_its_password_bring_a_guest_back(debs, suite, tmp_path):
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and mounts")
    with cluster("old", debs, suite) as lab:
        follow(lab, INIT)
        xml = definition(lab, GUEST, DISK).xml().replace("type='raw'", "type='qcow2'")
        lab.nodes[0].path(CONFIG).write_text(xml)
        lab.cluster.run(["qemu-img", "create", "-q", "-f", "qcow2", DISK, "64M"])
        lab.cluster.add_guest(GUEST, CONFIG)
        meta = ("folder=/srv/backup", "offsite-file=/etc/vmha-restic.env")
        lab.cluster.pcs("resource", "meta", GUEST, *(f"vmha-backup-{m}" for m in meta))
        until(60, lambda: counts(lab), "the guest does not boot")
        for _ in range(2):
            made = lab.cluster.run(["vmha", "backup", "create", "--json"], STEP_S)
        (copy,) = json.loads(made.stdout)["copies"]
        assert copy["parent"]
        lab.cluster.run(["vmha", "backup", "send"], STEP_S)
        image = f"/srv/backup/{GUEST}/{copy['name']}/vda.qcow2"
        lab.cluster.run(["qemu-img", "convert", "-O", "raw", image, "/shared/raw"])
        count = int(
            lab.cluster.run(["head", "-n", "1", "/shared/raw"]).stdout.split()[1]
        )
        shutil.copytree(lab.directory / "shared/far", tmp_path / "far")
    with cluster("new", debs, suite) as lab:
        shutil.copytree(tmp_path / "far", lab.directory / "shared/far")
        definition(lab, GUEST, DISK)  # this guest's kernel is not on its disk
        listed, _ = (follow(lab, block) for block in LOST)
        assert GUEST in listed
        until(60, lambda: counts(lab), "the guest does not boot")
        assert counts(lab) == [count] != [0]
        lab.cluster.run(["vmha", "backup", "create", GUEST], STEP_S)
        assert GUEST in lab.cluster.run(["vmha", "import"], STEP_S).stdout
