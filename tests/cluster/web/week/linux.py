"""The week of a Debian guest, in a cluster with a cluster file."""

import hashlib
import re
import sys

import yaml
from cluster.guides import test_first_week as terminal
from cluster.guides.test_first_week import NEW, OLD
from cluster.guides.test_getting_started import BOOTS_S
from cluster.web.week.cluster import CLUSTER
from lab import Progress
from lab.cockpit import USER
from lab.images import debian
from lab.visit import STEP_S
from lab.waiting import until
from playwright.sync_api import expect

DESK = "node4"
FILE = "/var/tmp/orders"


def _inside(week, command, address=NEW):
    """Log in from the desk, as soon as the command succeeds."""
    return terminal.Week(week.lab).in_db(address, command)


def _entries(week):
    """Return the guests of the cluster file, as another node than the page's has it."""
    return yaml.safe_load(week.shell("vmha edit --print", "node3")).get("guests") or {}


def _users(week, subcommand):
    tasks = week.vmha("tasks")["tasks"]
    return [task["user"] for task in tasks if task["command"][0] == subcommand]


def create(week):
    """Storage and network stay as the form proposes them."""
    visit = week.visit
    image = debian.image(Progress(sys.stderr))
    visit.look("linux-empty")
    visit.at("guests")
    visit.press("Create a guest")
    visit.fill({"Name": "db", "File to upload": image})
    picker = visit.dialog.get_by_label("Image", exact=True)
    expect(picker).to_have_value(re.compile(image.name), timeout=1000 * STEP_S)
    key = week.shell("cat /root/.ssh/id_ed25519.pub", DESK)
    visit.fill({"Processors": "1", "Memory": "512M", "Disk": "2G"})
    visit.fill({"SSH public key": key, "Address": "static"})
    visit.fill({"IP address and prefix": f"{OLD}/24"})
    visit.look("linux-create")
    visit.press("Show the plan")
    visit.consent(shows="/srv/guests/db-disk0.qcow2")
    assert "db runs on" in visit.finish()
    assert week.definition("db").xpath("//interface/source/@bridge") == ["br0"]
    assert list(_entries(week)) == ["db"]


def log_in_with_the_key(week):
    def has_agent():
        return week.vmha("list")["guests"][0]["address_source"] == "agent"

    assert _inside(week, "hostname", OLD) == "db"
    _inside(week, "systemctl is-active qemu-guest-agent", OLD)
    until(BOOTS_S, has_agent, "its agent does not answer")
    week.visit.at("guests/db")
    week.visit.sees("Connected to")
    week.visit.look("linux-guest")


def edit_policy_and_undo(week):
    visit = week.visit
    before = _entries(week)
    visit.at("guests/db/hardware")
    visit.do("Edit the policy", {"Priority": "70"})
    assert _entries(week) == {"db": {**before["db"], "priority": 70}}
    visit.at("")
    visit.do("Undo the last change", menu=CLUSTER)
    assert _entries(week) == before


def change_address(week):
    visit = week.visit
    visit.at("guests/db/hardware")
    visit.sees(f"Addresses: {OLD}")
    visit.do("Change the address", {"New address": NEW})
    assert _inside(week, "hostname") == "db"
    visit.at("guests")
    expect(visit.frame.get_by_role("row", name="db")).to_contain_text(NEW)
    visit.look("linux-guests")


def back_up(week):
    visit = week.visit
    _inside(week, f"head -c 3M /dev/urandom >{FILE}; sync")
    visit.at("guests/db/backups")
    visit.do("Set up backups", {"Folder": "/shared/backups", "At": "02:00"})
    assert _entries(week)["db"]["backup"]["at"] == "02:00"
    visit.do("Back up db")
    assert _users(week, "backup") == [USER]


