"""``vmha rename``: all follows the guest, and nothing leads back to the old name."""

import fcntl
import itertools
import json
import shutil
from pathlib import Path

import pytest
from lab.clusters.context import Killed
from lab.commands import run
from lab.operations.create import DISK, domain, drive
from lab.operations.rename import BACKUP, UUID, WORDS, Site
from lxml import etree

from vmha.agents.cib import Configuration
from vmha.agents.domainxml import firmware
from vmha.heartbeat.backup import verification
from vmha.heartbeat.backup.offsite import sending
from vmha.heartbeat.backup.store import stores
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.records import copies, trials
from vmha.heartbeat.records.restores import Phase, Restore, RestoreRecord
from vmha.heartbeat.records.revisions import Revisions, named
from vmha.heartbeat.render import mirror, replica
from vmha.heartbeat.storage.allocation import Allocation

FILE = """\
cluster: {{name: vmha}}
nodes:
  n1: {{addresses: [192.0.2.1], capacity: {{cpu: 4, memory_mib: 8192}}}}
  n2: {{addresses: [192.0.2.2], capacity: {{cpu: 4, memory_mib: 8192}}}}
guests:
  {name}: {{config: {folder}/{name}.xml, prefer: [n2], tags: [app]}}  # our app
  web: {{config: {folder}/web.xml, cpu: 1, memory_mib: 64, after: [{name}]}}
rules:
  - spread: [web, {name}]
"""


@pytest.fixture
def site(tmp_path, monkeypatch):
    return Site(tmp_path, monkeypatch)


def done(site, *words):
    code, out, err = site.context.vmha(*words, "--json")
    assert code == 0, out + err
    return json.loads(out)


def refusal(site, *words):
    before = site.files(), etree.tostring(site.cib)
    code, out, err = site.context.vmha(*words)
    assert code in (1, 2), out + err
    assert (site.files(), etree.tostring(site.cib)) == before
    return " ".join((out + err).split())


def is_killed(site, count):
    site.context.dies_after = count
    try:
        done(site, *WORDS)
    except Killed:
        return True
    finally:
        site.context.dies_after = None
    return False


def constrain(site, xml):
    site.cib.find("configuration/constraints").append(etree.fromstring(xml))


@pytest.mark.parametrize("patch", [1, 2])
def test_it_can_be_repeated_after_the_cluster_has_lost_a_patch(site, patch):
    with site.cut_off_at(patch):
        code, _, err = site.context.vmha(*WORDS)
    done(site, *WORDS)
    assert site.is_renamed()
    assert code != 0
    assert "no quorum" in err


def test_a_new_guest_takes_the_old_name_and_nothing_else(site):
    constrain(site, "<rsc_location id='app-at' rsc='app' node='n1' score='5'/>")
    foreign = "2026-12-01T000000Z"
    site.back_up(foreign, UUID.replace("1", "9"))
    drill = trials.Trial("app", BACKUP, 5.0, "n1", "passed", "", 1.0, "vmha", UUID)
    trials.add(site.backups / "app", drill)
    done(site, *WORDS)
    assert site.is_renamed()
    assert done(site, *WORDS)["done"]
    assert site.cib.xpath("//rsc_location/@rsc") == ["crm"]
    assert not site.cib.xpath("configuration//@id[contains(., 'app')]")
    assert site.meta("crm")["target-role"] == "Stopped"
    assert [place.name for place in site.backups.glob("app/2*")] == [foreign]
    drills, _ = trials.read(str(site.backups), site.context.deadline(), "crm")
    assert drills == {"crm": [drill._replace(guest="crm")]}
    done(site, *site.words("app"))
    done(site, "remove", "app", "--delete-disks", "--yes")
    assert site.is_renamed()


def test_the_cluster_file_follows_and_no_old_one_brings_the_name_back(site):
    store = Revisions(lambda: site, str(site.folder / "revisions"))
    site.context.revisions = store
    site.define("<devices>", "<memory>65536</memory><vcpu>1</vcpu><devices>")
    site.adopt("web")
    del site.cib.find("configuration/resources")[1:]
    old = site.folder / "old.yaml"
    old.write_text(FILE.format(name="app", folder=site.storage))
    done(site, "apply", str(old), "--adopt", "--force", "--yes")
    site.set({"target-role": "Stopped"})
    done(site, *WORDS)
    text = store.local(named(site.cib)).text
    assert text == FILE.format(name="crm", folder=site.storage)
    assert not site.cib.xpath("configuration//@id[contains(., 'app')]")
    difference = done(site, "diff")
    assert difference["changes"] == []
    assert not [line for line in difference["kept"] if "crm" in line]
    assert "nothing to undo" in refusal(site, "undo", "--yes", "--force")
    old.write_text(old.read_text().replace("prefer", "cpu: 1, memory_mib: 64, prefer"))
    flags = ("--remove", "--force", "--overwrite", "--yes")
    assert "renamed to crm" in refusal(site, "apply", str(old), *flags)


