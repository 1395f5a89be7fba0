"""``vmha create`` and ``remove --delete-disks``: bad input, faults, foreign files."""

import json
import shutil
import subprocess

import pytest
from lab.clusters.context import corosync_keys
from lab.commands import run
from lab.operations.configuration import FILE
from lab.operations.create import DISK, Site, domain, drive
from lxml import etree

from vmha.agents.protocol.errors import DeadlinePassed, Unreachable
from vmha.heartbeat.cluster.live import Migrating
from vmha.heartbeat.cluster.locks import locked
from vmha.heartbeat.cluster.transition import Migration
from vmha.heartbeat.domain import guest_details
from vmha.heartbeat.guests.create.media import Image

MADE = ["db-disk0.qcow2", "db.xml"]
DELETE = ("remove", "db", "--delete-disks", "--yes", "--json")
QCOW2 = "qemu-img create -q -f qcow2"


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


def shell(site, script):
    return run(["sh", "-ec", f"cd {site.folder}; {script}"], 60).stdout


def answer(site, *words, code=0):
    got, out, err = site.context.vmha(*words, "--json")
    assert got == code, out + err
    return json.loads(out)


def refusal(site, *words):
    """Return the one sentence of a command that has left nothing."""
    before = site.files(), site.guests()
    code, _, err = site.context.vmha(*words)
    assert code in (1, 2), err
    assert (site.files(), site.guests()) == before
    return err.splitlines()[-1]


def test_the_guest_has_its_image_its_keys_and_an_entry_in_the_file(site):
    (site.folder / "vmha.yaml").write_text(FILE.replace("db:", "old:"))
    shell(site, "ssh-keygen -q -t ed25519 -N '' -C me -f id; mv id.pub key")
    shell(site, "sed -i s/10.0/9.2/ n2/capabilities")
    site.cib.find("configuration/crm_config").clear()
    more = [
        "--disk",
        "1G",
        "--disk",
        "2G",
        "--ssh-key",
        "key",
        "--wait",
        "0",
        "--force",
    ]
    made = answer(site, *site.words(), *more, "--description", "a <b> & c")
    assert sorted(made["files"]) == [str(site.storage / name) for name in site.files()]
    shell(site, "qemu-img compare image.raw storage/db-disk0.qcow2")
    assert "1 GiB" in shell(site, "qemu-img info storage/db-disk0.qcow2")
    key = (site.folder / "key").read_bytes().strip()
    assert key in (site.storage / "db-seed.iso").read_bytes()
    assert {p.stat().st_mode & 0o77 for p in site.storage.glob("db-*")} == {0}
    xml = etree.parse(site.storage / "db.xml")
    assert xml.xpath("//@machine | //@bridge") == ["pc-q35-7.2", "br0"]
    assert xml.findtext("description") == "a <b> & c"
    assert f"{site.storage}/db.xml" in (site.folder / "vmha.yaml").read_text()
    assert site.context.claims == []


