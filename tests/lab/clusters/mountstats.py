"""/proc/self/mountstats as Linux writes it (fs/proc_namespace.c, fs/nfs/super.c)."""

from __future__ import annotations

ROOT = "device /dev/vda mounted on / with fstype ext4\n"
_OPTIONS = (
    "rsize=131072,wsize=131072,namlen=255,acregmin=3,acregmax=60,acdirmin=30,"
    "acdirmax=60,hard,proto=tcp,timeo=600,retrans=2,sec=sys"
)


def nfs(
    directory: str = "/srv/guests",
    lease_s: int | None = 90,
    version: str = "4.2",
    local_lock: str = "none",
) -> str:
    """Return one mount; without a lease, as an old kernel shows it."""
    is_new = version.startswith("4")
    lease = "" if lease_s is None else f",lease_time={lease_s},lease_expired=0"
    state = f"\tnfsv4:\tbm0=0xfdffbfff,acl=0x3,sessions,pnfs=not configured{lease}\n"
    return (
        f"device 192.0.2.50:/guests mounted on {directory} with fstype "
        f"{'nfs4' if is_new else 'nfs'} statvers=1.1\n"
        f"\topts:\trw,vers={version},{_OPTIONS},local_lock={local_lock}\n"
        "\tage:\t12\n"
        "\tcaps:\tcaps=0xfffbc0b7,wtmult=512,dtsize=131072,bsize=0,namlen=255\n"
        f"{state if is_new else ''}"
        "\tsec:\tflavor=1,pseudoflavor=1\n"
        "\tRPC iostats version: 1.1  p/v: 100003/4 (nfs)\n"
        "\tper-op statistics\n"
        "\t        NULL: 1 1 0 44 24 0 0 0 0\n"
        "\n"
    )
