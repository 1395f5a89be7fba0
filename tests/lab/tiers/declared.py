"""Which tiers there are, in which order, how long each takes and what it needs."""

from __future__ import annotations

from typing import NamedTuple

# A busy machine takes several times as long as a quiet one and has found nothing wrong.
# What hangs is known by its silence: each test has a limit of its own, after which the
# next one is shown.
ONE_TEST_S = 600
SILENT_S = 2 * ONE_TEST_S

# The libraries vmha itself uses, and what the tools' environment is made with.
EVERYWHERE = (
    "git",
    "python3-jinja2",
    "python3-jsonschema",
    "python3-libnbd",
    "python3-libvirt",
    "python3-lxml",
    "python3-pyghmi",
    "python3-rich",
    "python3-venv",
    "python3-yaml",
)

# As in docs/how-to/pip.md: pip compiles libvirt-python.
PIP_BUILD = ("gcc", "libvirt-dev", "pkg-config", "python3-dev")

# The guests' own kernel is unpacked by the lab: nothing is added to what boots here.
QEMU = (
    "iproute2",
    "libvirt-clients",
    "libvirt-daemon-system",
    "qemu-system-x86",
    "qemu-utils",
)

# The guest without Linux is built with it.
COMPILER = "gcc"

# The tests' guests get a copy of it; it is not started on this machine.
GUEST_AGENT = "qemu-guest-agent"

# Containers, and what is in them.
LXC = ("busybox-static", "libvirt-daemon-driver-lxc")
# What copies of containers are made and sent with.
ARCHIVES = ("openssh-client", "restic", "zstd")
TPM = ("swtpm", "swtpm-tools")
# virtlockd comes with libvirt's own packages.
SANLOCK = ("libvirt-sanlock", "sanlock")

# A whole Debian as a guest, and the disk for its cloud-init.
CLONES = ("debootstrap", "e2fsprogs", "xorriso")

# Single files from a backup.
GUESTFS = ("libguestfs-xfs", "python3-guestfs")

# lab.storage.small_ceph
CEPH = ("ceph-mgr", "ceph-mon", "ceph-osd", "qemu-block-extra")

# A disk that UEFI boots from.
DISKS = ("e2fsprogs", "fdisk", "mtools")

# What packaging/build-deb builds with; the lab installs that package in its nodes.
BUILD = ("debhelper", "dh-python", "dpkg-dev", "node-xterm", "novnc")

# What packaging/build-release needs in addition.
RELEASE = (
    "ansible-core",
    "createrepo-c",
    "gpg",
    "gpg-agent",
    "mkdocs",
    "mkdocs-material",
    "python3-setuptools",
    "python3-wheel",
    "reprepro",
    "rpm",
)

# lab.browser and lab.cockpit.
WEB = (
    "chromium",
    "cockpit-system",
    "cockpit-ws",
    "dbus-daemon",
    "node-xterm",
    "novnc",
)

LAB = ("debian-archive-keyring", "debootstrap", "iproute2", "openipmi")

# lab.ownership: spin translates its model to C.
MODEL_CHECKER = ("spin", COMPILER, "libc6-dev")

# The real fencer runs by itself; no cluster is started on this machine.
FENCER = ("pacemaker", "pacemaker-cli-utils")
# What configurations are checked with; none of it is started.
CONFIGURED = ("corosync", "crmsh", "pacemaker-cli-utils", "pcs")
# VirtualDomain with what it calls, and the tester of its project.
PEER = ("libxml2-utils", "pacemaker-cli-utils", "resource-agents")


class Tier(NamedTuple):
    """One folder of tests (or the static checks) with what it needs."""

    name: str
    minutes: int  # by itself, on two free processors
    packages: tuple[str, ...] = ()
    verbose: bool = False
    # Its tests run in this many processes.
    workers: int = 1
    # One process runs all tests of a file: they share something large, such as a lab.
    by_file: bool = False
    # What it also needs with --long.
    long_packages: tuple[str, ...] = ()
    # It needs the tools of package.json.
    javascript: bool = False
    # All its tests are long ones.
    only_long: bool = False

    @property
    def folder(self) -> str:
        """Where its tests are, from the top of the checkout."""
        return "tests/architecture" if self.name == "static" else f"tests/{self.name}"


