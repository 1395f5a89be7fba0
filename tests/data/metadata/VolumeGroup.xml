<?xml version="1.0"?>
<resource-agent name="VolumeGroup" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Starts the locks of a volume group that vmha setup --lvm has made, and activates all its
volumes in shared mode. The monitor succeeds while any volume is active, and never reads
the LUN: StorageGuard does that.

A stop waits until no guest has a volume open, and kills other processes that have one
open. It also works on a node that has lost the LUN.

vmha creates one clone for each volume group, and starts it after dlm and lvmlockd.
</longdesc>
<shortdesc lang="en">Activates the guests' volumes in a shared LVM volume group</shortdesc>
<parameters>
<parameter name="volume_group" required="1" reloadable="0" unique-group="group">
<longdesc lang="en">
Name of the shared LVM volume group.
</longdesc>
<shortdesc lang="en">LVM volume group</shortdesc>
<content type="string"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="180s"/>
<action name="stop" timeout="600s"/>
<action name="monitor" timeout="60s" interval="60s" depth="0"/>
<action name="validate-all" timeout="10s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
