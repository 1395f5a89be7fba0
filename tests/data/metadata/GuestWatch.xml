<?xml version="1.0"?>
<resource-agent name="GuestWatch" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Listens to libvirt's events on its node. If a guest of an ocf:vmha:VirtualMachine
resource dies, panics, or is paused by a disk error or its watchdog, the listener
repeats the resource's monitor and reports a failure to Pacemaker at once, not only at
the next monitor. It also answers the recurring monitors of running guests, which then
cost little more than the start of Python.

Create one resource for the cluster, as a clone. The listener never starts, stops or
resumes a guest. It reports nothing during an operation of the resource, in maintenance
mode, or if a guest is migrated or shuts down from inside. On a node without a listener,
each monitor checks its guest itself.
</longdesc>
<shortdesc lang="en">Reports at once when a guest has died, hangs or cannot write</shortdesc>
<parameters>
<parameter name="hypervisor" required="0" reloadable="0">
<longdesc lang="en">
URI of the local libvirt connection whose guests are watched. For guests of other connections, GuestWatch has no effect.
</longdesc>
<shortdesc lang="en">libvirt connection URI</shortdesc>
<content type="string" default="qemu:///system"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="20s"/>
<action name="stop" timeout="20s"/>
<action name="monitor" timeout="10s" interval="5s" depth="0"/>
<action name="validate-all" timeout="10s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
