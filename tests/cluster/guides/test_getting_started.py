"""docs/tutorial/getting-started.md, on bare machines: four guests survive a drill.

vmha comes from a release, which is served on the loopback of each machine.
The stand-ins are those of test_setup. The nodes have no kernel of their own for
virt-v2v, so the OVA is copied as it is; libvirt/guests/test_foreign converts one.
"""

from __future__ import annotations

import re
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster.guides.test_guide import HOME, executes, install, machines, typed
from cluster.setup.test_setup import (
    PAGE,
    SETUP,
    add_guest,
    at_a_terminal,
    cuts,
    deliver,
    mount_storage,
    set_up_at_a_terminal,
    tried,
)
from lab import Progress
from lab.checkout import guide
from lab.commands import run
from lab.embedded.cluster import Cluster
from lab.images import debian, foreign
from lab.waiting import until

from vmha.heartbeat.setup.installers import APT, UNWANTED

__all__ = ["machines"]  # a fixture

GUESTS = ("app", "mail", "web", "wiki")
BOOTS_S = 1200
LEASES = "/run/leases"
DHCP = (
    "systemd-run dnsmasq -k --port=0 --no-ping --dhcp-option=option:router "
    f"--dhcp-range=192.0.2.100,192.0.2.120 --dhcp-leasefile={LEASES}"
)
SENTENCE = r"web runs on node1, answers at (\S+) after .*, and survives the loss of any"


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_a_small_guest_survives_a_drill(machines, publisher):
    *nodes, desk = machines.nodes
    first, second = nodes
    make_cluster(nodes, desk, publisher)
    add_guest(nodes, desk)
    assert first.guests() == ["web"]
    at_a_terminal(second, "\n".join(lines("Test a failover")), "y\n")
    assert cuts(nodes)[0] > 1
    assert (first.guests(), second.guests()) == ([], ["web"])
    assert executes(second)


@pytest.mark.long
@pytest.mark.timeout(5400)
def test_guests_from_an_image_an_iso_vmware_and_proxmox_survive_a_drill(
    machines, publisher
):
    *nodes, desk = machines.nodes
    make_cluster(nodes, desk, publisher)
    install(desk, "apt-get install --no-install-recommends dnsmasq-base")
    typed(desk, DHCP)
    mount_storage(nodes)
    from_an_image(nodes[0], desk)
    from_an_iso(nodes[0])
    from_other_hypervisors(nodes[0])
    drill(nodes, desk)
    delete(nodes[0])


def lines(title, page=PAGE):
    """Return the commands of a section."""
    (text,) = [
        t for at, kind, t in guide.blocks(page) if (at, kind) == (title, "sh nodes")
    ]
    return guide.PLACE.sub("", text).splitlines()


def install_vmha(machine, commands, publisher):
    """Type the lines that end with apt install, without some large recommendations."""
    unwanted = "".join(f" {name}-" for name in UNWANTED)
    before = ["apt-get install wget", f"URL={publisher.url}"]
    install(machine, "\n".join([*before, *commands]) + unwanted)


def download_dependencies(node, publisher):
    """The lab's network leads to no archive. vmha itself does not stay on the node."""
    shutil.copytree(publisher.folder / "apt/pool/main/v/vmha", node.path("/tmp/debs"))
    unwanted = " ".join(f"{name}-" for name in UNWANTED)
    install(node, f"apt-get -d install /tmp/debs/* {unwanted}; rm -r /tmp/debs")
    assert tried(node, "apt-cache show vmha").code != 0


def make_cluster(nodes, desk, publisher):
    """node1 gets vmha as the page on installation says, node2 from vmha setup."""
    deliver(nodes, desk, [])
    *commands, _ssh1, _ssh2, setup = lines("The cluster")
    assert setup == SETUP
    by_hand = lines("With apt", "how-to/installation.md")
    with publisher.serving(nodes):
        with ThreadPoolExecutor() as together:
            jobs = [
                together.submit(install_vmha, desk, commands, publisher),
                together.submit(install_vmha, nodes[0], by_hand, publisher),
                together.submit(download_dependencies, nodes[1], publisher),
            ]
        for job in jobs:
            job.result()
        nodes[0].path(APT.repository).unlink()  # in the tutorial only the desk has it
        set_up_at_a_terminal(nodes, desk)
    assert publisher.url in typed(nodes[1], "apt-cache policy vmha")
    for node in nodes:
        typed(node, "apt-get clean")  # the lab is in memory
    Cluster(nodes).wait_online()
    # So that one drill hits all of them.
    pattern = f"regexp%^({'|'.join(GUESTS)})$"
    typed(nodes[0], f"pcs constraint location add first '{pattern}' node1 50")


