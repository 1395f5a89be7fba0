"""Each kind of disk in a backup, a snapshot, a clone and a drill."""

import json
import subprocess
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
from lab.backups import clones
from lab.hosts import guests
from lab.hosts.backups import STORE, back_up, configure, write
from lab.hosts.command import CIB, vmha
from lab.images import luks
from lab.stock import USER

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.backup import verification
from vmha.heartbeat.backup.clone import new_guest
from vmha.heartbeat.domain.disks import SourceDisk
from vmha.heartbeat.records import copies
from vmha.heartbeat.snapshot import stored
from vmha.heartbeat.snapshot.reverting import Reverting

SIZE = "8M"
KEY = ("--object", "secret,id=key,data=sesame")


class Kinds:
    """Makes a disk of each kind; a method returns its type, format and source."""

    def __init__(self, host, guest, folder, ends):
        self.host, self.guest, self.ends = host, guest, ends
        self.path, self.base = str(folder / "disk"), str(folder / "base")

    def volume(self):
        self._create("qcow2", "-o", "cluster_size=128k,lazy_refcounts=on")
        folder = str(Path(self.path).parent)
        self.host.virsh("pool-create-as", "kinds", "dir", "--target", folder)
        self.ends.callback(self.host.virsh, "pool-destroy", "kinds")
        return "volume", "qcow2", "<source pool='kinds' volume='disk'/>"

    def device(self, form="raw"):
        """As a volume of LVM is to libvirt."""
        self._create(form)
        self.host.run("truncate", "--size=16M", self.path)
        loop = self.host.output("losetup", "--find", "--show", self.path).strip()
        self.ends.callback(self.host.run, "losetup", "--detach", loop)
        return "block", form, f"<source dev='{loop}'/>"

    def qcow2_on_device(self):
        return self.device("qcow2")

    def network(self, form="raw"):
        """NBD stands for RBD: neither has a path on the node."""
        self._create(form)
        socket = f"/run/guests/{self.guest.name}.sock"
        serve = ["qemu-nbd", "--fork", "-f", "raw", "-k", socket, self.path]
        subprocess.run(self.host.inside(serve), check=True, timeout=60)  # one client
        self.host.run("chown", USER, socket)
        server = f"<host transport='unix' socket='{socket}'/>"
        return "network", form, f"<source protocol='nbd'>{server}</source>"

    def qcow2_on_network(self):
        self.host.run("truncate", "--size=16M", self.path)
        self.host.run("qemu-img", "create", "-q", "-f", "qcow2", self.base, SIZE)
        self.host.run("dd", f"if={self.base}", f"of={self.path}", "conv=notrunc")
        return self.network("qcow2")

    def chain(self):
        self.host.run("qemu-img", "create", "-q", "-f", "qcow2", self.base, SIZE)
        self.host.run("qemu-io", "-c", "write -P 5 0 1M", self.base)
        self._create("qcow2", "-b", self.base, "-F", "qcow2")
        return "file", "qcow2", f"<source file='{self.path}'/>"

    def explicit_chain(self):
        kind, form, source = self.chain()
        below = f"<format type='qcow2'/><source file='{self.base}'/><backingStore/>"
        return kind, form, f"{source}<backingStore type='file'>{below}</backingStore>"

    def moved_chain(self):
        """Only the definition knows where the backing file is."""
        found = self.explicit_chain()
        self.host.run("qemu-img", "rebase", "-u", "-Fqcow2", "-b/gone", self.path)
        return found

    def luks(self):
        self._create("luks", *KEY, "-o", "key-secret=key,iter-time=1")
        return "file", "raw", self._encrypted()

    def luks_in_qcow2(self):
        options = "encrypt.format=luks,encrypt.key-secret=key,encrypt.iter-time=1"
        self._create("qcow2", *KEY, "-o", options)
        return "file", "qcow2", self._encrypted()

    def _create(self, form, *options):
        if not Path(self.path).exists():
            create = ["qemu-img", "create", "-f", form, *options, self.path, SIZE]
            luks.create(self.host.inside(create))

    def _encrypted(self):
        uuid, file = self.guest.uuid, Path(f"{self.path}.secret")
        file.write_text(f"<secret private='yes'><uuid>{uuid}</uuid></secret>")
        self.host.virsh("secret-define", str(file))
        self.host.virsh("secret-set-value", uuid, "--base64", "c2VzYW1l")
        self.ends.callback(self.host.virsh, "secret-undefine", uuid)
        secret = f"<secret type='passphrase' uuid='{uuid}'/>"
        encryption = f"<encryption format='luks'>{secret}</encryption>"
        return f"<source file='{self.path}'>{encryption}</source>"


