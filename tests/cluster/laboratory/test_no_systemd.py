"""A node without systemd never looks as if it had booted with it."""

# Debian 13's Filesystem calls systemd_drop_in itself; Debian 12 has only the function.
MOUNT = """
export OCF_ROOT=/usr/lib/ocf OCF_RESOURCE_INSTANCE=scratch OCF_RESKEY_fstype=none
export OCF_RESKEY_device=/tmp/export OCF_RESKEY_directory=/tmp/mounted
export OCF_RESKEY_options=bind OCF_RESKEY_force_unmount=false
mkdir -p /tmp/export /tmp/mounted
for action in start monitor stop; do
    $OCF_ROOT/resource.d/heartbeat/Filesystem $action || exit
done
. $OCF_ROOT/lib/heartbeat/ocf-shellfuncs
systemd_drop_in scratch After remote-fs.target
rmdir /tmp/export /tmp/mounted
"""


def test_a_filesystem_works_and_leaves_no_sign_of_systemd(lab):
    node = lab.nodes[0]
    node.run(["sh", "-c", MOUNT])
    assert node.run(["test", "-e", "/run/systemd/system"], check=False).code == 1
