"""Off-site copies with the real restic: there, back, and each fault in one sentence."""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from tempfile import mkdtemp
from textwrap import dedent

import pytest
from lab.checkout.source import ROOT
from lab.clusters.commanded import Vmha
from lab.clusters.examples import deadline, empty

from vmha.agents.protocol.errors import Refused, Unreachable
from vmha.heartbeat.backup.offsite.repository import Repository
from vmha.heartbeat.backup.verification import verified
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import RECORD, CopiedDisk, Copy, name_of
from vmha.heartbeat.render.model import Backup

PAGE = (ROOT / "docs/backup.md").read_text(encoding="utf-8")
DAY_S = 86400.0
META = """\
<primitive id="db1" class="ocf" provider="vmha" type="VirtualMachine">
<meta_attributes id="m"><nvpair id="m1" name="vmha-backup-folder" value="{store}"/>
<nvpair id="m2" name="vmha-backup-offsite-file" value="{file}"/>
<nvpair id="m3" name="vmha-backup-keep-daily" value="2"/>
<nvpair id="m5" name="vmha-backup-keep-last" value="1"/></meta_attributes></primitive>
"""


class Site:
    """A folder of copies that is no part of the root file system, and a repository."""

    def __init__(self, folder: Path, store: Path) -> None:
        self.store = store
        self.file = folder / "restic.env"
        self.settings = {
            "RESTIC_REPOSITORY": str(folder / "repository"),
            "RESTIC_PASSWORD": "a word",
            "RESTIC_CACHE_DIR": str(folder / "cache"),
        }
        self.set()
        self.vmha = Vmha(folder)
        text = META.format(store=store, file=self.file)
        self.vmha.cib.write_text(empty(resources=text), encoding="utf-8")

    def set(self, **changes: str) -> None:
        """Write restic's settings."""
        lines = [f"{n}='{v}'\n" for n, v in {**self.settings, **changes}.items()]
        self.file.write_text("".join(["# of restic\n", *lines]))
        self.file.chmod(0o600)

    def begin(self) -> None:
        """Create the repository."""
        self.as_documented("restic init")

    def as_documented(self, part: str, **places: str) -> None:
        """Run a line of the page; ``places`` replace parts of it."""
        (line,) = (one.strip() for one in PAGE.splitlines() if f"{part}" in one)
        line = line.replace("/etc/vmha-restic.env", str(self.file))
        for name, place in places.items():
            line = line.replace(f"/srv/{name}", place)
        subprocess.run(["sh", "-c", line], check=True, capture_output=True)

    def copy(self, days_ago: int, parent: Copy | None = None) -> Copy:
        """Make a verified copy with 2 MiB of data that no other one has."""
        at_s = time.time() - days_ago * DAY_S
        name = name_of(at_s)
        place = self.store / "db1" / name
        place.mkdir(parents=True)
        (place / "domain.xml").write_text("<domain/>")
        image = place / "vda.qcow2"
        words = ["qemu-img", "create", "-q", "-f", "qcow2"]
        if parent:
            words += ["-F", "qcow2", "-b", f"../{parent.name}/vda.qcow2"]
        subprocess.run([*words, str(image), "64M"], check=True)
        data = place / "data"
        data.write_bytes(os.urandom(2 << 20))
        write = [
            "qemu-io",
            "-c",
            f"write -s {data} {days_ago % 16 * 4}M 2M",
            str(image),
        ]
        subprocess.run(write, check=True, capture_output=True)
        data.unlink()
        checksum = hashlib.sha256(image.read_bytes()).hexdigest()
        disk = CopiedDisk(
            "vda", image.name, "/srv/db1.qcow2", "qcow2", 64 << 20, checksum
        )
        size = image.stat().st_size
        one = Copy(
            "db1", name, at_s, "n1", (disk,), size, parent.name if parent else ""
        )
        (place / RECORD).write_text(one.text())
        return verified(one, self.store / "db1")

    def copies(self) -> list[Copy]:
        """Return the copies in the folder."""
        return copies.read(str(self.store), deadline(), "db1").get("db1", [])


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    if shutil.which("restic") is None:
        pytest.skip("restic is not installed")
    store = Path(mkdtemp(dir="/dev/shm"))
    yield Site(tmp_path, store)
    shutil.rmtree(store)


def test_what_was_sent_comes_back_whole_after_the_folder_is_lost(site: Site) -> None:
    site.begin()
    full = site.copy(2)
    assert site.vmha("backup", "send", "db1") == 0, site.vmha.said
    last = site.copy(1, full)
    assert site.vmha("backup", "send", "db1") == 0, site.vmha.said
    newest, first = site.copies()
    assert newest.offsite_s
    assert 2 << 20 < newest.sent_bytes < 3 << 20, "only what changed is sent"

    shutil.rmtree(site.store / "db1")
    assert site.vmha("backup", "fetch", "db1") == 0, site.vmha.said
    back = site.copies()
    assert [one.name for one in back] == [last.name, full.name]
    assert all(one.is_verified and one.offsite_s for one in back)
    assert [one.disks for one in back] == [newest.disks, first.disks]
    assert [path.name for path in site.store.iterdir()] == ["db1"]
    assert site.vmha("backup", "send", "db1") == 0
    assert "is off site" not in site.vmha.said, "it is there already"


def test_with_json_the_answer_is_json_alone(site: Site) -> None:
    site.begin()
    made = site.copy(1)
    for action in ("send", "fetch"):
        assert site.vmha("backup", action, "--json") == 0, site.vmha.said
        assert json.loads(site.vmha.said)["guests"] == {"db1": [made.name]}
        shutil.rmtree(site.store / "db1")