@pytest.fixture
def started(alpha, agent, fresh, tmp_path):
    """Start a guest with a kind of disk."""

    def start(kind):
        guest = fresh()
        kinds = Kinds(alpha, guest, tmp_path, ends)
        disk = (
            "<disk type='{}'><driver name='qemu' type='{}'/>{}"
            "<target dev='vda' bus='virtio'/></disk></devices>"
        ).format(*getattr(kinds, kind)())
        config = guests.put_config(
            alpha, guest, guest.xml().replace("</devices>", disk)
        )
        configure(alpha, guest)
        pair = f'<nvpair id="c" name="config" value="{config}"/>'
        given = f'<instance_attributes id="i">{pair}</instance_attributes></primitive>'
        cib = alpha.path(CIB)
        cib.write_text(cib.read_text().replace("</primitive>", given))
        resource = guests.resource(agent, guest, force_stop="yes")
        assert resource.call(alpha, "start").code == 0
        ends.callback(resource.call, alpha, "stop")
        return resource, guest, kinds.path

    alpha.run("mkdir", "-p", STORE)
    with ExitStack() as ends:
        yield start
    alpha.run("rm", "-rf", STORE)


def content(path):
    """Return which of its first four MiB an image has from ``write``."""
    reads = {
        mib: ["qemu-io", "-rU", "-c", f"read -P 5 {mib}M 1M", path] for mib in range(4)
    }
    done = {
        m: subprocess.run(w, capture_output=True, check=False) for m, w in reads.items()
    }
    return {mib for mib, one in done.items() if one.returncode == 0}


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


@pytest.mark.parametrize(
    ("kind", "has_changes"),
    [
        long("volume", True),
        long("device", False),
        long("qcow2_on_device", True),
        long("network", False),
        long("qcow2_on_network", True),
        long("chain", True),
        long("explicit_chain", True),
        long("luks", False),
        long("luks_in_qcow2", True),
    ],
)
def test_it_is_copied_and_its_copy_starts_in_a_drill_and_as_a_clone(
    alpha, started, tmp_path, kind, has_changes
):
    _, guest, _ = started(kind)
    for mib in (1, 2):
        write(alpha, guest, mib, "1M")
        name = back_up(alpha, guest)["name"]
    place = alpha.path(f"{STORE}/{guest.name}/{name}")
    copy = copies.at(place)
    assert bool(copy.parent) == has_changes
    vmha(alpha, "backup", "drill", guest.name, "--script", "/bin/true")

    folder = "" if kind == "volume" else str(tmp_path)
    new = new_guest.planned(copy, place, new_guest.CloneOptions("clone", folder))
    clones.make(new, verification.checked(place.parent, name, print))
    (image,) = new.images
    assert content(image) == ({0, 1, 2} if "chain" in kind else {1, 2})
    assert any("encryption" in one for one in new.lacks) == ("luks" in kind)
    info = json.loads(alpha.output("qemu-img", "info", "--output=json", image))
    assert info["cluster-size"] == (131072 if kind == "volume" else 65536)
    assert "backing-filename" not in info
    (tmp_path / "clone.xml").write_text(new.xml)
    alpha.virsh("create", str(tmp_path / "clone.xml"))
    alpha.virsh("destroy", "clone")


@pytest.mark.parametrize("kind", ["volume", long("chain"), long("explicit_chain")])
def test_it_has_snapshots_and_is_reverted(alpha, started, kind):
    resource, guest, path = started(kind)

    @contextmanager
    def stopped(_is_whole):
        assert resource.call(alpha, "stop").code == 0
        yield
        assert resource.call(alpha, "start").code == 0

    write(alpha, guest, 1, "1M")
    vmha(alpha, "snapshot", "create", guest.name, "one")
    write(alpha, guest, 2, "1M")
    vmha(alpha, "snapshot", "expire")
    assert " one " in vmha(alpha, "snapshot", "list").stdout
    (one,) = stored.snapshots([SourceDisk("vda", path, "qcow2")])
    Reverting([path], stopped, print).revert(one)
    assert content(path) == ({0, 1} if "chain" in kind else {1})


@pytest.mark.parametrize(
    ("kind", "reason"),
    [
        long("qcow2_on_device", "block device"),
        long("network", "not a file"),
        long("qcow2_on_network", "not a file"),
        long("moved_chain", "cannot be opened"),
        long("luks", "encrypts"),
        long("luks_in_qcow2", "encrypted"),
    ],
)
def test_a_snapshot_of_it_is_refused_and_the_timer_does_not_fail(
    alpha, started, kind, reason
):
    _, guest, _ = started(kind)
    answer = vmha(alpha, "snapshot", "create", guest.name, "one", check=False)
    assert (answer.returncode, reason in answer.stderr) == (2, True), answer
    assert "no snapshots" in vmha(alpha, "snapshot", "list").stdout
    vmha(alpha, "snapshot", "expire")


def snapshot_by_hand(host, guest, tag):
    words = {"device": "libvirt-1-format", "name": tag}
    command = {"execute": "blockdev-snapshot-internal-sync", "arguments": words}
    host.virsh("qemu-monitor-command", guest.name, json.dumps(command))


@pytest.mark.long
def test_the_guest_is_not_stopped_for_an_encrypted_snapshot_of_an_earlier_version(
    alpha, started
):
    _, guest, path = started("luks_in_qcow2")
    snapshot_by_hand(alpha, guest, "vmha:old:9000000000")
    (old,) = stored.snapshots([SourceDisk("vda", path, "qcow2")])
    with pytest.raises(Refused, match=r"nothing was changed.*encrypted"):
        Reverting([path], pytest.fail, print).revert(old)
