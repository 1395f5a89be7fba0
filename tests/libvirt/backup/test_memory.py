"""Snapshots with memory: the guest counts on, once, and only on exactly its disks."""

import os
import signal
import time
from dataclasses import replace

import pytest
from lab.hosts import guests, killed
from lab.hosts.backups import CHANNEL, is_frozen, write
from lab.hosts.reverted import LIMIT_S, Reverted
from lab.images import guest as tiny
from lab.waiting import until
from lxml import etree

from vmha.agents.cib import storages
from vmha.agents.domainxml import rbd
from vmha.heartbeat.storage.interface import RBD

TCP = {"migration_transport": "tcp", "migrate_options": "--unsafe"}
DIE = "os.kill(os.getpid(), signal.SIGKILL)"
WITH_ITS_GUARD = """import time
    open("{0}", "w").close()
    while os.path.exists("{0}"):
        time.sleep(0.1)
    for pid in (*open("/proc/thread-self/children").read().split(), os.getpid()):
        os.kill(int(pid), signal.SIGKILL)"""
TO_A_PIPE = """import glob
    (file,) = glob.glob("{}/.vmha-snapshots/*/*/memory")
    os.unlink(file)
    os.mkfifo(file)"""
TPM = "<tpm><backend type='emulator' version='2.0'/></tpm></devices>"
long = pytest.mark.long


@pytest.fixture
def defined(alpha, beta, agent, fresh, tmp_path):
    """Make a guest with a qcow2 image that both hosts reach."""

    def define(edit=str, is_linux=False, properties=(), **parameters):
        guest = replace(fresh(), disk=str(tmp_path / "disk.qcow2"))
        if is_linux:
            guest = replace(guest, image=tiny.image(writes=True))
        alpha.run("qemu-img", "create", "-q", "-f", "qcow2", guest.disk, "64M")
        xml = edit(guest.xml().replace("type='raw'", "type='qcow2'"))
        for host in (alpha, beta):
            guests.put_config(host, guest, xml)
        resource = guests.resource(agent, guest, **TCP, force_stop="yes", **parameters)
        return Reverted(alpha, resource, guest, tmp_path, properties)

    yield define
    alpha.run("sh", "-c", "rm -rf /run/copies-*")


def saved(vm):
    """Make the snapshot "update"; return whether a tick continues from its moment."""
    before = vm.tick()
    assert vm.snapshot("create", "update", "--memory")["has_memory"]
    after = vm.tick()
    return lambda t: t.boot == before.boot and before.count < t.count <= after.count


def memory_of(folder):
    (file,) = folder.glob(".vmha-snapshots/*/*/memory")
    return file


def outcomes(folder):
    return " ".join(file.read_text() for file in folder.rglob("*.outcome"))


def test_it_counts_on_from_its_memory_on_another_host_and_only_once(
    defined, alpha, beta, tmp_path
):
    vm = defined(panic_device="add")
    first = vm.start()
    continues = saved(vm)
    write(alpha, vm.guest, 0, "1M")
    assert vm.revert("update")["memory"] == "pending"
    assert continues(vm.start(beta))
    assert "<panic" in beta.virsh("dumpxml", vm.guest.name)
    assert memory_of(tmp_path).stat().st_mode & 0o077 == 0
    guests.crash(beta, vm.guest)  # it has written nothing, so only the ticket counts
    assert vm.start(alpha).boot != first.boot
    vm.snapshot("delete", "update")
    assert list(tmp_path.glob(".vmha-snapshots/*")) == []


