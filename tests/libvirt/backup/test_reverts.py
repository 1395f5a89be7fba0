"""``vmha snapshot revert`` on real disks; the guest is stopped, and stays so."""

from __future__ import annotations

import json
import os
import re
import subprocess
from pathlib import Path
from typing import Any

import pytest
from lab.clusters.examples import probed
from lab.hosts.command import words
from lab.hosts.host import PATH
from lxml import etree

TAG = "vmha:update:4102444800"
KEPT = "vmha:before-revert-20991231T000000:4102444800"
DISK = """<disk type='file'><driver type='qcow2'/><source file='{}'/>
<target dev='{}'/></disk>"""
NODE = '<node id="1" uname="n1"/>'
STATE = """<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member">
<lrm id="1"><lrm_resources/></lrm></node_state>"""
GUEST = """<primitive id="db1" class="ocf" provider="vmha" type="VirtualMachine">
<instance_attributes id="i"><nvpair id="i1" name="config" value="{}"/>
</instance_attributes><meta_attributes id="m">
<nvpair id="m1" name="target-role" value="Stopped"/></meta_attributes></primitive>"""


def run(*argv: str, **environ: str) -> str:
    """Run a program to its end."""
    known = {"PATH": PATH, "LC_ALL": "C", **environ}
    done = subprocess.run(argv, capture_output=True, text=True, env=known, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture
def disks(tmp_path: Path) -> list[str]:
    """Two disks with 2 in them, and 1 in their snapshot; a backup has marked them."""
    paths = [str(tmp_path / f"{name}.qcow2") for name in ("vda", "vdb")]
    for path in paths:
        run("qemu-img", "create", "-q", "-f", "qcow2", path, "16M")
        run("qemu-img", "bitmap", "--add", path, "vmha-backup")
        run("qemu-io", "-f", "qcow2", "-c", "write -P 1 0 1M", path)
        run("qemu-img", "snapshot", "-c", TAG, path)
        run("qemu-io", "-f", "qcow2", "-c", "write -P 2 0 1M", path)
    return paths


@pytest.fixture
def cib(tmp_path: Path, disks: list[str]) -> str:
    """A cluster with one stopped guest."""
    if os.geteuid() != 0:
        pytest.skip("needs root")
    parts = [DISK.format(path, Path(path).stem) for path in disks]
    text = f"<domain><name>db1</name><devices>{''.join(parts)}</devices></domain>"
    (tmp_path / "db1.xml").write_text(text)
    guest = GUEST.format(tmp_path / "db1.xml")
    text = run("cibadmin", "--empty")
    text = re.sub(r"<cib ", '<cib have-quorum="1" dc-uuid="1" ', text, count=1)
    text = text.replace("<nodes/>", f"<nodes>{NODE}</nodes>")
    text = text.replace("<resources/>", f"<resources>{guest}</resources>")
    text = text.replace("<status/>", f"<status>{STATE}</status>")
    (tmp_path / "cib.xml").write_bytes(etree.tostring(probed(etree.fromstring(text))))
    return str(tmp_path / "cib.xml")


def revert(cib: str, name: str) -> dict[str, Any]:
    """Revert the guest and return the answer."""
    command = words("snapshot", "revert", "db1", name, "--yes", "--json")
    return dict(json.loads(run(*command, CIB_file=cib)))


def content(path: str) -> str:
    """Return the first byte on a disk."""
    said = run("qemu-io", "-r", "-f", "qcow2", "-c", "read -v 0 1", path)
    return said.split()[1]


def test_all_disks_are_reverted_also_after_a_kill_and_get_their_newest_data_back(
    disks: list[str], cib: str
) -> None:
    first = revert(cib, "update")
    assert [content(path) for path in disks] == ["01", "01"]
    revert(cib, first["before"])
    assert [content(path) for path in disks] == ["02", "02"]

    for path in disks:  # as a killed revert leaves them
        run("qemu-img", "snapshot", "-c", KEPT, path)
    os.rename(disks[0], f"{disks[0]}.vmha-reverting")
    last = revert(cib, "update")
    assert [content(path) for path in disks] == ["01", "01"]
    revert(cib, last["before"])
    assert [content(path) for path in disks] == ["02", "02"]
    assert 'name="target-role" value="Stopped"' in Path(cib).read_text()
