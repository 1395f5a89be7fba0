"""What is compared: vmha, and the agents an administrator has without it.

Both get the same cluster, the same guests and the same settings; the peers get
``lanplus=1 cipher=3``, without which fence_ipmilan does not reach a modern BMC in time.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from lab import Lab

GUESTS = ("web1", "web2", "web3")


@dataclass(frozen=True)
class Suite:
    """The agents of one side."""

    name: str
    resource: str
    fencing: str
    fencing_options: tuple[str, ...] = ()


VMHA = Suite("vmha", "ocf:vmha:VirtualMachine", "fence_vmha_ipmi")
PEERS = Suite(
    "VirtualDomain",
    "ocf:heartbeat:VirtualDomain",
    "fence_ipmilan",
    ("lanplus=1", "cipher=3"),
)


def fencing_words(lab: Lab, suite: Suite, node: str) -> list[str]:
    """Return the words of ``pcs`` that make a node's fencing device.

    The action limit is the manual's. The device is sticky, as in a cluster from a
    cluster file: otherwise Pacemaker moves it during a failover, only for balance.
    """
    bmc = lab.node(node).bmc
    access = [f"ip={bmc.address}", f"username={bmc.user}", f"password={bmc.password}"]
    fencer = [f"pcmk_host_list={node}", "pcmk_action_limit=-1"]
    options = [*fencer, *access, *suite.fencing_options]
    watching = ["op", "monitor", "interval=60s"]
    head = ["stonith", "create", f"fence-{node}", suite.fencing]
    return [*head, *options, *watching, "meta", "resource-stickiness=1"]


def guest_words(lab: Lab, suite: Suite, guest: str) -> list[str]:
    """Return the words of ``pcs`` that make a guest's resource."""
    options = [f"config={lab.guest_file(guest)}", "migration_transport=tcp"]
    watching = ["op", "monitor", "interval=10s", "timeout=30s"]
    meta = ["meta", "allow-migrate=true"]
    return ["resource", "create", guest, suite.resource, *options, *watching, *meta]


def guest_words_of_crm(lab: Lab, suite: Suite, guest: str) -> list[str]:
    """Return the words of ``crm`` that make a guest's resource."""
    options = [f"config={lab.guest_file(guest)}", "migration_transport=tcp"]
    watching = ["op", "monitor", "interval=10s", "timeout=30s"]
    meta = ["meta", "allow-migrate=true"]
    head = ["configure", "primitive", guest, suite.resource]
    return [*head, "params", *options, *watching, *meta]