@pytest.mark.parametrize(
    ("script", "flags", "expected"),
    [
        ("rm image.raw", "", "there is no file"),
        ("echo '<html>404' >image.raw", "", "neither a qcow2"),
        (f"mv image.raw a; {QCOW2} -b a -F raw image.raw", "", "needs another file"),
        (f"{QCOW2} -o data_file=a image.raw 1M", "", "needs another file"),
        (
            f"{QCOW2} image.raw 2M; qemu-io -c 'write 0 2M' image.raw; "
            "truncate -s 1M image.raw",
            "",
            "damaged or incomplete",
        ),
        (f"{QCOW2} image.raw 2G", "--disk 1G", "cannot shrink"),
        ("echo '-----BEGIN OPENSSH' >k", "--ssh-key k", "not a public SSH key"),
        ("echo 'users: []' >u", "--user-data u", "#cloud-config"),
        ("echo mine >storage/db.xml", "", "db.xml exists already"),
        ("ln -s nowhere storage/db-disk0.qcow2", "", "qcow2 exists already"),
        (f"echo '{domain('db')}' >n2/domains/1", "", "on n2 has that name"),
        ("echo / >n2/mount", "", "on n2 the folder"),
        ("rm -r n2/net/br0", "--network br0", "no network br0 on n2"),
        ("for n in n1 n2; do cp -r $n/net/br0 $n/net/br1; done", "", "--network"),
        (":", "--network br0,vlan=0", "from 1 to 4094"),
        (":", "--network br0,vlan=4095", "from 1 to 4094"),
        (":", "--network br0,vlan=2,vlan=3", "from 1 to 4094"),
        (":", "--network br0,tag=20", "BRIDGE,vlan=TAG"),
        (":", "--network none,vlan=20", "needs a bridge"),
        (":", "--network default,vlan=20", "needs a bridge"),
        ("echo echo in use >>n2/vlans", "--network br0,vlan=20", "n2: in use"),
        ("rm n2/vlans", "--network br0,vlan=20 --force", "n2: VLANs need"),
        (":", "--node n3", "only on n1"),
        (":", "--no-start --wait 5", "nothing to wait for"),
        (":", "--user-data a --user-data b", "only once"),
        (":", "--address 192.0.2.7/24 --address 2001:db8::7/64", "only once"),
        (":", "--address 192.0.2.0/24", "belong to no host"),
        (":", "--address 192.0.2.255/24", "belong to no host"),
        (":", "--address 2001:db8::7/64 --gateway 192.0.2.1", "an IPv6 gateway"),
        (":", "--address 192.0.2.7/24 --gateway 192.0.2.7", "own address"),
        (":", "--address dhcp --dns 192.0.2.53/24", "without a prefix"),
        ("sed -i s/kvm/qemu/ n2/domcapabilities", "", "no KVM on n2"),
        (":", "--firmware uefi", "ovmf"),
        (":", "--os windows", "a failover would empty the guest's TPM"),
        (":", "--memory 12G", "could not start db"),
        (":", "--class gold", "needs a cluster file"),
        ("""sed -i 's/{}/{"cpu": ["too old"]}/' n2/facts""", "", "n2: too old"),
    ],
)
def test_bad_input_gets_one_sentence_and_leaves_nothing(site, script, flags, expected):
    shell(site, script)
    assert expected in refusal(site, *site.words(), *flags.split())


@pytest.mark.parametrize("name", ["web", "fence", "n2", "../db", "a" * 64])
def test_a_name_must_be_new_and_plain(site, name):
    site.adopt("web")
    assert answer(site, *site.words(name), code=2)["errors"][0]["path"] == "NAME"


def test_storage_and_network_are_those_of_the_other_guests(site):
    words = ["create", "db", "--image", "image.raw", "--dry-run"]
    assert "--storage" in refusal(site, *words)
    shell(site, "mkdir -p n1/net/br1/bridge n2/net/br1/bridge")
    site.adopt("web", "<interface type='bridge'><source bridge='br1'/></interface>")
    plan = answer(site, *words)
    assert plan["files"] == [str(site.storage / name) for name in MADE]
    assert plan["cards"][0]["network"] == "bridge=br1"


@pytest.mark.parametrize(
    ("ports", "network"),
    [
        ("virbr0/brif/vnet0", "network=default"),
        ("incusbr0/brif/veth5a1c", None),
        ("lxdbr0/brif/lxdbr0-mtu", None),
        ("docker0/brif/veth1 docker0/brif/bond0", "bridge=docker0"),
    ],
)
def test_a_bridge_is_evident_only_if_a_port_leads_out(site, ports, network):
    folders = f"{ports} {ports.partition('/')[0]}/bridge"
    shell(site, f"for n in n1 n2; do (cd $n/net; rm -r br0; mkdir -p {folders}); done")

    words = [*site.words(), "--dry-run"]
    if network is None:
        bridge = ports.partition("/")[0]
        assert f"no port leads out of bridge={bridge}" in refusal(site, *words)
        words += ["--network", bridge]
        network = f"bridge={bridge}"
    assert answer(site, *words)["cards"][0]["network"] == network


