"""Off-site copies with the real restic: there, back, and each fault in one sentence."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import mkdtemp
from textwrap import dedent

import pytest
from lab.checkout.source import ROOT
from lab.clusters.copied import OTHER, UUID, Site, definition
from lab.clusters.examples import deadline
from lab.waiting import until
from lxml import etree

from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.backup.create import node
from vmha.heartbeat.backup.offsite.repository import Repository
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.doctor.node.copies import _problem
from vmha.heartbeat.records import copies
from vmha.heartbeat.records.copies import Copy
from vmha.heartbeat.render.model import Backup

PAGES = ("how-to/backup.md", "how-to/off-site.md", "how-to/restore-by-hand.md")
MANUAL = "".join((ROOT / "docs" / page).read_text(encoding="utf-8") for page in PAGES)


def as_documented(site: Site, part: str, **places: str) -> None:
    """Run a line of the manual; ``places`` replace parts of it."""
    line = next(one.strip() for one in MANUAL.splitlines() if part in one)
    line = line.replace("/etc/vmha-restic.env", str(site.file))
    for name, place in places.items():
        line = line.replace(f"/srv/{name}", place)
    subprocess.run(["sh", "-c", line], check=True, capture_output=True)


def known(site: Site) -> list[Copy]:
    return copies.read(str(site.store), deadline(), "db1").get("db1", [])


def send(site: Site) -> None:
    assert site.vmha("backup", "send") == 0, site.vmha.said


def sent_by_version_1(site: Site, *chain: str) -> None:
    """Store copies as the first version did: unchecked, and without a UUID."""
    at = time.strftime("%F %T", time.strptime(chain[-1], "%Y-%m-%dT%H%M%SZ"))
    places = [str(site.folder / name) for name in reversed(chain)]
    site.restic("backup", "--host", "demo", "--tag", "db1", "--time", at, *places)


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    if shutil.which("restic") is None:
        pytest.skip("restic is not installed")
    store = Path(mkdtemp(dir="/dev/shm"))
    yield Site(tmp_path, store)
    shutil.rmtree(store)


def test_what_was_sent_comes_back_whole_after_the_folder_is_lost(site: Site) -> None:
    as_documented(site, "restic init")
    full = site.copy(2)
    assert site.vmha("backup", "send", "db1") == 0, site.vmha.said
    last = site.copy(1, full)
    assert site.vmha("backup", "send", "db1") == 0, site.vmha.said
    newest, first = known(site)
    assert newest.offsite_s
    assert 2 << 20 < newest.sent_bytes < 3 << 20, "only what changed is sent"

    shutil.rmtree(site.store / "db1")
    assert site.vmha("backup", "fetch", "db1") == 0, site.vmha.said
    back = known(site)
    assert [one.name for one in back] == [last, full]
    assert all(one.is_verified and one.offsite_s for one in back)
    assert [one.disks for one in back] == [newest.disks, first.disks]
    assert [path.name for path in site.store.iterdir()] == ["db1"]
    assert site.vmha("backup", "send", "db1") == 0
    assert "is off site" not in site.vmha.said, "it is there already"


def test_with_json_the_answer_is_json_alone(site: Site) -> None:
    as_documented(site, "restic init")
    made = site.copy(1)
    for action in ("send", "fetch"):
        assert site.vmha("backup", action, "--json") == 0, site.vmha.said
        assert json.loads(site.vmha.said)["guests"] == {"db1": [made]}
        shutil.rmtree(site.store / "db1")


def test_without_vmha_restic_and_qemu_img_bring_a_disk_back(
    site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    as_documented(site, "restic init")
    last = site.copy(1, site.copy(2))
    assert site.vmha("backup", "send", "db1") == 0, site.vmha.said
    as_documented(site, "restic snapshots --tag")
    as_documented(site, "restic restore latest", restored=str(tmp_path))
    there = tmp_path / str(site.store).lstrip("/") / "db1" / last
    monkeypatch.chdir(there)
    as_documented(site, "qemu-img convert -p", guests=str(tmp_path))
    images = [str(there / "vda.qcow2"), str(tmp_path / "db1-restored.qcow2")]
    subprocess.run(["qemu-img", "compare", *images], check=True)


def test_the_settings_on_the_page_are_those_of_the_cluster_file() -> None:
    (text,) = re.findall(r"```yaml\n(.*?)```", MANUAL, re.DOTALL)
    file = parse(f"cluster: {{name: a}}\nnodes: {{n1: {{}}}}\n{dedent(text)}", "a")
    assert file.classes["gold"].backup == Backup("/srv/backup", 4, rpo_h=24)


def test_off_site_only_what_the_settings_keep_stays(site: Site) -> None:
    as_documented(site, "restic init")
    site.configure(keep_daily="2", keep_monthly="12m")
    made = []
    for days_ago in (30, 20, 10):
        made.append(site.copy(days_ago))
        send(site)
    assert site.off_site() == made, "nothing expires while a setting is invalid"
    site.configure(keep_daily="2")
    made.append(site.copy(1))
    send(site)
    assert "not deleted" not in site.vmha.said
    assert site.off_site() == made[-2:]


@pytest.mark.long
def test_a_stopped_guests_backups_displace_none_from_when_it_ran(site: Site) -> None:
    as_documented(site, "restic init")
    made = []
    for days_ago in (3, 2, 1):
        made.append(site.copy(days_ago))
        copies.noted(site.folder / made[-1], was_stopped=days_ago < 3)
        send(site)
        shutil.rmtree(site.folder / made[-1])
    assert site.off_site() == [made[0], made[2]]


@contextmanager
def another_node_sends(site: Site) -> Iterator[None]:
    """Hold the lock of a transfer, which leaves no snapshot."""
    locks = Path(site.settings["RESTIC_REPOSITORY"], "locks")
    words, environ = ["restic", "backup", "--stdin"], {**os.environ, **site.settings}
    with subprocess.Popen(words, stdin=subprocess.PIPE, env=environ) as other:
        try:
            until(120, lambda: any(locks.iterdir()), "restic has taken no lock")
            yield
        finally:
            other.kill()


@pytest.fixture
def untidy(site, monkeypatch):
    """The names of two copies: when the second was sent, the first could not go."""
    monkeypatch.setattr(node, "runs_here", lambda guest: guest == "db1")
    as_documented(site, "restic init")
    old = site.copy(2)
    send(site)
    copies.noted(site.folder / old, offsite_s=1.0)  # on another day
    new = site.copy(1)
    with another_node_sends(site):
        timer(site)
        assert "will be deleted later" in site.vmha.said
        timer(site)
        assert site.off_site() == [old, new]
    return old, new


def timer(site):
    assert site.vmha("backup", "send", "--due") == 0, site.vmha.said


def packs(site):
    return set(Path(site.settings["RESTIC_REPOSITORY"]).glob("data/*/*"))


@pytest.mark.long
def test_the_timer_deletes_later_what_a_lock_has_kept(site, untidy):
    _, new = untidy
    unverified = site.copy(0.5)
    copies.noted(site.folder / unverified, verified_s=0.0)
    sent_by_version_1(site, unverified)
    before = packs(site)
    timer(site)
    assert site.off_site() == [new, unverified], "what has come since stays"
    assert before - packs(site), "no room was freed"
    site.set(RESTIC_PASSWORD="wrong")
    timer(site)
    assert "password" not in site.vmha.said, "the repository was asked again"


@pytest.mark.long
def test_no_room_is_freed_later_while_another_guest_is_not_off_site(site, untidy):
    """restic would throw away what its interrupted transfer has stored."""
    _, new = untidy
    resources = etree.parse(site.vmha.cib).find(".//resources")
    second = etree.tostring(resources[0], encoding="unicode")
    resources.append(etree.fromstring(second.replace(' id="', ' id="other-')))
    resources.getroottree().write(site.vmha.cib)
    unsent = site.store / "other-db1" / new
    unsent.mkdir(parents=True)
    copy = copies.at(site.folder / new)._replace(guest="other-db1", untidy="")
    (unsent / "record.json").write_text(copy._replace(offsite_s=0.0).text())
    before = packs(site)
    timer(site)
    assert site.off_site() == [new]
    assert packs(site) == before
    copies.noted(unsent, offsite_s=time.time())
    timer(site)
    assert before - packs(site), "no room was freed"


@pytest.mark.long
def test_off_site_the_last_copy_of_a_missing_disk_stays(site: Site) -> None:
    def sent(days_ago, without_vda, left_out="vda (optional, and missing)"):
        name = site.copy(days_ago)
        if without_vda:
            place = site.folder / name
            disks = (copies.at(place).disks[0]._replace(target="vdb"),)
            copies.noted(place, disks=disks, left_out=left_out)
        send(site)
        assert "not deleted" not in site.vmha.said
        return name

    as_documented(site, "restic init")
    site.configure(keep_daily="2")
    whole = [sent(days_ago, False) for days_ago in (9, 8)]
    lacking = [sent(days_ago, True) for days_ago in (7, 6, 5)]
    assert site.off_site() == [whole[-1], *lacking[-2:]]
    shutil.rmtree(site.folder)
    unaware = sent(4, True, left_out="")
    assert site.off_site() == [whole[-1], lacking[-1], unaware]
    again = sent(3, False)
    assert site.off_site() == [unaware, again]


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
    as_documented(site, "restic init")
    site.copy(1)
    for changes, sentence in FAULTS:
        site.set(**changes)
        assert site.vmha("backup", "send") == 1
        (line,) = site.vmha.said.splitlines()
        assert sentence in line
        assert "secret" not in line
        assert "another" not in line
    assert not known(site)[0].offsite_s


@pytest.mark.long
def test_a_repository_with_a_comment_in_its_password_opens_with_a_warning(
    site: Site,
) -> None:
    site.set(RESTIC_PASSWORD='"a$b" # since May')
    as_documented(site, "restic init")
    mended = site.file.read_text()
    site.copy(1)
    bare = mended.replace("'", "")
    for text, code in (
        (bare.replace("since", "until"), 1),
        (bare.replace("/repository", "/other"), 1),
        (f"{bare}\nRESTIC_REPOSITORY=unknown:kind\n", 1),
        (bare, 0),
    ):
        site.file.write_text(text)
        assert site.vmha("backup", "send") == code
        assert site.vmha.said.count("line 3 has a comment") == 1
        assert "May" not in site.vmha.said
        assert "restic init" not in site.vmha.said
    assert "line 3 has a comment" in _problem(str(site.file), deadline())
    site.copy(0)
    site.file.write_text(mended.replace("/repository", "/other"), "utf-8-sig")
    assert site.vmha("backup", "send") == 1
    assert "byte order mark" in site.vmha.said
    assert "restic init" not in site.vmha.said
    site.file.write_text(mended)
    assert site.vmha("backup", "send") == 0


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
    repository = Repository(str(site.file), stalls_s=1.0)
    repository._environ["PATH"] = str(tmp_path)
    ssh = tmp_path / "ssh"
    ssh.write_text("#!/bin/sh\nexec /bin/sleep 600\n")
    ssh.chmod(0o755)
    with pytest.raises(Unreachable, match="has taken no data"):
        repository.snapshots("db1")


@pytest.mark.long
def test_a_copy_that_was_damaged_later_is_found_and_fetched_again(site: Site) -> None:
    as_documented(site, "restic init")
    full = site.copy(2)
    last = site.copy(1, full)
    assert site.vmha("backup", "send") == 0, site.vmha.said
    site.rot(full)
    assert site.vmha("backup", "verify") == 1
    assert copies.newest_verified(known(site)) is None
    assert site.vmha("backup", "fetch", "db1") == 0, site.vmha.said
    assert site.vmha("backup", "verify") == 0, site.vmha.said
    assert [one.name for one in known(site)] == [last, full]


@pytest.mark.long
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_transfer_that_could_not_read_a_disk_does_not_count(
    site: Site, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_killed: bool
) -> None:
    """Then restic stores a snapshot without that file, and ends with 3."""
    as_documented(site, "restic init")
    copy, folder = site.copy(1), site.store / "db1"
    (folder / copy / "vda.qcow2").chmod(0)
    weak = tmp_path / "restic"
    command = "setpriv --bounding-set=-dac_override,-dac_read_search /usr/bin/restic"
    weak.write_text(f'#!/bin/sh\n{command} "$@"{" || kill -9 $$" * is_killed}\n')
    weak.chmod(0o755)
    with monkeypatch.context() as patch:
        patch.setattr("vmha.heartbeat.backup.offsite.repository.RESTIC", str(weak))
        assert site.vmha("backup", "send") == 1
    assert len(site.off_site()) == is_killed
    assert site.vmha("backup", "send") == 0, site.vmha.said
    shutil.rmtree(folder)
    assert site.vmha("backup", "fetch", "db1") == 0, site.vmha.said
    assert len(site.off_site()) == 1


def test_a_damaged_base_is_not_sent_and_the_sound_snapshot_stays(site: Site) -> None:
    as_documented(site, "restic init")
    full = site.copy(2)
    send(site)
    site.rot(full)
    site.copy(1, full)
    assert site.vmha("backup", "send") == 1
    assert site.off_site() == [full]
    assert site.vmha("backup", "fetch") == 0, site.vmha.said
    assert site.vmha("backup", "verify") == 0, site.vmha.said


@pytest.mark.long
def test_damage_during_a_transfer_displaces_no_snapshot(site, tmp_path, monkeypatch):
    as_documented(site, "restic init")
    first = site.copy(2)
    send(site)
    image = site.folder / site.copy(1) / "vda.qcow2"
    rotting = tmp_path / "restic"
    rotting.write_text(
        f'#!/bin/sh\n[ "$1" = backup ] && echo rot >> {image}\nexec restic "$@"\n'
    )
    rotting.chmod(0o755)
    monkeypatch.setattr(f"{Repository.__module__}.RESTIC", str(rotting))
    assert site.vmha("backup", "send") == 1
    assert site.off_site() == [first]


@pytest.mark.long
def test_an_older_snapshot_stands_in_for_one_that_comes_back_damaged(site):
    as_documented(site, "restic init")
    full = site.copy(3, cluster="")
    sent_by_version_1(site, full)
    site.rot(full)
    sent_by_version_1(site, full, site.copy(2, full, cluster=""))
    shutil.rmtree(site.folder)
    assert site.vmha("backup", "fetch") == 1
    assert "came back damaged" in site.vmha.said
    assert site.here() == [full]
    assert site.vmha("backup", "verify") == 0, site.vmha.said
    # The base is sound here now, so the damaged one is not needed, and not used.
    assert site.vmha("backup", "fetch") == 0, site.vmha.said
    assert len(site.here()) == 2
    assert site.vmha("backup", "verify") == 0, site.vmha.said


@pytest.mark.long
def test_a_copy_from_next_year_does_not_stay_the_newest_off_site(site):
    as_documented(site, "restic init")
    site.configure(keep_last="3")
    site.copy(-365, name="2099-01-01T000000Z")
    send(site)
    before = site.copy(3, name="2099-01-01T000001Z")
    send(site)
    last = site.copy(1, name="2099-01-01T000002Z")
    send(site)
    shutil.rmtree(site.folder)
    assert site.vmha("backup", "fetch") == 0, site.vmha.said
    assert site.here() == [last]
    at = time.strftime("%F %T+00:00", time.gmtime(time.time() - 2 * 86400))
    assert site.vmha("backup", "fetch", "--at", at) == 0, site.vmha.said
    assert site.here() == [before, last]
    assert site.vmha("backup", "fetch", "--at", "2099-01-01T000000Z") == 0
    assert len(site.here()) == 3


@pytest.mark.long
def test_the_snapshots_of_a_former_guest_with_the_name_do_not_expire(site):
    as_documented(site, "restic init")
    former, own = site.copy(5, "", OTHER, ""), site.copy(4, "", UUID, "")
    sent_by_version_1(site, former)
    sent_by_version_1(site, own)
    last = site.copy(1)
    send(site)
    assert site.off_site() == [former, last]


@pytest.mark.long
def test_a_new_cluster_fetches_a_copy_only_when_it_is_asked_to(site):
    as_documented(site, "restic init")
    full = site.copy(3)
    last = site.copy(2, full)
    send(site)
    site.config.write_text(definition(OTHER))
    other = site.copy(1, uuid=OTHER)
    shutil.move(site.folder / other, site.store / other)
    shutil.rmtree(site.folder)
    old, site.store = site.store, site.store / "elsewhere"
    site.store.mkdir()
    site.configure("new")
    site.config.unlink()
    assert site.vmha("backup", "fetch", "db1") == 1
    assert "--foreign" in site.vmha.said
    assert site.vmha("backup", "fetch", "db1", "--foreign") == 0, site.vmha.said
    assert [(c["name"], c["flaw"]) for c in site.listed()["foreign"]] == [
        (last, ""),
        (full, ""),
    ]

    shutil.move(old / other, site.folder / other)
    site.configure()
    site.config.write_text(definition(OTHER))
    send(site)
    shutil.rmtree(site.folder)
    assert site.vmha("backup", "fetch", "--foreign") == 1
    choices = re.findall(r"--owner (\S+)", site.vmha.said)
    assert choices == [f"demo/{OTHER}", f"demo/{UUID}"]
    assert site.vmha("backup", "fetch", "--foreign", "--owner", choices[1]) == 0
    assert site.here() == [full, last]


@pytest.mark.long
def test_a_fetch_over_a_slow_line_goes_on_while_data_flow(site, tmp_path, monkeypatch):
    """restic allocates the whole file at once; it takes 12 s, twice the limit."""
    as_documented(site, "restic init")
    copy = site.copy(1, mib=36)
    send(site)
    shutil.rmtree(site.folder)
    slow = tmp_path / "restic"
    slow.write_text('#!/bin/sh\nexec restic --limit-download 3072 "$@"\n')
    slow.chmod(0o755)
    monkeypatch.setattr(f"{Repository.__module__}.RESTIC", str(slow))
    monkeypatch.setattr(Repository.__init__, "__defaults__", (6.0,))
    shown = []
    monkeypatch.setattr(Streams, "progress", lambda _, text: shown.append(text))
    assert site.vmha("backup", "fetch") == 0, site.vmha.said
    assert site.here() == [copy]
    assert any("fetching" in line and "/s" in line for line in shown), shown


def test_a_fetch_replaces_no_record_that_it_cannot_read(site):
    as_documented(site, "restic init")
    record = site.folder / site.copy(1) / copies.RECORD
    send(site)
    for text in ('{"format": 2}', "{"):
        record.write_text(text)
        assert site.vmha("backup", "fetch") == 1
        assert record.read_text() == text
    record.parent.rename(site.store / "away")
    assert site.vmha("backup", "fetch") == 0, site.vmha.said
