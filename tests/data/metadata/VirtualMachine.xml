<?xml version="1.0"?>
<resource-agent name="VirtualMachine" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Starts, stops, monitors and live-migrates one virtual machine through libvirt.

The guest is given either by its XML file (config), or by name or UUID (domain). With
config it is transient: libvirt forgets it when it stops. With domain it must be defined
in libvirt on every node that may run it.

stop reports success only after libvirt and the process table prove that no emulator of
the guest is left on the node. A missing file, a wrong parameter or a dead libvirt never
makes a running guest count as stopped. If libvirt does not answer, the agent ends the
emulator itself, identified by UUID.

For live migration set the meta attribute allow-migrate=true. The target is checked
before the migration begins. A migration that does not complete in time is aborted, and
the guest keeps running on the source. Give migrate_to a timeout that is long enough for
the guest's memory.
</longdesc>
<shortdesc lang="en">Runs a libvirt virtual machine, at most once in the cluster</shortdesc>
<parameters>
<parameter name="config" required="0" reloadable="0" unique-group="config">
<longdesc lang="en">
Absolute path of the libvirt XML that describes the guest. It must be readable under the same path on every node that may run the guest: on shared storage, or copied to each node. Give either config or domain.
</longdesc>
<shortdesc lang="en">Path of the guest's libvirt XML</shortdesc>
<content type="string"/>
</parameter>
<parameter name="domain" required="0" reloadable="0" unique-group="domain">
<longdesc lang="en">
Name or UUID of a persistent guest. It must be defined (virsh define) on every node that may run it, and not be marked autostart. Give either config or domain.
</longdesc>
<shortdesc lang="en">Name or UUID of a guest defined in libvirt</shortdesc>
<content type="string"/>
</parameter>
<parameter name="hypervisor" required="0" reloadable="0">
<longdesc lang="en">
URI of the local libvirt connection, for example qemu:///system.
</longdesc>
<shortdesc lang="en">libvirt connection URI</shortdesc>
<content type="string" default="qemu:///system"/>
</parameter>
<parameter name="mirror" required="0" reloadable="0" unique-group="mirror">
<longdesc lang="en">
Name of the mirror that has the guest's disks. A start makes it primary, and is refused unless this node's copy is up to date. A stop makes it secondary. A live migration needs both copies in sync. ocf:vmha:Mirror must run on both nodes.
</longdesc>
<shortdesc lang="en">Name of the guest's DRBD mirror</shortdesc>
<content type="string"/>
</parameter>
<parameter name="lvm" required="0" reloadable="1">
<longdesc lang="en">
STORAGE/OWNER: a storage with the key lvm in the cluster file, and the name under which the guest's disks were made there. vmha create sets it, and vmha move --storage changes it.
</longdesc>
<shortdesc lang="en">The guest's volumes on shared LVM</shortdesc>
<content type="string"/>
</parameter>
<parameter name="rbd" required="0" reloadable="1">
<longdesc lang="en">
STORAGE/OWNER: a storage with the key rbd in the cluster file, and the name under which the guest's disks were made there. vmha create sets it, and vmha move --storage changes it.
</longdesc>
<shortdesc lang="en">The guest's images in Ceph</shortdesc>
<content type="string"/>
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
<parameter name="start_resources" required="0" reloadable="1">
<longdesc lang="en">
Starts inactive virtual networks and storage pools that the guest's definition names: before the guest starts, and on the target before a migration. They are never stopped.
</longdesc>
<shortdesc lang="en">Start the networks and storage pools that the guest uses</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="panic_device" required="0" reloadable="1">
<longdesc lang="en">
Without a panic device, a guest whose kernel has panicked counts as running. defined: the guest has the devices of its definition. add: from its next start on, a guest without one gets pvpanic, and on_crash=preserve instead of destroy; its stored definition is not changed. That needs an x86 guest of QEMU with ACPI, without a TPM, and with a machine type of QEMU 5.2 or later.
</longdesc>
<shortdesc lang="en">Whether a start adds a panic device</shortdesc>
<content type="select" default="defined"><option value="defined"/><option value="add"/></content>
</parameter>
<parameter name="autostart" required="0" reloadable="1">
<longdesc lang="en">
libvirt starts a persistent guest that is marked autostart when the node boots, without the cluster, and the guest may then run twice. clear: start and migration remove the mark. refuse: they fail until an administrator removes it (virsh autostart --disable).
</longdesc>
<shortdesc lang="en">What to do if libvirt would start the guest at boot</shortdesc>
<content type="select" default="clear"><option value="clear"/><option value="refuse"/></content>
</parameter>
<parameter name="leftover_definition" required="0" reloadable="1">
<longdesc lang="en">
A guest given by config needs no definition in libvirt. If one exists (virsh define, virt-manager), it is kept, or undefined after the guest is proven stopped. It is never undefined if config lies in libvirt's own folder, because libvirt would delete the file, or if the guest has a saved memory image or a snapshot.
</longdesc>
<shortdesc lang="en">Keep or remove a leftover definition of a guest given by config</shortdesc>
<content type="select" default="keep"><option value="keep"/><option value="undefine"/></content>
</parameter>
<parameter name="nvram" required="0" reloadable="1">
<longdesc lang="en">
Only with leftover_definition=undefine: the guest's UEFI variable store is kept, or removed with the definition. On a mirror it is always kept.
</longdesc>
<shortdesc lang="en">Keep or remove UEFI variables when a definition is undefined</shortdesc>
<content type="select" default="keep"><option value="keep"/><option value="remove"/></content>
</parameter>
<parameter name="tpm_state" required="0" reloadable="1">
<longdesc lang="en">
Only with leftover_definition=undefine: the state of the guest's emulated TPM is kept, or removed with the definition.
</longdesc>
<shortdesc lang="en">Keep or remove TPM state when a definition is undefined</shortdesc>
<content type="select" default="keep"><option value="keep"/><option value="remove"/></content>
</parameter>
<parameter name="peer_unknown" required="0" reloadable="1">
<longdesc lang="en">
Before a start, the libvirt of every other online node is asked whether this guest (by UUID) runs there. If it does, the start fails and names the node. A node that refuses, or does not answer within 15 s, is unknown. start: the guest is started anyway, so that one dead libvirt does not keep it down. fail: the node is asked until shortly before the timeout, then the start fails.
</longdesc>
<shortdesc lang="en">What to do if another node does not answer before a start</shortdesc>
<content type="select" default="start"><option value="start"/><option value="fail"/></content>
</parameter>
<parameter name="save_config_on_stop" required="0" reloadable="1">
<longdesc lang="en">
When the guest is stopped or migrated and its definition has changed since it started on the node, the definition is written to config. Devices attached to the running guest are kept this way. A file with the same content is not written again. The file is replaced in one step; a failure is logged and does not affect the stop.
</longdesc>
<shortdesc lang="en">Write the running definition back to config at stop</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="sync_config_on_stop" required="0" reloadable="1">
<longdesc lang="en">
Like save_config_on_stop; csync2 then sends the written file to the other nodes.
</longdesc>
<shortdesc lang="en">Send config to the other nodes with csync2 at stop</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="snapshot" required="0" reloadable="1">
<deprecated><desc lang="en">Not supported; the guest is shut down instead</desc></deprecated>
<longdesc lang="en">
Not supported. The guest is shut down instead. A memory image that is resumed after the guest has run elsewhere destroys its file systems; live migration keeps a guest running through maintenance.
</longdesc>
<shortdesc lang="en">Folder for memory images</shortdesc>
<content type="string"/>
</parameter>
<parameter name="backingfile" required="0" reloadable="1">
<deprecated><desc lang="en">Not supported; create the overlay once with qemu-img create -b</desc></deprecated>
<longdesc lang="en">
Not supported. Create the overlay once with qemu-img create -b, or give the disk the element &lt;transient/&gt; in the definition.
</longdesc>
<shortdesc lang="en">Image below a copy-on-write disk</shortdesc>
<content type="string"/>
</parameter>
<parameter name="stateless" required="0" reloadable="1">
<deprecated><desc lang="en">Not supported; give the disk the element &lt;transient/&gt;</desc></deprecated>
<longdesc lang="en">
Not supported. Give the disk the element &lt;transient/&gt; in the definition: libvirt then drops what was written when the guest stops.
</longdesc>
<shortdesc lang="en">Make the guest forget its changes</shortdesc>
<content type="boolean"/>
</parameter>
<parameter name="copyindirs" required="0" reloadable="1">
<deprecated><desc lang="en">Not supported; prepare the image before the guest is started</desc></deprecated>
<longdesc lang="en">
Not supported. Prepare the image before the guest is started, with virt- copy-in or cloud-init, or in a resource ordered before the guest.
</longdesc>
<shortdesc lang="en">Folders copied into a new image</shortdesc>
<content type="string"/>
</parameter>
<parameter name="monitor_scripts" required="0" reloadable="1">
<longdesc lang="en">
Absolute paths of programs, separated by spaces. A recurring monitor runs them one after the other if the guest is running. If one exits with a code other than 0, the monitor fails and Pacemaker restarts the guest. monitor_script_timeout limits their time. They run at check level 20, and in a monitor without a level. The environment contains VMHA_GUEST_NAME, VMHA_GUEST_UUID and VMHA_URI.
</longdesc>
<shortdesc lang="en">Programs that must succeed for the guest to count as healthy</shortdesc>
<content type="string"/>
</parameter>
<parameter name="paused_policy" required="0" reloadable="1">
<longdesc lang="en">
Result of the monitor for a guest that an administrator has paused (virsh suspend). fail: the monitor fails and Pacemaker restarts the guest. degraded: Pacemaker shows the guest as degraded and does not restart it. ok: the guest counts as running; if libvirt does not know the reason of the pause, it is degraded.
</longdesc>
<shortdesc lang="en">Monitor result for a guest paused by an administrator</shortdesc>
<content type="select" default="ok"><option value="ok"/><option value="degraded"/><option value="fail"/></content>
</parameter>
<parameter name="io_error_policy" required="0" reloadable="1">
<longdesc lang="en">
Result of the monitor for a guest that its hypervisor has paused because of a disk I/O error other than a lack of space. fail: the monitor fails and Pacemaker restarts the guest. degraded: Pacemaker shows the guest as degraded and does not restart it. ok: the guest counts as running. auto: degraded while an ocf:vmha:StorageGuard on this node watches its storage and can resume it, else fail.
</longdesc>
<shortdesc lang="en">Monitor result for a guest paused by a disk I/O error</shortdesc>
<content type="select" default="auto"><option value="auto"/><option value="ok"/><option value="degraded"/><option value="fail"/></content>
</parameter>
<parameter name="no_space_policy" required="0" reloadable="1">
<longdesc lang="en">
Result of the monitor for a guest that its hypervisor has paused because the storage below a disk is full. A restart does not free space: free some, then run virsh resume. fail: the monitor fails and Pacemaker restarts the guest. degraded: Pacemaker shows the guest as degraded and does not restart it. ok: the guest counts as running.
</longdesc>
<shortdesc lang="en">Monitor result for a guest paused for lack of disk space</shortdesc>
<content type="select" default="degraded"><option value="ok"/><option value="degraded"/><option value="fail"/></content>
</parameter>
<parameter name="panic_policy" required="0" reloadable="1">
<longdesc lang="en">
Result of the monitor for a guest that has crashed, has panicked or was paused by its watchdog, and that libvirt keeps (on_crash=preserve). fail: the monitor fails and Pacemaker restarts the guest. degraded: Pacemaker shows the guest as degraded and does not restart it. ok: the guest counts as running.
</longdesc>
<shortdesc lang="en">Monitor result for a crashed or panicked guest</shortdesc>
<content type="select" default="fail"><option value="ok"/><option value="degraded"/><option value="fail"/></content>
</parameter>
<parameter name="suspended_policy" required="0" reloadable="1">
<longdesc lang="en">
Result of the monitor for a guest that its own power management has suspended. fail: the monitor fails and Pacemaker restarts the guest. degraded: Pacemaker shows the guest as degraded and does not restart it. ok: the guest counts as running.
</longdesc>
<shortdesc lang="en">Monitor result for a guest in suspend-to-RAM</shortdesc>
<content type="select" default="fail"><option value="ok"/><option value="degraded"/><option value="fail"/></content>
</parameter>
<parameter name="guest_agent" required="0" reloadable="1">
<longdesc lang="en">
From check level 10 on, the monitor asks the guest agent for an answer. auto: only if the definition has its channel and the agent has opened it in the guest. required: the monitor fails if there is no answer for hang_timeout seconds; a missing channel is only shown as degraded. ignore: the agent is not asked, and hangs are not detected.
</longdesc>
<shortdesc lang="en">Whether the guest agent must answer</shortdesc>
<content type="select" default="auto"><option value="auto"/><option value="required"/><option value="ignore"/></content>
</parameter>
<parameter name="agent_timeout" required="0" reloadable="1">
<longdesc lang="en">
Seconds the guest agent may take to answer a check.
</longdesc>
<shortdesc lang="en">Seconds the guest agent may take to answer</shortdesc>
<content type="integer" default="5"/>
</parameter>
<parameter name="hang_timeout" required="0" reloadable="1">
<longdesc lang="en">
From check level 10 on: a guest counts as hung if its agent is connected but silent, its disks and network cards have been idle for this many seconds and three monitors, and its vCPUs are stuck in its kernel. So does one whose QEMU has not answered libvirt for this long and does not execute, unless it may wait for storage. A silent guest whose kernel idles is shown as degraded, as is a libvirt job without progress. 0 disables the detection of hangs.
</longdesc>
<shortdesc lang="en">Seconds without a sign of life before a guest counts as hung</shortdesc>
<content type="integer" default="120"/>
</parameter>
<parameter name="hang_policy" required="0" reloadable="1">
<longdesc lang="en">
Result of a monitor of check level 10 for a hung guest. fail: the monitor fails and Pacemaker restarts the guest. degraded: Pacemaker shows the guest as degraded and does not restart it. ok: the guest counts as running.
</longdesc>
<shortdesc lang="en">Monitor result for a hung guest</shortdesc>
<content type="select" default="degraded"><option value="ok"/><option value="degraded"/><option value="fail"/></content>
</parameter>
<parameter name="monitor_script_timeout" required="0" reloadable="1">
<longdesc lang="en">
Seconds each of the monitor_scripts may take. 0: no limit but the monitor's own timeout, which they share.
</longdesc>
<shortdesc lang="en">Seconds each monitor script may take</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="migration_transport" required="0" reloadable="1">
<longdesc lang="en">
Transport for the connection to the target's libvirt, such as tls, tcp or ssh. Default: libvirt's own, which is tls. It becomes part of the remote URI, as in qemu+ssh://node2/system. It encrypts the connection between the libvirt daemons only. The guest's memory is sent separately and unencrypted, unless migration_tls is set.
</longdesc>
<shortdesc lang="en">Transport to the target's libvirt</shortdesc>
<content type="string"/>
</parameter>
<parameter name="migrateuri" required="0" reloadable="1">
<longdesc lang="en">
URI to which the guest's memory is sent, for example tcp://%n-mig. %n is replaced by the target node's name, including migration_network_suffix. Default: the target offers an address and a free port.
</longdesc>
<shortdesc lang="en">URI for the guest's memory</shortdesc>
<content type="string"/>
</parameter>
<parameter name="remoteuri" required="0" reloadable="1">
<longdesc lang="en">
URI by which the source connects to the target's libvirt, with %n for the target node's name, for example qemu+ssh://admin@%n/system. It replaces the URI made from hypervisor, migration_transport and migration_network_suffix.
</longdesc>
<shortdesc lang="en">URI of the target's libvirt</shortdesc>
<content type="string"/>
</parameter>
<parameter name="migration_network_suffix" required="0" reloadable="1">
<longdesc lang="en">
Text appended to the first label of the target's node name, so that libvirt's connection and the guest's memory use another network: with -mig, node2.example becomes node2-mig.example.
</longdesc>
<shortdesc lang="en">Suffix of the target's name in the migration network</shortdesc>
<content type="string"/>
</parameter>
<parameter name="migration_downtime" required="0" reloadable="1">
<longdesc lang="en">
Maximum time in milliseconds for which the guest may be paused at the end of a live migration. 0: the hypervisor's default (QEMU: 300).
</longdesc>
<shortdesc lang="en">Maximum downtime of a live migration, in ms</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="migration_speed" required="0" reloadable="1">
<longdesc lang="en">
Maximum bandwidth of a live migration in MiB/s. 0: the hypervisor's default.
</longdesc>
<shortdesc lang="en">Maximum bandwidth of a migration, in MiB/s</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="migration_user" required="0" reloadable="1">
<longdesc lang="en">
User name for the connection to the target's libvirt, as in qemu+ssh://admin@node2/system. Not used with remoteuri.
</longdesc>
<shortdesc lang="en">User in the URI of the target's libvirt</shortdesc>
<content type="string"/>
</parameter>
<parameter name="migrateport" required="0" reloadable="1">
<longdesc lang="en">
TCP port on the target to which the guest's memory is sent, if migrateuri does not name one. 0: the target chooses a free port, so that parallel migrations do not conflict.
</longdesc>
<shortdesc lang="en">Port for the guest's memory</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="migrate_options" required="0" reloadable="1">
<longdesc lang="en">
Options of virsh migrate, separated by spaces, such as --p2p or --bandwidth=100, for a resource that was a VirtualDomain. A migration_* parameter takes precedence over the matching option. --persistent and --undefinesource have no effect. start and validate-all refuse an unknown option; a migration ignores it. Use the migration_* parameters for new resources.
</longdesc>
<shortdesc lang="en">Options of virsh migrate</shortdesc>
<content type="string"/>
</parameter>
<parameter name="migration_downtime_max" required="0" reloadable="1">
<longdesc lang="en">
While a guest changes its memory faster than it can be sent, the permitted downtime is raised step by step from migration_downtime to this number of milliseconds. 0: it is not raised.
</longdesc>
<shortdesc lang="en">Maximum downtime if a migration does not converge, in ms</shortdesc>
<content type="integer" default="2000"/>
</parameter>
<parameter name="migration_auto_converge" required="0" reloadable="1">
<longdesc lang="en">
QEMU throttles the processors of a guest that changes its memory faster than it can be sent, until the migration can complete. Without it the migration may have to be aborted.
</longdesc>
<shortdesc lang="en">Slow the guest down if its migration does not converge</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="migration_compression" required="0" reloadable="1">
<longdesc lang="en">
Compression method for the guest's memory during migration: none, xbzrle (sends only the changed part of a page) or mt (several threads; not with migration_parallel).
</longdesc>
<shortdesc lang="en">Compression of the guest's memory during migration</shortdesc>
<content type="select" default="none"><option value="none"/><option value="xbzrle"/><option value="mt"/></content>
</parameter>
<parameter name="migration_parallel" required="0" reloadable="1">
<longdesc lang="en">
Number of connections over which the guest's memory is sent in parallel. 0: a single connection.
</longdesc>
<shortdesc lang="en">Number of parallel connections of a migration</shortdesc>
<content type="integer" default="0"/>
</parameter>
<parameter name="migration_auto_parallel" required="0" reloadable="1">
<longdesc lang="en">
Unless migration_parallel is given, a link of more than 10 Gbit/s gets one connection for each 10 Gbit/s, and at most 8. Not with TLS, compression, post-copy or a tunnel, nor between different releases of QEMU.
</longdesc>
<shortdesc lang="en">Use parallel connections on a fast link</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="migration_postcopy" required="0" reloadable="1">
<longdesc lang="en">
A migration that would otherwise be aborted is switched to post-copy: the guest continues on the target and fetches its memory from the source. If the network or the source fails during that time, the guest is lost.
</longdesc>
<shortdesc lang="en">Use post-copy if a migration does not converge</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="migration_mode" required="0" reloadable="1">
<longdesc lang="en">
direct: the agent controls both libvirt daemons. p2p: the source's daemon controls the target's. tunnelled: like p2p, and the memory is sent through libvirt's own connection; migrateuri, migrateport, migration_parallel and migration_postcopy have no effect, and migration_tls is refused. If the agent dies, libvirt aborts a direct migration; the others continue, and the next migrate_to joins them.
</longdesc>
<shortdesc lang="en">Which process controls a migration</shortdesc>
<content type="select" default="direct"><option value="direct"/><option value="p2p"/><option value="tunnelled"/></content>
</parameter>
<parameter name="migration_tls" required="0" reloadable="1">
<longdesc lang="en">
Sends the guest's memory over TLS. libvirt must be configured for it on all nodes (/etc/pki/qemu or migrate_tls_x509_cert_dir).
</longdesc>
<shortdesc lang="en">Encrypt the guest's memory during migration</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="migration_copy_storage" required="0" reloadable="1">
<longdesc lang="en">
none: every writable disk must be on shared storage. all: image files on a local file system of the source are copied completely. inc: only their top layer is copied; the base image must exist on the target. Images of the right size must exist on the target. If it is unclear whether a disk is shared (a block device), name the disks to copy with --migrate-disks in migrate_options.
</longdesc>
<shortdesc lang="en">Copy disks that are not shared</shortdesc>
<content type="select" default="none"><option value="none"/><option value="all"/><option value="inc"/></content>
</parameter>
<parameter name="cold_migration" required="0" reloadable="1">
<longdesc lang="en">
For hypervisors without live migration, such as lxc: migrate_to shuts the guest down, with proof, and migrate_from starts it. Without it migrate_to fails, and Pacemaker stops and starts the guest, as it does without allow-migrate.
</longdesc>
<shortdesc lang="en">Migrate by stop and start if live migration is not possible</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="autoset_utilization_cpu" required="0" reloadable="1">
<longdesc lang="en">
Writes the guest's number of virtual processors to the utilization attribute cpu of the resource when the guest starts, arrives by migration or is reconfigured, and only if the value differs. Pacemaker uses it if placement-strategy is set and the nodes have a capacity of that name (ocf:vmha:NodeCapacity).
</longdesc>
<shortdesc lang="en">Keep the resource's utilization attribute cpu up to date</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="autoset_utilization_host_memory" required="0" reloadable="1">
<longdesc lang="en">
Writes the guest's memory in MiB to the utilization attribute host_memory of the resource when the guest starts, arrives by migration or is reconfigured, and only if the value differs. Pacemaker uses it if placement-strategy is set and the nodes have a capacity of that name (ocf:vmha:NodeCapacity).
</longdesc>
<shortdesc lang="en">Keep the resource's utilization attribute host_memory up to date</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="autoset_utilization_hv_memory" required="0" reloadable="1">
<longdesc lang="en">
Writes the guest's memory in MiB to the utilization attribute hv_memory of the resource when the guest starts, arrives by migration or is reconfigured, and only if the value differs. Pacemaker uses it if placement-strategy is set and the nodes have a capacity of that name (ocf:vmha:NodeCapacity).
</longdesc>
<shortdesc lang="en">Keep the resource's utilization attribute hv_memory up to date</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="autoset_utilization_guests" required="0" reloadable="1">
<longdesc lang="en">
Writes the number 1 to the utilization attribute guests of the resource when the guest starts, arrives by migration or is reconfigured, and only if the value differs. It limits the number of guests on a node if placement-strategy is set and the nodes have a capacity of that name (ocf:vmha:NodeCapacity).
</longdesc>
<shortdesc lang="en">Keep the resource's utilization attribute guests up to date</shortdesc>
<content type="boolean" default="true"/>
</parameter>
<parameter name="unset_utilization_cpu" required="0" reloadable="1">
<longdesc lang="en">
Removes the utilization attribute cpu from the resource. autoset_utilization_cpu takes precedence.
</longdesc>
<shortdesc lang="en">Remove the resource's utilization attribute cpu</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="unset_utilization_host_memory" required="0" reloadable="1">
<longdesc lang="en">
Removes the utilization attribute host_memory from the resource. autoset_utilization_host_memory takes precedence.
</longdesc>
<shortdesc lang="en">Remove the resource's utilization attribute host_memory</shortdesc>
<content type="boolean" default="false"/>
</parameter>
<parameter name="unset_utilization_hv_memory" required="0" reloadable="1">
<longdesc lang="en">
Removes the utilization attribute hv_memory from the resource. autoset_utilization_hv_memory takes precedence.
</longdesc>
<shortdesc lang="en">Remove the resource's utilization attribute hv_memory</shortdesc>
<content type="boolean" default="false"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="90s"/>
<action name="stop" timeout="90s"/>
<action name="status" timeout="30s" interval="10s" depth="0"/>
<action name="monitor" timeout="30s" interval="10s" depth="0"/>
<action name="monitor" timeout="30s" interval="60s" depth="10"/>
<action name="monitor" timeout="60s" interval="300s" depth="20"/>
<action name="migrate_to" timeout="120s"/>
<action name="migrate_from" timeout="60s"/>
<action name="reload-agent" timeout="20s"/>
<action name="validate-all" timeout="10s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
