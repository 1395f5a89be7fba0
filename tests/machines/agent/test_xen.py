"""A paravirtual guest on real Xen: start, monitor, failover, stop."""

import pytest
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.machines import guest

pytestmark = pytest.mark.long

# Linux, which says and writes what images.bootsector does. Xen asks for a shutdown
# through the kernel, and that calls poweroff_cmd.
INIT = """#!/bin/sh
mount -t proc proc /proc
mount -t devtmpfs dev /dev
for module in /modules/*.ko; do insmod "$module"; done
echo /etc/off >/proc/sys/kernel/poweroff_cmd
until [ -b /dev/xvda ]; do sleep 1; done
dd if=/dev/xvda of=/count bs=512 skip=1 count=1 2>/dev/null
read -r word count rest </count
[ "$word" = count ] || count=0
echo "found $count."
while sleep 2; do
    count=$((count + 1))
    echo "count $count ." >/count
    word=wrote
    dd if=/count of=/dev/xvda bs=512 seek=1 conv=notrunc,fsync 2>/dev/null ||
        word=failed
    echo "$word $count."
done
"""
OFF = "#!/bin/sh\necho power button. >/dev/console\nsleep 1\npoweroff -f\n"
LINUX = initramfs.Recipe(
    ("xen-blkfront",), (*initramfs.APPLETS, "sleep"), {"/init": INIT, "/etc/off": OFF}
)
XEN = "hypervisor=xen:///system"
DEFINITION = """\
<domain type='xen'>
  <name>web</name>
  <uuid>5d7e6d0a-9c7b-4b7c-8f6e-3c1f6a1f0001</uuid>
  <memory unit='MiB'>256</memory>
  <vcpu>1</vcpu>
  <os>
    <type arch='x86_64' machine='xenpv'>linux</type>
    <kernel>/srv/guests/vmlinuz</kernel>
    <initrd>/srv/guests/initrd.img</initrd>
    <cmdline>console=hvc0 quiet mitigations=off cryptomgr.notests</cmdline>
  </os>
  <devices>
    <disk type='file' device='disk'>
      <driver name='phy' type='raw'/>
      <source file='/srv/guests/web.raw'/>
      <target dev='xvda' bus='xen'/>
    </disk>
    <console type='pty'><target type='xen' port='0'/></console>
  </devices>
</domain>
"""
# The emulated processor has no VME. libvirt's driver for Xen then finds no model for
# it, and ends libvirtd.
PREPARE = """
    sed -i "/'vme'/d" /usr/share/libvirt/cpu_map/x86_486.xml
    mkdir -p /var/log/xen/console
    echo 'XENCONSOLED_ARGS="--log=guest"' >>/etc/default/xen
    systemctl restart xen libvirtd
"""


@pytest.fixture(scope="module")
def is_xen():
    return True


@pytest.fixture(scope="module")
def web(pair):
    for node in pair.nodes:
        node.run(PREPARE)
    web = guest.Web(pair, DEFINITION)
    web.console = "/var/log/xen/console/guest-web.log"
    pair.type("NFS", lambda: web.create(XEN))
    node = pair.any
    for file in initramfs.cached(CACHE, LINUX).iterdir():
        node.write(f"/srv/guests/{file.name}", file.read_bytes())
    node.run("truncate -s 16M /srv/guests/web.raw")
    assert web.start() == 0
    return web


def test_the_guest_runs_under_xen_and_the_monitor_sees_it(pair, web):
    node = web.home
    assert domains(node) == ["Domain-0", "web"]
    check = "crm_resource --force-check --resource web"
    assert node.call(check).code == 0
    assert pair.other(node).call(check).code == 7


def test_without_the_definition_domain_0_is_not_taken_for_the_guest(pair, web):
    """So it is at each boot: the probe comes before the storage is mounted."""
    probe = f"""env OCF_ROOT=/usr/lib/ocf OCF_RESOURCE_INSTANCE=db OCF_RESKEY_{XEN} \\
        OCF_RESKEY_config=/srv/unmounted/db.xml OCF_RESKEY_CRM_meta_interval=0 \\
        /usr/lib/ocf/resource.d/vmha/VirtualMachine monitor"""
    assert [node.call(probe).code for node in pair.nodes] == [7, 7]


def test_the_guest_survives_its_node(web):
    web.lose_its_node()


def test_a_stop_shuts_the_guest_down(web):
    node = web.home
    web.stop()
    assert "power button." in node.run(f"tail {web.console}")
    assert domains(node) == ["Domain-0"]


def domains(node):
    """What Xen itself lists, without libvirt."""
    return [line.split()[0] for line in node.run("xl list").splitlines()[1:]]
