"""A machine as it is: one look over ssh, which changes nothing and needs only a shell.

Called before every step of a set-up. A bare machine has neither vmha nor Python, so a
shell prints its files and the answers of its tools, and they are read here.
"""

from __future__ import annotations

import re
import shlex
import time
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from vmha.agents.protocol.errors import Refused
from vmha.agents.protocol.formats import BadRecord
from vmha.heartbeat.cluster import shares
from vmha.heartbeat.corosync import cards
from vmha.heartbeat.records.event import FORMAT as EVENT
from vmha.heartbeat.setup import firewalld, installers, interfaces, selinux, systems

TYPE_CHECKING = False
if TYPE_CHECKING:
    from vmha.agents.protocol.deadline import Deadline
    from vmha.heartbeat.cluster.remote import Nodes
    from vmha.heartbeat.cluster.shares import Share

PACKAGES = (
    "pacemaker",
    "corosync",
    "pcs",
    "libvirt-daemon-system",
    "qemu-system-x86",
    "openssh-client",
    "iputils-ping",
    "psmisc",
    "vmha",
)
REMOTE, REMOTE_UNIT = "pacemaker-remote", "pacemaker_remote"
REMOTE_PACKAGES = (REMOTE, *PACKAGES[3:])  # in place of pacemaker, corosync and pcs
HELD = "/var/lib/vmha/joining"
"""Marks a remote host; PCMK_node_start_state would apply again at each reconnect."""
REPLACING = "/var/lib/vmha/replacing"
"""Marks a machine that takes a lost member's place, until that is complete."""
TIME_KEEPERS = ("chrony", "systemd-timesyncd", "ntpsec", "ntp", "openntpd")
READS_CONTROLLERS = "ipmitool"
BRIDGES = "bridge-utils"
QDEVICE, QNETD = "corosync-qdevice", "corosync-qnetd"
LIBVIRT_UNITS = ("virtqemud.socket", "libvirtd.socket", "libvirtd")
UNITS = (
    *("pacemaker", "corosync", "libvirt-guests", "sbd", QDEVICE, QNETD, REMOTE_UNIT),
    *(firewalld.UNIT, *LIBVIRT_UNITS),
)
FENCED_OK = {"kind": "fenced", "result": "ok"}

