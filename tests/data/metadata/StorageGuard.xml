<?xml version="1.0"?>
<resource-agent name="StorageGuard" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Checks a file system, volume group or Ceph pool each second, on each node. If it is
read-only, reports I/O errors or does not answer on one node only, Pacemaker recovers
its guests on other nodes. A node on which the storage does not answer is fenced,
because a guest there cannot be stopped safely. If no other node can use the storage
either, nothing is moved and no node is fenced. A full file system is not a failure.

Guests that are paused by a disk error continue when the storage works again, a few at a
time. They continue only while the node has quorum and Pacemaker shows them as running
here, with no operation in progress.

Create one resource for each of them, as a clone, and start it after
the storage. A probe overwrites one small file in the folder .vmha at the top of the
file system, or reads one block of each device of the volume group, or asks the pool
for one object.
</longdesc>
<shortdesc lang="en">Moves guests off a node that has lost its storage</shortdesc>
<parameters>
<parameter name="directory" required="0" reloadable="0" unique-group="storage">
<longdesc lang="en">
Mount point of the file system that has the guests' disks. Give either this, volume_group or pool.
</longdesc>
<shortdesc lang="en">Mount point of the file system</shortdesc>
<content type="string"/>
</parameter>
<parameter name="volume_group" required="0" reloadable="0" unique-group="storage">
<longdesc lang="en">
Name of the LVM volume group whose volumes are the guests' disks.
</longdesc>
<shortdesc lang="en">LVM volume group</shortdesc>
<content type="string"/>
</parameter>
<parameter name="pool" required="0" reloadable="0">
<longdesc lang="en">
Name of the pool of a named storage. Its guests are those whose RBD images vmha has made there.
</longdesc>
<shortdesc lang="en">Pool in Ceph</shortdesc>
<content type="string"/>
</parameter>
<parameter name="ceph_user" required="0" reloadable="0">
<longdesc lang="en">
The user that reads the pool, without the prefix client.
</longdesc>
<shortdesc lang="en">Ceph's user for the pool</shortdesc>
<content type="string" default="admin"/>
</parameter>
<parameter name="ceph_conf" required="0" reloadable="0">
<longdesc lang="en">
Path of the ceph.conf that the guests' definitions name.
</longdesc>
<shortdesc lang="en">Ceph's configuration for the pool</shortdesc>
<content type="string" default="/etc/ceph/ceph.conf"/>
</parameter>
<parameter name="lost_after" required="0" reloadable="0">
<longdesc lang="en">
For how many seconds the storage must fail on this node, while it works on another one, before its guests are moved. Without a value 10, and 30 on multipath devices and Ceph, where a change of the path takes longer.
</longdesc>
<shortdesc lang="en">Seconds until failing storage counts as lost</shortdesc>
<content type="integer"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/>
<action name="monitor" timeout="10s" interval="10s" depth="0"/>
<action name="validate-all" timeout="10s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
