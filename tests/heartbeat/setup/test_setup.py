"""What setup hands to pcs and to apply is accepted; guests come in and go again."""

from __future__ import annotations

import io
import json
import shutil
import subprocess
from typing import TYPE_CHECKING

import pytest
from lab.checkout import guide
from lab.clusters.commanded import Vmha
from lab.clusters.examples import empty
from lab.clusters.mountstats import nfs

from vmha.heartbeat.cluster import disks, shares
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.clusterfile.writing import text_of
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.corosync import conf, reading
from vmha.heartbeat.setup import controllers, links, plan, steps
from vmha.heartbeat.setup.machine import Machine

if TYPE_CHECKING:
    from pathlib import Path

NAMES = ("n1", "n2")
DOMAIN = """\
<domain type='kvm'><name>web</name><memory unit='MiB'>2048</memory><vcpu>2</vcpu>
<os><type arch='x86_64'>hvm</type></os><devices><disk type='file' device='disk'>
<source file='/srv/guests/web.qcow2'/><target dev='vda'/></disk></devices></domain>
"""
STORAGE = """<clone id="guests-clone"><primitive id="guests" class="ocf"
provider="heartbeat"
type="Filesystem"><instance_attributes id="g"><nvpair id="gd" name="directory"
value="/srv/guests"/></instance_attributes></primitive><meta_attributes id="m">
<nvpair id="ms" name="resource-stickiness" value="INFINITY"/></meta_attributes></clone>
"""


def site(corosync: str, cib: str = "") -> plan.Site:
    """Return two machines with two networks, that are a cluster by these files."""
    machines = tuple(
        Machine(
            name,
            cpus=8,
            memory_mib=32768,
            addresses=(f"192.0.2.{number}/24", f"198.51.100.{number}/24"),
            corosync=corosync,
            cib=cib,
        )
        for number, name in enumerate(NAMES, 1)
    )
    return plan.Site(machines, links.common(machines))


def made(folder: Path) -> str:
    """Return the corosync.conf that pcs makes of our words; no node is asked."""
    if shutil.which("pcs") is None:
        pytest.skip("needs pcs")
    path = folder / "corosync.conf"
    words = steps.cluster_words("vms", site(""))
    command = ["pcs", "cluster", "setup", *words, "--corosync_conf", str(path)]
    subprocess.run(command, check=True, timeout=60)
    return path.read_text()


def test_pcs_and_render_make_the_same_cluster_and_apply_fences_it(
    tmp_path: Path,
) -> None:
    corosync = made(tmp_path)
    before = site(corosync)
    accounts = {
        name: controllers.Controller(f"192.0.2.1{number}", "fence", "x")
        for number, name in enumerate(NAMES, 1)
    }
    file = parse(text_of(controllers.cluster_file(before, accounts, "f")), "f")
    wanted, found = reading.parse(conf.text(file)), reading.parse(corosync)
    assert reading.addresses(found) == reading.addresses(wanted)
    assert reading.has_two_node(found)
    assert (
        found.first("totem").words.items()
        >= {
            name: wanted.first("totem").words[name]
            for name in ("cluster_name", "token", "token_coefficient", "crypto_cipher")
        }.items()
    )
    assert plan.unfenced(before) == [*NAMES]
    vmha = Vmha(tmp_path)
    vmha.file.write_text(text_of(file))
    vmha.cib.write_text(empty(2))
    assert vmha.on_file("apply", "--yes") == 0, vmha.said
    assert plan.unfenced(site(corosync, vmha.cib.read_text())) == []
    assert file.nodes[0].usable_memory_mib < file.nodes[0].memory_mib


def test_a_guest_comes_into_cluster_and_file_and_goes_again(tmp_path: Path) -> None:
    """What each node says to it is tried on real ones (tests/cluster)."""
    if shutil.which("crm_simulate") is None:
        pytest.skip("needs crm_simulate")
    vmha = Vmha(tmp_path)
    vmha.cib.write_text(empty(3, STORAGE))
    assert vmha.on_file("apply", "--yes", "--force") == 0, vmha.said
    text = vmha.file.read_text()
    config = tmp_path / "web.xml"
    config.write_text(DOMAIN)
    words = ("--file", str(vmha.file), "--yes")
    assert vmha("add", str(config), "--class", "gold", *words) == 0, vmha.said
    added = vmha.file.read_text()
    assert set(text.splitlines()) < set(added.splitlines()), "other lines stay"
    assert "after: [guests-clone]" in added
    assert vmha.on_file("diff") == 0, vmha.said
    assert vmha("add", str(config), *words) == 2, "it is there already"
    assert vmha("remove", "web", *words) == 0, vmha.said
    assert vmha.file.read_text() == text
    assert vmha.on_file("diff") == 0, vmha.said
    assert vmha("remove", "web", *words) == 2


def test_add_and_plan_say_how_long_a_guest_on_nfs_waits(tmp_path, monkeypatch):
    if shutil.which("crm_simulate") is None:
        pytest.skip("needs crm_simulate")
    (tmp_path / "mountstats").write_text(nfs())
    monkeypatch.setattr(shares, "MOUNTSTATS", str(tmp_path / "mountstats"))
    vmha = Vmha(tmp_path)
    config = tmp_path / "web.xml"
    config.write_text(DOMAIN)
    assert vmha("add", str(config), "--file", str(vmha.file), "--yes", "--force") == 0
    assert "web waits for /srv/guests" in vmha.said
    (page,) = (
        b for h, _, b in guide.blocks("how-to/nfs.md") if h == "The server's lease"
    )
    for command in page.splitlines()[1:]:  # tests/machines runs them on a server
        assert command in vmha.said

    vmha("plan")
    assert "/srv/guests" not in vmha.said, "these are not the mounts of a saved CIB"
    monkeypatch.setattr(Cluster, "read", lambda *_: vmha.configured())
    monkeypatch.setattr(disks.virsh, "PROGRAM", "/bin/false")
    out = io.StringIO()
    run(["plan", "--json"], Streams(out, out, {}))
    warnings = json.loads(out.getvalue())["warnings"]
    assert any("of web waits" in one and "90 s" in one for one in warnings)
    assert any("db1" in one and "may wait" in one for one in warnings)


def test_a_guest_without_room_is_refused_and_the_file_stays(tmp_path: Path) -> None:
    if shutil.which("crm_simulate") is None:
        pytest.skip("needs crm_simulate")
    vmha = Vmha(tmp_path)
    text = vmha.file.read_text()
    config = tmp_path / "web.xml"
    config.write_text(DOMAIN.replace("2048", "999999"))
    assert vmha("add", str(config), "--file", str(vmha.file), "--yes") == 1
    assert "web would not be started" in vmha.said
    assert vmha.file.read_text() == text