# Each part begins with a line of @@ and its name. A guest is a process: libvirt may be
# dead, or not installed, and its answer would then be no proof.
SCRIPT = r"""
LC_ALL=C; export LC_ALL
part() { printf '\n@@%s\n' "$1"; }
part time; date +%s.%N
part id; cat /etc/machine-id
part system; . /etc/os-release; echo "$ID $VERSION_ID"
part processor; sed -n 's/^model name[^:]*: *//p' /proc/cpuinfo | head -n 1
part cpus; nproc
part memory; sed -n 's/^MemTotal: *\([0-9]*\) kB$/\1/p' /proc/meminfo
part kvm; ls /dev/kvm
part addresses; ip -o address show scope global | awk '{print $4}'
part bridged; ip -o address show type bridge scope global | awk '{print $4}'
part cards
{parts}
part fips; grep -x 1 /proc/sys/crypto/fips_enabled
part shares
findmnt -rno TARGET -t nfs,nfs4,cifs,smb3,ceph,fuse.ceph-fuse,gfs2,ocfs2,fuse.glusterfs
part mounts; grep -E '^(no )?device |^.(opts|nfsv4):' /proc/self/mountstats
part unproven; ls /var/lib/vmha/unproven
part failed-proofs; find /var/lib/vmha/unproven -type f -size +0 -printf '%f\n'
part packages; installed {packages}
part features; pacemakerd --features | sed -n 's/^ *Supporting v\([0-9.]*\):.*/\1/p'
part offers
if [ ! -e /etc/redhat-release ]; then apt-cache show vmha | head -n 1
else installed vmha || timeout 20 dnf -q --cacheonly repoquery vmha </dev/null
fi
part repository; cat {repositories}
part hosts; cat /etc/hosts
part guests
for process in /proc/[0-9]*; do
    read -r name <"$process/comm" || continue
    case $name in qemu-system*|qemu-kvm|kvm|libvirt_lxc) ;; *) continue ;; esac
    guest=$(tr '\0' '\n' <"$process/cmdline" |
        sed -n -e '/^--name$/{n;p;}' \
            -e '/^guest=/{s/^guest=\(\([^,]\|,,\)*\).*/\1/;s/,,/,/g;p;}' | head -n 1)
    printf '%s\n' "${guest:-process ${process#/proc/}}"
done
part units; systemctl show -p Id,ActiveState,UnitFileState {units}
part host-key; cat /etc/ssh/ssh_host_ed25519_key.pub
part own-key; cat ~root/.ssh/id_ed25519.pub || cat ~root/.ssh/id_*.pub | head -n 1
part authorized; cat ~root/.ssh/authorized_keys
part known
for name in {names}; do
    ssh-keygen -F "$name" -f ~root/.ssh/known_hosts | sed -n "s/^[^# ][^ ]*/$name/p"
done
part held
grep -x PCMK_node_start_state=standby /etc/default/pacemaker /etc/sysconfig/pacemaker
ls /var/lib/vmha/joining
part replacing; ls /var/lib/vmha/replacing
part remote-key; [ ! -s /etc/pacemaker/authkey ] || sha256sum </etc/pacemaker/authkey
part controlled; ss -Htn state established sport = :3121
part corosync; cat /etc/corosync/corosync.conf
part authkey; sha256sum </etc/corosync/authkey
part since; stat -c %Y /etc/corosync/authkey
part secrets; ls /var/lib/vmha/account.json
for name in {names}; do ls "/etc/pacemaker/bmc-$name"; done
part cib
{ systemctl is-active --quiet pacemaker && timeout 10 cibadmin --query --local; } ||
    cat /var/lib/pacemaker/cib/cib.xml
part fenced; grep -h '"fenced"' /var/log/vmha/events.1 /var/log/vmha/events
part controller; ls -d /dev/ipmi0 /sys/firmware/dmi/entries/38-0
part lan; timeout 15 ipmitool lan print
part end
"""
_PART = re.compile(r"^@@([a-z-]+)\n", re.MULTILINE)
_LAN = re.compile(r"^IP Address *: *([0-9.]+)$", re.MULTILINE)


class Keys(NamedTuple):
    """Root's ssh: keys are "TYPE BASE64". ``known`` are the host keys of each name."""

    host: str = ""
    own: str = ""
    authorized: frozenset[str] = frozenset()
    known: Mapping[str, frozenset[str]] = {}


