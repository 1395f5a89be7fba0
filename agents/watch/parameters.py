"""The declaration of ``ocf:vmha:GuestWatch``: its texts and its parameter."""

from __future__ import annotations

from vmha.agents.hypervisor.uri import SYSTEM
from vmha.agents.protocol.parameters import STRING, Parameter
from vmha.agents.vm.declared.checks import connection_uri

NAME = "GuestWatch"
SHORTDESC = "Reports at once when a guest has died, hangs or cannot write"
LONGDESC = """\
Listens to libvirt's events on its node. If a guest of an ocf:vmha:VirtualMachine
resource dies, panics, or is paused by a disk error or its watchdog, the listener
repeats the resource's monitor and reports a failure to Pacemaker at once, not only at
the next monitor. It also answers the recurring monitors of running guests, which then
cost little more than the start of Python.

Create one resource for the cluster, as a clone. The listener never starts, stops or
resumes a guest. It reports nothing during an operation of the resource, in maintenance
mode, or if a guest is migrated or shuts down from inside. On a node without a listener,
each monitor checks its guest itself."""

PARAMETERS: tuple[Parameter, ...] = (
    Parameter(
        "hypervisor",
        STRING,
        "libvirt connection URI",
        "URI of the local libvirt connection whose guests are watched. For guests of "
        "other connections, GuestWatch has no effect.",
        default=SYSTEM,
        check=connection_uri,
    ),
)
