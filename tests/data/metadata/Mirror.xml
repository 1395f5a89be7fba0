<?xml version="1.0"?>
<resource-agent name="Mirror" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Attaches and connects each mirror that vmha has made on this node, and sets two node
attributes for it. vmha-data-NAME is &quot;current&quot; where its guest may run. vmha-mirror-NAME
is its condition. A mirror that fails is no failure of this resource. A third attribute,
vmha-unmirrored-NAME, exists while the guest has a written disk outside the mirror.

The guest's resource owns the role: see the parameter mirror of VirtualMachine. If the
other node has lost the connection and asks for it, this agent marks the local copy as
outdated. A stop leaves a mirror up while its guest uses it.

Create one resource, as a plain clone. It needs DRBD 8.4, and working fencing.
</longdesc>
<shortdesc lang="en">Brings up the DRBD mirrors of guests and publishes their state</shortdesc>
<parameters>
<parameter name="reconnect_after" required="0" reloadable="0">
<longdesc lang="en">
For how many seconds a mirror may stay StandAlone, after drbdadm disconnect or a refused connection. After a split brain it is never connected again automatically.
</longdesc>
<shortdesc lang="en">Seconds until a disconnected mirror is connected again</shortdesc>
<content type="integer" default="15"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="120s"/>
<action name="stop" timeout="120s"/>
<action name="monitor" timeout="30s" interval="10s" depth="0"/>
<action name="validate-all" timeout="10s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