class Machine(NamedTuple):
    """What was found on one machine; a text is "" where its file does not exist.

    ``addresses`` have their prefix length. ``guests`` are the emulators in the process
    table. ``units`` maps a unit to its state and whether it starts at boot. ``proven``
    are the nodes that this one has seen off. ``controller`` is the address of its own
    management controller, and ``has_controller`` says that there is one. The clock is
    ``offset_s`` ahead of this machine's, give or take ``error_s``. ``is_held``: its
    cluster starts on standby. ``secrets`` are its files of accounts on controllers.
    ``bridged`` are its addresses on bridges, ``shares`` the mount points of shared file
    systems, and ``warns_of`` the nodes that its commands call not proven.
    ``failed_proofs`` are those that it has tried to switch off without success.
    ``locking`` are its shares whose treatment of a dead node's locks vmha knows.
    ``is_remote`` is its intended role. ``remote_key`` is a digest. ``is_controlled``:
    a cluster is connected to its pacemaker-remoted. ``features`` is the feature set of
    its Pacemaker, such as 3.16.1. ``repository`` is its file of vmha's repository, and
    ``booleans`` are those of SELinux that it lacks.
    """

    name: str
    ident: str = ""
    system: str = ""
    processor: str = ""
    cpus: int = 0
    memory_mib: int = 0
    has_kvm: bool = True
    offset_s: float = 0.0
    error_s: float = 0.0
    addresses: tuple[str, ...] = ()
    packages: frozenset[str] = frozenset()
    offers_vmha: bool = False
    hosts: str = ""
    guests: tuple[str, ...] = ()
    units: Mapping[str, tuple[str, str]] = {}
    keys: Keys = Keys()
    corosync: str = ""
    authkey: str = ""
    cib: str = ""
    proven: frozenset[str] = frozenset()
    has_controller: bool = False
    controller: str = ""
    is_held: bool = False
    secrets: tuple[str, ...] = ()
    bridged: tuple[str, ...] = ()
    shares: frozenset[str] = frozenset()
    warns_of: frozenset[str] = frozenset()
    failed_proofs: frozenset[str] = frozenset()
    locking: tuple[Share, ...] = ()
    paths: Mapping[str, cards.Path] = {}
    network: interfaces.Network = interfaces.Network()
    remote_key: str = ""
    is_controlled: bool = False
    features: str = ""
    is_remote: bool = False
    is_replacing: bool = False
    repository: str = ""
    firewall: firewalld.Firewall = firewalld.Firewall()
    booleans: tuple[str, ...] = ()
    has_fips: bool = False

    @property
    def os(self) -> systems.System:
        """Its system. An unsupported one can only leave, and is treated as Debian."""
        return systems.of(self.system) or systems.DEBIAN_12

    @property
    def finds_vmha(self) -> bool:
        """Whether it has vmha, or a source of it."""
        return "vmha" in self.packages or self.offers_vmha or bool(self.repository)

    @property
    def plain_addresses(self) -> tuple[str, ...]:
        """Its addresses without the prefix length."""
        return tuple(one.partition("/")[0] for one in self.addresses)

    def knows_another(self, other: Machine) -> bool:
        """Return whether it has the host key of a former machine of that name."""
        known = self.keys.known.get(other.name, frozenset())
        kind = other.keys.host.partition(" ")[0]
        has_kind = any(key.startswith(f"{kind} ") for key in known)
        return has_kind and other.keys.host not in known

    def is_active(self, unit: str) -> bool:
        """Return whether a service runs."""
        return self.units.get(unit, ("", ""))[0] == "active"

    def at_boot(self, unit: str) -> str:
        """Return systemd's word for what a unit does at boot, "" for no such unit."""
        return self.units.get(unit, ("", ""))[1]


def look(nodes: Nodes, name: str, others: Sequence[str], deadline: Deadline) -> Machine:
    """Look at a machine; ``others`` are the names whose host keys it should know.

    Raises Refused and Unreachable.
    """
    began_s = time.time()
    text = nodes.run(name, script(others), deadline)
    took_s = time.time() - began_s
    return parse(name, text, began_s + took_s / 2, took_s / 2)


def script(others: Sequence[str]) -> str:
    """Return what the machine's shell is given."""
    wanted = (*PACKAGES, *TIME_KEEPERS, READS_CONTROLLERS, BRIDGES, QDEVICE, QNETD)
    words = {
        "packages": systems.every_name((*wanted, REMOTE)),
        "repositories": (installers.APT.repository, installers.DNF.repository),
        "units": UNITS,
        "names": others,
    }
    parts = (cards.SCRIPT, interfaces.SCRIPT, firewalld.SCRIPT, selinux.SCRIPT)
    made = installers.QUERY + SCRIPT.replace("{parts}", "\n".join(parts))
    for place, names in words.items():
        made = made.replace(f"{{{place}}}", shlex.join(names))
    return f"{{ {made}\n}} 2>/dev/null"


