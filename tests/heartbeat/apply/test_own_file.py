"""The cluster's own file, with Pacemaker's tools on one CIB and a folder per node."""

import json
import subprocess
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.clusters.own_file import FILE, Site
from lxml import etree

from vmha.heartbeat.api.check import own_file
from vmha.heartbeat.api.setup import private_copy
from vmha.heartbeat.apply import guest_entry
from vmha.heartbeat.backup.clone import resource
from vmha.heartbeat.doctor import source
from vmha.heartbeat.doctor.checks.cluster_file import file_copies
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.guests.resize import utilization
from vmha.heartbeat.operation.runner import EXECUTED, PLANNED, Consent, Outcome, Plan
from vmha.heartbeat.records.restores import Phase, Restore, RestoreRecord
from vmha.heartbeat.records.revisions import named
from vmha.heartbeat.render.marks import EXCHANGE, MARK


@pytest.fixture
def bare(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("vmha.heartbeat.cluster.options.known", lambda _: frozenset())
    return Site(tmp_path, monkeypatch)


@pytest.fixture
def site(bare):
    bare.vmha("apply mine.yaml --yes")
    return bare


def apply_as_a_release(site):
    context = site.context
    context.revisions = None
    assert context.vmha("apply", "mine.yaml", "--yes", "--remove")[0] == 0


def configured(site):
    return set(site.live.xpath("configuration//@id"))


def test_another_node_undoes_everything_after_the_first_has_died(site):
    site.sed("s/large/very large/")
    site.vmha("remove web --yes")
    site.own, site.away = "n2", ["n1"]
    assert "web" not in site.text
    for text in (FILE.replace("large", "very large"), FILE):
        site.vmha("undo --yes")
        assert site.text == text
        site.vmha("diff")
    site.vmha("undo --yes")
    assert site.live.xpath("//primitive | //nvpair") == []
    site.own = "n1"
    assert "nothing to undo" in site.vmha("undo --yes", 1)


def test_a_node_that_was_away_catches_up_and_shows_no_old_or_damaged_file(site):
    site.away = ["n2"]
    assert "not copied to n2" in site.sed("s/large/larger/")
    site.sed("s/larger/largest/")
    site.away = []
    assert own_file(site.context, Cib(site.live)).holders == {"n1": True, "n2": False}
    site.own, site.away = "n2", ["n1"]
    (site.folder / f"n2/files/{named(site.live)}.json").write_text('{"text": "large"}')
    assert "large" not in site.vmha("edit --print", 2)
    site.vmha("undo --yes", 1)
    site.away = []
    site.context.revisions.catch_up(site.live, 0)
    site.away = ["n1"]
    site.vmha("undo --yes")
    assert "larger" in site.text


def test_the_history_ends_and_what_is_beyond_it_is_deleted(site, monkeypatch):
    monkeypatch.setattr("vmha.heartbeat.apply.file_change.KEPT", 1)
    site.sed("s/large/larger/")
    site.sed("s/larger/largest/")
    site.context.revisions.catch_up(site.live, float("inf"))
    assert len([*site.folder.glob("n1/files/*")]) == 2
    site.vmha("undo --yes")
    site.vmha("undo --yes", 1)
    assert "larger" in site.text


def test_an_upgraded_cluster_gets_its_file_and_keeps_its_journal(bare):
    apply_as_a_release(bare)
    assert "vmha apply FILE" in bare.vmha("diff", 2)
    bare.vmha("apply mine.yaml --dry-run")
    assert not named(bare.live)
    bare.vmha("apply mine.yaml")
    once = bare.cib.read_text()
    bare.vmha("apply mine.yaml")
    assert (bare.text, bare.cib.read_text()) == (FILE, once)
    bare.vmha("undo --yes")
    assert bare.live.xpath("//primitive") == []


def test_what_an_older_node_has_applied_is_not_reverted_in_passing(site):
    site.copy.write_text(FILE.replace("cpu: 2", "cpu: 3"))
    apply_as_a_release(site)
    assert own_file(site.context, Cib(site.live)).differing == "resource db"
    assert "resource db" in site.vmha("remove web --yes", 1)


@pytest.mark.parametrize(
    "script", ["s/cpu: 2/cpu: 3/", "s/large/big/", "/web:/{p;s/web/new/}", "/pin:/d"]
)
def test_an_outdated_copy_reverts_nothing_but_a_current_one_may(site, script):
    site.sed(script)
    edited = site.text
    assert "would revert" in site.vmha("apply mine.yaml --yes --remove", 1)
    assert site.text == edited
    assert json.loads(site.context.vmha("diff", "mine.yaml", "--json")[1])["reverts"]
    for text in (edited, FILE):
        site.copy.write_text(text)
        site.vmha("apply mine.yaml --yes --remove")
    assert site.text == FILE


def test_remove_brings_an_unedited_copy_up_to_date_and_refuses_an_edited_one(site):
    site.sed("s/cpu: 2/cpu: 3/")
    usual = site.folder / "vmha.yaml"
    usual.write_text(FILE + "# mine\n")
    site.vmha("remove web --yes", 1)
    usual.write_text(FILE)
    site.vmha("remove web --yes")
    assert "cpu: 3" in usual.read_text() == site.text
    assert "guests.web" in site.vmha("apply mine.yaml --yes", 1)


def test_a_copy_brings_back_what_was_removed_with_another_copy(site):
    Path("other.yaml").write_text(FILE)
    site.vmha("remove web --file other.yaml --yes")
    assert "warning: mine.yaml would revert" in site.vmha("apply mine.yaml --yes")
    assert site.text == FILE


def test_a_copy_is_not_replaced_by_another_that_was_applied_later(site):
    Path("other.yaml").write_text(FILE.replace("large", "theirs"))
    site.vmha("apply other.yaml")
    guest_entry.update(site.context, "web", cpu=2)
    site.vmha("remove web --file mine.yaml --yes")
    assert "large" in site.copy.read_text()


@pytest.mark.parametrize(("flag", "sizes"), [("", "24"), ("--last", "31")])
def test_a_node_undoes_its_own_apply_before_that_of_another(site, flag, sizes):
    for site.own, old, new in (("n1", "cpu: 2", "cpu: 3"), ("n2", "cpu: 1", "cpu: 4")):
        site.copy.write_text(site.copy.read_text().replace(old, new))
        site.vmha("apply mine.yaml --yes")
    site.own = "n1"
    site.vmha(f"undo --yes {flag}")
    assert site.live.xpath("//primitive/utilization/*[@name='cpu']/@value") == [*sizes]


@pytest.mark.parametrize("tolerate", [0, 2])
def test_check_without_a_path_requires_one_failure(site, monkeypatch, tolerate):
    monkeypatch.setattr(source.facts, "read_cib", lambda _: Cib(site.live))
    monkeypatch.setattr(source.asking, "own_name", lambda _: "n1")
    monkeypatch.setattr(source.asking, "ask", lambda *_: ({}, {}))
    own = replace(own_file(site.context, Cib(site.live)), tolerate=tolerate)
    evidence = source.gather(site.context, source.Request(), None, lambda _: own)
    assert (evidence.own_file, evidence.file, evidence.wanted) == (own, None, 1)
    assert len([*file_copies.look(evidence)]) == (tolerate > 1)


def test_an_error_leads_back_to_the_editor_or_keeps_the_text(site, monkeypatch):
    site.sed("s/cpu: 2/cpu: many/", 2)
    site.is_busy = True  # a change of the CIB would abort its transition
    site.sed("s/large/many/", 2)
    kept = [path.read_text() for path in site.folder.glob("n1/files/edit-*")]
    assert (["many" in text for text in kept], site.text) == ([True, True], FILE)
    monkeypatch.setattr("vmha.heartbeat.command.consent.is_agreed", lambda *_: True)
    site.sed("s/many/3/;s/cpu: 2/cpu: many/")
    assert "cpu: 3" in site.text
    assert len([*site.folder.glob("n1/files/edit-*")]) == 2


@pytest.mark.parametrize(("theirs", "code"), [("s/Shop/X/", 0), ("s/large/X/", 2)])
def test_a_change_during_the_edit_is_kept(site, monkeypatch, theirs, code):
    call = subprocess.call

    def editor(words):
        monkeypatch.setattr(subprocess, "call", call)
        site.sed(theirs)
        return call(words)

    monkeypatch.setattr(subprocess, "call", editor)
    site.sed("s/cpu: 2/cpu: 3/", code)
    assert "X" in site.text
    assert ("cpu: 3" in site.text) == (code == 0)
    assert "cpu: 3" in site.stored("n1")


def test_no_password_reaches_another_node_and_undo_keeps_it(site, monkeypatch):
    def with_password(cib):
        for name in ("db", "web"):
            (pairs,) = cib.xpath(f"//primitive[@id='{name}']/meta_attributes")
            pair = {"id": f"{name}-pw", "name": "password", "value": "hunter2"}
            etree.SubElement(pairs, "nvpair", pair)
        return cib

    site.by_hand(with_password)
    site.sed("s/cpu: 2/cpu: 3/;s/large/password: hunter2/")
    site.vmha("remove web --yes")
    site.own = "n2"
    with monkeypatch.context() as meanwhile:
        meanwhile.setattr(
            "vmha.heartbeat.api.undo.outside_group.verified",
            lambda _, proposal: proposal._replace(reasons=("db may run on r1",)),
        )
        said = site.vmha("undo --yes", 1)
    assert "only n1 has" in said
    assert "db may run on r1" in said, "one objection must not hide another"
    for site.own in ("n1", "n2"):
        site.vmha("undo --yes")
    assert (site.cib.read_text().count("hunter2"), site.text) == (2, FILE)
    assert "hunter2" not in site.stored("n2")
    assert not any(p.stat().st_mode & 0o77 for p in site.folder.glob("n?/files/*"))


def test_limit_takes_a_guest_in_place_of_the_file(site):
    assert "db has no class with limits" in site.vmha("limit db", 2)


def test_setup_fetches_the_current_file_and_hands_its_own_over(site, monkeypatch):
    def on_a_node(_shells, _node, script, _deadline, stdin=""):
        Path("stdin").write_text(stdin)
        words = script.removesuffix("|| :").replace(" - ", " stdin ").split()
        return site.context.vmha(*words[1:])[1]

    def set_up(path, more=""):
        def work(given):
            text = Path(given).read_text()
            Path(given).write_text(text + more)
            servers = SimpleNamespace(site=SimpleNamespace(names=["n1"]))
            state = EXECUTED if more else PLANNED
            return Outcome(state, Plan(servers, "", None), result=text)

        consent = Consent(is_dry_run=not more)
        return private_copy.run_with(site.context, path, consent, work).result

    monkeypatch.setattr("vmha.heartbeat.apply.file_change.STDIN", ["stdin"])
    monkeypatch.setattr(private_copy.Shells, "run", on_a_node)
    site.sed("s/large/larger/")
    current = site.text
    assert set_up("mine.yaml") == set_up("absent.yaml") == current
    assert (site.copy.read_text(), Path("absent.yaml").exists()) == (FILE, False)
    set_up("mine.yaml", "# joined\n")
    assert site.text == site.copy.read_text() == current + "# joined\n"
    site.copy.write_text(FILE + "# mine\n")
    assert set_up("mine.yaml", "# left\n") == FILE + "# mine\n"
    assert site.text == current + "# joined\n"
    site.vmha("apply mine.yaml --overwrite")
    assert site.text == site.copy.read_text()


def test_a_resize_is_entered_and_outlasts_an_undo(site):
    site.vmha("remove web --yes")
    values = utilization.changes(site.live, "db", 1, 28672)
    site.by_hand(lambda cib: utilization.changed(cib, values)[0])
    guest_entry.update(site.context, "db")
    site.vmha("diff")
    site.vmha("undo --yes")
    assert site.text == FILE.replace("2, memory_mib: 4G", "3, memory_mib: 32768")
    assert "guests.db.cpu (vmha resize)" in site.vmha("apply mine.yaml --yes")
    assert site.text == FILE


def test_a_clone_is_entered_and_a_private_copy_leaves_it_alone(site):
    def deleted(cib):
        for element in cib.xpath("//*[@id='db2' or @rsc='db2']"):
            element.getparent().remove(element)
        return cib

    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "db", clone))
    guest_entry.copy(site.context, "db", "db2")
    site.vmha("diff")
    assert site.live.xpath("//constraints/*[starts-with(@id, 'db2-')]") == []
    for _ in range(2):
        assert "Nothing to change" in site.vmha("apply mine.yaml --remove")
    assert "db2: {domain: db2, cpu: 2, memory_mib: 4096}" in site.text
    assert "- {pin: [db2]" in site.text
    site.by_hand(deleted)
    assert "Nothing to change" in site.vmha("apply mine.yaml")
    assert site.text == FILE


