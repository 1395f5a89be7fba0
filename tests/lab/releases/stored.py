"""What a release has stored, and today's command on a node that has these files.

tests/data/stored/COMMIT.json has node1 of ``stored_cluster`` at one moment: each file
as its lines, or as base64 of xz. Beside the node's own paths there are:

    cib.xml               the CIB with its status
    attributes/NAME       a node attribute that the CIB has only at other times
    answers/NODE/COMMAND  what the release answers over ssh; requests/ is what it asks
    printed/COMMAND       what the release itself printed with --json at that moment

The folders beside these files have further samples:

    records/COMMIT.json       one record of each JSON format, by ``stored_records``
    sites/COMMIT.NODE.json    a node of each of two sites, by ``stored_sites``
    unfinished/COMMIT.json    node1 with work under way, by ``stored_unfinished``
"""

import base64
import json
import lzma
import os
import shlex
import shutil
import subprocess
from pathlib import Path

from lab.checkout.source import ROOT

FOLDER = ROOT / "tests/data/stored"
# The node has this machine's programs and the checkout, read-only, and no network.
# Its root is a tmpfs, because vmha writes no copies to the root file system.
ENTER = """\
mkdir -p .root
mount -t tmpfs root .root
for name in *; do
    if [ -d $name ]; then mkdir .root/$name; else touch .root/$name; fi
    mount --bind $name .root/$name
done
cd .root
for name in usr bin sbin lib lib64; do
    if [ -L /$name ]; then ln -sfn "$(readlink /$name)" $name
    elif [ -d /$name ]; then mkdir -p $name; mount --bind -o ro /$name $name
    fi
done
mkdir -p dev proc mnt tmp
mount --rbind /dev dev
mount --rbind /proc proc
mount --bind -o ro "$0" mnt
hostname "$1"
shift
exec chroot . "$@"
"""
# The clock stands at the recording. Pacemaker's tools read the recorded CIB, and
# ssh prints the recorded answer, with the same clock, or reaches the other site.
PRELUDE = """\
import re, subprocess, sys, time
begin = subprocess.Popen.__init__
time.time = lambda: {at_s}
def replayed(self, words, *more, env=None, **options):
    program = words[0].rpartition("/")[2]
    if program == "ssh" and {peer!r}:
        words, env, options["cwd"] = {peer!r}, {environ!r}, "/peer"
    elif program == "ssh":
        asked = re.search(r"vmha ([a-z-]+)|$", words[-1])[1]
        now = r's/^(  "(began|ended)_s": )[0-9.]+/\\1{at_s}/'
        words = ["sed", "-E", now, f"/answers/{{words[-2]}}/{{asked}}"]
    elif program == "crm_node":
        words = ["hostname"]
    elif program in ("cibadmin", "crm_mon", "crm_attribute", "crm_resource"):
        env = {{"PATH": "/usr/sbin", "CIB_file": "/cib.xml", **(env or {{}})}}
    begin(self, words, *more, env=env, **options)
subprocess.Popen.__init__ = replayed
"""
ENVIRON = {"PATH": "/usr/sbin:/usr/bin", "PYTHONPATH": "/mnt/tests/path"}
COMMAND = "from vmha.heartbeat.command.main import main; sys.exit(main())"
# They depend on the moment of the command, or come from the running fencer.
NOT_STORED = {"age_s", "offsite_age_s", "ledger_age_s", "period_s", "fencings"}
WORDING = {"why", "answer"}


def collected(root, patterns, texts):
    """Return the bytes of a node's files and of further texts, by their paths."""
    paths = [path for glob in patterns for path in root.glob(glob) if path.is_file()]
    files = {str(path.relative_to(root)): path.read_bytes() for path in paths}
    files |= {name: text.encode() for name, text in texts.items()}
    boot = Path("/proc/sys/kernel/random/boot_id").read_bytes().strip()  # the machine's
    return {name: data.replace(boot, b"recorded") for name, data in files.items()}


def save(name, files, at_s):
    """Write the samples of a node; ``files`` has the bytes of each path."""
    packed = {path: _packed(data) for path, data in sorted(files.items())}
    text = json.dumps({"at_s": at_s, "files": packed}, indent=0)
    file = FOLDER / f"{name}.json"
    file.parent.mkdir(exist_ok=True)
    file.write_text(f"{text}\n")


def _packed(data):
    try:
        text = data.decode()
    except UnicodeDecodeError:
        return base64.b64encode(lzma.compress(data)).decode()
    return text.split("\n")


def _unpacked(content):
    if isinstance(content, list):
        return "\n".join(content).encode()
    return lzma.decompress(base64.b64decode(content))


def leaves(value, left_out=(), path=()):
    """Return each value of a JSON document, and each length of a list, by its path."""
    if isinstance(value, dict):
        keys, values = value.keys() - {*left_out}, {}
    elif isinstance(value, (list, tuple)):
        keys, values = range(len(value)), {path: len(value)}
    else:
        return {path: value}
    for key in keys:
        values |= leaves(value[key], left_out, (*path, key))
    return values


def assert_has_all(today, released, left_out=NOT_STORED | WORDING):
    """Today's document may have more keys, but no other values."""
    expected, actual = leaves(released, left_out), leaves(today)
    differing = {
        path: (value, actual.get(path, "missing"))
        for path, value in expected.items()
        if actual.get(path, "missing") != value
    }
    assert not differing, f"the release's values and today's: {differing}"


class UpgradedNode:
    """A node with the files of a release, below ``root``, and today's code."""

    def __init__(self, name, root):
        samples = json.loads((FOLDER / f"{name}.json").read_text())
        self.name = name
        self.host = name.partition(".")[2] or "node1"
        self.root, self.at_s, self._peer = root, samples["at_s"], []
        for path, content in samples["files"].items():
            file = root / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(_unpacked(content))
            file.chmod(0o600)
            os.utime(file, (self.at_s, self.at_s))
        for accounts in ("passwd", "group"):
            shutil.copy(Path("/etc", accounts), root / "etc")

    def text(self, path):
        """Return the content of one of its files."""
        return (self.root / path).read_text()

    def json(self, path):
        """Return the value in one of its files."""
        return json.loads(self.text(path))

    def connect(self, name, site):
        """Return a node of the other site; its receiver now answers ``site``'s ssh."""
        peer = UpgradedNode(name, self.root / "peer")
        peer.at_s = self.at_s = max(peer.at_s, self.at_s)
        self._peer = peer._entering("/mnt", COMMAND, ["site-receive", site])
        return peer

    def _entering(self, checkout, program, words):
        prelude = PRELUDE.format(at_s=self.at_s, peer=self._peer, environ=ENVIRON)
        alone = ["unshare", "--mount", "--net", "--uts", "sh", "-ec", ENTER, checkout]
        return [*alone, self.host, "python3", "-c", prelude + program, *words]

    def run(self, command, stdin="", program=COMMAND):
        """Run ``vmha COMMAND``, or other Python, and return the completed process."""
        return subprocess.run(
            self._entering(str(ROOT), program, shlex.split(command)),
            cwd=self.root,
            env=ENVIRON,
            input=stdin,
            capture_output=True,
            text=True,
            check=False,
        )

    def vmha(self, command, code=0):
        """Run a command that must end with this exit code; return its JSON."""
        result = self.run(f"{command} --json")
        assert result.returncode == code, result.stdout + result.stderr
        return json.loads(result.stdout)
