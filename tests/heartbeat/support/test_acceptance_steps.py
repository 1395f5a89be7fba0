"""What ``vmha acceptance`` calls passed, and what it leaves alone."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from lab.operations.acceptance import GUEST, Cluster
from lxml import etree

from vmha.heartbeat.acceptance import denials, leftovers
from vmha.heartbeat.acceptance.commands import Commands
from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import revisions

DRILLS = ("--crash", "--fence", "n3")
AVC = 'type=AVC msg=audit({}.123:45): avc:  denied  {{ write }} for comm="virtlockd"\n'
ARMOR = 'AVC apparmor="DENIED" operation="open" comm="qemu-system-x86"\n'


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    return Cluster(tmp_path, monkeypatch)


def accept(cluster, options=DRILLS):
    """Return the exit code, the verdict, and the steps that have not passed."""
    code, out, err = cluster.context.vmha("acceptance", "--yes", "--json", *options)
    answer = json.loads(out)
    assert answer.get("done"), out + err
    cluster.shown = out + err + Path(answer["report"]).read_text()
    steps = {s["name"]: s["result"] for s in answer["steps"] if s["result"] != "passed"}
    return code, answer["verdict"], steps


def test_a_sound_cluster_passes(cluster):
    assert accept(cluster) == (0, "passed", {})
    assert cluster.is_clean()
    assert not [line for line in cluster.typed if "web1" in line or "--force" in line]


def test_yes_is_no_consent_to_a_drill_and_the_verdict_says_so(cluster):
    left = {"crash": "not run", "fence": "not run"}
    assert accept(cluster, ()) == (0, "incomplete", left)
    assert not [line for line in cluster.typed if line.startswith("drill")]


@pytest.mark.parametrize(
    ("line", "fault", "step"),
    [
        (f"move {GUEST} --yes", lambda c: None, "migrate"),
        (f"move {GUEST} n1", lambda c: c.boot(c.count), "migrate"),
        ("backup restore", lambda c: None, "restore"),
        ("backup restore", lambda c: c.boot(c.count), "restore"),
        (f"move {GUEST} --storage", lambda c: setattr(c, "count", 0), "move-disk"),
        ("drill crash", lambda c: None, "crash"),
        ("drill power", lambda c: c.boot(1), "fence"),
        ("set", lambda c: c.place("n1", "web1"), "other-guests"),
    ],
)
def test_a_command_that_only_claims_success_fails_its_step(cluster, line, fault, step):
    cluster.instead[line] = lambda: fault(cluster)
    assert accept(cluster) == (1, "failed", {step: "failed"})
    assert cluster.is_clean()


def test_a_refused_step_and_those_that_need_it_are_not_run(cluster):
    cluster.instead["backup create"] = lambda: {"code": "refused"}
    left = {"backup": "not run", "restore": "not run"}
    assert accept(cluster) == (1, "incomplete", left)


def test_a_check_with_a_gap_has_not_passed(cluster):
    cluster.checked["unasked"] = {"n3": "ssh cannot reach it"}
    assert accept(cluster) == (1, "incomplete", {"check": "not run"})


def test_no_guest_is_made_that_would_displace_another(cluster):
    cluster.plans["create"]["actions"] = [{"guest": "web1"}]
    assert accept(cluster)[:2] == (1, "incomplete")
    assert (cluster.typed, cluster.is_clean()) == ([], True)


def test_no_guest_is_made_that_would_apply_a_difference(cluster, monkeypatch):
    monkeypatch.setattr(revisions, "named", lambda _: "a checksum")
    cluster.instead["diff"] = lambda: {"code": "problems"}
    assert accept(cluster)[2]["create"] == "not run"
    assert cluster.typed == ["diff --remove"]


def test_the_guest_is_not_stopped_if_another_would_move_then(cluster):
    cluster.plans["stop"] = {"others": [{"resource": "web1"}]}
    assert accept(cluster)[2] == {"restore": "not run", "crash": "not run"}


def test_a_node_that_has_got_a_guest_meanwhile_keeps_its_power(cluster):
    cluster.instead["set"] = lambda: cluster.place("n3", "web1")
    assert accept(cluster)[2]["fence"] == "not run"
    assert not [line for line in cluster.typed if line.startswith("drill power")]


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("--fence n1", 1),
        ("--fence n2", 1),
        ("--fence n9", 2),
        ("--folder /nonexistent", 2),
        ("--move-to nowhere", 2),
        ("--output /nonexistent/report", 2),
        ("--output {}/taken", 2),
        ("--clean-up --dry-run", 2),
    ],
)
def test_bad_options_change_nothing(cluster, tmp_path, options, code):
    (tmp_path / "taken").touch()
    words = options.format(tmp_path).split()
    assert cluster.context.vmha("acceptance", "--yes", *words)[0] == code
    assert cluster.typed == []


@pytest.mark.parametrize(
    ("audit", "result"),
    [
        (f"module=SELinux enforcing\nlog=auditd\n{AVC.format(99)}", None),
        (f"module=SELinux enforcing\nlog=auditd\n{AVC.format(100)}", "failed"),
        (f"module=AppArmor\nlog=journal\n{ARMOR}", "failed"),
        ("module=AppArmor\n", "not run"),
        ("log=journal\n", "not run"),
    ],
)
def test_only_a_log_without_new_denials_passes(cluster, audit, result):
    cluster.audit = f"since=100\n{audit}"
    assert accept(cluster)[2].get("denials") == result


def test_the_script_finds_a_denial_in_a_rotated_audit_log(cluster, tmp_path):
    (tmp_path / "enforce").write_text("1")
    (tmp_path / "audit.log").write_text("type=SYSCALL msg=audit(999.1:1): arch=c\n")
    (tmp_path / "audit.log.1").write_text(AVC.format(900) + AVC.format(990))
    stand_ins = "pidof() { :; }; journalctl() { :; }; date() { echo 1000; }\n"

    def run(node, script, deadline):
        for folder in ("/sys/fs/selinux", "/sys/module", "/var/log/audit"):
            script = script.replace(folder, str(tmp_path))
        return subprocess.check_output(["sh", "-c", stand_ins + script], text=True)

    cluster.run = run
    module, records = denials.read(cluster.context, "n1", 60)
    assert (module, len(records)) == ("SELinux enforcing", 1)


def test_a_secret_in_an_error_is_not_in_the_report(cluster):
    pairs = cluster.cib.find(".//instance_attributes")
    etree.SubElement(pairs, "nvpair", id="p", name="password", value="hunter2hunter2")
    failure = {"code": "problems", "text": "it says hunter2hunter2"}
    cluster.instead["backup verify"] = lambda: failure
    accept(cluster)
    assert "it says" in cluster.shown
    assert "hunter2" not in cluster.shown


def test_after_ctrl_c_it_cleans_up_and_reports_what_was_not_run(cluster, tmp_path):
    def interrupt():
        raise KeyboardInterrupt

    cluster.instead["backup restore"] = interrupt
    report = tmp_path / "report"
    assert cluster.context.vmha("acceptance", "--yes", f"--output={report}")[0] == 130
    assert cluster.is_clean()
    assert "Verdict: incomplete" in report.read_text()


def test_what_could_not_be_removed_is_remembered(cluster):
    cluster.instead["remove"] = lambda: {"code": "refused"}
    assert accept(cluster)[2] == {"clean-up": "failed"}
    assert "--clean-up" in cluster.context.vmha("acceptance", "--yes")[2]
    cluster.instead.clear()
    assert cluster.context.vmha("acceptance", "--clean-up")[0] == 0
    assert cluster.is_clean()


def test_a_guest_that_was_made_beside_the_throw_away_one_keeps_its_data(cluster):
    cluster.instead["remove"] = lambda: {"code": "refused"}
    accept(cluster)
    cluster.instead.clear()
    scratch = cluster.shared / GUEST
    theirs = {"disks/db1-disk0.qcow2", "backups/db1/vda.qcow2"}
    for name in (*theirs, f"disks/{GUEST}.xml", f"backups/{GUEST}/vda.qcow2"):
        (scratch / name).parent.mkdir(exist_ok=True)
        (scratch / name).touch()
    code, out, err = cluster.context.vmha("acceptance", "--clean-up")
    left = {str(path.relative_to(scratch)) for path in scratch.rglob("*.*")}
    assert (code, left, leftovers.read()) == (0, theirs, None)
    assert f"{scratch} stays" in out + err


def test_a_journal_that_names_another_guest_deletes_nothing(cluster):
    leftovers.write(leftovers.Journal("web1"))
    assert cluster.context.vmha("acceptance", "--clean-up")[0] == 2
    assert cluster.typed == []


def test_a_subcommand_has_the_lock_and_ends_before_the_clean_up(tmp_path):
    def interrupt(_event):
        raise KeyboardInterrupt

    with open(tmp_path / "lock", "wb") as lock:
        # It prints more than a pipe holds, so it ends only if it is waited for.
        script = f"echo; head -c 1M /dev/zero && echo done >/dev/fd/{lock.fileno()}"
        commands = Commands(Context(os.environ), "/bin/sh", lock.fileno(), GUEST)
        with pytest.raises(KeyboardInterrupt):
            commands.spawn(["-c", script], interrupt)
    assert (tmp_path / "lock").read_text() == "done\n"
