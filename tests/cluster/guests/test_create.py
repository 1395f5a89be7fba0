"""A guest is made and deleted in a cluster that pcs has configured."""

import json

import pytest
from cluster.doctor.test_doctor import connect
from lab.images import bootsector

NAME, FOLDER, OWN = "made", "/shared/made", "/tmp/own"
CREATE = (
    f"vmha create {NAME} --image /tmp/disk --cpu 1 --memory 32M --network none --yes"
)
STEP_S = 400


def shell(node, line):
    return node.run(["sh", "-c", line], STEP_S, check=False)


@pytest.fixture
def nodes(lab):
    connect(lab)
    lab.nodes[0].path("/tmp/disk").write_bytes(bootsector.image().ljust(1 << 20, b"\0"))
    shell(lab.nodes[0], f"mkdir {FOLDER}; touch {FOLDER}/foreign")
    for node in lab.nodes:
        node.run(["sh", "-c", f"mkdir {OWN}; mount -t tmpfs -o size=4g own {OWN}"])
    yield lab.nodes
    for node in lab.nodes:
        shell(node, f"umount {OWN}; rmdir {OWN}")
    if NAME in lab.cluster.run(["crm_resource", "--list-raw"]).stdout.split():
        lab.cluster.pcs("resource", "delete", NAME, timeout_s=STEP_S)
    shell(lab.nodes[0], f"rm -r {FOLDER} /tmp/disk")


def test_a_new_guest_boots_from_its_disk_and_leaves_nothing_when_deleted(lab, nodes):
    first, second, _ = nodes
    unshared = shell(first, f"{CREATE} --storage {OWN}")
    assert "a folder that all nodes share" in unshared.stderr

    done = shell(first, f"{CREATE} --storage {FOLDER} --json")
    assert done.code == 0, done.stdout + done.stderr
    made = json.loads(done.stdout)
    assert lab.cluster.where(NAME) == [made["node"]]
    console = f"timeout 120 grep -m1 wrote $(virsh ttyconsole {made['uuid']})"
    assert shell(lab.node(made["node"]), console).code == 0

    done = shell(second, f"vmha remove {NAME} --delete-disks --yes")
    assert done.code == 0, done.stdout + done.stderr
    assert all(path in done.stdout for path in made["files"])
    assert shell(first, f"ls -A {FOLDER}").stdout.split() == ["foreign"]
    assert not any(NAME in node.guests() for node in nodes)