def test_without_vmha_restic_and_qemu_img_bring_a_disk_back(
    site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.begin()
    last = site.copy(1, site.copy(2))
    assert site.vmha("backup", "send", "db1") == 0, site.vmha.said
    site.as_documented("restic snapshots --tag")
    site.as_documented("restic restore latest", restored=str(tmp_path))
    there = tmp_path / str(site.store).lstrip("/") / "db1" / last.name
    monkeypatch.chdir(there)
    site.as_documented("qemu-img convert -p", guests=str(tmp_path))
    images = [str(there / "vda.qcow2"), str(tmp_path / "db1-restored.qcow2")]
    subprocess.run(["qemu-img", "compare", *images], check=True)


def test_the_settings_on_the_page_are_those_of_the_cluster_file() -> None:
    (text,) = re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)
    file = parse(f"cluster: {{name: a}}\nnodes: {{n1: {{}}}}\n{dedent(text)}", "a")
    assert file.classes["gold"].backup == Backup("/srv/backup", 4, rpo_h=24)


def test_off_site_only_what_the_settings_keep_stays(site: Site) -> None:
    site.begin()
    made = []
    for days_ago in (30, 20, 10):
        made.append(site.copy(days_ago).name)
        assert site.vmha("backup", "send") == 0, site.vmha.said
    repository = Repository(str(site.file), "demo")
    left = [one.copy for one in repository.snapshots("db1")]
    # Two daily ones, and the last of each of four weeks.
    assert left == made
    weekly = '<nvpair id="m4" name="vmha-backup-keep-weekly" value="0"/>'
    text = site.vmha.cib.read_text().replace("</meta_", f"{weekly}</meta_")
    site.vmha.cib.write_text(text)
    made.append(site.copy(1).name)
    assert site.vmha("backup", "send") == 0, site.vmha.said
    assert "not deleted" not in site.vmha.said
    assert [one.copy for one in repository.snapshots("db1")] == made[-2:]


LOGIN = "me:secret@"
FAULTS = (
    ({"RESTIC_PASSWORD": "another"}, "does not take the password in"),
    ({"RESTIC_REPOSITORY": "/dev/shm/nothing"}, "has no repository yet"),
    (
        {"RESTIC_REPOSITORY": f"rest:http://{LOGIN}[::1]:9/x"},
        "http://[::1]:9/x does not answer",
    ),
    ({"RESTIC_PASSWORD": ""}, "has no RESTIC_PASSWORD"),
)


def test_each_fault_is_one_sentence_without_a_secret(site: Site) -> None:
    site.begin()
    site.copy(1)
    for changes, sentence in FAULTS:
        site.set(**changes)
        assert site.vmha("backup", "send") == 1
        (line,) = site.vmha.said.splitlines()
        assert sentence in line
        assert "secret" not in line
        assert "another" not in line
    assert not site.copies()[0].offsite_s


def test_a_password_that_others_can_read_is_refused(site: Site) -> None:
    site.copy(1)
    site.file.chmod(0o644)
    assert site.vmha("backup", "send") == 1
    assert "chmod 600" in site.vmha.said


def test_a_line_that_takes_nothing_any_more_is_given_up(
    site: Site, tmp_path: Path
) -> None:
    """The target is a program that restic starts, and that never answers."""
    site.set(RESTIC_REPOSITORY="sftp:host:/x")
    repository = Repository(str(site.file), "demo", stalls_s=1.0)
    repository._environ["PATH"] = str(tmp_path)
    ssh = tmp_path / "ssh"
    ssh.write_text("#!/bin/sh\nexec /bin/sleep 600\n")
    ssh.chmod(0o755)
    with pytest.raises(Unreachable, match="has taken no data"):
        repository.snapshots("db1")


@pytest.mark.long
def test_a_copy_that_was_damaged_later_is_found_and_fetched_again(site: Site) -> None:
    site.begin()
    full = site.copy(2)
    last = site.copy(1, full)
    assert site.vmha("backup", "send") == 0, site.vmha.said
    with (site.store / "db1" / full.name / "vda.qcow2").open("r+b") as image:
        image.seek(1 << 20)
        image.write(b"rotten")
    assert site.vmha("backup", "verify") == 1
    assert copies.newest_verified(site.copies()) is None
    assert site.vmha("backup", "fetch", "db1") == 0, site.vmha.said
    assert site.vmha("backup", "verify") == 0, site.vmha.said
    assert [one.name for one in site.copies()] == [last.name, full.name]


@pytest.mark.long
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_transfer_that_could_not_read_a_disk_does_not_count(
    site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_killed: bool
) -> None:
    """Then restic stores a snapshot without that file, and ends with 3."""
    site.begin()
    copy, folder = site.copy(1), site.store / "db1"
    (folder / copy.name / "vda.qcow2").chmod(0)
    weak = tmp_path / "restic"
    command = "setpriv --bounding-set=-dac_override,-dac_read_search /usr/bin/restic"
    weak.write_text(f'#!/bin/sh\n{command} "$@"{" || kill -9 $$" * is_killed}\n')
    weak.chmod(0o755)
    repository = Repository(str(site.file), "demo")
    with monkeypatch.context() as patch:
        patch.setattr("vmha.heartbeat.backup.offsite.repository.RESTIC", str(weak))
        with pytest.raises(Refused):
            repository.send(copy, [copy], folder, print)
    assert len(repository.snapshots("db1")) == is_killed
    assert site.vmha("backup", "send") == 0, site.vmha.said
    shutil.rmtree(folder)
    assert site.vmha("backup", "fetch", "db1") == 0, site.vmha.said
    assert len(repository.snapshots("db1")) == 1