def put(source, node, path):
    run(["cp", "--sparse=always", str(source), str(node.path(path))], BOOTS_S)


def from_an_image(node, desk):
    (line,) = lines("A guest from a cloud image")
    image = re.search(r"--image (\S+)", line)[1]
    put(debian.image(Progress(sys.stderr)), node, f"{HOME}/{image}")
    said = at_a_terminal(node, f"{line} --wait {BOOTS_S}", "y\n")  # it is emulated
    typed(node, f"rm {image}")
    assert re.search(SENTENCE, said)[1] == address(node, desk, "web")
    assert login(node, desk, "echo kept >note; sync; hostname") == "web"
    assert int(login(node, desk, "df -BG --output=size / | tr -dc 0-9")) >= 19


def from_an_iso(node):
    line, _console = lines("A guest from an ISO")
    iso = re.search(r"--iso (\S+)", line)[1]
    put(debian.installer(Progress(sys.stderr)), node, iso)
    at_a_terminal(node, line, "y\n")
    emulator = typed(node, "virsh domid app")
    waited = tried(node, f"virsh event app --event reboot --timeout {BOOTS_S}")
    assert "events received: 1" in waited.stdout
    assert typed(node, "virsh domid app") == emulator, "Pacemaker has seen no failure"
    typed(node, f"rm {iso}")


def from_other_hypervisors(node):
    _packages, vmware, proxmox = lines("Guests from VMware and Proxmox VE")
    image = debian.image(Progress(sys.stderr))
    foreign.ova(image, node.path(HOME))
    at_a_terminal(node, f"{vmware} --no-convert; rm *.ova", "y\n")
    foreign.proxmox(image, node.path(HOME))
    at_a_terminal(node, f"{proxmox}; rm *.qcow2", "y\n")


def drill(nodes, desk):
    first, second = nodes
    keys = [host_key(first, desk, guest) for guest in GUESTS]
    checked = tried(second, "vmha check")
    print(checked.stdout)
    assert checked.code in (0, 1), checked.stderr
    assert not re.search(rf"guests? ({'|'.join(GUESTS)})\b", checked.stdout)
    assert sorted(first.guests()) == list(GUESTS)
    before = cuts(nodes)
    at_a_terminal(second, "\n".join(lines("Test a failover")), "y\n")
    assert cuts(nodes)[0] > before[0]
    assert sorted(second.guests()) == list(GUESTS)
    assert [host_key(second, desk, guest) for guest in GUESTS] == keys
    assert login(second, desk, "cat note") == "kept"


def delete(node):
    at_a_terminal(node, "vmha remove web --delete-disks", "y\n")
    assert "web" not in typed(node, "ls -A /srv/guests")
    assert typed(node, "vmha diff").startswith("Nothing to change")


def address(node, desk, guest):
    """Return what the DHCP server has given to a guest's card."""
    xml = typed(node, f"cat /srv/guests/{guest}.xml")
    mac = re.search(r'<mac address="(.*?)"', xml)[1].lower()
    until(BOOTS_S, lambda: mac in desk.path(LEASES).read_text(), f"{guest}: no lease")
    return re.search(rf"{mac} (\S+)", desk.path(LEASES).read_text())[1]


def host_key(node, desk, guest):
    scan = f"ssh-keyscan -T 60 -t ed25519 {address(node, desk, guest)} | grep ssh-"
    return once_it_works(desk, scan).split()[-1]


def login(node, desk, command):
    ssh = "ssh -o BatchMode=yes -o StrictHostKeyChecking=accept-new"
    return once_it_works(desk, f"{ssh} debian@{address(node, desk, 'web')} '{command}'")


def once_it_works(desk, command):
    done = tried(
        desk, f"until {command}; do ((SECONDS < {BOOTS_S})) || exit; sleep 3; done"
    )
    assert done.code == 0, done.stderr
    return done.stdout.strip()
