<?xml version="1.0"?>
<resource-agent name="NodeHealth" version="1.0.0">
<version>1.1</version>
<longdesc lang="en">
Checks the node's hardware and network: memory errors, the management controller
(temperatures, fans, power supplies, event log), disks, software RAID, multipath, bonds
and bridges, and overload. The result is one verdict for the node: good, no new guests,
or leave. Use it as a clone with allow-unhealthy-nodes=true.

The verdict is published in the node attribute #health-vmha, for Pacemaker's option
node-health-strategy=progressive. node-health-base must not be smaller than leave_score.
Guests then migrate to another node if one can take them, and stay if none can. The node
attribute vmha-health has the reasons.

What cannot be checked is unknown, never sick. Only one node at a time lets its guests
leave, at most once an hour, and only if another node is healthy. If several nodes have
the same problem with temperature, power, storage paths or links, no guest moves.
</longdesc>
<shortdesc lang="en">Moves guests off a node that is about to fail</shortdesc>
<parameters>
<parameter name="leave_score" required="0" reloadable="1">
<longdesc lang="en">
Pacemaker subtracts it from the node's score for each resource. It must be larger than resource-stickiness and all scores of location constraints together, and not larger than node-health-base.
</longdesc>
<shortdesc lang="en">How much the node's score falls when guests should leave</shortdesc>
<content type="integer" default="500000"/>
</parameter>
<parameter name="no_new_guests_score" required="0" reloadable="1">
<longdesc lang="en">
It must be smaller than resource-stickiness, so that running guests stay, and larger than the scores by which guests prefer nodes.
</longdesc>
<shortdesc lang="en">How much the node's score falls when it should get no new guests</shortdesc>
<content type="integer" default="50000"/>
</parameter>
<parameter name="verdict_limits" required="0" reloadable="1">
<longdesc lang="en">
Makes findings less severe, for example: fan=good, disk=no-new-guests, temperature:Inlet Temp=good. Each entry has a finding's code, optionally the part that it is about, and good, no-new-guests or leave. The codes are memory-corrected, memory-uncorrected, machine-check, pcie-fatal, temperature, power-supply, no-power, fan, hardware, disk, raid, path, no-path, link, no-link, pressure.
</longdesc>
<shortdesc lang="en">The worst verdict that some findings may have</shortdesc>
<content type="string"/>
</parameter>
<parameter name="memory_errors" required="0" reloadable="1">
<longdesc lang="en">
If a memory module has had more corrected errors in 24 h, guests leave the node. 0: guests never leave because of corrected errors.
</longdesc>
<shortdesc lang="en">Corrected errors of a memory module in 24 h after which guests leave</shortdesc>
<content type="integer" default="50"/>
</parameter>
<parameter name="memory_error_days" required="0" reloadable="1">
<longdesc lang="en">
If a memory module has had corrected errors on this number of the last seven days, the node gets no new guests. 0: the days are not counted.
</longdesc>
<shortdesc lang="en">Days with corrected errors after which the node gets no new guests</shortdesc>
<content type="integer" default="2"/>
</parameter>
<parameter name="bridges" required="0" reloadable="1">
<longdesc lang="en">
Guests leave the node if one of these bridges has no link to the network. Empty: all bridges whose link has worked since the node was booted. Open vSwitch shows all its bridges as ovs-system.
</longdesc>
<shortdesc lang="en">Bridges that must have a link, separated by spaces</shortdesc>
<content type="string"/>
</parameter>
<parameter name="pressure_memory" required="0" reloadable="1">
<longdesc lang="en">
If all work waited for memory for more than this percentage of the last five minutes, the node gets no new guests. 0: it is not checked.
</longdesc>
<shortdesc lang="en">Pressure (memory) in percent above which the node gets no new guests</shortdesc>
<content type="integer" default="10"/>
</parameter>
<parameter name="pressure_io" required="0" reloadable="1">
<longdesc lang="en">
If all work waited for disks for more than this percentage of the last five minutes, the node gets no new guests. 0: it is not checked.
</longdesc>
<shortdesc lang="en">Pressure (io) in percent above which the node gets no new guests</shortdesc>
<content type="integer" default="40"/>
</parameter>
<parameter name="pressure_cpu" required="0" reloadable="1">
<longdesc lang="en">
If some work waited for a processor for more than this percentage of the last five minutes, the node gets no new guests. 0: it is not checked.
</longdesc>
<shortdesc lang="en">Pressure (cpu) in percent above which the node gets no new guests</shortdesc>
<content type="integer" default="80"/>
</parameter>
</parameters>
<actions>
<action name="start" timeout="60s"/>
<action name="stop" timeout="20s"/>
<action name="monitor" timeout="30s" interval="60s" depth="0"/>
<action name="reload-agent" timeout="30s"/>
<action name="validate-all" timeout="10s" depth="0"/>
<action name="meta-data" timeout="5s"/>
</actions>
</resource-agent>
