"""A real Ceph of this machine's packages, in any network namespace.

    with small_ceph.running(room.network, "192.0.2.254") as ceph:
        machine.run(ceph.client_script())   # now it has the storage ENTRY

It has one monitor, one manager and one OSD. They run in a PID namespace whose first
process waits for the end of its standard input, so they end with the test run. Source
of the steps: Ceph's "Manual Deployment".
"""

from __future__ import annotations

import ctypes
import subprocess
import tempfile
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab.commands import environment, run
from lab.errors import LabError

POOL, USER = "guests", "libvirt"
ENTRY = {"rbd": POOL, "user": USER}  # for ``storages:`` of a cluster file
STEP_S = 300.0
APART = ("unshare", "--pid", "--fork", "--mount-proc", "--kill-child=KILL")
KEEPER = ("bash", "-c", "echo ready; read -r _")
CLIENT = "[global]\nfsid = {fsid}\nmon_host = {address}\n"
# One copy of the data, in a sparse file. The manager only counts: it has no modules.
SERVER = """\
keyring = {folder}/$name.keyring
run_dir = {folder}
crash_dir = {folder}
log_file = {folder}/$name.log
mon_cluster_log_to_file = false
mon_data = {folder}/mon
mon_data_avail_crit = 0
mgr_data = {folder}/mgr
mgr_module_path = {folder}/mgr
mgr_initial_modules =
osd_data = {folder}/osd
osd_pool_default_size = 1
osd_pool_default_pg_num = 8
bluestore_block_size = {size}
[osd]
public_addr = {address}
[mgr]
public_addr = {address}
"""
START = """
mkdir mgr osd
key() {{ name=$1; shift; ceph-authtool -C $name.keyring --gen-key --name $name "$@"; }}
key client.admin --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'
key client.{user} --cap mon 'profile rbd' --cap osd 'profile rbd pool={pool}'
key mgr.a --cap mon 'profile mgr' --cap osd 'allow *'
key osd.0 --cap mon 'profile osd' --cap mgr 'profile osd' --cap osd 'allow *'
key mon. --cap mon 'allow *'
cat *.keyring >all
monmaptool --create --fsid {fsid} --addv a '[v2:{address}:3300,v1:{address}:6789]' map
ceph-mon --id a --mkfs --monmap map --keyring all
ceph-mon --id a --keyring $PWD/mon/keyring
ceph osd new {osd}
ceph-mgr --id a
ceph-osd --id 0 --mkfs --osd-uuid {osd}
ceph-osd --id 0
ceph osd pool create {pool}
rbd pool init {pool}
until ceph df -f json | grep -q '"max_avail":[1-9]'; do sleep 1; done
"""


class Ceph:
    """``conf`` is for clients on this machine that have nothing in /etc/ceph."""

    def __init__(self, folder: Path, keeper: int, client: str) -> None:
        self.conf = folder / "client.conf"
        self.keyring = folder / f"client.{USER}.keyring"
        self._folder = folder
        self._keeper = keeper
        self._client = client

    def shell(self, script: str) -> str:
        """Run ceph, rbd or rados as the administrator; return what they print."""
        inside = ["nsenter", "-t", str(self._keeper), "-n", "-p", "-m", "--"]
        argv = [*inside, "sh", "-euc", f"cd {self._folder}\n{script}"]
        environ = {"CEPH_CONF": str(self._folder / "ceph.conf")}
        return run(argv, STEP_S, environ=environ).stdout

    def empty(self) -> None:
        """Delete all that a test has left in POOL."""
        self.shell(f"""
            for image in $(rbd ls {POOL}); do
                rbd snap purge {POOL}/$image; rbd rm {POOL}/$image
            done
            rados -p {POOL} ls | grep ^vmha | xargs -r rados -p {POOL} rm""")

    def client_script(self) -> str:
        """Return the script that gives a host ceph.conf and the keyring of USER."""
        keyring = f"/etc/ceph/ceph.client.{USER}.keyring"
        return (
            f"mkdir -p /etc/ceph\ncat >/etc/ceph/ceph.conf <<'END'\n{self._client}END\n"
            f"cat >{keyring} <<'END'\n{self.keyring.read_text()}END\n"
            f"chmod 644 /etc/ceph/ceph.conf; chmod 600 {keyring}\n"
        )

    @contextmanager
    def frozen(self, daemon: str = "ceph-osd") -> Iterator[None]:
        """Let ceph-osd or ceph-mon give no answer."""
        pid = int(self.shell(f"pidof {daemon}"))  # in its own PID namespace
        self.shell(f"kill -STOP {pid}")
        try:
            yield
        finally:
            self.shell(f"kill -CONT {pid}")

    @contextmanager
    def reachable(self) -> Iterator[None]:
        """Put this thread, and what it starts, into Ceph's network namespace."""
        setns = ctypes.CDLL(None).setns
        theirs = f"/proc/{self._keeper}/ns/net"
        with open("/proc/thread-self/ns/net", "rb") as own, open(theirs, "rb") as other:
            assert setns(other.fileno(), 0) == 0
            try:
                yield
            finally:
                assert setns(own.fileno(), 0) == 0


@contextmanager
def running(network: Path, address: str, size: str = "8G") -> Iterator[Ceph]:
    """Serve the empty POOL at an address of a namespace such as /proc/PID/ns/net."""
    argv = ["nsenter", f"--net={network}", *APART, *KEEPER]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with (
        tempfile.TemporaryDirectory(prefix="vmha-ceph-") as name,
        subprocess.Popen(argv, env=environment(), **pipes) as outer,
    ):
        if outer.stdout.readline() != b"ready\n":
            raise LabError("the namespace for Ceph could not be made")
        keeper = Path(f"/proc/{outer.pid}/task/{outer.pid}/children").read_text()
        folder = Path(name)
        folder.chmod(0o711)
        names = {"fsid": uuid.uuid4(), "address": address, "folder": folder}
        client = CLIENT.format(**names)
        (folder / "ceph.conf").write_text(client + SERVER.format(size=size, **names))
        ceph = Ceph(folder, int(keeper), client)
        ceph.conf.write_text(f"{client}keyring = {folder}/$name.keyring\n")
        ceph.shell(START.format(pool=POOL, user=USER, osd=uuid.uuid4(), **names))
        yield ceph
