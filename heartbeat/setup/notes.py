"""What a person should know about the servers, although it stops no set-up. Pure."""

from __future__ import annotations

from ipaddress import ip_address, ip_interface

from vmha.heartbeat.forecast.notes import listed
from vmha.heartbeat.setup import systems
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence

    from vmha.heartbeat.setup.machine import Machine
    from vmha.heartbeat.setup.plan import Site

CLOCKS_S = 1.0
MANAGED_HOSTS = "configured 'manage_etc_hosts' as True"  # in cloud-init's templates


def of_systems(machines: Sequence[Machine]) -> Iterator[str]:
    """Yield the warnings: a system that is not tested, a firewall that stays closed."""
    untested = {m.os.family: m.os.only_read for m in machines if m.os.only_read}
    for family, only_read in untested.items():
        yield (
            f"warning: vmha has not been tested on a real {family} yet. firewalld, "
            "NetworkManager and netplan were tested on Debian. What vmha assumes of "
            f"{only_read} was only read ({systems.PAGE}). Run vmha acceptance on a "
            "node before you rely on this cluster."
        )
    for name in sorted({machine.firewall.other for machine in machines} - {""}):
        nodes = listed([m.name for m in machines if m.firewall.other == name])
        yield (
            f"warning: the firewall {name} is active on {nodes}, and vmha configures "
            f"only firewalld. Open the ports of {systems.PAGE} to all nodes first, or "
            "Corosync and migrations will fail."
        )


def of_site(site: Site, has_storage: bool = False) -> Iterator[str]:
    """Yield what is known before the first change."""
    machines = site.machines
    if lacks := machines[0].os.lacks:
        each = listed([f"{feature} ({why})" for feature, why in lacks.items()])
        yield f"This system cannot have {each}."
    if managed := [m.name for m in machines if MANAGED_HOSTS in m.hosts]:
        yield (
            f"cloud-init has written /etc/hosts on {listed(managed)}. Unless it is "
            "disabled, it removes the nodes' names at each boot, also in the proof of "
            "the fencing: run touch /etc/cloud/cloud-init.disabled there first."
        )
    if len({one.processor for one in machines}) > 1:
        kinds = "; ".join(f"{one.name}: {one.processor or '?'}" for one in machines)
        yield (
            f"The processors differ ({kinds}): guests can migrate live only with a "
            "processor model that all nodes have."
        )
    slow = [one.name for one in machines if not one.has_kvm]
    if slow:
        yield (
            f"No KVM on {listed(slow)}: guests are emulated and slow. Switch "
            "virtualisation on in the firmware setup."
        )
    offsets = [one.offset_s for one in machines]
    if max(offsets) - min(offsets) > CLOCKS_S + sum(one.error_s for one in machines):
        apart_s = max(offsets) - min(offsets)
        yield (
            f"The clocks are {duration(round(apart_s))} apart: give all nodes a time "
            "server."
        )
    if len(next(iter(site.addresses.values()), ())) == 1:
        yield (
            "The nodes share one network only: if it fails, they lose each other. A "
            "second one is the best investment."
        )
    if not (has_storage or frozenset.intersection(*(m.shares for m in machines))):
        yield (
            "No shared storage is mounted. You can add it later; guests need it to "
            "move between servers (NFS, iSCSI, Ceph: docs/explanation/storage.md)."
        )


def of_controllers(site: Site, addresses: Mapping[str, str]) -> Iterator[str]:
    """Yield a warning for each node whose controller is in the network of a bridge."""
    bridged = {ip_interface(a).network for one in site.machines for a in one.bridged}
    for name, text in addresses.items():
        try:
            address = ip_address(text)
        except ValueError:  # a host name
            continue
        if any(address in network for network in bridged):
            yield (
                f"The controller of {name} ({address}) is on a network of the guests. "
                "They can attack it, and fencing fails with that network: give the "
                "controllers a network of their own."
            )
