"""What a machine's shell prints becomes a Machine; half an answer becomes none."""

from __future__ import annotations

import json
import subprocess

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import prerequisites
from vmha.heartbeat.setup import hosts, links
from vmha.heartbeat.setup.machine import Machine, parse, script

SAID = """
@@time
1000.5
@@id
4f
@@system
debian 12
@@processor
Intel(R)  Xeon(R)
@@cpus
16
@@memory
65536000
@@kvm
@@addresses
192.0.2.1/24
2001:db8::1/64
@@packages
installed pcs
config-files corosync
@@offers
@@hosts
127.0.0.1 localhost

@@guests
web
db
@@units
Id=pacemaker.service
ActiveState=active
UnitFileState=enabled

Id=libvirt-guests.service
ActiveState=inactive
UnitFileState=masked
@@host-key
ssh-ed25519 AAAAhost root@node1
@@own-key
ssh-ed25519 AAAAown root@node1
@@authorized
# a comment
from="10.0.0.1",no-pty ssh-rsa AAAAadmin me@desk
@@known
node2 ssh-ed25519 AAAAtwo
@@held
@@corosync
@@authkey
@@since
4
@@secrets
@@bridged
@@cards
@@shares
@@mounts
@@unproven
@@failed-proofs
@@cib
@@fenced
{"at_s":5.0,"kind":"fenced","subject":"node2","result":"ok"}
{"at_s":6.0,"kind":"fenced","subject":"node3","result":"failed"}
{"at_s":7.0,"kind":"fen
@@controller
/dev/ipmi0
@@lan
IP Address Source       : Static Address
IP Address              : 192.0.2.11
@@end
"""


def test_an_answer_is_read() -> None:
    found = parse("node1", SAID, 1000.0, 0.1)
    assert found.offset_s == 0.5
    assert (found.cpus, found.memory_mib, found.has_kvm) == (16, 64000, False)
    assert found.plain_addresses == ("192.0.2.1", "2001:db8::1")
    assert found.packages == {"pcs"}, "what is removed but not purged is missing"
    assert found.guests == ("db", "web")
    assert found.is_active("pacemaker")
    assert found.at_boot("libvirt-guests") == "masked"
    assert found.keys.own == "ssh-ed25519 AAAAown"
    assert found.keys.authorized == {"ssh-rsa AAAAadmin"}
    assert found.keys.known == {"node2": {"ssh-ed25519 AAAAtwo"}}
    assert found.proven == {"node2"}, "a failed fencing proves nothing"
    assert found.controller == "192.0.2.11"


def test_a_fencing_in_a_former_cluster_proves_nothing() -> None:
    assert not parse("node1", SAID.replace("@@since\n4", "@@since\n9")).proven


def test_a_controller_without_an_address_is_one_all_the_same() -> None:
    found = parse("node1", SAID.replace(": 192.0.2.11", ": 0.0.0.0"))
    assert (found.has_controller, found.controller) == (True, "")


def test_an_answer_without_its_end_is_refused() -> None:
    with pytest.raises(Refused):
        parse("node1", SAID.replace("@@end", ""))


def test_the_shell_of_a_machine_understands_the_script() -> None:
    words = ["/bin/sh", "-c", script(("node1", "a b"))]
    said = subprocess.run(words, capture_output=True, text=True, check=True, timeout=60)
    found = parse("here", said.stdout)
    assert found.cpus > 0
    assert found.memory_mib > 0
    assert found.hosts


def test_mounted_shares_are_found(tmp_path):
    table = tmp_path / "mountinfo"
    table.write_text(
        "22 1 254:1 / / rw - ext4 /dev/vda1 rw\n"
        "51 22 0:60 / /smb rw - smb3 //nas/guests rw\n"
        "52 22 0:61 / /ceph rw - fuse.ceph-fuse ceph-fuse rw\n"
    )
    tools = f'findmnt() {{ command findmnt -F {table} "$@"; }}; timeout() {{ :; }}\n'
    words = ["/bin/sh", "-c", tools + script(("node1",))]
    said = subprocess.check_output(words, text=True, timeout=60)
    assert parse("here", said).shares == {"/smb", "/ceph"}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("127.0.0.1 localhost", "127.0.0.1 localhost\n10.0.0.1 n1\n10.0.0.2 n2\n"),
        ("127.0.1.1 n1.example.org n1", "10.0.0.1 n1.example.org n1\n10.0.0.2 n2\n"),
        ("127.0.0.1 localhost n1\n::1 ip6-localhost", None),
        ("10.9.0.1 n1 # by hand\n10.0.0.2 n2", "10.9.0.1 n1 # by hand\n10.0.0.2 n2\n"),
    ],
)
def test_a_name_gets_its_address_and_other_lines_stay(
    text: str, expected: str | None
) -> None:
    wanted = {"n1": "10.0.0.1", "n2": "10.0.0.2"}
    found = hosts.corrected(text, wanted)
    if expected is None:
        expected = "127.0.0.1 localhost\n::1 ip6-localhost\n10.0.0.1 n1\n10.0.0.2 n2\n"
    assert found == expected
    assert hosts.corrected(found, wanted) == found


def test_each_shared_network_is_a_link_if_all_are_reached_on_it() -> None:
    private = "192.168.122.1/24"  # libvirt's own, on each machine
    first = Machine("n1", addresses=("10.0.0.1/24", private, "10.1.0.1/24", "fd::1/64"))
    second = Machine("n2", addresses=("10.1.0.2/24", private, "10.0.0.2/24"))
    found = links.common((first, second))
    assert found == (
        {"n1": "10.0.0.1", "n2": "10.0.0.2"},
        {"n1": "10.1.0.1", "n2": "10.1.0.2"},
    )
    answers = {"n1": frozenset({"10.0.0.2", "10.1.0.2"}), "n2": frozenset({"10.1.0.1"})}
    assert links.reached(found, answers) == found[1:]


def test_what_a_node_lacks_for_a_guest_is_said_once() -> None:
    missing = {"disks": ["/srv/web.img is not there"], "cpu": []}
    unanswered = ["pools: libvirt is dead", "cpu: libvirt is dead"]
    answer = json.dumps({"missing": missing, "unanswered": unanswered})
    found = ["/srv/web.img is not there", "libvirt is dead"]
    assert list(prerequisites.lacks(answer)) == found


def test_the_feature_set_is_taken_from_pacemakerd(tmp_path):
    tool = tmp_path / "pacemakerd"
    said = "Pacemaker 2.1.5 (Build: a3f44794f94)\n Supporting v3.16.1: lha remote"
    tool.write_text(f"#!/bin/sh\necho '{said}'\n")
    tool.chmod(0o755)
    (line,) = [one for one in script([]).splitlines() if "part features" in one]
    words = ["sh", "-c", line.partition(";")[2]]
    path = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
    shown = subprocess.run(words, env=path, capture_output=True, text=True, check=True)
    assert parse("n", f"\n@@features\n{shown.stdout}{SAID}").features == "3.16.1"
