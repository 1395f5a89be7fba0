"""Each host has a copy of a definition, and none uses an outdated one."""

import copy
import shutil
import subprocess
import sys
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest
from lab.clusters.context import FakeContext, Killed
from lab.clusters.examples import deadline, live
from lab.operations import rename
from lab.storage.own_disks import OwnDisks
from lxml import etree

from vmha.agents import copied
from vmha.agents.cib import Configuration
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.render import marks
from vmha.heartbeat.storage import guest_files, host_files

ROOT = Path(__file__).resolve().parents[3]
HOSTS = ("n1", "n2", "n3")
SEED = b"\0\xff a password's hash"
XML = """<domain><name>web</name><devices><disk><source dev='{disk}'/></disk>
<disk type='file'><source file='{seed}'/><readonly/></disk></devices></domain>"""
GUEST = """<primitive id="web" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="i"><nvpair id="c" name="config" value="{}"/>
</instance_attributes></primitive>"""


class Three(FakeContext):
    """Only n1 has the files of web so far."""

    is_migrating = False

    def __init__(self, folder, monkeypatch):
        super().__init__(self, SimpleNamespace(own="n1"))
        self.disks = OwnDisks(self, folder, monkeypatch)
        self.config = f"{copied.FOLDER}/san/web.xml"
        self.seed = Path(self.config).with_name("web-seed.iso")
        self.cib = live(3, GUEST.format(self.config))
        self.seed.parent.mkdir(parents=True)
        self.seed.write_bytes(SEED)
        self.seed.chmod(0o600)
        Path(self.config).write_text(self.xml("old"))

    def read(self, _):
        return copy.deepcopy(self.cib)

    def amend(self, make, _):
        self.effect("patch")
        self.cib = make(self.cib)

    def is_idle(self, _):
        return not self.is_migrating

    def xml(self, disk):
        return XML.format(disk=disk, seed=self.seed)

    def commit(self, disk):
        guest_files.commit(self, self.config, self.xml(disk))

    def online(self, *hosts):
        for state in self.cib.iter("node_state"):
            state.set("crmd", "online" if state.get("uname") in hosts else "offline")

    def fetch(self, host):
        with self.disks.on(host):
            return self.vmha("node-files", "--fetch", self.config)[0]

    def having(self, disk):
        whole = {"web.xml": self.xml(disk).encode(), self.seed.name: SEED}
        return tuple(host for host in HOSTS if self.disks.files(host) == whole)


@pytest.fixture
def three(tmp_path, monkeypatch):
    return Three(tmp_path, monkeypatch)


def test_a_host_that_comes_later_gets_the_files_as_they_are_by_then(three):
    three.online("n1", "n2")
    three.commit("old")
    assert three.having("old") == ("n1", "n2")
    for host in ("n1", "n2"):  # as a resize does
        with three.disks.on(host):
            Path(three.config).write_text(three.xml("resized"))
    three.online("n2", "n3")
    with three.disks.on("n3"):
        assert three.vmha("node-recover")[0] == 0
        assert three.seed.stat().st_mode & 0o777 == 0o600
    assert three.having("resized") == HOSTS


def test_an_outdated_host_takes_nothing_from_another_outdated_one(three):
    three.commit("old")
    three.online("n1")
    three.commit("new")
    three.online("n2", "n3")
    assert three.fetch("n3") != 0
    with three.disks.on("n3"):
        assert three.vmha("node-files", "--publish", three.config)[0] != 0
    three.online(*HOSTS)
    assert (three.fetch("n3"), three.having("new")) == (0, ("n1", "n3"))


def test_after_a_death_at_any_step_the_survivors_agree_with_the_cib(three):
    outcomes = set()
    for steps in count():
        three.online(*HOSTS)
        three.commit("old")
        three.effects, three.dies_after = [], steps
        try:
            three.commit("new")
            break
        except Killed:
            three.dies_after = None
        outcomes.add(current := "new" if "patch" in three.effects else "old")
        three.online("n2", "n3")
        assert (three.fetch("n2"), three.fetch("n3")) == (0, 0)
        assert three.having(current) == HOSTS
    assert outcomes == {"old", "new"}


@pytest.mark.parametrize("obstacle", ["upgrade", "quorum", "XML"])
def test_a_change_that_not_all_would_follow_is_not_made(three, obstacle):
    three.commit("old")
    three.disks.old = {"n3"} if obstacle == "upgrade" else set()
    three.cib.set("have-quorum", "0" if obstacle == "quorum" else "1")
    Path(three.config).write_text(three.xml("<" if obstacle == "XML" else "new"))
    code, _, err = three.vmha("node-files", "--publish", three.config)
    assert (code, obstacle in err) == (2, True), err
    assert (three.fetch("n2"), three.having("old")) == (0, ("n2", "n3"))


def test_a_command_on_another_host_keeps_this_one_out(three):
    lock = host_files.command_lock(three.config)
    with three.disks.on("n2"):
        lock.__enter__()
    with pytest.raises(Refused, match="n2"), guest_files.alone(three, three.config):
        pass
    lock.__exit__(None, None, None)
    with guest_files.alone(three, three.config), guest_files.alone(three, three.config):
        pass