@long
def test_in_any_doubt_it_boots_and_says_why(defined, alpha, tmp_path):
    vm = defined()
    boot = vm.start().boot
    continues = saved(vm)
    config = alpha.path(guests.config_path(vm.guest))
    xml = config.read_text()

    vm.revert("update")
    alpha.virsh("create", guests.config_path(vm.guest))  # as an older release starts it
    write(alpha, vm.guest, 0, "4k")
    alpha.virsh("destroy", vm.guest.name)
    assert vm.start().boot != boot
    assert "changed since the revert" in outcomes(tmp_path)

    vm.revert("update")
    config.write_text(xml.replace("<vcpu>1", "<vcpu>2"))
    assert vm.start().boot != boot
    assert "definition has changed" in outcomes(tmp_path)
    assert vm.revert("update")["memory"] == "booted"
    config.write_text(xml)

    vm.revert("update")
    assert vm.revert("update", "--no-memory")["memory"] is None
    assert vm.start().boot != boot
    vm.revert("update")
    assert continues(vm.start())

    vm.revert("update")
    os.truncate(memory_of(tmp_path), memory_of(tmp_path).stat().st_size // 2)
    assert vm.start().boot != boot
    assert "could not load" in outcomes(tmp_path)
    assert (vm.revert("update")["memory"], "damaged" in vm.said) == ("booted", True)


@long
def test_linux_resumes_thawed_migrates_and_gets_right_backups(defined, alpha, beta):
    def back_up():
        return vm.vmha("backup", "create", vm.guest.name)["copies"][0]

    vm = defined(lambda xml: xml.replace("</devices>", CHANNEL), is_linux=True)
    boot = vm.start().boot
    full = back_up()
    note = ("metadata", vm.guest.name, "urn:vmha:replica", "--live", "--key", "replica")
    alpha.virsh(*note, "--set", "<recorded/>")
    continues = saved(vm)
    assert back_up()["parent"] == full["name"]
    vm.revert("update")
    assert continues(vm.start())
    assert not is_frozen(alpha, vm.guest)
    assert "recorded" not in alpha.virsh("dumpxml", vm.guest.name)
    assert outcomes(vm.cib.parent).strip() == "resumed", "its agent got the time"
    assert back_up()["parent"] == ""
    vm.vmha("snapshot", "expire")
    assert "vmha-resume" not in vm.cib.read_text()
    assert vm.resource.migrate_to(alpha, beta).answer().code == 0
    vm.host = beta
    assert vm.tick().boot == boot


@long
def test_a_load_that_stalls_ends_in_a_boot(defined, alpha, tmp_path):
    vm = defined()
    boot = vm.start().boot
    saved(vm)
    vm.revert("update")
    file = memory_of(tmp_path)
    content = file.read_bytes()
    file.unlink()
    os.mkfifo(file)
    vm.configure_agent()
    start = vm.resource.begin(alpha, "start", 60)
    with file.open("wb", buffering=0) as storage:
        storage.write(content[: len(content) // 2])
        answer = start.answer()
    assert answer.code == 0, answer
    assert (vm.tick().boot != boot, "no answer" in outcomes(tmp_path)) == (True, True)


@long
def test_a_guest_that_is_defined_in_libvirt_resumes_too(defined, alpha, tmp_path):
    by_file = defined()
    guest = by_file.guest
    alpha.virsh("define", guests.config_path(guest))
    resource = by_file.resource.but(config=None, domain=guest.name)
    vm = Reverted(alpha, resource, guest, tmp_path)
    try:
        vm.start()
        continues = saved(vm)
        vm.revert("update")
        assert continues(vm.start())
    finally:
        alpha.virsh("undefine", guest.name)


def creating(vm, name, *after):
    return vm.begin("snapshot", "create", vm.guest.name, name, "--memory", after=after)


@long
def test_the_guest_runs_on_after_a_kill_at_each_step(defined, alpha, tmp_path):
    vm = defined()
    boot = vm.start().boot
    for step in ("suspend", "begin_save", "require_saved", "resume"):
        child = creating(vm, step, step, DIE)
        said = child.communicate(timeout=LIMIT_S)
        assert child.returncode in (-signal.SIGKILL, 128 + signal.SIGKILL), said
        assert vm.tick().boot == boot
    assert not any(vm.listed().values())
    vm.vmha("snapshot", "expire")
    assert list(tmp_path.glob(".vmha-snapshots/*/*")) == []
    write(alpha, vm.guest, 0, "4k")


@long
def test_a_monitor_accepts_the_pause_and_the_timer_ends_one_without_a_guard(
    defined, alpha, tmp_path
):
    vm = defined(paused_policy="fail")
    boot = vm.start().boot
    reached = tmp_path / "reached"
    child = creating(vm, "halted", "require_saved", WITH_ITS_GUARD.format(reached))
    until(LIMIT_S, reached.exists, "the memory is not saved")
    code = vm.resource.call(alpha, "monitor", 60, 10).code
    reached.unlink()
    child.communicate(timeout=LIMIT_S)
    assert code == 0
    assert vm.resource.call(alpha, "monitor", 60, 10).code == 1
    vm.vmha("snapshot", "expire")
    assert vm.tick().boot == boot


@long
def test_a_guest_that_ran_between_its_disks_and_its_memory_gets_no_snapshot(defined):
    vm = defined()
    vm.start()
    child = creating(vm, "torn", "writes", "self.resume()")
    assert "was resumed" in child.communicate(timeout=LIMIT_S)[1]
    assert (child.returncode, vm.listed()) == (2, {})


@long
def test_a_slow_save_gives_way_to_a_migration(defined, alpha, beta, tmp_path):
    vm = defined(is_linux=True)
    boot = vm.start().boot
    child = creating(vm, "slow", "suspend", TO_A_PIPE.format(tmp_path))
    until(60, lambda: any(f.is_fifo() for f in tmp_path.rglob("memory")), "no pipe")
    with memory_of(tmp_path).open("rb") as storage:
        storage.read(2**20)
        migration = vm.resource.migrate_to(alpha, beta)
        while storage.read(2**16):
            time.sleep(0.1)
    assert migration.answer().code == 0
    assert "the cluster needed" in child.communicate(timeout=LIMIT_S)[1]
    vm.host = beta
    assert vm.tick().boot == boot


@long
def test_after_a_start_that_was_killed_with_the_memory_it_boots(defined, tmp_path):
    vm = defined()
    boot = vm.start().boot
    saved(vm)
    agent = killed.build(tmp_path)
    mortal = killed.Mortal(agent, vm.guest.name, **vm.resource.parameters)
    mortal.cib = vm.resource.cib

    def start(point):
        vm.revert("update")
        vm.configure_agent()
        mortal.point = point
        code = mortal.call(vm.host, "start", LIMIT_S).code
        vm.stop()
        return code

    assert start(killed.NEVER) == 0
    calls = [call.name for call in killed.calls(vm.host)]
    load = calls.index("virDomainRestoreFlags") + 1
    resume = calls.index("virDomainResume") + 1
    for point in (("before", load), ("after", load), ("after", resume)):
        assert start(killed.KillPoint(*point)) != 0
        assert vm.start().boot != boot


@long
def test_a_resume_reverts_uefi_and_tpm_and_the_undo_gives_them_back(
    defined, alpha, tmp_path
):
    variables = tmp_path / "VARS.fd"
    uefi = f"<os firmware='efi'><nvram>{variables}</nvram>"
    vm = defined(lambda xml: xml.replace("<os>", uefi).replace("</devices>", TPM))

    def start():  # under UEFI it does not count
        vm.configure_agent()
        assert vm.resource.call(alpha, "start", LIMIT_S).code == 0

    tpm = alpha.path(f"/var/lib/libvirt/swtpm/{vm.guest.uuid}/tpm2/tpm2-00.permall")
    start()
    vm.snapshot("create", "update", "--memory")
    vm.stop()
    then = variables.read_bytes()
    variables.write_bytes(then[:-5] + b"newer")
    newest = (variables.read_bytes(), tpm.read_bytes())
    before = vm.revert("update")["before"]
    start()
    assert outcomes(tmp_path).startswith("resumed")
    assert variables.read_bytes()[-5:] == then[-5:]
    vm.stop()
    tpm.write_bytes(b"of the resumed guest")
    vm.revert(before)
    assert (variables.read_bytes(), tpm.read_bytes()) == newest


@pytest.fixture
def on_ceph(ceph, defined, alpha):
    """A running guest with two images; ``content`` returns the first byte of each."""
    names = [f"vmha-reverted-disk{number}" for number in range(2)]
    paths = [rbd.Image("guests", name, rbd.Login("libvirt")).path for name in names]
    for name in names:
        ceph.shell(f"rbd create --size 8M guests/{name}")

    def edit(xml):
        second = guests.disk("/").replace("vda", "vdb")
        root = etree.fromstring(xml.replace("</devices>", f"{second}</devices>"))
        for disk, path in zip(root.findall("devices/disk"), paths):
            RBD.point(disk, path)
        return etree.tostring(root, encoding="unicode")

    def each(*words):
        return [alpha.output("qemu-io", "-f", "raw", *words, path) for path in paths]

    storage = storages.NamedStorage("ceph", "rbd", "guests", {"user": "libvirt"})
    properties = storages.properties({"ceph": storage}).items()
    vm = defined(edit, properties=properties, rbd="ceph/reverted")
    vm.fill = lambda byte: each("-c", f"write -P {byte} 0 4k")
    vm.content = lambda: [int(o.split()[1]) for o in each("-r", "-c", "read -v 0 1")]
    vm.fill(1)
    vm.start()
    yield vm
    vm.stop()
    for name in names:
        ceph.shell(f"rbd snap purge guests/{name}; rbd rm guests/{name}")


@long
def test_on_ceph_all_images_are_reverted_and_get_their_newest_data_back(on_ceph):
    vm = on_ceph
    assert not vm.snapshot("create", "update")["is_copy"]
    vm.tick()
    vm.stop()
    vm.fill(2)
    assert vm.snapshot("create", "off")["was_stopped"]
    before = vm.revert("update")["before"]
    assert vm.content() == [1, 1]
    vm.revert(before)
    assert vm.content() == [2, 2]
    vm.snapshot("delete", "off")
    assert {"update", "off"} & set(vm.listed()) == {"update"}


@long
def test_on_ceph_it_resumes_only_on_unchanged_images(on_ceph, ceph, alpha):
    vm = on_ceph
    boot = vm.tick().boot
    continues = saved(vm)
    write(alpha, vm.guest, 0, "6M")
    vm.revert("update")
    assert (continues(vm.start()), vm.content()) == (True, [1, 1])
    vm.revert("update")
    vm.fill(3)
    assert vm.start().boot != boot
    ceph.shell("rbd snap create guests/vmha-reverted-disk0@vmha-vmha:half:1700000000")
    assert vm.vmha("snapshot", "expire")["deleted"] == {vm.guest.name: ["half"]}
    assert "resume" not in alpha.output(
        "rbd", "--id", "libvirt", "snap", "ls", "guests/vmha-reverted-disk0"
    )
