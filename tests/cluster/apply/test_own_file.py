"""The cluster's file follows the guests, and outlasts the node that has applied it."""

import os

import pytest
from cluster.usual import answer, vmha
from lab import Lab
from lab.embedded.doctor import punctual
from lab.releases import live

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
FILE, SETTLE = "/srv/mine.yaml", ("--yes", "--wait", "120")
PROVIDE = f"""\
cd /shared; qemu-img create -q -f qcow2 data1.qcow2 16M; truncate -s 1M grows.img
mkdir copies; echo 'policy: {{health: false}}  # ours' >>vmha.yaml
sed -e 's|of-data1: {{|&backup: {{folder: /shared/copies}}, |' \
    -e 's|class: of-grows|&\\n    cpu: 1|' vmha.yaml >{FILE}
"""
CIBADMIN = "/usr/sbin/cibadmin"
# It kills the clone whose patch Pacemaker has just taken, and puts the real one back.
KILLING = f"""\
#!/bin/sh
if [ "$1" = --patch ] && grep -qa clone /proc/$PPID/cmdline; then
    {CIBADMIN}.real "$@" || exit
    mv {CIBADMIN}.real {CIBADMIN}
    kill -KILL $PPID
    exit
fi
exec {CIBADMIN}.real "$@"
"""


@pytest.fixture(scope="module")
def lab(debs, suite):
    how = {"boot_delay_s": 0, "token_ms": 3000, "quick": True}
    with Lab(f"file-{os.getpid()}", 3, suite, debs, **how) as lab:
        live.prepare(lab)
        lab.nodes[0].run(["sh", "-ec", PROVIDE])
        vmha(lab.nodes[0], "apply", FILE, *SETTLE)
        yield lab


def printed(node):
    return answer(node, "edit", "--print")["text"]


def edit(node, script):
    node.run(["env", f"EDITOR=sed -i '{script}'", "vmha", "edit", *SETTLE], 300)


def findings(node):
    checked = punctual(lambda: answer(node, "check", codes=(0, 1, 2, 3)))
    return [f["subject"] for f in checked["findings"] if f["check"] == "file-copies"]


def test_check_names_a_node_that_was_away_until_its_timer_has_run(lab):
    first, second, third = lab.nodes
    lab.cluster.pcs("property", "set", "stonith-action=off")
    third.service("stop", "sshd")
    try:
        edit(second, "s/# ours/# all ours/")
    finally:
        third.service("start", "sshd")
    assert "# all ours" in printed(first)
    assert findings(first) == ["node node3"]
    vmha(third, "metrics", "--write")
    assert findings(first) == []
    assert "of-web1" in vmha(third, "status", "--all", codes=(0, 1))
    vmha(third, "limit", "--dry-run")


def test_clones_are_entered_and_can_be_removed(lab):
    first, second, _ = lab.nodes
    vmha(first, "clone", "data1", "data2", "--yes")
    vmha(first, "backup", "restore", "data1", "--as", "data3", "--yes")
    vmha(second, "diff")
    assert printed(second).count("class: of-data1") == 2, "data3 needs no backup"
    vmha(second, "remove", "data2", *SETTLE)


def test_a_clone_that_is_killed_before_its_entry_can_be_deleted_and_made_anew(lab):
    first, second, _ = lab.nodes
    before = printed(first)
    first.path(f"{CIBADMIN}.new").write_text(KILLING)
    exchange = f"chmod +x {CIBADMIN}.new; ln {CIBADMIN} {CIBADMIN}.real"
    first.run(["sh", "-ec", f"{exchange}; mv {CIBADMIN}.new {CIBADMIN}"])
    first.run(["sh", "-c", "vmha clone data1 twin --yes; [ $? = 137 ]"], 300)
    lab.wait_idle()
    assert "twin" in lab.cluster.resources()
    assert printed(second) == before

    deleted = answer(second, "remove", "twin", "--delete-disks", "--yes")["deletes"]
    assert any(path.endswith(".qcow2") for path in deleted)
    assert [path for path in deleted if first.path(path).exists()] == []
    assert "twin" not in lab.cluster.resources()
    assert printed(second) == before
    vmha(second, "diff")

    vmha(first, "clone", "data1", "twin", "--yes")
    assert "twin" in printed(second)
    vmha(second, "remove", "twin", "--delete-disks", "--yes")


def test_a_resize_is_entered_and_an_outdated_copy_gets_a_warning(lab):
    first, _, third = lab.nodes
    lab.wait_idle()
    emulators, copy = first.guests(), "/srv/before-resize.yaml"
    first.path(copy).write_text(printed(first))  # FILE also lacks an edit by now
    vmha(third, "resize", "grows", "--cpu", "2", "--yes")
    assert "    cpu: 2\n" in printed(first)
    vmha(first, "diff")
    lab.wait_idle()
    assert first.guests() == emulators
    said = answer(first, "diff", copy, codes=(1,))
    assert "guests.grows.cpu" in "".join(said["warnings"]), said["objections"]


def test_an_add_is_undone_after_its_node_has_died(lab):
    first, second, third = lab.nodes
    before = printed(first)
    vmha(third, "add", "/shared/web2.xml", *SETTLE)
    third.power_off()
    first.run(["stonith_admin", "--fence", third.name], 120)
    lab.wait_idle()
    assert "web2" in printed(first)
    vmha(second, "undo", *SETTLE)
    assert printed(first) == before
    assert "web2" not in lab.cluster.resources()
    vmha(first, "diff")