def test_a_clone_that_was_killed_before_its_entry_can_be_removed(site):
    before = configured(site)
    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "db", clone))
    cloned = configured(site)

    site.vmha("remove db2 --dry-run")
    assert "no guest db2" in site.vmha("remove db2 --file mine.yaml --yes", 2)
    assert configured(site) == cloned

    site.vmha("remove db2 --yes")
    assert (configured(site), site.text) == (before, FILE)
    site.vmha("diff")

    site.own = "n2"
    site.vmha("undo --yes")
    assert (configured(site), site.text) == (cloned, FILE)


def test_removing_a_guest_without_an_entry_applies_no_private_copy(site):
    before = configured(site)
    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "db", clone))
    edited = FILE.replace("  web: {cpu: 1, memory_mib: 512}\n", "")
    Path("vmha.yaml").write_text(edited)

    site.vmha("remove db2 --yes")

    assert (configured(site), site.text) == (before, FILE)
    assert Path("vmha.yaml").read_text() == edited


def test_a_clone_that_was_killed_before_its_entry_can_be_adopted(site):
    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "db", clone))
    editor = "sed -i 's/^guests:/&\\n  db2: {domain: db2, cpu: 2, memory_mib: 4G}/'"
    site.vmha("edit --adopt --yes", editor=editor)
    site.vmha("diff")
    assert site.live.xpath(f"//primitive[@id='db2']//nvpair[@name='{MARK}']")


