"""Another IP address for a running guest: the new one is tried before the old one goes.

Called by ``api.address``. The kernel of the guest removes an address by itself when
its lifetime ends (ip-address(8), ``valid_lft``). So the new one is added for two
minutes. If nobody confirms it, also because the command or its node has died, it goes,
and the guest's configuration was never touched. With the confirmation it becomes
permanent, and the old one gets a lifetime. ``release`` ends that sooner if no socket
uses the address. A person orders that: a client that connects rarely cannot be seen.

An address is exchanged only within its network: another one would need another route.
``read``, ``obstacles`` and ``script`` are pure.
"""

from __future__ import annotations

import contextlib
import ipaddress
import re
import shlex
from functools import partial
from typing import NamedTuple

from vmha.agents.hypervisor import virsh
from vmha.agents.protocol.errors import AgentError, Unreachable
from vmha.heartbeat.cluster.interruption import uninterrupted
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.clusterfile.guesses import listed
from vmha.heartbeat.domain import replaced_addresses
from vmha.heartbeat.domain.guest_agent import Failed
from vmha.heartbeat.operation.refusal import Refusal
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence

    from vmha.heartbeat.domain.guest_agent import GuestAgent
    from vmha.heartbeat.domain.running import ActiveGuest
    from vmha.heartbeat.operation.context import Context

FOREVER_S = 2**32 - 1  # as the kernel has it
FOLDERS = (
    "/etc/network",
    "/etc/netplan",
    "/etc/NetworkManager/system-connections",
    "/etc/systemd/network",
    "/etc/sysconfig/network",
    "/etc/sysconfig/network-scripts",
)
"""Where distributions keep the addresses of a machine, each in its format."""

# A machine that has the new address answers to ARP, also if to nothing else.
LOOK = """\
ip -o -4 address show || exit 1
grep -rlE {own} {folders} 2>/dev/null | sed 's/^/file /'
ip -4 neighbour flush to {new}
ping -c 1 -W 1 {new} >/dev/null 2>&1
ip -4 neighbour show to {new} | sed 's/^/neighbour /'
grep -shE {socket} /proc/net/tcp /proc/net/tcp6 /proc/net/udp /proc/net/udp6 |
    sed -nE '1,1000s/^[^:]*:[^:]*:([0-9A-F]+).*/port \\1/p'
"""
# The router may know somebody else by this address; it learns from a request.
TRY = """\
set -e
ip address replace {new}/{prefix} dev {device} valid_lft {wait_s} preferred_lft 0
router=$(ip -4 route show default dev {device} |
    sed -n 's/.* via \\([0-9.]*\\).*/\\1/p')
[ -z "$router" ] || ping -c 1 -W 1 -I {new} "$router" >/dev/null 2>&1 || :
"""
# The files are written aside first, so a failure changes nothing. When the first
# address of a network goes, the kernel removes the others as well unless it may promote
# them, and the routes that name it as their source. If such a route is left, it stays.
KEEP = """\
set -e
clean() {{ for file in {files}; do rm -f "$file.vmha-new"; done; }}
trap clean EXIT
if [ -z "$(ip -o -4 address show dev {device} to {new})" ]; then
    echo "the time was over, so the guest has removed {new}" >&2
    exit 1
fi
for file in {files}; do
    cp -p "$file" "$file.vmha-new"
    sed -E {edit} "$file" > "$file.vmha-new"
    sync "$file.vmha-new" || :
done
echo 1 > /proc/sys/net/ipv4/conf/{device}/promote_secondaries
ip address replace {new}/{prefix} dev {device} valid_lft forever preferred_lft forever
for file in {files}; do mv "$file.vmha-new" "$file"; done
set +e
sync {files} /etc
routes() {{ ip -4 route show dev {device} | grep -wF 'src {old}'; }}
routes | sed 's/src [0-9.]*/src {new}/; s/ linkdown//; s/ dead//' |
    while read -r route; do ip route replace $route dev {device}; done
routes || ip address replace {old}/{prefix} dev {device} valid_lft {rest_s} \\
    preferred_lft 0
command -v nmcli >/dev/null && nmcli connection reload
exit 0
"""
DROP = "ip address delete {new}/{prefix} dev {device}\n"
# An address from DHCP has a lifetime as well, but it is not deprecated.
RELEASE = """\
set -e
if [ -z "$(ip -o -4 address show dev {device} to {old} deprecated)" ]; then
    echo "{old} was not replaced by vmha address" >&2
    exit 1
fi
echo 1 > /proc/sys/net/ipv4/conf/{device}/promote_secondaries
ip address delete {old}/{prefix} dev {device}
"""
PING = "ping -c 2 -W 2 {} >/dev/null 2>&1 && echo yes || :"
_ADDRESS = re.compile(r"^\d+: (\S+) +inet ([\d.]+)/(\d+) .*valid_lft (forever|\d+)")


