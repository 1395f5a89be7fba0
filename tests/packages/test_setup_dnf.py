"""The scripts of ``vmha setup`` with the real dnf, in an empty root."""

import shutil

import pytest
from lab.commands import run
from lab.operations.servers import bare

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.cluster.remote import Nodes
from vmha.heartbeat.setup.steps import Steps

pytestmark = pytest.mark.long
NODE = bare(1, system="rocky 9.4", offers_vmha=True)
PART = "%package -n {0}\nSummary: x\n{1}\n%description -n {0}\n%files -n {0}\n"
SPEC = "Name: x\nVersion: 1\nRelease: 1\nSummary: x\nLicense: MIT\nBuildArch: noarch\n"
NEEDS = {"pcs": "", "chrony": "", "vmha": "Requires: pcs", "sbd": "Requires: libqb"}
# A minimal installation has no tar.
TOOLS = ("base64", "chmod", "grep", "mktemp", "python3", "rm", "tail")
DNF = """\
PATH=/usr/bin exec dnf --installroot={0}/root --releasever=9 --noplugins --nogpgcheck \
    --setopt=reposdir={0} --repofrompath=base,{0}/RPMS "$@"
"""


@pytest.fixture
def steps(tmp_path):
    parts = "".join(PART.format(*pair) for pair in NEEDS.items())
    (tmp_path / "spec").write_text(f"{SPEC}%description\n{parts}")
    run(["rpmbuild", "-bb", f"--define=_topdir {tmp_path}", f"{tmp_path}/spec"], 120)
    (own,) = tmp_path.glob("RPMS/noarch/vmha*")
    own = own.rename(tmp_path / own.name)
    run(["createrepo_c", f"{tmp_path}/RPMS"], 120)
    for name in TOOLS:
        (tmp_path / name).symlink_to(shutil.which(name, path="/usr/bin"))
    scripts = {"dnf": DNF, "systemctl": 'echo "$*" >{0}/started'}
    for name, text in scripts.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text.format(tmp_path)}")
        (tmp_path / name).chmod(0o755)

    class Shell(Nodes):
        def words(self, _node, script):
            return ["/bin/bash", "--posix", "-c", f"PATH={tmp_path}\n{script}"]

    return Steps(Shell(NODE.name, {}), [NODE.name], "vms", [own])


def test_vmha_comes_from_its_file_and_the_rest_from_the_repository(steps, tmp_path):
    steps.install([NODE], {NODE.name: ["vmha", "chrony"]})
    query = [f"{tmp_path}/dnf", "-q", "repoquery", "--installed", "--qf", "%{name}"]
    assert run(query, 120).stdout.split() == ["chrony", "pcs", "vmha"]
    assert "--now chronyd" in (tmp_path / "started").read_text()
    steps.install([NODE], {NODE.name: [NODE.os.installer.minimal, "pcs"]})


def test_what_no_repository_has_is_named(steps):
    assert {"pacemaker", "pcs", "vmha"} & {*steps.unavailable(NODE)} == {"pacemaker"}
    for wanted, missing in (("pacemaker", "pacemaker"), ("sbd", "libqb")):
        with pytest.raises(Refused, match=f"{missing}.*enable the repositories"):
            steps.install([NODE], {NODE.name: ["pcs", wanted]})