TIERS = (
    Tier("static", 1, javascript=True),
    # One process: handing a test to a worker takes longer than most of these do.
    # The manual's lines with "vmha plan" need crm_simulate.
    Tier("unit", 3, ("pacemaker-cli-utils",)),
    Tier(
        "contract",
        1,
        (
            "fence-agents",
            "libxml2-utils",
            "pacemaker-cli-utils",
            "resource-agents",
            "smartmontools",
        ),
        workers=2,
    ),
    Tier(
        "libvirt",
        9,
        (
            "corosync",
            "python3-cryptography",
            COMPILER,
            GUEST_AGENT,
            *QEMU,
            *LXC,
            *ARCHIVES,
            *TPM,
            "ovmf",
            "rrdtool",
            *SANLOCK,
            *PEER,
            *CLONES,
        ),
        verbose=True,
        workers=3,
        long_packages=(
            "libc6-dev",
            "libnbd-bin",
            "nbdkit",
            "virt-v2v",
            *DISKS,
            *GUESTFS,
            *CEPH,
        ),
    ),
    Tier(
        "bmc",
        5,
        (
            "crmsh",
            "fence-agents",
            "freeipmi-tools",
            "ipmitool",
            "libxml2-utils",
            "openipmi",
            "pcs",
            "python3-cryptography",
            *FENCER,
            *QEMU,
        ),
        verbose=True,
        workers=2,
        by_file=True,
    ),
    Tier(
        "heartbeat",
        9,
        (
            *CONFIGURED,
            *MODEL_CHECKER,
            "libnss3-tools",
            "openssl",
            "python3-cryptography",
            *WEB,
            "bzip2",
            "fdisk",
            "iproute2",
            "iputils-ping",
            # "vmha nodes" asks these two for their versions.
            "libvirt-daemon",
            "qemu-system-x86",
            "qemu-utils",
            "rrdtool",
            "sudo",
            *ARCHIVES,
            "xorriso",
            "xz-utils",
        ),
        verbose=True,
        workers=2,
        long_packages=("xfsprogs",),
        javascript=True,
    ),
    Tier(
        "cluster",
        14,
        (
            "xfsprogs",
            *BUILD,
            *LAB,
            *WEB,
            *DISKS,
            "qemu-utils",
            COMPILER,
            GUEST_AGENT,
            "busybox-static",
            "iputils-ping",
            "libc6-dev",
        ),
        verbose=True,
        workers=2,  # one for each row of tests/cluster/order.py
        by_file=True,
        long_packages=RELEASE,
        javascript=True,
    ),
    Tier(
        "packages",
        5,
        (
            "crmsh",
            "debootstrap",
            "dnf",
            "drbd-utils",
            "fence-agents",
            "libvirt-clients",
            "libxml2-utils",
            "libvirt-daemon-system",
            "lintian",
            "man-db",
            "pcs",
            "prometheus",
            "qemu-utils",
            "resource-agents",
            "rpmlint",
            *RELEASE,
            *BUILD,
            *FENCER,
        ),
        verbose=True,
        workers=2,
        by_file=True,
        long_packages=PIP_BUILD,
    ),
    Tier(
        "machines",
        7,
        (*BUILD, *LAB, *QEMU, COMPILER, "e2fsprogs", "libc6-dev", "openssh-client"),
        verbose=True,
        long_packages=(*CEPH, *TPM),
        only_long=True,
    ),
)

LEFT_OUT_BY_FAST = ("cluster", "machines")
# These can run on another Python. The hosts of the others start the system's.
ANY_PYTHON = ("unit", "contract", "bmc")

# It mostly waits, so it runs beside the others, which give way to it: its nodes must
# hear from each other in time.
BESIDE = "cluster"
GIVES_WAY = ("nice", "-n", "5")
# Their agents have real timeouts, which they would miss with the part of a processor
# that the labs leave. So these begin when the labs are gone, and
# give way to nobody.
TIMED = ("libvirt", "bmc")
# One busy process for many minutes, whose clock ignores the load. Beside the labs it
# would slow them down, so it follows the last of the timed tiers, the shorter one.
EMULATED = "machines"
