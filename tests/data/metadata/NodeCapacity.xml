<?xml version="1.0"?>
<resource-agent name="NodeCapacity" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Keeps the node's utilization capacity in the cluster's configuration: cpu (processors),
host_memory and hv_memory (MiB), and guests (how many at once). Use it as a clone.
ocf:vmha:VirtualMachine and ocf:heartbeat:VirtualDomain keep the other half, what each
guest needs, under the same names. Both count once placement-strategy is set, for
example to balanced.

The figures follow the node: processors or memory that go offline lower them, and they
rise again when those come back. Something is written only when a figure has changed.
What is advertised stays when the agent stops: a node without a figure counts as a node
that can carry nothing.

With can_host the agent also reports whether this node could start or receive a guest
now. The node attribute vmha-can-host-RESOURCE is 1 or 0, and vmha-why-not-RESOURCE has
the reason for a 0 (crm_mon --show-node-attributes). A location rule
then keeps the cluster from choosing a node where a start or migration must fail:
score=-INFINITY vmha-can-host-RESOURCE eq 0. On the node where the guest runs it is
always 1.
</longdesc>
<shortdesc lang="en">Publishes in the cluster what each node can carry</shortdesc>
<parameters>
<parameter name="reserve_cpu" required="0" reloadable="1">
<longdesc lang="en">
Number of online processors reserved for the node itself. The rest, multiplied by cpu_ratio, is advertised as cpu.
</longdesc>
<shortdesc lang="en">Processors reserved for the node</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="reserve_memory" required="0" reloadable="1">
<longdesc lang="en">
Memory in MiB reserved for the node itself and for each emulator's overhead. The rest is advertised as host_memory and hv_memory.
</longdesc>
<shortdesc lang="en">Memory reserved for the node, in MiB</shortdesc>
<content type="integer" default="512"/>
</parameter>
<parameter name="cpu_ratio" required="0" reloadable="1">
<longdesc lang="en">
Number of virtual processors per real processor, as a decimal number: with 4.0, four times the node's processors (less reserve_cpu) are advertised. 1.0: no overcommitment.
</longdesc>
<shortdesc lang="en">Virtual processors per real processor</shortdesc>
<content type="string" default="1.0"/>
</parameter>
<parameter name="guest_slots" required="0" reloadable="1">
<longdesc lang="en">
Advertised as guests; each guest needs one. 0 advertises nothing and does not remove an earlier value. To lift a limit that was set before, give a large number: guests that need this capacity cannot run on a node without it.
</longdesc>
<shortdesc lang="en">Maximum number of guests on the node, 0 for no limit</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="can_host" required="0" reloadable="1">
<longdesc lang="en">
Ids of ocf:vmha:VirtualMachine resources, separated by spaces, or all. The node attribute vmha-can-host-RESOURCE is 1 if the guest runs here or could run here, and 0 if its definition, disks, storage pools, networks or machine type are missing here. A check without an answer changes nothing; after three in a row the attribute becomes 0, if the guest is proven not to run here. Empty: the attributes are removed.
</longdesc>
<shortdesc lang="en">Guests for which the node reports whether it could host them</shortdesc>
<content type="string"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="60s"/>
<action name="stop" timeout="20s"/>
<action name="monitor" timeout="60s" interval="60s" depth="0"/>
<action name="reload-agent" timeout="60s"/>
<action name="validate-all" timeout="10s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
