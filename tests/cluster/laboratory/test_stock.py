"""The nodes are as strict as stock hosts, but for what the lab lists."""

from __future__ import annotations

from cluster.conftest import GUESTS
from lab import stock


def test_libvirt_is_as_packaged_and_qemu_has_no_privileges(lab):
    seen = []
    for node in lab.nodes:

        def run(*argv, node=node):
            return node.run(argv).stdout

        assert stock.differences(run, (stock.NODES, stock.QUICK)) == []
        for guest in run("virsh", "list", "--name").split():
            pid = int(run("cat", f"/run/libvirt/qemu/{guest}.pid"))
            assert stock.privileges(run, pid) == []
            seen.append(guest)
    assert set(GUESTS) <= set(seen)