def test_a_storage_with_a_line_break_is_refused(site):
    (folder := site.folder / "a\nb").mkdir()

    assert "line break" in refusal(site, *site.words(), "--storage", str(folder))


def test_an_iso_must_be_on_every_node_and_that_of_windows_is_recognized(
    site, monkeypatch
):
    # pytest's folders are for root alone.
    monkeypatch.setattr("vmha.heartbeat.storage.iso.QEMU_USERS", ("root",))
    shell(
        site, "xorrisofs -quiet -publisher 'MICROSOFT CORPORATION' -o w.iso image.raw"
    )
    words = ["create", "db", "--iso", "w.iso", "--storage", "storage", "--tpm", "no"]
    plan = answer(site, *words, "--firmware", "bios", "--dry-run")
    assert plan["disks"] == [{"size_bytes": 64 << 30, "bus": "sata"}]
    site.seen_as["n2"]["w.iso"] = "missing.iso"
    assert "n2 does not have the ISO" in refusal(site, *words, "--yes")


def test_a_folder_of_the_same_name_is_not_shared_storage(site):
    site.seen_as["n2"][str(site.storage)] = "domains"
    assert "n2: it cannot write" in refusal(site, *site.words(), "--force")


def test_an_image_that_ends_inside_its_last_cluster_is_refused(site):
    shell(site, f"{QCOW2} image.raw 2M; qemu-io -c 'write 0 2M' image.raw")
    answer(site, *site.words(), "--dry-run")
    shell(site, "truncate -s -4096 image.raw")
    assert "incomplete" in refusal(site, *site.words())


def test_the_raw_disk_of_a_running_guest_is_no_image(site):
    words = ["qemu-io", "-f", "raw", site.image]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as user:
        user.stdout.read(1)
        assert "in use" in refusal(site, *site.words())


def test_full_storage_is_refused(site, monkeypatch):
    usage = shutil.disk_usage(site.storage)._replace(free=2 << 30)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: usage)
    assert "has 2 GiB free" in refusal(site, *site.words())


@pytest.mark.parametrize("fault", ["full", "node", "file"])
def test_a_fault_during_the_copy_leaves_only_foreign_files(site, monkeypatch, fault):
    fill = Image.fill

    def faulty(*arguments):
        machine = fill(*arguments)
        if fault == "full":
            raise OSError(28, "No space left on device")
        if fault == "node":
            site.down.add("n2")
        else:
            (site.storage / "db.xml").write_text("mine")
        return machine

    monkeypatch.setattr(Image, "fill", faulty)
    answer(site, *site.words(), code=2)
    assert (site.files(), site.guests()) == (["db.xml"] * (fault == "file"), [])


def test_another_node_cleans_up_after_a_dead_one_but_not_after_a_busy_one(site):
    site.kill_after(1)
    assert len(site.files()) == len(["the folder", "the disk"])
    site.own = "n2"
    with locked(str(site.folder / "n1/locks/create-db.lock"), ""):
        assert "n1: another vmha create" in refusal(site, *site.words())
    site.down.add("n1")
    assert "n1 is offline" in refusal(site, *site.words())
    made = answer(site, *site.words(), "--force")
    assert site.files() == MADE
    assert not made["survives"]


def test_a_disk_that_was_used_after_a_kill_is_never_taken_back(site):
    site.kill_after(2)
    shell(site, "qemu-io -c 'write 0 512' storage/db-disk0.qcow2")
    assert "exists already" in refusal(site, *site.words())


def test_a_migration_that_begins_at_the_last_moment_is_waited_for(site, monkeypatch):
    def migrating(*_):
        monkeypatch.setattr(site, "change", change)
        raise Migrating([Migration("web", "n1", "n2")])

    change = site.change
    monkeypatch.setattr(site, "change", migrating)
    answer(site, *site.words())
    assert (site.files(), site.guests()) == (MADE, ["db"])


def test_it_can_be_repeated_if_only_a_node_that_was_cut_off_got_the_guest(site):
    with site.cut_off_at(1):
        code, _, err = site.context.vmha(*site.words(), "--no-start")
    assert code == 2
    assert "no quorum" in err
    assert {*MADE} < {*site.files()}  # its CIB might have won
    answer(site, *site.words())
    assert (site.files(), site.guests()) == (MADE, ["db"])


