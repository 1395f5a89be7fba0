"""The real scripts of a copy; each node is a folder, and the paths are relative."""

import subprocess

import pytest

from vmha.agents import cib
from vmha.heartbeat.cluster import local_files, remote

GUEST = """<primitive id="{0}" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="{0}-i"><nvpair id="{0}-c" name="config" value="{0}/a.xml"/>
</instance_attributes></primitive>"""
MOUNT = """<primitive id="m" class="ocf" provider="heartbeat" type="Filesystem">
<instance_attributes id="i"><nvpair id="d" name="directory" value="shared/"/>
</instance_attributes></primitive>"""
DOMAIN = """<domain><devices><disk device="disk"><source file="own/disk"/></disk>
<disk device="cdrom"><source file="own/a b.iso"/></disk></devices></domain>"""


class Folders:
    def __init__(self, top):
        self.top, self.cable = top, "cat"
        (top / "new").mkdir()

    def run(self, node, script, _, stdin=""):
        words, folder = ["sh", "-c", script], self.top / node
        return subprocess.check_output(words, cwd=folder, input=stdin, text=True)

    def words(self, node, command):
        return ["sh", "-c", f"cd ../{node}; {self.cable} | {command}"]

    def put(self, path, text):
        (self.top / path).parent.mkdir(parents=True, exist_ok=True)
        (self.top / path).write_text(text)

    def received(self):
        files = (path for path in (self.top / "new").rglob("*") if path.is_file())
        return {"/".join(path.parts[-2:]): path.read_text() for path in files}


@pytest.fixture
def nodes(tmp_path, monkeypatch):
    folders = Folders(tmp_path)
    monkeypatch.setattr(remote, "words", folders.words)
    return folders


def test_only_missing_files_are_copied_with_their_mode(nodes):
    nodes.put("old/etc/key", "a\nsecret")
    nodes.put("old/etc/kept", "theirs")
    nodes.put("new/etc/kept", "mine")
    (nodes.top / "old/etc/key").chmod(0o640)
    local_files.copy(nodes, "old", "new", ["etc", "absent"])
    assert nodes.received() == {"etc/key": "a\nsecret", "etc/kept": "mine"}
    assert (nodes.top / "new/etc/key").stat().st_mode & 0o777 == 0o640


def test_half_a_file_never_appears(nodes):
    nodes.put("old/etc/key", "x" * 1000)
    nodes.cable = "head -c 500"
    with pytest.raises(subprocess.CalledProcessError):
        local_files.copy(nodes, "old", "new", ["etc"])
    assert nodes.received() == {}


def test_definitions_and_their_cds_are_copied_but_no_disk_and_nothing_shared(nodes):
    for path in ("own/a.xml", "own/a b.iso", "own/disk", "shared/a.xml"):
        nodes.put(f"old/{path}", DOMAIN)
    inner = GUEST.format("own") + GUEST.format("shared") + MOUNT
    text = f"<cib><configuration><resources>{inner}</resources></configuration></cib>"
    local_files.copy_definitions(nodes, "old", "new", cib.parse(text))
    assert nodes.received().keys() == {"own/a.xml", "own/a b.iso"}
