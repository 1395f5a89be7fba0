"""virtlockd's folder under SELinux, from the node's files to the finding."""

from types import SimpleNamespace

import pytest
from lab.clusters.examples import deadline
from lab.clusters.patient import Patient
from unit.heartbeat.doctor.faults import shared_disks

from vmha.agents.protocol.process import Result
from vmha.heartbeat.doctor.node import lockspaces

SET = 'file_lockspace_dir = "/srv/lockd"\n'
NFS = "system_u:object_r:nfs_t:s0"


@pytest.mark.parametrize(
    ("enforce", "manager", "conf", "label", "expected"),
    [
        ("1", "lockd", SET, NFS, (1, 0)),
        ("1", "lockd", SET, "system_u:object_r:virt_var_lockd_t:s0", (0, 0)),
        ("1", "lockd", SET, "?", (0, 1)),
        ("1", "lockd", f"#{SET}", "?", (1, 0)),
        ("1", "", "", "?", (1, 0)),
        ("1", "sanlock", SET, NFS, (0, 0)),
        ("0", "lockd", SET, NFS, (0, 0)),
    ],
)
def test_an_enforcing_node_is_told_which_type_its_lockspace_needs(
    tmp_path, monkeypatch, enforce, manager, conf, label, expected
):
    (tmp_path / "enforce").write_text(enforce)
    (tmp_path / "conf").write_text(conf)
    monkeypatch.setattr(lockspaces, "ENFORCE", tmp_path / "enforce")
    monkeypatch.setattr(lockspaces, "LOCKD_CONF", str(tmp_path / "conf"))
    stat = SimpleNamespace(run=lambda *_: Result(0, f"{label}\n", ""))
    monkeypatch.setattr(lockspaces, "process", stat)
    ill = Patient()
    shared_disks(ill)
    for key, value in {"lock_manager": manager, **lockspaces.tell(deadline())}.items():
        ill.tell("n2", "libvirt", key, value=value)
    (result,) = [r for r in ill.report().results if r.check.id == "disk-locks"]
    assert (len(result.findings), len(result.unknown)) == expected
    assert all("virt_var_lockd_t" in finding.text for finding in result.findings)