@pytest.mark.parametrize("question", ["state", "read"])
def test_a_pacemaker_that_is_busy_with_the_new_guest_is_asked_again(
    site, monkeypatch, question
):
    owner = site.context if question == "state" else site
    ask, unanswered = getattr(owner, question), []

    def busy(deadline):
        if site.guests() and len(unanswered) < 3:
            unanswered.append(question)
            site.context.sleep(15)
            raise DeadlinePassed("cibadmin did not end within 15.0 s and was killed")
        return ask(deadline)

    monkeypatch.setattr(owner, question, busy)
    answer(site, *site.words())
    assert (site.files(), site.guests(), len(unanswered)) == (MADE, ["db"], 3)


@pytest.mark.parametrize(("silent_s", "code"), [(100, 0), (1000, 1)])
def test_the_wait_for_the_start_outlasts_a_silent_pacemaker(
    site, monkeypatch, silent_s, code
):
    until_s = site.context.now_s() + silent_s

    def state(deadline):
        is_complete = site.guests() and site.files() == MADE
        if is_complete and site.context.now_s() < until_s:
            raise Unreachable("crm_mon does not answer")
        return site.state(deadline)

    monkeypatch.setattr(site.context, "state", state)
    made = answer(site, *site.words(), code=code)
    assert ("crm_mon does not answer" in made["sentence"]) == bool(code)


@pytest.mark.parametrize("keys", [corosync_keys(3000), corosync_keys(60_000), {}])
def test_a_silent_member_is_a_warning_while_the_cluster_has_quorum(
    site, monkeypatch, keys
):
    site.context.corosync = keys

    def run(node, script, deadline, stdin=""):
        if node == "n2" and site.guests():
            raise Unreachable("no answer")
        return Site.run(site, node, script, deadline, stdin)

    monkeypatch.setattr(site, "run", run)
    code, _, err = site.context.vmha(*site.words(), "--no-start")
    assert (code, site.files()) == (0, MADE)
    assert "survive a power cut: n2: no answer" in " ".join(err.split())


def test_the_files_stay_if_only_pacemakers_answer_is_lost(site, monkeypatch):
    def change(before, after, deadline):
        site.cib = after
        raise Unreachable("cibadmin does not answer")

    monkeypatch.setattr(site, "change", change)
    answer(site, *site.words(), code=2)
    assert (site.files(), site.guests()) == (MADE, ["db"])


@pytest.mark.parametrize(
    ("known", "ping", "answers"), [(1, "true", 1), (1, "false", 0), (0, "true", 0)]
)
def test_only_the_guests_own_answer_counts(site, monkeypatch, known, ping, answers):
    details = guest_details.GuestDetails(addresses=("192.0.2.7",) * known)
    monkeypatch.setattr(guest_details, "of_running", lambda *_: details)
    shell(site, f"ln -s /bin/{ping} n2/ping")
    made = answer(site, *site.words(), "--address", "192.0.2.7/24", "--wait", "3")
    assert made["sentence"].count("answers at 192.0.2.7") == answers
    assert "192.0.2.7" in made["sentence"]


def test_the_plan_warns_that_a_tag_takes_the_vlan_from_a_router(site):
    plan = answer(site, *site.words(), "--network", "br0,vlan=20", "--dry-run")
    assert any("loses VLAN 20" in remark for remark in plan["remarks"])


def test_a_tag_is_in_the_definition_and_no_later_guest_inherits_it(site):
    made = answer(site, *site.words(), "--network", "br0,vlan=20")
    assert [(c["network"], c["vlan"]) for c in made["cards"]] == [("bridge=br0", 20)]
    assert etree.parse(site.storage / "db.xml").xpath("//@bridge") == ["br0.v20"]
    shell(site, "for n in n1 n2; do cp -r $n/net/br0 $n/net/br0.v20; done")
    (card,) = answer(site, *site.words("web"), "--dry-run")["cards"]
    assert (card["network"], card["vlan"]) == ("bridge=br0", None)


