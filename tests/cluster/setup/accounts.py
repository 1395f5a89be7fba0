"""What the proof of fencing needs on bare machines."""

from cluster.guides.test_guide import typed
from lab.embedded.plan import BMC_OPERATOR, BMC_PASSWORD

# A node is off when all its processes have ended, and that takes a processor.
UNITS = "/etc/systemd/system/vmha-.service.d"
NOT_IDLE = "[Service]\nCPUSchedulingPolicy=other\nNice=0\n"


def write_accounts(nodes, desk):
    """Give the desk the file ``controllers``, and let the nodes go off promptly."""
    lines = [
        f"{node.name} {node.bmc.address} {BMC_OPERATOR} {BMC_PASSWORD}\n"
        for node in nodes
    ]
    typed(desk, "umask 077; cat >controllers", "".join(lines))
    for node in nodes:
        typed(node, f"mkdir -p {UNITS}; cat >{UNITS}/lab.conf", NOT_IDLE)
