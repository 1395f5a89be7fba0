"""Another address for a running guest, with the real agent and a real kernel."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace
from typing import Callable

import pytest
from lab.hosts import command, guests
from lab.hosts.host import Host
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.images.guest import Guest, Image
from lab.waiting import until

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.domain import running
from vmha.heartbeat.domain.guest_agent import GuestAgent
from vmha.heartbeat.guests import address
from vmha.heartbeat.guests.address import Exchange
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.site.running import without_note

BRIDGE, NODE = "lan6", "192.0.2.1"
OLD, NEW = "192.0.2.5", "192.0.2.50"
DEVICES = f"""<interface type='bridge'><source bridge='{BRIDGE}'/><model type='virtio'/>
</interface>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>"""


class Alpha(Nodes):
    """The host as the only node of a cluster."""

    def __init__(self, host: Host) -> None:
        super().__init__(host.name, {})
        self._host = host

    def run(self, node: str, script: str, deadline: Deadline, stdin: str = "") -> str:
        words = ("sh", "-c", script)
        limit_s = deadline.remaining_s() + 1
        done = self._host.run(*words, check=False, timeout_s=limit_s)
        if done.returncode != 0:
            raise Refused(done.stderr)
        return done.stdout


@pytest.fixture
def administered(alpha: Host, fresh: Callable[..., Guest]) -> Iterator[Guest]:
    """A guest that keeps its address in a file, and can be reached from its node."""
    alpha.run("ip", "link", "add", BRIDGE, "type", "bridge")
    alpha.run("ip", "address", "add", f"{NODE}/24", "dev", BRIDGE)
    alpha.run("ip", "link", "set", BRIDGE, "up")
    one = fresh()
    files = initramfs.cached(CACHE, initramfs.administered(OLD))
    disk = f"/run/guests/{one.name}.img"
    alpha.run("truncate", "--size=1M", disk)
    guest = replace(
        one, image=Image(files / "vmlinuz", files / "initrd.img"), disk=disk
    )
    xml = guest.xml().replace("</devices>", f"{DEVICES}</devices>")
    guests.put_config(alpha, guest, xml)
    alpha.virsh("create", guests.config_path(guest))
    guests.await_tick(alpha, guest)
    yield guest
    alpha.run("rm", disk)
    alpha.run("ip", "link", "delete", BRIDGE)


def answers(host: Host, name: str) -> bool:
    ping = ("qemu-agent-command", name, '{"execute":"guest-ping"}')
    return "return" in host.virsh(*ping, check=False)


def reaches(host: Host, *addresses: str) -> bool:
    pings = [("ping", "-c", "1", "-W", "1", one) for one in addresses]
    return all(host.run(*ping, check=False).returncode == 0 for ping in pings)


def listed(host: Host, name: str) -> tuple[list[str], str]:
    """Return the addresses that ``vmha list`` gets from a node, and their source."""
    query = {"domain": name, "is_running": True, "with_addresses": True}
    piped = ("sh", "-c", 'echo "$0" | "$@"', json.dumps({name: query}))
    details = json.loads(host.output(*piped, *command.words("node-guests")))[name]
    return details["addresses"], details["address_source"]


def check_listing(alpha: Host, name: str) -> None:
    """The agent names the address; while that is silent, the ARP table does."""
    until(60, lambda: listed(alpha, name) == ([OLD], "agent"), "it is not listed")
    alpha.virsh("suspend", name)
    assert listed(alpha, name) == ([OLD], "arp")
    alpha.virsh("resume", name)


@pytest.mark.long
def test_a_new_address_goes_by_itself_or_is_confirmed_and_kept(
    alpha: Host, administered: Guest, monkeypatch: pytest.MonkeyPatch
) -> None:
    context, name = Context({}), administered.name
    context.nodes = Alpha(alpha)
    guest = running.ActiveGuest(name, alpha.name, name)
    agent = GuestAgent(context, guest)
    until(60, lambda: answers(alpha, name), "its agent does not answer")
    until(30, lambda: reaches(alpha, OLD), "it does not answer pings")
    check_listing(alpha, name)
    used = address.look(OLD, NODE, agent)
    found = [one.code for one in address.obstacles(name, OLD, NODE, used)]
    assert found == ["address-used"]

    def exchange(wait_s: int, rest_s: int) -> Exchange:
        state = address.look(OLD, NEW, agent)
        assert list(address.obstacles(name, OLD, NEW, state)) == []
        return address.exchange(OLD, NEW, state, wait_s, rest_s)

    def reach(one: str) -> list[str]:
        return address.answering(context, [alpha.name], one)

    def killed(before: list[str], reached: list[str]) -> bool:
        assert before == [alpha.name]  # on a slow machine the new one is gone again
        assert reached in ([], before)
        monkeypatch.setattr(address, "_drop", lambda *_: None)
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        address.execute(exchange(wait_s=8, rest_s=1), agent, reach, killed)
    until(60, lambda: not reaches(alpha, NEW), "it does not go by itself")

    disk = alpha.path(administered.disk)
    assert NEW.encode() not in disk.read_bytes()
    kept = exchange(wait_s=300, rest_s=4)
    assert address.execute(kept, agent, reach, lambda *_: True)[1]
    until(30, lambda: reaches(alpha, NEW), "the new one does not answer")
    until(60, lambda: not reaches(alpha, OLD), "the old one does not go")
    until(30, lambda: reaches(alpha, NEW), "the new one does not answer")
    until(30, lambda: NEW.encode() in disk.read_bytes(), "it is not written down")

    def needed() -> list[object]:
        return list(address.needed(name, NEW, OLD, address.look(NEW, OLD, agent)))

    before = address.look(NEW, OLD, agent)
    back = address.exchange(NEW, OLD, before, 300, 3600)
    assert needed(), "nothing has replaced it yet"
    assert address.execute(back, agent, reach, lambda *_: True)[1]
    assert needed() == []
    assert address.look(NEW, OLD, agent).deprecated == (NEW,)
    until(60, lambda: listed(alpha, name) == ([NEW, OLD], "agent"), "it lacks one")
    address.note_replaced(context, guest, back, before)
    until(60, lambda: listed(alpha, name) == ([OLD, NEW], "agent"), "the order stays")
    assert b"replaced" not in without_note(alpha.virsh("dumpxml", name))
    address.release(NEW, back.place, agent)
    until(30, lambda: reaches(alpha, OLD), "the confirmed one went as well")
    assert not reaches(alpha, NEW)