def test_a_guest_that_a_file_lists_but_has_not_adopted_is_not_called_removed(site):
    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "web", clone))
    listing = FILE.replace("rules:", "  db2: {cpu: 2, memory_mib: 4G}\nrules:")
    Path("vmha.yaml").write_text(listing)

    assert "vmha apply vmha.yaml --adopt" in site.vmha("remove db2 --yes", 2)
    assert Path("vmha.yaml").read_text() == listing

    site.vmha("apply vmha.yaml --adopt --yes")
    site.vmha("remove db2 --yes")
    assert "db2" not in configured(site)


def test_a_clone_that_was_entered_but_not_adopted_leaves_cluster_and_file(site):
    before = configured(site)
    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "web", clone))
    site.patch.setattr(guest_entry, "_following", lambda *_: None)  # a guest would move
    guest_entry.copy(site.context, "web", "db2")
    entered = (configured(site), site.text)
    assert "db2: {" in site.text

    site.vmha("remove db2 --yes")
    assert (configured(site), site.text) == (before, FILE)
    site.vmha("diff")

    site.vmha("undo --yes")
    assert (configured(site), site.text) == entered


def test_a_guest_without_an_entry_stays_while_another_one_starts_after_it(site):
    clone = resource.NewResource("db2", {"domain": "db2"}, 2, 4160)
    site.by_hand(lambda cib: resource.added(cib, "db", clone))
    site.sed("s/web: {/web: {after: [db2], /")

    assert "web starts after it" in site.vmha("remove db2 --yes", 2)
    assert "db2" in configured(site)


