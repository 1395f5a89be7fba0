"""``vmha support`` with the sos of each Debian, on a node whose cluster is down.

The node is a root with its own processes and host name, without a network, and without
this machine's devices.
"""

import subprocess
import sys
from pathlib import Path

import pytest
from lab import Progress
from lab.clusters import secretive
from lab.images import root as roots

pytestmark = pytest.mark.long
CHECKOUT = Path(__file__).resolve().parents[3]
# $1 has the layers, $2 is the checkout.
INSIDE = """
mkdir top; mount -t tmpfs top top; mkdir top/upper top/work top/root
mount -t overlay -o "lowerdir=$1,upperdir=top/upper,workdir=top/work" overlay top/root
cp -r planted/. top/root
mount --bind out top/root/mnt
cd top/root
mount -t proc proc proc
mkdir -p sys/block sys/class/net
for floor in agents fence heartbeat; do
    mkdir -p usr/lib/python3/dist-packages/vmha/$floor
    mount --bind -o ro "$2/$floor" usr/lib/python3/dist-packages/vmha/$floor
done
cp "$2/heartbeat/bin/vmha" usr/sbin
hostname node1
chroot . sos report --batch --only-plugins=libvirt,filesys --tmp-dir=/mnt
printf '[report]\\nenable-plugins = libvirt\\nlabel = configured\\n' >etc/sos/sos.conf
chroot . vmha support --output /mnt/bundle.tar.gz
test ! -e var/lib/vmha/support
"""


@pytest.mark.parametrize(
    ("debian", "package"), [("bookworm", "sosreport"), ("trixie", "sos")]
)
def test_no_planted_secret_is_in_the_bundle(tmp_path, debian, package):
    progress = Progress(sys.stderr)
    base = roots.base(debian, progress)
    layer = roots.extra_layer("sos", [package], base, progress)
    secretive.plant(tmp_path / "planted")
    out = tmp_path / "out"
    out.mkdir()
    alone = [*roots.ALONE, "--net", "--uts", "--ipc"]
    subprocess.run(
        [*alone, "sh", "-ec", INSIDE, "sh", f"{layer}:{base}", str(CHECKOUT)],
        cwd=tmp_path,
        env={"PATH": "/usr/sbin:/usr/bin", "LC_ALL": "C.UTF-8"},
        stdin=subprocess.DEVNULL,
        check=True,
    )
    (plain,) = out.glob("sosreport-*.tar.?z")
    assert secretive.leaks(secretive.unpacked(plain.read_bytes()))  # the search works
    files = secretive.unpacked((out / "bundle.tar.gz").read_bytes())
    assert secretive.leaks(files) == set()
    assert b"pacemaker" in files["sos_commands/dpkg/dpkg_-l"]
    assert b"//nas/a" in files["etc/fstab"]
    assert b"state is now lost" in files["var/log/pacemaker/pacemaker.log"]
    assert b"127.0.0.77" in files["var/lib/pacemaker/cib/cib.xml"]
    assert b"--label" not in files["sos_logs/sos.log"]  # sos.conf was not read
