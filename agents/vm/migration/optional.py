"""The optional features of a migration, and when one is left out.

Pure; called by ``options``. They only make a migration faster or help it converge, and
a failed migration restarts the guest: so none of them is worth a failure. Never left
out: TLS, the mode, the addresses, the bandwidth limit, and the disks to copy.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from vmha.agents.hypervisor.migration import TUNNELLED, Transfer
from vmha.agents.hypervisor.suitability import Releases

POSTCOPY, COMPRESSION, PARALLEL = "postcopy", "compression", "parallel"
AUTO_CONVERGE, ZEROCOPY = "auto-converge", "zerocopy"
# Each feature, with the words by which libvirt and QEMU name it in a refusal. A refusal
# that names several costs the first of them.
FEATURES = {
    ZEROCOPY: ("zero-copy", "zero copy", "locked memory"),
    POSTCOPY: ("postcopy", "post-copy", "userfault"),
    COMPRESSION: ("compress", "xbzrle"),
    PARALLEL: ("multifd", "parallel"),
    "rdma-pin-all": ("rdma-pin-all",),
    "copy-storage-synchronous-writes": ("synchronous",),
    AUTO_CONVERGE: ("auto-converge", "auto convergence"),
}
MT_REMOVED = (9, 1)  # QEMU, removed-features.rst
POSTCOPY_IN_PARALLEL = (10, 1)  # QEMU; 10.0 refuses it in migrate_caps_check
PARALLEL_COMPRESSION = (9, 4)  # libvirt, NEWS.rst
_OF_PARALLEL = ("zlib", "zstd")


def used(transfer: Transfer) -> list[str]:
    """Return the optional features of a transfer."""
    has = {COMPRESSION: transfer.compression, PARALLEL: transfer.parallel}
    return [name for name in FEATURES if has.get(name) or name in transfer.flags]


def named(transfer: Transfer, failure: str) -> str:
    """Return the transfer's feature that libvirt's message names, "" for none."""
    text = failure.lower()
    found = (f for f in used(transfer) if any(word in text for word in FEATURES[f]))
    return next(found, "")


def leave_out(transfer: Transfer, feature: str) -> None:
    """Take a feature from a transfer; ``reconcile`` removes what depends on it."""
    if feature == COMPRESSION:
        transfer.compression = []
    elif feature == PARALLEL:
        transfer.parallel = 0
    elif feature in transfer.flags:
        transfer.flags.remove(feature)


def reconcile(transfer: Transfer, hosts: Sequence[Releases]) -> list[str]:
    """Leave out what these hosts are known to refuse; return a sentence for each.

    Sources: qemuMigrationParamsSetCompression and qemuMigrationSrcBeginPhase of libvirt
    9.0 and 11.3, migrate_caps_check of QEMU 10.0.
    """
    said = []
    for feature, why in _conflicts(transfer, hosts):
        if feature in used(transfer):
            leave_out(transfer, feature)
            said.append(f"{why}; the migration continues without {feature}")
    tuned = [f"comp-{method}-" for method in transfer.compression]
    tuned += [f"{flag}-" for flag in transfer.flags]
    for name in list(transfer.parameters):
        is_tuning = name.startswith(("comp-", f"{POSTCOPY}-", f"{AUTO_CONVERGE}-"))
        if is_tuning and not name.startswith(tuple(tuned)):
            del transfer.parameters[name]
            said.append(f"--{name} has no effect: the feature that it tunes is off")
    return said


def _conflicts(
    transfer: Transfer, hosts: Sequence[Releases]
) -> Iterator[tuple[str, str]]:
    """Yield features and why each must go; a rule sees the effect of those before."""
    if transfer.mode == TUNNELLED:
        yield PARALLEL, "a tunnelled migration has one connection"
        yield POSTCOPY, "a tunnelled migration cannot be switched to post-copy"
    is_early = any(host.hypervisor < POSTCOPY_IN_PARALLEL for host in hosts)
    if is_early and POSTCOPY in transfer.flags:
        # Post-copy stays, because it ends a migration that would otherwise fail.
        yield PARALLEL, "QEMU before 10.1 has no post-copy with parallel connections"
    for method in transfer.compression:
        why = _unusable(method, transfer, hosts)
        if why:
            yield COMPRESSION, why
    if not transfer.parallel or transfer.compression or "tls" in transfer.flags:
        yield ZEROCOPY, "it needs parallel connections without compression and TLS"


def _unusable(method: str, transfer: Transfer, hosts: Sequence[Releases]) -> str:
    """Return why a method of compression cannot be used, "" if it can."""
    if method in _OF_PARALLEL:
        if any(host.libvirt < PARALLEL_COMPRESSION for host in hosts):
            return f"{method} needs libvirt 9.4 on both nodes"
        return "" if transfer.parallel else f"{method} needs parallel connections"
    if transfer.parallel:
        return f"{method} cannot compress a parallel migration"
    if method == "mt" and any(host.hypervisor >= MT_REMOVED for host in hosts):
        return "QEMU has no mt since 9.1"
    return ""