@pytest.fixture(params=["with a file", "without a file"])
def words(site, request):
    if request.param == "without a file":
        return site.words()
    (site.folder / "vmha.yaml").write_text(FILE.replace("db:", "old:"))
    site.cib.find("configuration/crm_config").clear()
    return [*site.words(), "--force"]


def starts(site, *words):
    actions = answer(site, *words, "--dry-run")["actions"]
    return [action["to"] for action in actions if action["guest"] == "db"]


def test_with_no_start_the_one_patch_adds_a_stopped_guest(site, words):
    assert starts(site, *words, "--no-start") == []
    made = answer(site, *words, "--no-start")
    assert (made["done"], made["node"], made["survives"]) == (True, "", False)
    assert site.cib.xpath("//*[@id='db']//*[@name='target-role']/@value") == ["Stopped"]
    assert site.context.effects.count("patch") == 1


def test_pacemaker_starts_it_on_the_named_node(site, words):
    for node in ("n1", "n2"):
        assert starts(site, *words, "--node", node) == [node]


def test_a_named_node_without_room_is_an_objection(site):
    site.cib.find(".//*[@id='n1-m']").set("value", "64")
    refused = answer(site, *site.words(), "--node", "n1", code=1)["refused"]
    assert "other-node" in [refusal["code"] for refusal in refused]
    assert site.files() == []


def test_yes_alone_deletes_nothing(site):
    site.adopt("db")
    answer(site, "remove", "db", "--yes")
    assert (site.guests(), site.files()) == ([], ["db.raw", "db.xml"])


def test_only_the_guests_own_files_are_deleted(site):
    names = ("base", "iso", "both", "below", "outside", "linked", "target")
    at = {
        name: site.storage / name for name in (*names, "top", "link", "alias", "over")
    }
    for name in names:
        at[name].write_bytes(DISK)
    shell(site, f"cd storage; {QCOW2} -F raw -b base top; {QCOW2} -F raw -b below over")
    at["link"].symlink_to("target")
    at["alias"].symlink_to("linked")
    own = [drive(at[name]) for name in ("both", "below", "outside", "linked", "link")]
    own += [drive(at["top"], "qcow2"), drive(at["iso"], more="<readonly/>")]
    own += [f"<disk type='block'><source dev='{at['target']}'/></disk>"]
    site.adopt("db", "".join(own) + drive(site.folder / "n1"))
    site.adopt(
        "web", drive(at["both"]) + drive(at["over"], "qcow2") + drive(at["alias"])
    )
    (site.folder / "n2/domains/1").write_text(domain("foreign", drive(at["outside"])))
    before, gone = site.files(), ["db.raw", "top", "db.xml"]
    assert answer(site, *DELETE)["deletes"] == [str(site.storage / n) for n in gone]
    assert site.files() == [name for name in before if name not in gone]


def test_nothing_is_deleted_while_a_node_or_a_definition_is_unknown(site):
    site.adopt("db")
    site.adopt("web")
    (site.storage / "web.xml").write_text("<domain")
    assert "definition of web" in refusal(site, *DELETE[:-1], "--force")
    site.down.add("n2")
    assert "n2 is offline" in refusal(site, *DELETE[:-1], "--force")


def test_nothing_is_deleted_while_the_guest_runs_or_its_disk_is_locked(site):
    site.adopt("db")
    (site.folder / "n2/domains/1").write_text(domain("db", more="id='1'"))
    assert "still runs on n2" in answer(site, *DELETE, code=1)["problem"]
    (site.folder / "n2/domains/1").unlink()
    answer(site, "undo", "--yes")
    shell(site, f"{QCOW2} storage/db.raw 1M")  # only then it locks as a guest does
    words = ["qemu-io", "-f", "qcow2", site.storage / "db.raw"]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as user:
        user.stdout.read(1)
        assert "lock" in answer(site, *DELETE, code=1)["problem"]
    assert site.files() == ["db.raw", "db.xml"]
