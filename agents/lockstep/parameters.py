"""The declaration of ``ocf:vmha:LockstepMachine``: its texts and parameters."""

from __future__ import annotations

import zlib

from vmha.agents.protocol.parameters import BOOLEAN, INTEGER, SELECT, STRING, Parameter
from vmha.agents.vm import parameters as virtual_machine
from vmha.agents.vm.declared.checks import absolute_path, one_word

NAME = "LockstepMachine"
SHORTDESC = "Runs a guest in lockstep on two nodes (experimental)"
LONGDESC = """\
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
vmha-lockstep-RESOURCE says whether the guest is in lockstep."""

CLONE_META = {
    "promotable": "true",
    "notify": "true",
    "clone-max": "2",
    "promoted-max": "1",
    "interleave": "true",
}
DETECTION_S = 3
SETTLE_S = 30
PORTS = range(26000, 30000)
AS_VIRTUAL_MACHINE = (
    "hypervisor",
    "force_stop",
    "shutdown_mode",
    "autostart",
    "migration_transport",
    "migration_user",
    "remoteuri",
)
PARAMETERS = (
    Parameter(
        "config",
        STRING,
        "Path of the guest's libvirt XML",
        "Absolute path of the libvirt XML that describes the guest. It must be "
        "readable under the same path on every node that may run the guest.",
        required=True,
        unique_group="config",
        check=absolute_path,
    ),
    Parameter(
        "detection_time",
        INTEGER,
        "Seconds until a silent secondary is dropped",
        "For how many seconds a lost or frozen secondary may hold the guest up. The "
        "guest then continues unprotected, until a new secondary is attached.",
        default=f"{DETECTION_S}",
        minimum=1,
        maximum=600,
        reloadable=True,
    ),
    Parameter(
        "settle_time",
        INTEGER,
        "Seconds without a secondary after a boot",
        "For how many seconds after a boot or reboot no secondary is attached. A guest "
        "that still sets up its devices would make the secondary invalid.",
        default=f"{SETTLE_S}",
        minimum=0,
        maximum=3600,
        reloadable=True,
    ),
    Parameter(
        "port",
        INTEGER,
        "TCP port of the secondary",
        "TCP port on which each node accepts checkpoints and disk writes. Each guest "
        "needs its own. The traffic is authenticated with Corosync's key, but not "
        f"encrypted. Default: from {PORTS[0]} to {PORTS[-1]}, by the resource's id.",
        minimum=1,
        maximum=65535,
        unique_group="port",
    ),
    Parameter(
        "migration_network_suffix",
        STRING,
        "Suffix of the nodes' names in the network for lockstep",
        "Text appended to the first label of a node's name, so that checkpoints, disk "
        "writes and libvirt's connection use another network: with -mig, "
        "node2.example becomes node2-mig.example.",
        reloadable=True,
        check=one_word,
    ),
    Parameter(
        "peer_unknown",
        SELECT,
        "What to do if another node's libvirt does not answer",
        "Before it starts the guest from its disk, promote asks the other online nodes "
        "whether the guest runs there. fail: it needs an answer from each. start: it "
        "logs a missing answer and continues.",
        choices=("start", "fail"),
        default="fail",
        reloadable=True,
    ),
    Parameter(
        "allow_emulation",
        BOOLEAN,
        "Accept a guest without KVM, for tests",
        "Accepts a definition of type qemu, and qemu:commandline. Under software "
        "emulation an unmodified QEMU deadlocks at its first checkpoint.",
        default="false",
        reloadable=True,
    ),
    *(p for p in virtual_machine.PARAMETERS if p.name in AS_VIRTUAL_MACHINE),
)


def default_port(resource: str) -> int:
    """Return the port of a resource that sets none; all nodes must agree on it."""
    return PORTS[zlib.crc32(resource.encode()) % len(PORTS)]
