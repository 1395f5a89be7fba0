"""The faults that show when a guest moves to another node (see ``faults``)."""

from __future__ import annotations

from lab.clusters.patient import NODES, UUIDS


def taken_port(ill):
    ill.tell("n1", "libvirt", "display_ports", value={"5901": "db1"})
    for node in NODES:
        ill.tell(node, "guests", "guests", "web1", "display_ports", value=["5901"])


def local_variables(ill):
    for node in NODES:
        ill.lacks(node, "web1", "firmware", "its UEFI variables are local")


def old_swtpm(ill):
    for node in NODES[1:]:
        ill.tell(node, "guests", "guests", "web1", "immovable", value="needs swtpm")


def denied(ill, name, value):
    ill.parameter("web1", name, value)
    for node in NODES:
        ill.tell(node, "libvirt", "userfaultfd", value=node != "n2")


def grown(ill, cpu, memory_mib):
    size = {"cpu": cpu, "memory_mib": memory_mib}
    ill.tell("n3", "guests", "guests", "web1", "size", value=size)


MOVING = {
    "guest-size": [
        (lambda ill: grown(ill, 2, 8192), "web1: its definition has 8 GiB, but"),
        (lambda ill: grown(ill, 4, 4096), "4 processors, but the cluster counts 2"),
    ],
    "guest-firmware": [(local_variables, "guest web1: on n1, n2, n3: its UEFI")],
    "guest-tpm": [
        (
            lambda ill: ill.tell(
                "n1", "guests", "guests", "web1", "tpm_unsaved", value=True
            ),
            "guest web1: on n1 its TPM is off",
        )
    ],
    "guest-immovable": [
        (
            lambda ill: ill.tell(
                "n2", "libvirt", "snapshots", value={UUIDS["web1"]: 2}
            ),
            "guest web1: it has 2 snapshot(s) on n2",
        ),
        (taken_port, "guest web1: on n1 its display port 5901 is used by db1"),
        (old_swtpm, "guest web1: on n2, n3: needs swtpm"),
    ],
    "postcopy-denied": [
        (lambda ill: denied(ill, "migration_postcopy", "yes"), "node n2: vm.unpriv"),
        (lambda ill: denied(ill, "migrate_options", "--postcopy"), "set for web1"),
    ],
}
