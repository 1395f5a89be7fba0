"""Faults of pools in Ceph, as the doctor finds them (see ``faults``)."""

from __future__ import annotations

from lab.clusters.patient import RUNS_ON

GUEST = min(RUNS_ON)
IMAGE = f"rbd:guests/vmha-{GUEST}-disk0:id=admin"


def pool(**on_n2):
    """Return what puts a guest into a pool that all nodes but n2 find in order."""

    def cause(ill):
        ill.option("vmha-storage-fast", "rbd:guests")
        ill.parameter(GUEST, "rbd", f"fast/{GUEST}")
        for node in ill.facts:
            facts = on_n2 if node == "n2" else {"images": [IMAGE]}
            ill.tell(node, "ceph", value={"fast": facts})
            ill.tell(node, "guests", "guests", GUEST, "ceph_images", value=[IMAGE])

    return cause


CEPH = {
    "ceph-pool": [(pool(problem="no keyring"), "storage fast: no keyring")],
    "ceph-images": [(pool(images=[]), f"{IMAGE} is not found on n2")],
}