@pytest.mark.long
def test_after_any_kill_it_is_held_until_another_node_finishes(tmp_path, monkeypatch):
    for count in itertools.count(1):
        (folder := tmp_path / str(count)).mkdir()
        site = Site(folder, monkeypatch)
        if not is_killed(site, count):
            break
        (guest,) = site.guests()
        assert site.meta(guest)["vmha-exchange"] == "rename app crm"
        assert Path(Configuration(site.cib).parameters(guest)["config"]).exists()
        assert "vmha rename app crm" in refusal(site, "start", guest, "--yes")
        assert "vmha rename app crm" in refusal(site, "rename", guest, "erp", "--yes")
        for name in ("app", "crm"):
            refusal(site, *site.words(name), "--force")
        site.own = "n2"
        done(site, *WORDS)
        assert site.is_renamed()
    assert count > 5


def test_it_is_finished_without_a_host_only_by_force(site):
    assert is_killed(site, 2)
    site.down.add("n2")
    state = site.cib.find("status/node_state[@uname='n2']")
    state.attrib.update({"in_ccm": "false", "crmd": "offline"})
    assert "may still run on n2" in refusal(site, *WORDS, "--force")
    state.attrib.update({"join": "down", "expected": "down"})
    assert "n2" in refusal(site, *WORDS)
    done(site, *WORDS, "--force")
    assert site.is_renamed()


def test_a_file_that_has_come_since_a_kill_is_not_replaced(site):
    assert is_killed(site, 1)
    (site.storage / "crm.raw").write_text("other")
    assert "exists too" in refusal(site, *WORDS)
    assert (site.storage / "crm.raw").read_text() == "other"


@pytest.mark.parametrize("suffix", ["fd", "raw"])
def test_each_node_keeps_the_variables_that_libvirt_finds_by_name(
    site, monkeypatch, suffix
):
    folders = [site.folder / node / "nvram" for node in ("n1", "n2")]
    monkeypatch.setattr(firmware, "NVRAM_FOLDER", str(folders[0]))
    site.seen_as["n2"][str(folders[0])] = str(folders[1])
    for folder in folders:
        folder.mkdir()
        (folder / f"app_VARS.{suffix}").write_text(str(folder))
    site.define("<devices>", "<os firmware='efi'/><devices>")
    done(site, *WORDS)
    for folder in folders:
        files = {file.name: file.read_text() for file in folder.iterdir()}
        assert files == {f"crm_VARS.{suffix}": str(folder)}


def test_a_disk_that_another_guest_needs_keeps_its_name(site):
    disk = site.storage / "app.raw"
    site.adopt("web", drive(disk, more="<readonly/>"))
    assert "web" in done(site, *WORDS)["keeps"][str(disk)]
    assert disk.read_bytes() == DISK
    assert str(disk) in (site.storage / "crm.xml").read_text()


def test_a_mirror_keeps_its_name_and_no_undo_gives_it_a_second_resource(site):
    parameters = site.cib.find(".//primitive[@id='app']/instance_attributes")
    etree.SubElement(parameters, "nvpair", id="app-r", name="mirror", value="app")
    mirror.add(site.cib, "app", "app")
    before = site.read(None)
    done(site, "remove", "app", "--yes")
    site.cib = before  # added again with pcs
    done(site, *WORDS)
    assert site.files() == ["app.raw", "app.xml"]
    assert etree.parse(site.storage / "app.xml").findtext("name") == "crm"
    assert mirror.configured(site.cib) == {"crm": "app"}
    assert site.cib.xpath("//constraints/*/@id") == [*mirror.ids("crm")]
    assert "renamed to crm" in refusal(site, "undo", "--yes", "--force")


@pytest.mark.long
def test_a_backup_has_the_present_definition_after_several_renames(site):
    site.define("<domain", "<!-- ours --><domain")
    site.define("<devices>", f"<os><nvram>{site.storage}/app.fd</nvram></os><devices>")
    site.back_up(name := "2026-12-18T000000Z")
    for old, new in (("app", "crm"), ("crm", "crm-2"), ("crm-2", "app")):
        done(site, "rename", old, new, "--yes")
        text = (site.storage / f"{new}.xml").read_text()
        assert all(part in text for part in ("ours", f"/{new}.fd", f"/{new}.raw"))
        place = site.backups / new / name
        assert verification.definition(copies.at(place), place) == text


def in_libvirt(site, xml):
    (site.folder / "n2/domains/one").write_text(xml)