def parse(name: str, text: str, asked_s: float = 0.0, error_s: float = 0.0) -> Machine:
    """Read what the script has printed; raises Refused if its end is missing."""
    _, *found = _PART.split(text)
    parts = {key: body.strip() for key, body in zip(found[::2], found[1::2])}
    if "end" not in parts:
        raise Refused("it did not answer completely")
    lan = _LAN.search(parts["lan"])
    address = lan[1] if lan and lan[1] != "0.0.0.0" else ""  # noqa: S104 - none set
    return Machine(
        name,
        parts["id"],
        parts["system"],
        " ".join(parts["processor"].split()),
        _number(parts["cpus"]),
        _number(parts["memory"]) // 1024,
        bool(parts["kvm"]),
        float(parts["time"] or 0) - asked_s,
        error_s,
        tuple(parts["addresses"].split()),
        _installed(parts["packages"]),
        bool(parts["offers"]),
        parts["hosts"],
        tuple(sorted(parts["guests"].splitlines())),
        dict(_units(parts["units"])),
        _keys(parts),
        parts["corosync"],
        parts["authkey"],
        parts["cib"],
        _proven(parts["fenced"], _number(parts["since"])),
        bool(parts["controller"] or address),
        address,
        bool(parts["held"]),
        tuple(parts["secrets"].split()),
        tuple(parts["bridged"].split()),
        frozenset(parts["shares"].split()),
        frozenset(parts["unproven"].split()),
        frozenset(parts["failed-proofs"].split()),
        tuple(filter(None, shares.read(parts["mounts"]).values())),
        cards.read(parts["cards"]),
        interfaces.read(parts),
        parts.get("remote-key", ""),
        bool(parts.get("controlled")),
        parts.get("features", ""),
        is_replacing=bool(parts.get("replacing")),
        repository=parts.get("repository", ""),
        firewall=firewalld.read(parts),
        booleans=selinux.lacking(parts),
        has_fips=bool(parts.get("fips")),
    )


def _proven(records: str, since_s: int) -> frozenset[str]:
    """Records that are older than the cluster's key are those of a former cluster."""
    own = (one for one in fenced(records) if float(str(one["at_s"])) >= since_s)
    return frozenset(str(one["subject"]) for one in own)


def _number(text: str) -> int:
    return int(text) if text.isdecimal() else 0


def _installed(text: str) -> frozenset[str]:
    pairs = (line.split() for line in text.splitlines())
    return frozenset(pair[-1] for pair in pairs if pair[0] == "installed")


def _units(text: str) -> list[tuple[str, tuple[str, str]]]:
    """Read systemctl's blocks of NAME=VALUE, one for each unit."""
    blocks = (
        dict(line.split("=", 1) for line in block.splitlines() if "=" in line)
        for block in text.split("\n\n")
    )
    return [
        (
            one["Id"].removesuffix(".service"),
            (one.get("ActiveState", ""), one.get("UnitFileState", "")),
        )
        for one in blocks
        if "Id" in one
    ]


def _keys(parts: Mapping[str, str]) -> Keys:
    known: dict[str, set[str]] = {}
    for line in parts["known"].splitlines():
        name, _, rest = line.partition(" ")
        known.setdefault(name, set()).add(_key(rest))
    return Keys(
        _key(parts["host-key"]),
        _key(parts["own-key"]),
        frozenset(map(_key, parts["authorized"].splitlines())) - {""},
        {name: frozenset(keys) for name, keys in known.items()},
    )


def _key(line: str) -> str:
    """Return type and key of a line, without options and comment (sshd(8))."""
    words = line.split()
    for kind, key in zip(words, words[1:]):
        if kind.startswith(("ssh-", "ecdsa-", "sk-")) and key.startswith("AAAA"):
            return f"{kind} {key}"
    return ""


def fenced(text: str) -> list[dict[str, object]]:
    """Return the records of nodes that a fence agent has seen off."""
    found = []
    for line in text.splitlines():
        try:
            event = EVENT.pairs(line, "an event")
        except BadRecord:  # it proves nothing; a loss of power cuts the last line
            continue
        if event.items() >= FENCED_OK.items():
            found.append(event)
    return found
