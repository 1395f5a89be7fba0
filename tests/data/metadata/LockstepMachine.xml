<?xml version="1.0"?>
<resource-agent name="LockstepMachine" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Runs one QEMU guest, and keeps a secondary of it on another node. If the primary's node
or emulator dies, the secondary takes over with the guest's memory and connections.
Network output is held until the secondary has the state that produced it. This agent is
experimental.

Create it as a promotable clone with clone-max=2 and notify=true, and monitor both
roles. The promoted instance runs the guest. A promote without a valid secondary starts
the guest from its disk. demote hands the guest over if its secondary is promoted next.
Otherwise it shuts the guest down, so give demote the time for that.

It needs fencing, KVM, a QEMU with COLO, and one disk image on shared storage. The nodes
must reach each other's libvirt: set migration_transport=ssh unless it has TLS.
validate-all names what has to change in a definition. The node attribute
vmha-lockstep-RESOURCE says whether the guest is in lockstep.
</longdesc>
<shortdesc lang="en">Runs a guest in lockstep on two nodes (experimental)</shortdesc>
<parameters>
<parameter name="config" required="1" reloadable="0" unique-group="config">
<longdesc lang="en">
Absolute path of the libvirt XML that describes the guest. It must be readable under the same path on every node that may run the guest.
</longdesc>
<shortdesc lang="en">Path of the guest's libvirt XML</shortdesc>
<content type="string"/>
</parameter>
<parameter name="detection_time" required="0" reloadable="1">
<longdesc lang="en">
For how many seconds a lost or frozen secondary may hold the guest up. The guest then continues unprotected, until a new secondary is attached.
</longdesc>
<shortdesc lang="en">Seconds until a silent secondary is dropped</shortdesc>
<content type="integer" default="3"/>
</parameter>
<parameter name="settle_time" required="0" reloadable="1">
<longdesc lang="en">
For how many seconds after a boot or reboot no secondary is attached. A guest that still sets up its devices would make the secondary invalid.
</longdesc>
<shortdesc lang="en">Seconds without a secondary after a boot</shortdesc>
<content type="integer" default="30"/>
</parameter>
<parameter name="port" required="0" reloadable="0" unique-group="port">
<longdesc lang="en">
TCP port on which each node accepts checkpoints and disk writes. Each guest needs its own. The traffic is authenticated with Corosync's key, but not encrypted. Default: from 26000 to 29999, by the resource's id.
</longdesc>
<shortdesc lang="en">TCP port of the secondary</shortdesc>
<content type="integer"/>
</parameter>
<parameter name="migration_network_suffix" required="0" reloadable="1">
<longdesc lang="en">
Text appended to the first label of a node's name, so that checkpoints, disk writes and libvirt's connection use another network: with -mig, node2.example becomes node2-mig.example.
</longdesc>
<shortdesc lang="en">Suffix of the nodes' names in the network for lockstep</shortdesc>
<content type="string"/>
</parameter>
<parameter name="peer_unknown" required="0" reloadable="1">
<longdesc lang="en">
Before it starts the guest from its disk, promote asks the other online nodes whether the guest runs there. fail: it needs an answer from each. start: it logs a missing answer and continues.
</longdesc>
<shortdesc lang="en">What to do if another node's libvirt does not answer</shortdesc>
<content type="select" default="fail"><option value="start"/><option value="fail"/></content>
</parameter>
<parameter name="allow_emulation" required="0" reloadable="1">
<longdesc lang="en">
Accepts a definition of type qemu, and qemu:commandline. Under software emulation an unmodified QEMU deadlocks at its first checkpoint.
</longdesc>
<shortdesc lang="en">Accept a guest without KVM, for tests</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="hypervisor" required="0" reloadable="0">
<longdesc lang="en">
URI of the local libvirt connection, for example qemu:///system.
</longdesc>
<shortdesc lang="en">libvirt connection URI</shortdesc>
<content type="string" default="qemu:///system"/>
</parameter>
<parameter name="force_stop" required="0" reloadable="1">
<longdesc lang="en">
Stops the guest by cutting its power at once, without a shutdown. Its file systems have to recover at the next start.
</longdesc>
<shortdesc lang="en">Destroy the guest instead of shutting it down</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="shutdown_mode" required="0" reloadable="1">
<longdesc lang="en">
One or more methods, in the order of their use, separated by commas: acpi, agent, initctl, signal, paravirt. If a method fails or the guest does not react, the next one is used. Default: the hypervisor's own. A guest that does not shut down in time is destroyed, within the stop timeout.
</longdesc>
<shortdesc lang="en">Methods to shut the guest down</shortdesc>
<content type="string"/>
</parameter>
<parameter name="autostart" required="0" reloadable="1">
<longdesc lang="en">
libvirt starts a persistent guest that is marked autostart when the node boots, without the cluster, and the guest may then run twice. clear: start and migration remove the mark. refuse: they fail until an administrator removes it (virsh autostart --disable).
</longdesc>
<shortdesc lang="en">What to do if libvirt would start the guest at boot</shortdesc>
<content type="select" default="clear"><option value="clear"/><option value="refuse"/></content>
</parameter>
<parameter name="migration_transport" required="0" reloadable="1">
<longdesc lang="en">
Transport for the connection to the target's libvirt, such as tls, tcp or ssh. Default: libvirt's own, which is tls. It becomes part of the remote URI, as in qemu+ssh://node2/system. It encrypts the connection between the libvirt daemons only. The guest's memory is sent separately and unencrypted, unless migration_tls is set.
</longdesc>
<shortdesc lang="en">Transport to the target's libvirt</shortdesc>
<content type="string"/>
</parameter>
<parameter name="remoteuri" required="0" reloadable="1">
<longdesc lang="en">
URI by which the source connects to the target's libvirt, with %n for the target node's name, for example qemu+ssh://admin@%n/system. It replaces the URI made from hypervisor, migration_transport and migration_network_suffix.
</longdesc>
<shortdesc lang="en">URI of the target's libvirt</shortdesc>
<content type="string"/>
</parameter>
<parameter name="migration_user" required="0" reloadable="1">
<longdesc lang="en">
User name for the connection to the target's libvirt, as in qemu+ssh://admin@node2/system. Not used with remoteuri.
</longdesc>
<shortdesc lang="en">User in the URI of the target's libvirt</shortdesc>
<content type="string"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="60s"/>
<action name="stop" timeout="120s"/>
<action name="promote" timeout="180s"/>
<action name="demote" timeout="120s"/>
<action name="monitor" timeout="30s" interval="2s" depth="0" role="Promoted"/>
<action name="monitor" timeout="30s" interval="3s" depth="0" role="Unpromoted"/>
<action name="notify" timeout="20s"/>
<action name="reload-agent" timeout="20s"/>
<action name="validate-all" timeout="20s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