def download_a_file(week):
    visit = week.visit
    checksum = _inside(week, f"sha256sum {FILE} && rm {FILE}").split()[0]
    folder, _, name = FILE.rpartition("/")
    visit.at("guests/db/backups")
    visit.press("Files")
    visit.frame.get_by_role("button", name="var/").wait_for(timeout=1000 * STEP_S)
    visit.frame.get_by_label("Path", exact=True).fill(folder)
    visit.press("Open")
    visit.frame.get_by_label(f"Download {name}").wait_for(timeout=1000 * STEP_S)
    visit.look("linux-files")
    with visit.tab.page.expect_download(timeout=1000 * STEP_S) as download:
        visit.press(f"Download {name}")
    assert download.value.suggested_filename == name
    assert hashlib.sha256(download.value.path().read_bytes()).hexdigest() == checksum


def add_tagged_card(week):
    """The kernel may lack 8021q, so the VLANs' bridges exist, and tag no frame.

    machines/networks has the real tags.
    """

    def bridge():
        tap = week.definition("db").xpath("//interface/target/@dev")[1]
        link = week.shell(f"ip link show {tap}", *week.where("db"))
        return re.search(r"master (\S+)", link)[1]

    for node in week.lab.nodes[:-1]:
        for tag in (20, 30):
            week.shell(f"ip link add br0.v{tag} up type bridge", node.name)
    visit = week.visit
    visit.at("guests/db/hardware")
    visit.do("Add a card", {"Network": "bridge=br0", "Network: VLAN": "20"})
    assert bridge() == "br0.v20"
    mac = week.definition("db").xpath("//interface/mac/@address")[1]
    _inside(week, f"grep {mac} /sys/class/net/*/address")
    visit.do("Change the VLAN", {"VLAN": "30"}, menu=f"Actions of {mac}")
    assert bridge() == "br0.v30"
    row = visit.frame.get_by_role("row").filter(has_text=mac)
    expect(row.get_by_role("cell", name="30", exact=True)).to_be_visible()
    expect(visit.frame.get_by_role("button", name="Move the disks")).to_be_enabled()
    visit.look("linux-hardware")
    visit.at("networks")
    expect(row.get_by_role("cell", name="30", exact=True)).to_be_visible()
    visit.look("linux-networks")


def maintain_its_node(week):
    """If that node serves the page, another one takes the work over."""
    visit = week.visit
    (home,) = week.where("db")
    other = "node2" if home == "node3" else "node3"
    boot_id = "cat /proc/sys/kernel/random/boot_id"
    booted = _inside(week, boot_id)
    visit.at("nodes")
    form = {"Command": "touch /run/worked", "Move the guests back afterwards": False}
    visit.do(f"Maintain {home}", form, "move live", "--uncovered")
    until(STEP_S, lambda: not week.vmha("maintain", other), "it does not end")
    assert week.lab.node(home).path("/run/worked").exists()
    expect(visit.frame.get_by_role("button", name=f"Maintain {home}")).to_be_enabled()
    assert week.where("db") != [home]
    assert set(_users(week, "maintain")) == {USER}
    assert _inside(week, boot_id) == booted


def see_graphs(week):
    """Their data is what the real timer has collected."""
    visit = week.visit
    until(STEP_S, lambda: week.vmha("load db")["moves"], "the load shows no move")
    visit.at("guests/db/load")
    expect(visit.frame.locator(".graph-move").first).to_be_visible()
    visit.look("linux-load")
    visit.at("")
    visit.look("linux-overview")


def stop_rename_and_remove(week):
    visit = week.visit
    backup = _entries(week)["db"]["backup"]
    visit.at("guests/db")
    visit.do("Stop db")
    assert not any(node.guests() for node in week.lab.nodes)
    visit.do("Rename db", {"New name": "crm"}, menu="Actions of db")
    assert _entries(week)["crm"]["backup"] == backup
    disk = week.definition("crm").find("devices/disk/source").get("file")
    visit.at("guests/crm")
    form = {"Its disks": "delete", "Type its name": "crm"}
    visit.do("Remove crm", form, disk, menu="Actions of crm")
    assert _entries(week) == {}
    week.shell(f"test ! -e {disk}")