class Assignment(NamedTuple):
    """An address that a guest has: where, and for how many seconds."""

    device: str
    prefix: int
    valid_s: int = FOREVER_S


class AddressState(NamedTuple):
    """The addresses in a guest, and the files there that have the old one.

    ``is_used``: another machine has the new one. ``ports`` are those of the old one
    that have a connection, or a service that is bound to this address. Earlier
    exchanges have left the ``deprecated`` addresses.
    """

    addresses: Mapping[str, Assignment]
    files: tuple[str, ...]
    is_used: bool
    ports: tuple[int, ...] = ()
    deprecated: tuple[str, ...] = ()


class Exchange(NamedTuple):
    """The exchange of ``old`` by ``new``; ``place`` is where the guest has the old one.

    Without a confirmation the new one goes after ``wait_s``, with it the old one goes
    after ``rest_s``. ``is_back``: the guest still has the new one for a while, because
    this undoes an earlier exchange.
    """

    old: str
    new: str
    place: Assignment
    files: tuple[str, ...]
    wait_s: int
    rest_s: int
    is_back: bool = False

    def script(self, text: str) -> str:
        """Fill in a script for the guest."""
        return text.format(
            edit=shlex.quote(f"s/{_pattern(self.old)}/\\1{self.new}\\2/g"),
            files=" ".join(map(shlex.quote, self.files)),
            device=shlex.quote(self.place.device),
            prefix=self.place.prefix,
            **{
                name: getattr(self, name) for name in ("old", "new", "wait_s", "rest_s")
            },
        )


def _pattern(address: str) -> str:
    """Return an extended regular expression that finds an address in a text."""
    plain = address.replace(".", r"\.")
    return f"(^|[^0-9.]){plain}([^0-9.]|$)"


def _socket(address: str) -> str:
    """Return a pattern for the sockets of an address (proc_net(5)), in any byte order.

    An IPv6 socket has it at the end of its own address.
    """
    packed = ipaddress.IPv4Address(address).packed
    return f"^ *[0-9]+: [0F]*({packed.hex()}|{packed[::-1].hex()}):".upper()


def look(old: str, new: str, agent: GuestAgent) -> AddressState:
    """Return what a guest has; raises AgentError if its agent does not say."""
    own = shlex.quote(_pattern(old))
    folders = " ".join(FOLDERS)
    socket = shlex.quote(_socket(old))
    script = LOOK.format(own=own, folders=folders, new=new, socket=socket)
    return read(agent.run(script))


def read(text: str) -> AddressState:
    """Read the answer to LOOK."""
    addresses = {}
    deprecated = []
    files = []
    is_used = False
    for line in text.splitlines():
        match = _ADDRESS.match(line)
        if match is not None:
            device, address, prefix, valid = match.groups()
            valid_s = FOREVER_S if valid == "forever" else int(valid)
            addresses[address] = Assignment(
                device.partition("@")[0], int(prefix), valid_s
            )
            if "deprecated" in line.split():
                deprecated.append(address)
        elif line.startswith("file "):
            files.append(line.partition(" ")[2])
        elif line.startswith("neighbour "):
            is_used = " lladdr " in line and "FAILED" not in line
    ports = {int(port, 16) for port in re.findall(r"(?m)^port ([0-9A-F]+)$", text)}
    return AddressState(
        addresses,
        tuple(sorted({*files})),
        is_used,
        tuple(sorted(ports)),
        tuple(deprecated),
    )


def obstacles(guest: str, old: str, new: str, state: AddressState) -> Iterator[Refusal]:
    """Yield what speaks against the exchange."""
    place, present = state.addresses.get(old), state.addresses.get(new)
    if place is None:
        text = f"{guest} has no address {old} (it has {listed(state.addresses)})"
        yield Refusal("no-address", text)
        return
    network = ipaddress.ip_interface(f"{old}/{place.prefix}").network
    ends = (network.network_address, network.broadcast_address)
    if place.valid_s < FOREVER_S:
        text = f"{old} has a lifetime, so it is from DHCP, or about to be replaced"
        yield Refusal("not-permanent", f"{text}: change it where it comes from")
    elif not state.files:
        text = f"no file in {guest} has {old}, so {new} would be lost at the next start"
        yield Refusal("not-configured", f"{text} (looked in {', '.join(FOLDERS)})")
    if ipaddress.ip_address(new) not in network or ipaddress.ip_address(new) in ends:
        text = f"{new} is no address for a machine in {network}, the network of {old}"
        yield Refusal("other-network", text)
    elif state.is_used:
        yield Refusal("address-used", f"another machine already has {new}")
    elif present is not None and present.valid_s == FOREVER_S:
        yield Refusal("address-used", f"{guest} already has {new}")


