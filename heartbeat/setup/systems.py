"""The operating systems that ``vmha setup`` accepts, and how they differ. Pure.

The other modules use Debian's names of packages. Sources for the RHEL family: the spec
files of Pacemaker and libvirt, and Red Hat's system role ha_cluster.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from vmha.heartbeat.setup.installers import APT, DNF, Installer

SUPPORTED = "Debian 12 and 13, Ubuntu 24.04 and the RHEL 9 family"
PAGE = "docs/reference/systems.md"
MIRRORS = "mirrors"


class System(NamedTuple):
    """One release. Guests migrate only within a ``family``.

    ``features`` is the feature set of its Pacemaker, "" if updates change it.
    ``settings`` is the folder of the daemons' environment files. ``packages`` has its
    names for those of Debian, and ``sockets`` are those of libvirt that its packages
    do not start. ``lacks`` says why it cannot have a feature. ``only_read`` is what
    has never run; it is "" for a system on which the tests run.
    """

    family: str
    features: str
    installer: Installer = APT
    settings: str = "/etc/default"
    packages: Mapping[str, tuple[str, ...]] = {}
    sockets: tuple[str, ...] = ()
    lacks: Mapping[str, str] = {}
    only_read: str = ""

    def named(self, packages: Iterable[str]) -> list[str]:
        """Return its own names for packages of Debian."""
        return [own for name in packages for own in self.packages.get(name, (name,))]


DEBIAN_12 = System("Debian", "3.16.1")
DEBIAN_13 = System("Debian", "3.20.0")
UBUNTU = System(
    "Ubuntu",
    "3.17.4",
    packages={
        # Filesystem and VirtualDomain are not among the agents that Pacemaker brings.
        "pacemaker": ("pacemaker", "resource-agents-extra"),
        "pacemaker-remote": ("pacemaker-remote", "resource-agents-extra"),
        "resource-agents": ("resource-agents-base", "resource-agents-extra"),
    },
    only_read="its packages and its kernel",
)
_DRIVERS = ("interface", "network", "nodedev", "nwfilter", "secret", "storage", "qemu")
RHEL = System(
    "RHEL",
    "",
    DNF,
    "/etc/sysconfig",
    packages={
        "corosync": ("corosync", "libknet1-plugins-all"),
        "dlm-controld": ("dlm",),
        "iputils-ping": ("iputils",),
        "libvirt-daemon-system": (
            "libvirt-daemon-kvm",
            "libvirt-daemon-config-network",
            "libvirt-client",
        ),
        "openssh-client": ("openssh-clients",),
        "qemu-system-x86": ("qemu-kvm",),
        "vmha": ("vmha", "tar"),  # a minimal installation has no tar
    },
    sockets=tuple(f"virt{driver}d.socket" for driver in _DRIVERS),
    lacks={
        MIRRORS: "its kernel has no DRBD 8.4",
        "containers": "its libvirt has no LXC driver",
        "lockstep": "its QEMU has no COLO",
    },
    only_read="its packages, SELinux and libvirt's modular daemons",
)
_RELEASES = {"debian 12": DEBIAN_12, "debian 13": DEBIAN_13, "ubuntu 24.04": UBUNTU}
_RHEL_FAMILY = ("rhel", "almalinux", "centos", "ol", "rocky")


def of(release: str) -> System | None:
    """Return the system for ID and VERSION_ID of os-release(5), such as "rocky 9.4"."""
    name, _, version = release.partition(" ")
    if name in _RHEL_FAMILY and version.partition(".")[0] == "9":
        return RHEL
    return _RELEASES.get(release)


def unsupported(machine: str, release: str) -> str:
    """Say that a machine has none of these systems."""
    system = release or "an unknown system"
    return f"{machine} runs {system}, and vmha setup supports {SUPPORTED}"


def every_name(packages: Iterable[str]) -> list[str]:
    """Return what packages of Debian are called on any system."""
    names = [*packages]
    return sorted({*names, *UBUNTU.named(names), *RHEL.named(names)})
