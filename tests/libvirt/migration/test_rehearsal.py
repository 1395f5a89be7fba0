"""Whether a guest could move live, asked with real libvirt; the guest runs on."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, Callable
from xml.sax.saxutils import quoteattr

from lab.hosts import guests
from lab.hosts.guests import disk
from lab.hosts.host import Host
from lab.hosts.operation import Resource
from lab.images.guest import Guest

Fresh = Callable[..., Guest]
SIZE = 1 << 20
CHECKOUT = Path(__file__).resolve().parents[2] / "path"
ASK = """\
import json, sys
sys.path.insert(0, sys.argv[1])
from vmha.agents.cib import parse
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.heartbeat.nodes import preflight
try:
    found = preflight.rehearsed(parse(sys.argv[2]), *sys.argv[3:], Deadline(20))
except AgentError as error:
    found = preflight.Rehearsed(str(error))
print(json.dumps(found._asdict()))
"""
CIB = (
    '<cib><configuration><resources><primitive id="{}" class="ocf" provider="vmha" '
    'type="VirtualMachine"><instance_attributes id="a">{}</instance_attributes>'
    "</primitive></resources></configuration></cib>"
)
FOLDER = (
    "<filesystem type='mount' accessmode='passthrough'><source dir='/srv'/>"
    "<target dir='srv'/></filesystem>"
)


def started(
    alpha: Host, beta: Host, agent: Path, guest: Guest, device: str = ""
) -> Resource:
    xml = guest.xml().replace("<devices>", f"<devices>{device}")
    for host in (alpha, beta):
        guests.put_config(host, guest, xml)
    resource = guests.resource(agent, guest, migration_transport="tcp")
    assert resource.call(alpha, "start").code == 0
    guests.await_tick(alpha, guest)
    return resource


def asked(alpha: Host, beta: Host, resource: Resource) -> dict[str, Any]:
    """Ask on alpha whether the guest could move to beta."""
    pairs = "".join(
        f'<nvpair id="p-{name}" name="{name}" value={quoteattr(value)}/>'
        for name, value in resource.parameters.items()
    )
    cib = CIB.format(resource.instance, pairs)
    words = (str(CHECKOUT), cib, resource.instance, beta.name)
    said = alpha.run("/usr/bin/python3", "-I", "-c", ASK, *words)
    found: dict[str, Any] = json.loads(said.stdout)
    return found


def test_a_guest_that_can_move_is_told_so_and_moves(
    alpha: Host, beta: Host, agent: Path, fresh: Fresh
) -> None:
    resource = started(alpha, beta, agent, fresh())
    found = asked(alpha, beta, resource)
    assert found["problem"] == ""
    assert found["memory_mib"] > 0
    assert resource.migrate_to(alpha, beta).answer().code == 0


def test_what_keeps_a_guest_from_moving_is_named(
    alpha: Host, beta: Host, agent: Path, fresh: Fresh
) -> None:
    """A missing definition, a disk of this node alone, a snapshot: one by one."""
    guest = fresh()
    path = f"/run/guests/{guest.name}.raw"
    for host in (alpha, beta):
        host.path(path).write_bytes(bytes(SIZE))
    resource = started(alpha, beta, agent, guest, disk(path))
    assert f"put its disk {path}" in asked(alpha, beta, resource)["problem"]
    unsafe = resource.but(migrate_options="--unsafe")
    assert asked(alpha, beta, unsafe)["problem"] == ""
    beta.path(guests.config_path(guest)).unlink()
    assert guests.config_path(guest) in asked(alpha, beta, unsafe)["problem"]
    guests.put_config(beta, guest)
    overlay = f"vda,file=/run/guests/{guest.name}.overlay"
    taking = ("snapshot-create-as", guest.name, "old", "--disk-only")
    alpha.virsh(*taking, "--diskspec", overlay)
    assert "virsh snapshot-delete" in asked(alpha, beta, unsafe)["problem"]
    guests.await_tick(alpha, guest)


def test_a_folder_of_the_host_is_only_a_doubt(
    alpha: Host, beta: Host, agent: Path, fresh: Fresh
) -> None:
    resource = started(alpha, beta, agent, fresh(), FOLDER)
    found = asked(alpha, beta, resource)
    assert found["problem"] == ""
    assert any("/srv" in text for text in found["unconfirmed"])