def needed(guest: str, old: str, new: str, state: AddressState) -> Iterator[Refusal]:
    """Yield why the old address must stay until its time is over."""
    place, present = state.addresses.get(old), state.addresses.get(new)
    is_kept = present is not None and present.valid_s == FOREVER_S
    if place is None:
        yield Refusal("no-address", f"{guest} has no address {old}")
    elif place.valid_s == FOREVER_S or state.files or not is_kept:
        yield Refusal("not-confirmed", f"{new} has not replaced {old} in {guest}")
    elif state.ports:
        text = f"{old} is still in use (ports: {listed(map(str, state.ports))})"
        yield Refusal(
            "in-use", f"{text}; it goes by itself in {duration(place.valid_s)}"
        )


def release(old: str, place: Assignment, agent: GuestAgent) -> None:
    """Remove the old address now; the guest refuses one that was not replaced."""
    device = shlex.quote(place.device)
    agent.run(RELEASE.format(old=old, device=device, prefix=place.prefix))


def exchange(
    old: str, new: str, state: AddressState, wait_s: int, rest_s: int
) -> Exchange:
    """Return the exchange; an address that is about to go does not go sooner for it."""
    present = state.addresses.get(new)
    place = state.addresses[old]
    if present is None:
        return Exchange(old, new, place, state.files, wait_s, rest_s)
    wait_s = max(wait_s, present.valid_s)
    return Exchange(old, new, place, state.files, wait_s, rest_s, is_back=True)


def answering(context: Context, names: Sequence[str], address: str) -> list[str]:
    """Return the nodes that reach an address."""
    context.progress(f"asking who reaches {address}")
    limit = context.deadline()
    script = PING.format(address)
    pings = {name: partial(context.nodes.run, name, script, limit) for name in names}
    replies = together(pings, limit)
    return [n for n in names if isinstance(text := replies[n], str) and "yes" in text]


def execute(
    exchange: Exchange,
    agent: GuestAgent,
    reach: Callable[[str], list[str]],
    is_confirmed: Callable[[list[str], list[str]], bool],
) -> tuple[list[str], bool]:
    """Try the new address, and keep it if that is confirmed.

    ``reach`` returns the nodes that reach an address. ``is_confirmed`` gets those that
    reach the old one, and the new one. Returns the latter, and whether it was kept.

    Raises Unreachable if it is unknown whether it was kept. With any other AgentError
    all is as before.
    """
    before = reach(exchange.old)
    is_open = True
    try:
        agent.run(exchange.script(TRY))
        reached = reach(exchange.new)
        if is_confirmed(before, reached):
            is_open = False
            _keep(exchange, agent)
            return reached, True
    finally:
        if is_open:
            with uninterrupted():
                _drop(exchange, agent)
    return reached, False


def note_replaced(
    context: Context, guest: ActiveGuest, kept: Exchange, before: AddressState
) -> None:
    """Let ``vmha list`` show the new address; a failure is only a warning."""
    note = replaced_addresses.note({*before.deprecated, kept.old} - {kept.new})
    namespace = (replaced_addresses.NAMESPACE, replaced_addresses.PREFIX)
    script = virsh.set_note(guest.uri, guest.domain, *namespace, note)
    try:
        context.nodes.run(guest.node, script, context.deadline())
    except AgentError as error:
        context.notice(
            f"warning: vmha list may show {kept.old} until it expires ({error})"
        )


def _keep(exchange: Exchange, agent: GuestAgent) -> None:
    """Make the new address permanent, and the old one temporary.

    The new one is taken back only if the guest has certainly not kept it: afterwards it
    is the only one in the guest's configuration.
    """
    try:
        agent.run(exchange.script(KEEP))
    except Failed:
        _drop(exchange, agent)
        raise
    except AgentError as error:
        raise Unreachable(
            f"it is unknown whether {exchange.new} was kept; if not, it goes by "
            f"itself within {duration(exchange.wait_s, exact=True)}. Repeat the "
            f"command with --dry-run ({error})"
        ) from error


def _drop(exchange: Exchange, agent: GuestAgent) -> None:
    """Take the new address away now; if the guest does not answer, it goes later."""
    if exchange.is_back:
        return
    with contextlib.suppress(AgentError):
        agent.run(exchange.script(DROP))
