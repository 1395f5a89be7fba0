"""Runs a release in a lab, and writes what it has stored to tests/data/stored.

As root, with restic installed; it takes ten minutes:

    PYTHONPATH=tests/path:tests python3 -m lab.releases.stored_recorder COMMIT

``stored`` describes the samples. Record a release once: its files do not change. A new
one needs its ``SETTINGS`` in ``stored_cluster``, and a step here for each new format.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from lab.controllers.ipmi.simulator import Simulator
from lab.controllers.ipmi.system import open_inside
from lab.releases import stored, stored_unfinished
from lab.releases.stored_cluster import (
    COMMAND_S,
    COPIES,
    FILE,
    keep_ledger,
    lose_node3,
    released,
    resize_journal,
    send_alerts,
    vmha,
)

FILES = (
    *("var/lib/vmha/**/*", "var/log/vmha/**/*", "run/vmha/**/*"),
    *("shared/*.*", "shared/copies/**/*", "shared/offsite/**/*"),
    "etc/corosync/corosync.conf",
)
RESTIC = {"RESTIC_REPOSITORY": "/shared/offsite", "RESTIC_PASSWORD": "example"}
LOOK = {"step": "look", "source": "/shared/data1.xml", "uri": "qemu:///system"}
# What the release prints of the samples; today's code must find the same in them.
READINGS = (
    *("backup list", "backup drill --list", "snapshot list", "drill --list"),
    *("maintain", "history", "sla web2", "status"),
)
# A lab's node has no /dev/ipmi0, so the release's code gets a simulator's interface.
ACCOUNT = """\
import sys
from lab.controllers.ipmi.system import Inside
from vmha.heartbeat.setup.account import Account
Account(Inside(int(sys.argv[1])).ask, *sys.argv[2:]).make()
"""
# Of three nodes none may sleep, and no setup has run: the release's writers are called.
ASLEEP = """\
from vmha.heartbeat.cluster.sleepers import ASLEEP, Rest, text
print(text(Rest(ASLEEP, 1798000000, 1798086400)))
"""
UNPROVEN = {
    "2b4736ed": """\
import os
from vmha.heartbeat.setup.steps import WARN
os.system(WARN.format("node2"))
""",
    "0566b87a": """\
import os
from vmha.heartbeat.records.unproven import FOLDER
os.system(f"mkdir -p {FOLDER}; touch {FOLDER}/node2")
""",
}
REQUEST = {
    "2b4736ed": f"""\
import json
from vmha.heartbeat.operations.hardware.asking import Request
print(json.dumps(Request(**{LOOK})._asdict()))
""",
    "0566b87a": f"""\
from vmha.heartbeat.guests.resize.calls import REQUEST, Request
print(REQUEST.text(Request(**{LOOK})))
""",
}


def _python(node, program):
    return node.run(["python3", "-Ic", program], COMMAND_S).stdout.strip()


def _cib(node):
    return node.run(["cibadmin", "--query"]).stdout


def _apply(node, old, new):
    node.path(FILE).write_text(node.path(FILE).read_text().replace(old, new))
    vmha(node, f"apply {FILE} --yes --force --wait 180")  # also in a maintenance


def _protect(node):
    """Make two copies, an off-site one, a restore drill, a snapshot, a failed copy."""
    shutil.copy("/usr/bin/restic", node.path("/usr/bin"))
    settings = node.path("/shared/restic.env")
    settings.write_text("".join(f"{key}='{text}'\n" for key, text in RESTIC.items()))
    settings.chmod(0o600)
    node.run(["restic", "init"], COMMAND_S, environ=RESTIC)
    _apply(node, "every_h", "offsite_file: /shared/restic.env, every_h")
    vmha(node, "backup create data1")
    vmha(node, "backup create data1")
    vmha(node, "backup send data1")
    vmha(node, "backup drill data1 --script /usr/bin/true")
    vmha(node, "snapshot create data1 before-update --for 3d --yes")
    node.run(["mount", "--bind", "-o", "ro", COPIES, COPIES])
    vmha(node, "backup create data1", (1,))
    node.run(["umount", COPIES])


def _measure(lab):
    """Run the timers of balance and power; only the DC keeps their rounds."""
    dc = lab.node(lab.cluster.dc())
    for timer in ("balance", "power"):
        dc.run(["vmha", timer, "--timer"], COMMAND_S)
        path = f"/var/lib/vmha/{timer}.json"
        lab.nodes[0].path(path).write_bytes(dc.path(path).read_bytes())


def _account(node, tree):
    bmc = Simulator(tree / "bmc")
    port = open_inside(bmc.folder, bmc.host)
    words = [str(port), tree / "password", tree / "account.json"]
    environ = {**os.environ, "PYTHONPATH": f"{tree}/tests/path:{tree}/tests"}
    with bmc:
        subprocess.run([sys.executable, "-c", ACCOUNT, *words], env=environ, check=True)
    shutil.copy(tree / "account.json", node.path("/var/lib/vmha"))


def _answers(nodes, command, stdin=""):
    words = ["vmha", *command.split()]
    return {
        f"answers/{node.name}/{words[1]}": node.run(words, 120, stdin=stdin).stdout
        for node in nodes
    }


def _operate(lab, commit, tree):
    """Use all that came after the first release; return the samples besides files."""
    first = lab.nodes[0]
    send_alerts(first)
    lose_node3(lab)
    vmha(first, "drill crash web1 --yes --wait 120", (0, 1))
    lab.cluster.run(["crm_resource", "--cleanup"])
    _protect(first)
    texts = {
        "attributes/vmha-resize": resize_journal(first, "--cpu 2"),
        "attributes/vmha-power": _python(first, ASLEEP),
        "requests/node-hardware": _python(first, REQUEST[commit]),
    }
    lab.wait_idle()
    _measure(lab)
    _account(first, tree)
    texts |= _answers([first], "node-hardware", texts["requests/node-hardware"])
    texts |= _answers([first], "node-rehearsal", '{"data1": "node2"}')
    texts |= _answers([first], "timing --this-node --seconds 2")
    vmha(first, "maintain node2 node3 --yes --uncovered")
    keep_ledger(lab)
    texts |= _answers(lab.nodes, "node-events --json")
    texts |= _answers(lab.nodes[1:2], "node-ledger")
    for command in READINGS:
        texts[f"printed/{command}"] = json.dumps(vmha(first, command, (0, 1)))
    _python(first, UNPROVEN[commit])
    return texts


def _record(lab, commit, tree):
    first = lab.nodes[0]
    texts = {} if commit == "88e13462" else _operate(lab, commit, tree)
    _apply(first, "rules:", "policy: {migration_limit: 5}\nrules:")
    first.run(["vmha", "import", "-o", "/shared/imported.yaml"], COMMAND_S)
    texts |= _answers(lab.nodes, "node-facts --json")
    texts["cib.xml"] = _cib(first)
    first.run(["virsh", "suspend", "data1"])  # its image is copied
    files = stored.collected(first.path("/"), FILES, texts)
    stored.save(commit, files, time.time())


def main(commit):
    """Record one release."""
    with tempfile.TemporaryDirectory() as work, released(commit, Path(work)) as lab:
        _record(lab, commit, Path(work))
        if commit not in ("88e13462", "2b4736ed"):
            stored_unfinished.record(lab, commit)


if __name__ == "__main__":
    main(*sys.argv[1:])