def test_a_reader_fetches_only_if_it_is_behind(three, tmp_path, monkeypatch):
    monkeypatch.setattr(copied, "FETCH", ("false",))
    three.commit("old")
    three.online("n1", "n2")
    three.commit("new")
    (saved := tmp_path / "cib.xml").write_bytes(etree.tostring(three.cib))
    environ = {"CIB_file": str(saved)}
    copied.require_current(three.config, environ, deadline())
    with three.disks.on("n3"), pytest.raises(Refused):
        copied.require_current(three.config, environ, deadline())
    saved.unlink()
    copied.require_current("/srv/guests/other.xml", environ, deadline())
    with pytest.raises(Refused):  # the cluster does not answer
        copied.require_current(three.config, environ, deadline())


def test_the_agent_starts_no_guest_whose_definition_it_cannot_fetch(tmp_path):
    config = f"{copied.FOLDER}/san/{tmp_path.name}.xml"
    cib = guest_files.with_revision(live(3, GUEST.format(config)), config, "2")
    (saved := tmp_path / "cib.xml").write_bytes(etree.tostring(cib))
    (agent,) = (ROOT / "agents/resource.d").rglob("VirtualMachine")
    environ = {
        "PYTHONPATH": str(ROOT / "tests/path"),
        "CIB_file": str(saved),
        "OCF_RESOURCE_INSTANCE": "web",
        "OCF_RESKEY_config": config,
    }
    apart = ["unshare", "--mount", "sh", "-c", 'mount -t tmpfs run /run && "$@"', "-"]
    argv = [*apart, sys.executable, agent, "start"]
    done = subprocess.run(argv, env=environ, capture_output=True, check=False)
    assert (done.returncode, b"may be outdated" in done.stderr) == (1, True), done


def test_the_revision_follows_a_rename(tmp_path, monkeypatch):
    site = rename.Site(tmp_path, monkeypatch)
    disks = OwnDisks(site.context, tmp_path, monkeypatch)
    config = Path(copied.FOLDER, "san/app.xml")
    config.parent.mkdir(parents=True)
    (site.storage / "app.xml").rename(config)
    site.cib.find(".//nvpair[@name='config']").set("value", str(config))
    guest_files.commit(site.context, str(config))
    code, out, err = site.context.vmha(*rename.WORDS)
    assert code == 0, out + err
    assert [*copied.revisions(Configuration(site.cib))] == [f"{config.parent}/crm.xml"]
    assert [*disks.files("n2")] == ["crm.xml"]
    assert b"crm.raw" in disks.files("n2")["crm.xml"]


def test_hosts_that_have_lost_their_copies_get_them_again(three):
    three.commit("old")
    for host in ("n2", "n3"):
        with three.disks.on(host):
            shutil.rmtree(copied.FOLDER)
    with three.disks.on("n2"):
        assert three.vmha("node-recover")[0] == 0
    assert (three.fetch("n3"), three.having("old")) == (0, HOSTS)


def test_a_reader_fetches_a_lost_copy_or_finds_it_missing(three, tmp_path, monkeypatch):
    three.commit("old")
    Path(three.config).unlink()
    (saved := tmp_path / "cib.xml").write_bytes(etree.tostring(three.cib))
    for program, is_back in (("false", False), ("touch", True)):
        monkeypatch.setattr(copied, "FETCH", (program,))
        copied.require_current(three.config, {"CIB_file": str(saved)}, deadline())
        assert Path(three.config).exists() == is_back


def test_a_definition_that_a_rename_has_taken_away_does_not_return(three):
    three.commit("old")
    three.cib = with_meta(three.cib, "web", {marks.EXCHANGE: "rename web shop"})
    Path(three.config).unlink()
    assert (three.fetch("n1"), three.having("old")) == (0, ("n2", "n3"))


def save(three, disk):
    """Do what the agent does with save_config_on_stop."""
    copied.mark_saved(three.config)
    Path(three.config).write_text(three.xml(disk))
    return three.vmha(*copied.SEND[1:], three.config)[0]


def test_a_saved_definition_reaches_all_hosts_and_disturbs_no_migration(three):
    three.commit("old")
    three.online("n1", "n2")
    three.effects.clear()
    assert (save(three, "saved"), three.having("saved")) == (0, ("n1", "n2"))
    three.online("n2")
    with three.disks.on("n2"):
        rounds = ((True, "", 0), (False, "resize", 0), (False, "", 1), (False, "", 1))
        for is_migrating, rival, patches in rounds:
            three.is_migrating, three.rival = is_migrating, rival
            assert three.vmha("node-recover")[0] == 0
            assert three.effects.count("patch") == patches
    three.online("n2", "n3")
    assert (three.fetch("n3"), three.having("saved")) == (0, HOSTS)


def test_a_definition_saved_on_an_outdated_host_replaces_no_newer_one(three):
    three.commit("old")
    three.online("n1", "n2")
    three.commit("new")
    three.online(*HOSTS)
    with three.disks.on("n3"):
        assert save(three, "saved") != 0
        assert three.vmha("node-recover")[0] == 0
    assert three.having("new") == HOSTS
