"""A guest's whole life, with the same commands on each kind of storage.

NFS, DRBD, lvmlockd over iSCSI and Ceph are real. The guest writes each count into a
block of its own, and says on its console when that is confirmed.
"""

import re

import pytest
import yaml
from lab.images import bootsector
from lab.machines.storages import BACKUPS, FOLDER, IMAGE, SMALL, StoragePair
from lab.machines.usermode import OUTSIDE
from lab.storage import small_ceph
from machines.storage.test_san import MIB, PROXMOX, SETTLE, await_group

pytestmark = pytest.mark.long
USER_MODE = True
TINY = SMALL.replace("--memory 128", "--memory 32M")  # migrations are slow here
# How the source of a disk on each storage begins. A guest moves on to the next one.
SOURCES = {
    "files": f"{FOLDER}/",
    "san": "/dev/san/",
    "ceph": f"{small_ceph.POOL}/",
    "mirror": "/dev/drbd",
}
EVERYTHING = f"""
    find {FOLDER} /var/lib/libvirt/images /etc/drbd.d -type f ! -name '*.lock'
    lvs --options name
    rbd --id {small_ceph.USER} list {small_ceph.POOL}"""


def name_storages(pair, ceph):
    for node in pair.nodes:
        node.run(f"{ceph.client_script()}\nsync")
    first = pair.nodes[0]
    file = yaml.safe_load(first.run("vmha edit --print"))
    file["storages"].update(files={"folder": FOLDER}, ceph=small_ceph.ENTRY)
    first.write("vmha.yaml", yaml.safe_dump(file, sort_keys=False))
    first.run("vmha apply vmha.yaml --yes")


@pytest.fixture(scope="module")
def pair(room):
    pair = StoragePair(room)
    pair.boot()
    pair.set_up()
    with small_ceph.running(room.network, "192.0.2.254") as ceph:
        name_storages(pair, ceph)
        yield pair


class Life:
    """One guest; each step ends with a look at its disk that uses no code of vmha."""

    def __init__(self, pair, storage):
        self.pair, self.storage, self.name = pair, storage, f"on-{storage}"

    def type(self, line):
        """Type it on the node that does not have the guest."""
        return self.pair.roles(self.name)[1].run(line.format(self.name))

    def home(self):
        return self.pair.roles(self.name)[0]

    def disk(self, name):
        home, _ = self.pair.roles(name)
        source = home.run(f"virsh -q domblklist {name} | grep vda").split()[1]
        assert source.startswith(SOURCES[self.storage])
        if self.storage == "ceph":
            source = f"rbd:{source}:id={small_ceph.USER}"
        home.run(f"qemu-img convert -U -T none -t writeback {source} {OUTSIDE}/disk")
        return (home.outside / "disk").read_bytes()

    def boots(self):
        files = [node.outside / f"{self.name}.console" for node in self.pair.nodes]
        return sum(f.read_bytes().count(b"found") for f in files if f.exists())

    def is_intact(self):
        """No confirmed write is lost, or was made twice."""
        self.home()
        counts = self.pair.confirmed(self.name)
        disk = self.disk(self.name)
        has_all = all(bootsector.has_block(disk, count) for count in counts)
        return has_all and len(counts) == len(set(counts))

    def create(self):
        options = f"--image {IMAGE} --disk 24M --storage {self.storage} {TINY}"
        self.pair.nodes[0].run(f"vmha create {self.name} {options}")
        self.type(f"crm_resource -r {{}} --meta -p vmha-backup-folder -v {BACKUPS}")
        assert self.is_intact()
        assert self.storage in self.type("vmha storage")

    def grow(self):
        self.type("vmha resize {} --disk vda=+8M --yes")
        assert self.disk(self.name)[24 * MIB :] == bytes(8 * MIB)
        seen = self.home().run(f"virsh domblkinfo {self.name} vda").split()[1]
        assert int(seen) == 32 * MIB

    def return_to(self, save, back):
        """Go back to a moment of the first command; then forget the lost future."""
        earliest = max(self.pair.confirmed(self.name))
        self.type(save)
        latest = max(self.pair.confirmed(self.name)) + 1
        self.type(back)
        self.home()
        counts = self.pair.confirmed(self.name)
        again = min(count for count in counts if counts.count(count) > 1)
        assert earliest < again <= latest + 1
        for node in self.pair.nodes:
            node.run(f": >{OUTSIDE}/{self.name}.console")
        disk = self.disk(self.name)
        assert all(bootsector.has_block(disk, count) for count in range(1, again))

    def revert(self):
        self.return_to(
            "vmha snapshot create {} update", "vmha snapshot revert {} update --yes"
        )
        former = re.search(r"before-revert\S*", self.type("vmha snapshot list {}"))
        for name in ("update", former[0]):
            self.type(f"vmha snapshot delete {{}} {name}")

    def restore(self):
        self.return_to("vmha backup create {}", "vmha backup restore {} --yes")
        self.type("vmha backup confirm {} --yes")

    def clone(self):
        earliest = max(self.pair.confirmed(self.name))
        self.type("vmha clone {0} twin-{0} --yes")
        assert bootsector.has_block(self.disk(f"twin-{self.name}"), earliest)
        self.type("vmha remove twin-{} --delete-disks --yes --timeout 300")

    def bring_another(self):
        node, name = self.pair.nodes[0], f"mail-{self.name}"
        node.write("1.conf", PROXMOX)
        node.run(f"cp {IMAGE} vm-1-disk-0.raw; truncate -s 8M vm-1-disk-0.raw")
        options = f"--from 1.conf --storage {self.storage} --timeout 600 --yes"
        node.run(f"vmha create {name} {options}")
        assert bootsector.has_block(self.disk(name), 1)
        node.run(f"vmha remove {name} --delete-disks --yes --timeout 300")

    def migrate(self):
        former, boots = self.home(), self.boots()
        self.type("vmha move {} --yes")
        assert self.is_intact()
        assert (self.home() is not former, self.boots()) == (True, boots)

    def lose_its_node(self):
        former = self.home()
        former.cut_power()
        assert self.is_intact()
        await_group(former)
        if self.storage == "mirror":
            former.until("vmha mirror")

    def move_its_disks(self):
        names, boots = list(SOURCES), self.boots()
        self.storage = names[(names.index(self.storage) + 1) % len(names)]
        self.type(f"vmha move {{}} --storage {self.storage} --yes")
        self.type(f"vmha move {{}} --confirm --yes; {SETTLE}")
        assert (self.is_intact(), self.boots()) == (True, boots)

    def remove(self):
        self.type("vmha remove {} --delete-disks --yes --timeout 300")
        for node in self.pair.nodes:
            assert self.name not in node.run(EVERYTHING)


@pytest.mark.parametrize("storage", SOURCES)
def test_a_guests_whole_life(pair, storage):
    life = Life(pair, storage)
    life.create()
    life.grow()
    life.migrate()
    life.revert()
    life.restore()
    life.clone()
    life.bring_another()
    life.move_its_disks()
    life.migrate()  # its target still knows the parameters from before the move
    life.lose_its_node()
    life.remove()
