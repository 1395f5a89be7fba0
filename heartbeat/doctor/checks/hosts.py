"""Whether each node could run each guest: definition, disks, networks, machine."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from vmha.agents.cib import is_true
from vmha.agents.vm.migration import virsh_options
from vmha.heartbeat.cluster import mirrors
from vmha.heartbeat.clusterfile.sizes import Size
from vmha.heartbeat.doctor import sizes
from vmha.heartbeat.doctor.check import (
    CIB,
    FACTS,
    CheckResult,
    Finding,
    Severity,
    Unknown,
    check,
)
from vmha.heartbeat.doctor.cib import Resource
from vmha.heartbeat.doctor.evidence import Evidence, Reading


@check(
    "autostart",
    "Guest that libvirt starts at boot",
    Severity.ERROR,
    "When a fenced node comes back, libvirt starts the guest there while another "
    "node runs it: two copies write to one disk.",
    "virsh autostart --disable GUEST on the named node.",
    (CIB, FACTS + "libvirt", FACTS + "guests"),
)
def autostart(evidence: Evidence) -> Iterator[Finding]:
    """Look for autostart marks on domains that are the cluster's guests."""
    uuids = evidence.uuids()
    for node, libvirt in evidence.parts("libvirt"):
        for domain in libvirt.objects("domains"):
            name = uuids.get(domain.text("uuid"), "")
            if name and domain.flag("autostart"):
                text = f"libvirt on {node} starts it at boot, without the cluster"
                yield Finding(f"guest {name}", text)


@check(
    "guest-definition",
    "Definition of a guest missing on a node",
    Severity.ERROR,
    "The agent starts a guest from the XML file in config, or from the domain "
    "defined in libvirt. On a node without it the guest cannot start.",
    "Copy the file to the node, or put it on shared storage.",
    (CIB, FACTS + "guests"),
)
def guest_definition(evidence: Evidence) -> Iterator[CheckResult]:
    """Look for nodes on which a guest's file or domain is not there."""
    return _missing(evidence, ("definition",))