def test_a_guest_of_another_file_is_not_removed_behind_that_file(site):
    site.copy.write_text(
        FILE.replace("rules:", "  app: {cpu: 1, memory_mib: 512}\nrules:")
    )
    apply_as_a_release(site)
    assert "no guest app" in site.vmha("remove app --yes", 2)
    assert "app" in configured(site)


def test_several_clones_are_entered_together(site):
    for name in ("db2", "db3"):
        clone = resource.NewResource(name, {"domain": name}, 2, 4160)
        site.by_hand(lambda cib, clone=clone: resource.added(cib, "db", clone))
    guest_entry.copy(site.context, "db", "db2", "db3")
    site.vmha("diff")
    assert "Nothing to change" in site.vmha("apply mine.yaml --remove")
    assert all(f"- {{pin: [{name}]" in site.text for name in ("db2", "db3"))


def test_a_plain_check_names_a_mistake_of_a_site_in_the_stored_file(bare):
    bare.copy.write_text(FILE + "sites: {south: {hosts: ['s1:65536']}}\n")
    assert "sites.south.hosts[0]" in bare.vmha("apply mine.yaml --yes")

    cib = Cib(bare.live)
    own = own_file(bare.context, cib)
    evidence = SimpleNamespace(cib=cib, own_file=own, file=None, wanted=1)

    assert "sites.south.hosts[0]" in str(list(file_copies.look(evidence)))