OBSTACLES = {
    "vmha stop app": lambda site: site.set({"target-role": ""}),
    "may still run": lambda site: site.cib.find(".//lrm_rsc_op").set("rc-code", "0"),
    "runs on n2": lambda site: in_libvirt(
        site, f"<domain id='3'><name>x</name><uuid>{UUID}</uuid></domain>"
    ),
    "second definition": lambda site: in_libvirt(site, domain("app")),
    "has a guest named crm": lambda site: in_libvirt(site, domain("crm")),
    "already has a guest": lambda site: site.adopt("crm"),
    "crm.raw": lambda site: (site.storage / "crm.raw").touch(),
    "no node has": lambda site: (site.storage / "app.raw").unlink(),
    "<uuid>": lambda site: site.define(f"<uuid>{UUID}</uuid>", ""),
    "back online": lambda site: site.down.add("n2"),
    "upgrade that node": lambda site: site.outdated.add("n2"),
    "site forget": lambda site: site.set({replica.SITE: "b"}),
    "guest_cluster": lambda site: site.set({"vmha-guest-cluster": "inner"}),
    "snapshot revert": lambda site: site.set({"vmha-exchange": "snapshot revert app"}),
    "backup confirm": lambda site: RestoreRecord(site.backups / "app", "vmha").write(
        Restore(BACKUP, Phase.RESTORED, ())
    ),
    "another backup": lambda site: (site.backups / "crm" / BACKUP).mkdir(parents=True),
    "pattern": lambda site: constrain(
        site, "<rsc_location id='p' rsc-pattern='^app' node='n1' score='-INFINITY'/>"
    ),
}


@pytest.mark.parametrize("phrase", OBSTACLES)
def test_an_obstacle_is_named_before_anything_changes(site, phrase):
    OBSTACLES[phrase](site)
    assert phrase in refusal(site, *WORDS, "--force")


def test_a_backup_is_not_moved_while_somebody_reads_it(site):
    with (site.backups / "app" / BACKUP / "domain.xml").open() as file:
        fcntl.flock(file, fcntl.LOCK_SH)
        assert "try again" in refusal(site, *WORDS)


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "mode"), [("storage", "ro"), ("backups", "ro"), ("backups/app", "rw")]
)
def test_a_mount_that_allows_no_move_is_found_before_it_is_held(site, name, mode):
    folder = str(site.folder / name)
    run(["mount", "--bind", "-o", mode, folder, folder], 120)
    try:
        assert folder in refusal(site, *WORDS)
    finally:
        run(["umount", folder], 120)


def test_a_node_that_lacks_the_backups_does_not_finish(site):
    assert is_killed(site, 1)
    there = site.backups.rename(site.folder / "n2/backups")
    site.seen_as["n2"][str(site.backups)] = str(there)
    (site.backups / "app").mkdir(parents=True)
    on_node = site.run
    site.run = lambda *words: on_node(*words).replace(str(there), str(site.backups))
    assert "n2 has backups" in refusal(site, *WORDS)


def test_the_newest_backup_goes_off_site_again_for_a_new_cluster_to_find(site):
    site.set({"vmha-backup-offsite-file": "/etc/vmha/offsite"})
    copies.noted(site.backups / "app" / BACKUP, verified_s=2.0, offsite_s=3.0)
    done(site, *WORDS)
    store = stores(Configuration(site.cib))["crm"]
    assert store.settings.offsite_file
    assert [*sending.due({"crm": store.settings}, {"crm": store.own()})] == ["crm"]


def test_a_guest_that_starts_after_it_follows_without_a_stored_file(site):
    site.adopt("web")
    site.cib = with_meta(site.cib, "web", {"vmha-after": "app2,app"})
    done(site, *WORDS)
    assert site.meta("web")["vmha-after"] == "app2,crm"


def test_a_namesake_does_not_take_back_what_a_killed_create_has_made(site, monkeypatch):
    with monkeypatch.context() as killed:
        killed.setattr(Allocation, "close", lambda _: None)
        done(site, *site.words("db"), "--no-start")
    disk = site.storage / "db-disk0.qcow2"
    site.adopt("web", drive(disk, more="<readonly/>"))
    written_ns = disk.stat().st_mtime_ns
    code, out, err = site.context.vmha("rename", "db", "crm", "--yes")
    site.context.vmha(*site.words("db"))
    assert disk.stat().st_mtime_ns == written_ns
    (left,) = site.storage.glob(".*.db.*/")
    assert (code, str(left) in out + err) == (1, True)
    shutil.rmtree(left)
    done(site, "rename", "db", "crm", "--yes")
    assert "exists already" in refusal(site, *site.words("db"))
