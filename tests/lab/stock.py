"""Where the labs differ from a host as the distribution ships it, and why.

A lab that is kinder than a real host proves nothing. So libvirt's configuration in a
lab is the packaged one with ``SETTINGS`` appended, and a test of each lab compares the
two (``differences``). The tier machines has none of these differences; its own are in
``MACHINES``.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable
from typing import NamedTuple

FOLDER = "/etc/libvirt"
USER = "libvirt-qemu"
CERTIFICATES = "/run/pki"
# The labs of tests/lab/hosts and tests/lab/embedded; either, unless it is timed.
HOSTS, NODES, QUICK = "hosts", "nodes", "quick"


class Setting(NamedTuple):
    """Lines that are appended to a file of libvirt; "{uuid}" is the host's."""

    file: str
    labs: tuple[str, ...]
    lines: tuple[str, ...]
    reason: str


SETTINGS = (
    Setting(
        "qemu.conf",
        (HOSTS, NODES),
        ('security_driver = "none"',),
        "AppArmor's profiles belong to the machine's kernel, which may have none",
    ),
    Setting(
        "qemu.conf",
        (HOSTS, NODES),
        ("cgroup_controllers = []",),
        "all hosts share the machine's control groups",
    ),
    Setting(
        "qemu.conf",
        (QUICK,),
        ('capability_filters = ["cpu-unavailable-features"]',),
        "libvirt asks for the processor's features at once: half a second each start",
    ),
    Setting(
        "qemu.conf",
        (HOSTS,),
        (f'migrate_tls_x509_cert_dir = "{CERTIFICATES}"',),
        "the hosts share /etc/pki, and each needs its own certificate",
    ),
    Setting(
        "libvirtd.conf",
        (HOSTS, NODES),
        ("listen_tls = 0", "listen_tcp = 1", 'auth_tcp = "none"'),
        "migrations without ssh, in a network that nobody else is on",
    ),
    Setting(
        "libvirtd.conf",
        (HOSTS, NODES),
        ('host_uuid = "{uuid}"',),
        "all hosts have one firmware, and libvirt refuses to migrate to the same UUID",
    ),
    Setting(
        "libvirtd.conf",
        (NODES,),
        (
            'log_filters = "3:remote 4:event 3:rpc"',
            'log_outputs = "3:file:/var/log/libvirt/libvirtd.log"',
        ),
        "there is no journal",
    ),
)

OTHERS = {
    "no KVM": "the machine may have none, so every guest is emulated",
    "a script before QEMU": "an emulated guest loses writes in a migration without it",
    "a library in QEMU for lockstep": "without KVM the first checkpoint deadlocks",
    "root for post-copy": "one guest of its tests; the sysctl is the whole machine's",
    "no systemd": "it is slow to boot; the lab starts libvirtd and virtlogd itself",
    "ssh exchanges keys with curve25519": "the default takes three times as long",
    "no default network": "its bridge and dnsmasq cost time, and no test needs them",
    "the guests' kernels are read-only": "labs share them, so libvirt may not chown",
}
"""What differs besides settings. Bare nodes have systemd and the packaged files."""

MACHINES = {
    "an emulated processor and clock": "the host needs no KVM, and may be busy",
    "no kernel mitigations": "they cost much under emulation, and change no behaviour",
    "a quicker AppArmor compiler": "the profiles are the packaged ones",
    "Corosync without real-time priority": "it would take the only processor",
    "a long token, rarer monitors, masked timers": "a machine is 50 times slower",
    "pcs runs outside, with -f": "each call would take twenty seconds",
    "lockstep: a real clock, no halt polling": "else Linux hangs or crawls under KVM",
    "a fenced node stays off": "a test says when it comes back",
    "Xen: one model of processor lacks a flag": "libvirt knows none that QEMU emulates",
}
"""What differs in tests/lab/machines. libvirt's files are the packaged ones there."""


def appended(labs: Iterable[str], uuid: str) -> dict[str, str]:
    """Return what a lab appends to the packaged files, by their names."""
    texts: dict[str, str] = {}
    for one in SETTINGS:
        if set(one.labs) & set(labs):
            text = "".join(f"{line}\n" for line in (f"# {one.reason}", *one.lines))
            texts[one.file] = texts.get(one.file, "") + text.replace("{uuid}", uuid)
    return texts


def differences(run: Callable[..., str], labs: Iterable[str]) -> list[str]:
    """Return the files of libvirt that are not the packaged ones plus ``SETTINGS``.

    ``run`` returns the output of a command in a running host. dpkg has the checksums
    of the packaged files.
    """
    capabilities = run("virsh", "-c", "qemu:///system", "capabilities")
    uuid = capabilities.partition("<uuid>")[2].partition("<")[0]
    own = appended(labs, uuid)
    listed = run("dpkg-query", "-W", "-f", "${Conffiles}\n", "libvirt*").splitlines()
    sums = dict(line.split()[:2] for line in listed if line.strip())
    found = []
    for path in run("find", FOLDER, "-maxdepth", "1", "-name", "*.conf").split():
        text, more = run("cat", path), own.pop(path.rpartition("/")[2], "")
        packaged = hashlib.md5(text.removesuffix(more).encode(), usedforsecurity=False)
        if not text.endswith(more) or packaged.hexdigest() != sums.get(path):
            found.append(path)
    return [*found, *own]


def privileges(run: Callable[..., str], pid: int) -> list[str]:
    """Return what a QEMU has beyond a stock one; ``pid`` is the host's own."""
    lines = run("cat", f"/proc/{pid}/status").splitlines()
    status = {line.split(":")[0]: line.split()[1:] for line in lines}
    mounts, own, output = run(
        "readlink", f"/proc/{pid}/ns/mnt", "/proc/self/ns/mnt", f"/proc/{pid}/fd/2"
    ).splitlines()
    has = {
        "another user": set(status["Uid"]) != {run("id", "-u", USER).strip()},
        "capabilities": int(status["CapPrm"][0], 16) != 0,
        "no seccomp filter": status["Seccomp"] != ["2"],
        "the host's mounts": mounts == own,
        "a log without virtlogd": not output.startswith("pipe:"),
    }
    return [what for what, is_so in has.items() if is_so]
