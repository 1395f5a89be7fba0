"""The second sample of ``stored_recorder``: a cluster with work that is under way.

    box    a container with a backup, a snapshot, and a restore that is not confirmed
    data1  has got a new disk; the journal of that resize is among the attributes
    db9    its files are published, but ``vmha create`` has not ended
    db1    has the files of a mirror

A task has made the backup, and the cluster is shut down. A lab has no DRBD, and the
moment of a kill would be chance: for db9 and db1 the release's writers are called.
"""

import json
import time

from lab.releases import stored
from lab.releases.stored_cluster import COMMAND_S, FILE, resize_journal, vmha

FILES = (
    *("var/lib/vmha/*mirror*.json", "etc/drbd.d/vmha-*", "etc/corosync/corosync.conf"),
    *("var/lib/vmha/tasks/*", "var/lib/vmha/cluster-file/*", "var/lib/vmha/undo/*"),
    *("shared/*.xml", "shared/*.yaml", "shared/box/**/*", "shared/copies/box/**/*"),
    "shared/new/**/*",
)
READINGS = ("backup list box", "snapshot list box", "tasks", "edit --print", "status")
# The container has the node's programs, so that its own files are few.
CONTAINER = """\
mkdir -p /shared/box/root && cd /shared/box/root
mkdir dev etc proc sys usr
for name in bin lib lib64; do ln -s usr/$name $name; done
printf '#!/bin/sh\\ntrap exit TERM\\nwhile sleep 0.2; do :; done\\n' >init
chmod +x init
cat >../box.xml <<END
<domain type="lxc"><name>box</name><uuid>7d0b54a2-95b1-4a8c-9f0a-3a1d5f1d9a11</uuid>
<memory unit="MiB">64</memory><vcpu>1</vcpu><os><type>exe</type><init>/init</init></os>
<devices><console type="pty"/>
<filesystem type="mount"><source dir="/shared/box/root"/><target dir="/"/></filesystem>
<filesystem type="mount"><source dir="/usr"/><target dir="/usr"/><readonly/>
</filesystem></devices></domain>
END
"""
CGROUPS = """\
mount -t tmpfs cgroups /sys/fs/cgroup
awk '$4 == 1 {print $1}' /proc/cgroups | while read name; do
    mkdir /sys/fs/cgroup/$name; mount -t cgroup -o $name cgroup /sys/fs/cgroup/$name
done || true
"""
MIRROR = """\
import os, time
from vmha.agents.mirror import resource
from vmha.heartbeat.storage import local_mirror, mirror_status, volumes
link = resource.Host("node1", "192.0.2.1"), resource.Host("node2", "192.0.2.2")
local_mirror.LINK.save(local_mirror.LINK_FILE, local_mirror.Link(*link))
os.makedirs(resource.FOLDER, exist_ok=True)
disks = (volumes.volume("db1", 0, 200), volumes.volume("db1", 1, 201))
resource.write(resource.Mirror("db1", 7800, disks, *link), "example")
local_mirror.size_bytes = lambda _: 0
mirror_status.state.read = lambda _: mirror_status.MirrorStatus().state
verified = {mirror_status.look("db1").digest: 1798000000.0}
mirror_status.VERIFIED.save(mirror_status.VERIFIED_FILE, verified)
"""
PUBLISHED = """\
import os, pathlib
from vmha.heartbeat.guests.create.staging import PREFIX
from vmha.heartbeat.storage.staging import Staging
folder = pathlib.Path(f"/shared/new/{PREFIX}.db9.{'0' * 32}")
folder.mkdir(parents=True)
(folder / "db9.qcow2").write_text("its disk")
os.utime(folder / "db9.qcow2", (1798000000, 1798000000))
Staging(folder).publish(["/shared/new/db9.qcow2"])
"""


def _protect_container(lab):
    """Its file /etc/moment says which of the three moments a tree is of."""
    first = lab.nodes[0]
    moment = first.path("/shared/box/root/etc/moment")
    for node in lab.nodes:
        node.run(["sh", "-c", CGROUPS])
    first.run(["sh", "-ec", CONTAINER])
    vmha(first, f"add /shared/box/box.xml --file {FILE} --class gold --yes --force")
    lab.cluster.wait_running("box")
    lab.wait_idle()
    moment.write_text("backup")
    task = vmha(first, "backup create box --detach")
    vmha(first, f"tasks {task['task']}")
    moment.write_text("snapshot")
    vmha(first, "snapshot create box before-update --for 3d --yes")
    moment.write_text("before the restore")
    vmha(first, "backup restore box --yes")
    lab.wait_idle()


def record(lab, commit):
    """Continue with the cluster of the first sample."""
    first = lab.nodes[0]
    first.run(["virsh", "resume", "data1"])
    vmha(first, "maintain --undo --yes")
    lab.wait_idle()
    _protect_container(lab)
    texts = {"attributes/vmha-resize": resize_journal(first, "--cpu 3 --new-disk 1G")}
    lab.wait_idle()
    vmha(first, "shutdown --yes")
    for command in READINGS:
        texts[f"printed/{command}"] = json.dumps(vmha(first, command, (0, 1)))
    for node in lab.nodes[1:]:
        answer = node.run(["vmha", "node-tasks"], COMMAND_S).stdout
        texts[f"answers/{node.name}/node-tasks"] = answer
    texts["cib.xml"] = first.run(["cibadmin", "--query"]).stdout
    for program in (MIRROR, PUBLISHED):
        first.run(["python3", "-Ic", program], COMMAND_S)
    files = stored.collected(first.path("/"), FILES, texts)
    stored.save(f"unfinished/{commit}", files, time.time())