@check(
    "guest-storage",
    "Disk, storage pool or secret of a guest missing on a node",
    Severity.ERROR,
    "Pacemaker may choose any node that no rule excludes. On a node without the "
    "disk the start fails, and the guest is down for longer.",
    "Mount or export the storage there, start the pool, define the secret and set its "
    "value, or exclude the node with a rule (with ocf:vmha:NodeCapacity and "
    "can_host=all this works automatically).",
    (CIB, FACTS + "guests"),
)
def guest_storage(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at what each node misses of the guests' files, pools, volumes, secrets."""
    return _missing(evidence, ("disks", "pools"))


@check(
    "guest-network",
    "Network of a guest missing on a node",
    Severity.ERROR,
    "On a node without its virtual network or bridge the guest can neither start "
    "nor arrive by migration.",
    "Define and start the network there (virsh net-start, net-autostart), or create "
    "the bridge. For a VLAN, see docs/how-to/vlans.md.",
    (CIB, FACTS + "guests"),
)
def guest_network(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at what each node misses of the guests' networks and bridges."""
    return _missing(evidence, ("networks",))


@check(
    "guest-machine",
    "Machine type, processors or huge pages of a guest missing on a node",
    Severity.ERROR,
    "An older QEMU does not have the machine types of a newer one, and an older "
    "processor not the models of a newer one. A node may also lack the processors or "
    "NUMA nodes that the guest is pinned to, or free huge pages. The guest can neither "
    "start nor arrive there.",
    "Give the guest a machine type and a processor model that all nodes support, or "
    "install the same versions on all nodes. Pin it only to processors that all "
    "nodes have, and reserve its huge pages on each of them (vm.nr_hugepages). After "
    "mounting hugetlbfs, restart libvirt.",
    (CIB, FACTS + "guests"),
)
def guest_machine(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at what each node's hypervisor has of the guests' machines."""
    yield from _missing(evidence, ("machine", "cpu"))
    yield from _unmovable(evidence)


def _unmovable(evidence: Evidence) -> Iterator[CheckResult]:
    """Look at guests that see their host's own processor and are to migrate."""
    models = {n: part.text("processor") for n, part in evidence.parts("libvirt")}
    processors: dict[str, set[str]] = {}
    for name, node, one in evidence.hosted():
        if one.flag("has_host_cpu") and models.get(node):
            processors.setdefault(name, set()).add(models[node])
    for guest in evidence.cib.guests:
        seen = sorted(processors.get(guest.id, ()))
        if len(seen) > 1 and is_true(guest.meta.get("allow-migrate")):
            text = (
                "it uses the processor of its host, and the nodes have "
                f"{' and '.join(seen)}: live migration between them is not possible"
            )
            yield Finding(f"guest {guest.id}", text, Severity.WARNING)


@check(
    "guest-firmware",
    "UEFI variables or TPM state that a failover loses",
    Severity.ERROR,
    "On another node the guest gets new UEFI variables and an empty TPM. It may not "
    "find its boot loader, and BitLocker asks for its recovery key.",
    "Save a copy of the TPM state first, because a stop may delete it. Stop the guest, "
    "and copy the files with cp -a from the node where it ran to shared storage. Name "
    "the UEFI variables in <nvram>. Only then mount the TPM's new folder at "
    "/var/lib/libvirt/swtpm on every node. The steps are in docs/how-to/firmware.md.",
    (CIB, FACTS + "guests"),
)
def guest_firmware(evidence: Evidence) -> Iterator[CheckResult]:
    """Group the nodes by what a guest would lose; one that cannot move is left out."""
    nodes: dict[tuple[str, str], list[str]] = defaultdict(list)
    older = set[str]()
    for guest, node, one in evidence.hosted():
        absent = one.part("missing")
        if absent:
            for text in absent.texts("firmware"):
                nodes[guest, text].append(node)
            if absent.raw and "firmware" not in absent.raw:
                older.add(node)
        for reason in one.texts("unanswered"):
            if reason.startswith("firmware:"):
                yield Unknown(f"guest {guest}", f"on {node}: {reason}")
    for node in sorted(older):
        yield Unknown(f"node {node}", "its vmha is too old to look at firmware")
    for (guest, text), names in nodes.items():
        if len(evidence.cib.allowed(guest)) > 1:
            yield Finding(f"guest {guest}", f"on {', '.join(names)}: {text}")


@check(
    "guest-tpm",
    "Running guest whose TPM is not saved to its volume",
    Severity.ERROR,
    "Its TPM has been switched off, or the guest was started without the cluster and "
    "has an empty one. It cannot migrate live. The volume has the last saved state.",
    "Run vmha restart GUEST. journalctl -t vmha-tpm on its node shows a failed write.",
    (CIB, FACTS + "guests"),
)
def guest_tpm(evidence: Evidence) -> Iterator[CheckResult]:
    """Report each node where such a guest runs without its saver."""
    for guest, node, facts in evidence.hosted():
        if facts.flag("tpm_unsaved"):
            yield Finding(f"guest {guest}", f"on {node} its TPM is off or not saved")


@check(
    "guest-immovable",
    "Guest that cannot migrate live",
    Severity.WARNING,
    "libvirt cannot migrate a guest with snapshots, a disk on a local file system, a "
    "device of its host, a display port that is used on the other node, or shared TPM "
    "state and swtpm before 0.8. If its node goes on standby, Pacemaker stops the "
    "guest and starts it elsewhere.",
    "Delete its snapshots (virsh snapshot-delete; with --metadata only libvirt's "
    "record of them), and set autoport='yes' in its <graphics>. Keep disks and TPM "
    "state on shared storage, and plan a restart for each move (vmha maintain "
    "--allow-restart) until all nodes have a newer swtpm.",
    (CIB, FACTS + "guests", FACTS + "libvirt"),
)
def guest_immovable(evidence: Evidence) -> Iterator[Finding]:
    """Look for snapshots, what ties a guest to its node, and taken display ports.

    What is missing on a node keeps a guest from starting there as well: the checks of
    definitions, storage and networks have it.
    """
    cib = evidence.cib
    live = {g.id for g in cib.guests if is_true(g.meta.get("allow-migrate", ""))}
    snapshots = {
        uuid: f"{int(count)} snapshot(s) on {node}"
        for node, libvirt in evidence.parts("libvirt")
        for uuid, count in libvirt.numbers("snapshots").items()
    }
    taken = {
        node: libvirt.part("display_ports")
        for node, libvirt in evidence.parts("libvirt")
    }
    reported = set[str]()
    pinned: dict[tuple[str, str], list[str]] = defaultdict(list)
    for guest, node, one in evidence.hosted():
        if guest not in live:
            continue
        held = snapshots.get(one.text("uuid"))
        if held and guest not in reported:
            reported.add(guest)
            yield Finding(
                f"guest {guest}", f"it has {held}, so libvirt cannot migrate it"
            )
        if one.text("immovable"):
            pinned[guest, one.text("immovable")].append(node)
        ports = taken.get(node)
        for port in one.texts("display_ports"):
            other = ports.text(port) if ports is not None else ""
            if other not in ("", one.text("name")):
                text = f"on {node} its display port {port} is used by {other}"
                yield Finding(f"guest {guest}", text)
    for (guest, text), nodes in pinned.items():
        yield Finding(f"guest {guest}", f"on {', '.join(nodes)}: {text}")


@check(
    "postcopy-denied",
    "Post-copy that a node does not permit",
    Severity.WARNING,
    "QEMU needs userfaultfd to receive a guest by post-copy, and the kernel denies it "
    "to QEMU's user. The guest migrates without post-copy, so a busy guest may not "
    "arrive in time, and is then restarted.",
    "On the node: echo vm.unprivileged_userfaultfd=1 >/etc/sysctl.d/60-postcopy.conf; "
    "sysctl -p /etc/sysctl.d/60-postcopy.conf. This permits it to all local users. Or "
    "switch migration_postcopy off.",
    (CIB, FACTS + "libvirt"),
)
def postcopy_denied(evidence: Evidence) -> Iterator[CheckResult]:
    """Ask the nodes to which a guest with post-copy may migrate."""
    cib = evidence.cib
    wanting = [guest.id for guest in cib.guests if _wants_postcopy(guest)]
    for node, libvirt in evidence.parts("libvirt"):
        guests = ", ".join([one for one in wanting if node in cib.allowed(one)][:3])
        is_permitted = libvirt.flag("userfaultfd")
        if guests and is_permitted is None:
            yield Unknown(f"node {node}", "it does not say whether QEMU may use it")
        elif guests and not is_permitted:
            text = f"vm.unprivileged_userfaultfd is 0; post-copy is set for {guests}"
            yield Finding(f"node {node}", text)


def _wants_postcopy(guest: Resource) -> bool:
    given = guest.parameters.get("migration_postcopy")
    options = virsh_options.parse(guest.parameters.get("migrate_options", ""))
    wants = is_true(given) if given else any(map(options.flag, virsh_options.POSTCOPY))
    return wants and is_true(guest.meta.get("allow-migrate"))


@check(
    "xml-drift",
    "Definitions of a guest differ between nodes",
    Severity.WARNING,
    "The guest may start with other memory, another disk or another MAC address "
    "after a failover. Spaces, comments and passwords are not compared.",
    "Compare the files, keep the right one, and copy it to all nodes (or put it on "
    "shared storage).",
    (CIB, FACTS + "guests"),
)
def xml_drift(evidence: Evidence) -> Iterator[Finding]:
    """Compare the fingerprints of each guest's definition on all nodes."""
    prints: dict[str, dict[str, list[str]]] = defaultdict(lambda: defaultdict(list))
    for guest, node, one in evidence.hosted():
        if one.text("hash"):
            prints[guest][one.text("hash")].append(node)
    for guest, versions in prints.items():
        if len(versions) > 1:
            groups = sorted(versions.values(), key=lambda nodes: (-len(nodes), nodes))
            versions_of = " differs from that on ".join(
                ", ".join(nodes) for nodes in groups
            )
            yield Finding(f"guest {guest}", f"its definition on {versions_of}")


@check(
    "guest-size",
    "Guest that is larger than the cluster counts",
    Severity.WARNING,
    "Pacemaker and the forecast use the guest's utilization, not its definition. After "
    "a failure a node may get more guests than it has memory for.",
    f"{sizes.REMEDY}.",
    (CIB, FACTS + "guests"),
)
def guest_size(evidence: Evidence) -> Iterator[Finding]:
    """Compare the size in each node's definition with the utilization."""
    found = {}
    for guest, _, one in evidence.hosted():
        has = one.numbers("size")
        size = Size(*(int(has.get(name, 0)) for name in Size._fields))
        if text := sizes.excess(evidence.cib, guest, size):
            found[guest] = text
    for guest, text in found.items():
        yield Finding(f"guest {guest}", text)


MANAGERS = ("lockd", "sanlock")
# virtlockd runs as virtlogd_t, which may make files in these. On NFS it may only
# append, even with virt_use_nfs. Source: virt.te of CentOS Stream 9's policy.
LOCKSPACE_TYPES = ("virt_var_lockd_t", "virt_var_lib_t")
NEEDS_TYPE = f"with SELinux, virtlockd needs a lockspace of type {LOCKSPACE_TYPES[0]}"


@check(
    "disk-locks",
    "Shared disks without virtlockd or sanlock",
    Severity.WARNING,
    "Pacemaker starts a guest only once. But only a lock on the disk protects "
    "against a person with virsh, or a second cluster.",
    'On every node, set lock_manager = "lockd" in qemu.conf and use virtlockd with '
    "a lockspace on shared storage, or use sanlock.",
    (CIB, FACTS + "libvirt", FACTS + "guests"),
)
def disk_locks(evidence: Evidence) -> Iterator[CheckResult]:
    """Look for a lock manager on nodes whose guests have disks on shared storage."""
    shared: dict[str, set[str]] = {}
    for guest, node, one in evidence.hosted():
        if one.texts("shared_disks"):
            shared.setdefault(node, set()).add(guest)
    for node, libvirt in evidence.parts("libvirt"):
        manager = libvirt.text("lock_manager")
        is_enforcing = libvirt.text("selinux") == "enforcing"
        if is_enforcing and manager == "lockd":
            yield from _lockspaces(node, libvirt, node in shared)
        if node in shared and manager not in MANAGERS:
            guests = ", ".join(sorted(shared[node])[:3])
            text = f"no lock manager is set for QEMU, and {guests} have shared disks"
            if is_enforcing:
                text += f"; {NEEDS_TYPE}"
            yield Finding(f"node {node}", text)


def _lockspaces(node: str, libvirt: Reading, has_shared: bool) -> Iterator[CheckResult]:
    """Yield only warnings: a local policy module may allow other types."""
    subject = f"node {node}"
    lockspaces = list(libvirt.objects("lockspaces"))
    if has_shared and not lockspaces:
        yield Finding(subject, f"qemu-lockd.conf names no lockspace; {NEEDS_TYPE}")
    for lockspace in lockspaces:
        path = lockspace.text("path")
        kind = lockspace.text("type")
        if not kind:
            yield Unknown(subject, f"the SELinux type of {path} cannot be read")
        elif kind not in LOCKSPACE_TYPES:
            text = f"{path} has the type {kind}, so guests may not start: {NEEDS_TYPE}"
            yield Finding(subject, text)


def _missing(evidence: Evidence, kinds: tuple[str, ...]) -> Iterator[CheckResult]:
    """Yield what each guest would miss on each node, of some kinds of needs.

    What a resource started before the guest brings may be absent until then. So
    may the devices of a mirror, which have their own checks.
    """
    mirrored = mirrors.configured(evidence.cib.configuration)
    for guest, node, one in evidence.hosted():
        absent = one.part("missing")
        found = []
        if absent:
            found = [text for kind in kinds for text in absent.texts(kind)]
        if guest in mirrored:
            found = [text for text in found if not text.startswith("/dev/drbd")]
        if found and evidence.cib.configuration.has_prerequisites(guest):
            reason = (
                f"on {node} {found[0]}; a resource that starts before the guest "
                "may provide it"
            )
            yield Unknown(f"guest {guest}", reason)
        elif found:
            yield Finding(f"guest {guest}", f"on {node}: {'; '.join(found)}")
        unread = one.texts("unanswered")
        for kind in kinds:
            for reason in (text for text in unread if text.startswith(f"{kind}:")):
                yield Unknown(f"guest {guest}", f"on {node}: {reason}")
