"""What the steps of the week share. A step is a function of a ``Week``.

It works in the page, and uses the nodes only to confirm the effect. A step that begins
with its guests running leaves them so, unless its docstring says otherwise.
"""

import json
from functools import cached_property

from lab.images import bootsector
from lab.visit import STEP_S
from lab.waiting import until
from lxml import etree

GUEST = "typist"  # one boot sector, which writes the keys that it gets to its disk
TEMPLATE = "tmpl"
HUNG = "app"  # without an operating system, so it ignores the power button
CLONES = ("k1", "k2", "k3")
FOLDER = "/shared/week"
STORAGE = f"{FOLDER}/guests"
BACKUPS = f"{FOLDER}/backups"
BRIDGE = "br-week"
MARKUP = "<img src=x onerror=document.title='run'>"


class Week:
    """The lab, the visit of node1's page, and a folder of the administrator's desk."""

    def __init__(self, lab, log_in, desk, is_long):
        self.lab = lab
        self.log_in = log_in
        self.desk = desk
        self.is_long = is_long

    @cached_property
    def visit(self):
        return self.log_in("node1")

    def shell(self, line, node="node1"):
        return self.lab.node(node).run(["sh", "-ec", line], STEP_S).stdout

    def vmha(self, line, node="node1"):
        """Return the answer of a command that only reads."""
        return json.loads(self.shell(f"vmha {line} --json || [ $? = 1 ]", node))

    def where(self, guest):
        return self.lab.cluster.where(guest)

    def definition(self, guest):
        """Return libvirt's definition of a running guest, or a stopped one's file."""
        if nodes := self.where(guest):
            return etree.fromstring(self.shell(f"virsh dumpxml {guest}", nodes[0]))
        file = f"$(crm_resource -r {guest} -g config)"
        return etree.fromstring(self.shell(f"cat {file}").encode())

    def typed(self, guest=GUEST):
        """Return the keys that have reached the guest's disk."""
        disk = self.definition(guest).find("devices/disk/source").get("file")
        self.shell(f"qemu-img dd -U bs=1024 count=1 if={disk} of={FOLDER}/read")
        return bootsector.typed(self.lab.nodes[0].path(f"{FOLDER}/read").read_bytes())

    def wait_typed(self, text, guest=GUEST):
        until(30, lambda: self.typed(guest) == text, f"the disk does not have {text!r}")

    def wait_booted(self, guest=GUEST):
        (node,) = self.where(guest)
        self.shell(f"timeout 120 grep -m1 wrote $(virsh ttyconsole {guest})", node)

    def write_ledger(self):
        """Do what the timer does on the DC; the lab has no systemd."""
        self.shell("vmha metrics --write", self.lab.cluster.dc())


def prepare(week):
    """Make the folders and the bridge that a cluster has after its setup."""
    week.shell(f"mkdir -p {STORAGE} {BACKUPS}")
    for node in week.lab.nodes:
        add = f"ip link show {BRIDGE} || ip link add {BRIDGE} up type bridge"
        week.shell(add, node.name)


def allow_migration(week):
    """libvirt does not know that the lab's storage is shared."""
    week.lab.cluster.pcs("resource", "update", GUEST, "migrate_options=--unsafe")
    week.lab.wait_idle()


def clean_up(week):
    """Take away the week's guests and what ``prepare`` has made."""
    cib = etree.fromstring(week.shell("cibadmin --query --scope resources"))
    own = f"//primitive[*/nvpair[@name='config'][starts-with(@value, '{FOLDER}')]]/@id"
    for guest in cib.xpath(own):
        week.lab.cluster.pcs("resource", "delete", guest, timeout_s=STEP_S)
    week.shell(f"rm -r {FOLDER}")
    places = "/shared/ /var/lib/libvirt"
    images = f"find {places} -maxdepth 3 -name vmha-images -prune -exec rm -r {{}} +"
    for node in week.lab.nodes:
        node.run(["sh", "-c", images], check=False)
        node.run(["ip", "link", "delete", BRIDGE], check=False)
