"""What the recipes for LVM and GFS2 share: a LUN over iSCSI, and its volume group."""

TARGET = "iqn.2026-01.org.example:guests"
SERVE = f"""
    printf '<target {TARGET}>\\n backing-store /dev/vdb\\n</target>\\n' \\
        >/etc/tgt/conf.d/guests.conf
    systemctl start tgt
"""
# The package would have made each node's name when it was installed there.
NAME = 'echo "InitiatorName=$(iscsi-iname)" >/etc/iscsi/initiatorname.iscsi'


def connect(pair):
    pair.server.run(SERVE)
    for node in pair.nodes:
        node.run(NAME)
    pair.type("Connect the LUN", page="how-to/san.md")
    pair.type("iSCSI or Fibre Channel with LVM")
