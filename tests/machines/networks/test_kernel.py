"""VLANs and bonds in one real kernel, without a cluster."""

import shlex
import sys

import pytest
from lab import Progress
from lab.checkout.builds import ROOT
from lab.images import root
from lab.machines import kernel

from vmha.agents.network import request
from vmha.heartbeat.setup import ifupdown, trial

pytestmark = pytest.mark.long
INSTALLED = f"""
mkdir -p /usr/lib/vmha
ln -sfT {ROOT}/tests/path/vmha /usr/lib/vmha/live
cp {ROOT}/packaging/installed/vmha.py /usr/lib/python3/dist-packages
ask() {{ {shlex.join(request.PROGRAM)} "$@" || echo failed; }}
fails() {{ ! "$@"; }}
"""
NODE = """
set -x
ip netns add switch
ip link add eno1 mtu 9000 up type veth peer name wire mtu 9000 netns switch
ip link add br0 up type bridge
ip link set eno1 master br0
ip address add 192.0.2.1/24 dev br0
ip -n switch address add 192.0.2.2/24 dev wire
ip -n switch link set wire up
reaches() { ip netns exec $1 ping -c 1 -W 3 $2; }

: a check changes nothing
[ -z "$(ask check br0.v20)" ]
[ ! -e /sys/class/net/br0.v20 ]
for tag in 10 20; do
    ip -n switch link add link wire name wire.$tag up type vlan id $tag
    ip -n switch address add 10.0.$tag.2/24 dev wire.$tag
done

: several starts at once
for _ in 1 2 3; do ask provide br0.v20 >>/run/answers & done
wait
[ ! -s /run/answers ]
grep -x 9000 /sys/class/net/br0.v20/mtu
ip netns add guest
ip link add vnet0 master br0.v20 up type veth peer name eth0 netns guest
ip -n guest address add 10.0.20.7/24 dev eth0
ip -n guest address add 192.0.2.7/24 dev eth0
ip -n guest link set eth0 up
reaches guest 10.0.20.2
reaches switch 192.0.2.1

: the node takes no packet from the VLAN
ip -n guest neighbour add 192.0.2.1 dev eth0 lladdr $(</sys/class/net/br0.v20/address)
before=$(grep Icmp: /proc/net/snmp)
fails reaches guest 192.0.2.1
[ "$(grep Icmp: /proc/net/snmp)" = "$before" ]
[ -z "$(ip -o address show dev br0.v20)" ]

: the next start completes what is missing
for damage in 'delete br0.t20' 'set br0.t20 nomaster' 'set br0.v20 down'; do
    ip link $damage
    [ -z "$(ask provide br0.v20)" ]
    reaches guest 10.0.20.2
done

: the node keeps a VLAN of its own
for below in br0 eno1; do
    ip link add link $below name ring0 up type vlan id 10
    ip address add 10.0.10.1/24 dev ring0
    ask provide br0.v10 | grep 'the node itself uses that VLAN'
    [ ! -e /sys/class/net/br0.v10 ]
    ip -n switch neighbour flush all
    reaches switch 10.0.10.1
    ip link delete ring0
done

: and shares it through a bridge that was made by hand
ip link add br0.v10 up type bridge
ip link add link eno1 name eno1.10 master br0.v10 up type vlan id 10
ip address add 10.0.10.1/24 dev br0.v10
[ -z "$(ask provide br0.v10)" ]
ip -n switch neighbour flush all
reaches switch 10.0.10.1
"""
GUESTS = f"""
modprobe tun
chmod 666 /dev/net/tun
mount -t tmpfs tmp /tmp
mkdir -p /root/.ssh
mount -t tmpfs -o mode=700 ssh /root/.ssh
cd /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f id_ed25519
cp id_ed25519.pub authorized_keys
echo "* $(cat id_ed25519.pub)" >known_hosts
cd {ROOT}/tests
python3 -u -m lab.machines.tagged_guests
"""
BOND = """\
auto bond0
iface bond0 inet static
    address 192.0.2.1/24
    gateway 192.0.2.2
    mtu 9000
    bond-mode {}
    bond-miimon 100
    bond-slaves {}
"""
CARD = "auto eno{0}\niface eno{0} inet manual\n    bond-master bond0\n"
BONDS = {
    "active-backup": BOND.format("active-backup", "eno1 eno2"),
    "802.3ad": CARD.format(1) + CARD.format(2) + BOND.format("802.3ad", "none"),
}
MAC = "52:54:00:00:00:01"
TRIAL = """
set -x
modprobe bonding max_bonds=0
ip netns add switch
if [ $mode = 802.3ad ]; then kind='bond mode 802.3ad miimon 100'; else kind=bridge; fi
ip -n switch link add name lan up type $kind
ip -n switch address add 192.0.2.2/24 dev lan
for n in 1 2; do
    ip link add eno$n address 52:54:00:00:00:0$n type veth peer wire$n netns switch
    ip -n switch link set wire$n master lan
    ip -n switch link set wire$n up
done
export card=bond0 path=/etc/network/interfaces kept=/run/kept start=true
export settle_s=10 confirm_s=1
cd /run
try() {
    printf %s "$3" >before
    printf %s "$4" >after
    touch beside
    from=$1 to=$2 sh -c "$service" || :
}
works() {
    ip -o address show to 192.0.2.1 | awk '{print $2}' | xargs | grep -x $1
    grep -x 'eno1 eno2' /sys/class/net/bond0/bonding/slaves
    grep "^$mode" /sys/class/net/bond0/bonding/mode
    grep -x 9000 /sys/class/net/$1/mtu
    printf %s "$2" | cmp - $path
    for _ in $(seq 40); do ping -c 1 -W 1 192.0.2.2 && return; done
}
printf %s "$plain" >$path
ifup -a
works bond0 "$plain"

: without a confirmation it goes back
try bond0 br0 "$plain" "$bridged"
grep 'did not answer over br0' state
works bond0 "$plain"

touch confirmed
try bond0 br0 "$plain" "$bridged"
works br0 "$bridged"

: as at a boot
ifdown -a --ignore-errors
[ ! -e /sys/class/net/bond0 ]
ifup -a
works br0 "$bridged"
[ -z "$(ask provide br0.v20)" ]
[ -e /sys/class/net/br0.t20/lower_bond0 ]

: undo
try br0 bond0 "$bridged" "$plain"
works bond0 "$plain"
"""
TOOLS = [
    "bridge-utils",
    "ifenslave",
    "ifupdown",
    "iputils-ping",
    "kmod",
    "openssh-server",
]


@pytest.fixture
def passes(suite, tmp_path):
    progress = Progress(sys.stderr)
    base = root.base(suite, progress)
    layers = [root.extra_layer("ifenslave", TOOLS, base, progress), base]
    return lambda script: kernel.passes(INSTALLED + script, layers, tmp_path, progress)


def test_a_vlan_is_apart_from_its_node_and_takes_nothing_from_it(passes):
    passes(NODE)


def test_guests_keep_their_vlan_wherever_the_agent_runs_them(passes):
    passes(GUESTS)


@pytest.mark.parametrize("mode", BONDS)
def test_a_bond_goes_into_the_bridge_and_back(mode, passes):
    texts = {"mode": mode, "plain": BONDS[mode]}
    texts["service"] = trial.service("/etc/network/interfaces")
    texts["bridged"] = ifupdown.bridged_bond(BONDS[mode], "bond0", "br0", MAC)
    head = "".join(f"{name}={shlex.quote(text)}\n" for name, text in texts.items())
    passes(head + TRIAL)