def test_set_changes_file_and_cluster_and_can_be_undone(site):
    line = "set db tags=shop,eu backup.folder=/srv/b backup.at=22:30"
    site.vmha(f"{line} --dry-run")
    assert site.text == FILE
    site.vmha(f"{line} --yes")
    values = site.live.xpath("//primitive[@id='db']/meta_attributes/*/@value")
    assert {"/srv/b", "22:30"} <= {*values}
    assert "tags: [shop, eu], cpu: 2, memory_mib: 4G}  # large" in site.text
    site.vmha(line)  # again: no question, and no further step for undo
    site.vmha("undo --yes")
    assert site.text == FILE


@pytest.mark.long
def test_set_answers_bad_input_with_one_line(site):
    for words in (
        *("db tags=a/b", "db ha=maybe", "db cpu=4", "db config=/x", "db class=none"),
        *("db backup.at=02:00", "db backup=on", "db backup..x=1", "bd tags=a"),
    ):
        assert len(site.vmha(f"set {words} --yes", code=2).splitlines()) == 1, words
    assert site.text == FILE


def test_set_does_not_confirm_a_setting_that_only_the_file_has(site):
    line = "set db backup.folder=/srv/b --yes"
    site.vmha(line)
    site.by_hand(lambda live: with_meta(live, "db", {"vmha-backup-folder": ""}))
    assert "differs from its file" in site.vmha(line, code=1)
    site.vmha(f"{line} --force")
    assert site.live.xpath("//*[@name='vmha-backup-folder']/@value") == ["/srv/b"]


def test_set_leaves_an_interrupted_restore_its_folder(site):
    site.vmha("set db backup.folder=/srv/b --yes")
    site.by_hand(lambda live: with_meta(live, "db", {EXCHANGE: "backup restore db"}))
    assert "needs its folder" in site.vmha("set db backup.folder=/c --yes", code=1)


def test_set_and_undo_leave_an_unconfirmed_restore_its_folder(site, tmp_path):
    site.vmha(f"set db backup.folder={tmp_path} --yes")
    (tmp_path / "db").mkdir()
    cluster = site.live.xpath("string(//*[@name='cluster-name']/@value)") or "vmha"
    RestoreRecord(tmp_path / "db", cluster).write(Restore("a", Phase.RESTORED, ()))
    assert "backup confirm db" in site.vmha("set db backup.folder=/c --yes", code=1)
    assert "backup confirm db" in site.vmha("undo --yes", code=1)
    site.vmha("set db backup.folder=/c --yes --force")


def merge(site, text, flags="--yes", code=0):
    (site.folder / "part.yaml").write_text(text)
    output = site.vmha(f"edit --merge part.yaml --json-lines {flags}", code)
    return {e["event"]: e["facts"] for e in map(json.loads, output.splitlines())}


def test_a_merge_is_planned_made_once_and_undone(site):
    part = "guests: {db: {priority: 7}}"
    assert not merge(site, part, "--dry-run")["plan"]["is_empty"]
    assert site.text == FILE
    merge(site, part)
    assert site.text == FILE.replace("4G}", '"4G", priority: 7}')
    before = site.cib.read_text()
    assert merge(site, part)["plan"]["is_empty"]
    assert site.cib.read_text() == before
    site.vmha("undo --yes")
    assert site.text == FILE


def test_force_does_not_override_no_restart(site):
    site.by_hand(lambda live: live)
    part = "guests: {web: {priority: 9, options: {force_stop: true}}}"
    refusal = merge(site, part, "--yes --force --no-restart", 1)["refusal"]
    assert refusal["subject"] == "resource web"
    assert site.text == FILE
    actions = merge(site, part)["plan"]["actions"]
    assert [(a["kind"], a["guest"]) for a in actions] == [("restart", "web")]
