"""The Ansible collection from its archive, with ansible-playbook and the real command.

The cluster is a saved CIB; cluster/guides/test_ansible has servers and guests. To try
another ansible-core, put it first in PATH.
"""

import json
import os
import re
import subprocess
import sys
from base64 import b64decode

import pytest
import yaml
from lab.checkout.source import ROOT
from lab.clusters.own_file import FILE, Site

SECRET = "not-for-a-log"
# Not the text itself: ansible-core 2.19 quotes the playbook's lines at a failed task.
FROM_VAULT = "{{ lookup('env', 'SECRET') }}"
# A saved CIB has no file of its own, so the subcommands that need one get the lab's.
VMHA = """\
#!{python}
import os, pathlib, sys, types
sys.path[:0] = ["{root}/tests/path", "{root}/tests"]
folder = pathlib.Path(__file__).parent
with (folder / "calls").open("a") as calls:
    print(*sys.argv[1:], file=calls)
if sys.argv[1] in ("edit", "remove"):
    from lab.clusters.own_file import Site
    from vmha.heartbeat.apply import change
    from vmha.heartbeat.cluster import options
    change.FOLDER = str(folder / "n1/undo")
    options.known = lambda _: frozenset()
    site = Site(folder, types.SimpleNamespace(setattr=lambda *_: None))
    code, out, _ = site.context.vmha(*sys.argv[1:])
    print(out, end="")
    sys.exit(code)
os.environ["CIB_file"] = str(folder / "cib.xml")
from vmha.heartbeat.command.main import main
sys.exit(main())
"""
SPECIFICATION = """\
import importlib, json, sys
module = importlib.import_module(f"cluster.plugins.modules.{sys.argv[1]}")
print(json.dumps(getattr(module, "ARGUMENTS", {})))
"""


@pytest.fixture(scope="module")
def home(tmp_path_factory):
    """The home of a user who has installed the collection."""
    home = tmp_path_factory.mktemp("home")
    build = ROOT / "packaging/build-collection"
    archive = output(home, build, "--no-install", "--output", home).strip()
    output(home, "ansible-galaxy", "collection", "install", "--offline", archive)
    return home


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("vmha.heartbeat.cluster.options.known", lambda _: frozenset())
    site = Site(tmp_path, monkeypatch)
    site.vmha("apply mine.yaml --yes")
    site.by_hand(lambda live: live)
    (tmp_path / "vmha").write_text(VMHA.format(python=sys.executable, root=ROOT))
    (tmp_path / "vmha").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    return site


def output(home, *argv, cwd=None):
    environ = {**os.environ, "HOME": str(home), "LC_ALL": "C.UTF-8", "SECRET": SECRET}
    environ |= {"ANSIBLE_PIPELINING": "1", "ANSIBLE_REMOTE_TMP": str(home / "tmp")}
    done = subprocess.run(
        argv,
        cwd=cwd,
        env=environ,
        input="",
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert SECRET not in done.stdout + done.stderr
    return done.stdout


def task(module, check_mode=False, **arguments):
    return {f"vmha.cluster.{module}": arguments, "check_mode": check_mode}


def play(home, *tasks):
    """Return what Ansible prints, and the result of each task."""
    names = [f"r{number}" for number in range(len(tasks))]
    steps = [
        {"name": name, "register": name, "ignore_errors": True, **step}
        for name, step in zip(names, tasks)
    ]
    results = f"results={{{{ [{', '.join(names)}] | to_json | b64encode }}}}"
    steps.append({"debug": {"msg": results}})
    book = [{"hosts": "localhost", "gather_facts": False, "tasks": steps}]
    (home / "play.yml").write_text(yaml.safe_dump(book, sort_keys=False))
    text = output(home, "ansible-playbook", "--diff", "-vvv", home / "play.yml")
    return text, json.loads(b64decode(re.search(r'results=([^"]+)', text)[1]))


def outcomes(results):
    return [
        result["msg"] if result["failed"] else result["changed"] for result in results
    ]


def test_settings_are_foretold_and_made_once_and_the_guests_stay(home, site):
    settings = {"classes": {"gold": {"priority": 3}}}
    merge = task("cluster_file", settings=settings)
    check = task("cluster_file", True, settings=settings)
    text, results = play(home, check, merge, merge, task("facts"))
    assert outcomes(results) == [True, True, False, False]
    assert text.count("\n    +  gold: {priority: 3}\n") == 2
    assert site.text == FILE + "classes:\n  gold: {priority: 3}\n"
    facts = results[-1]["ansible_facts"]["vmha"]
    assert facts["guests"]["db"]["state"] == "running"


@pytest.mark.long
def test_a_guest_is_removed_once_and_no_setting_brings_it_back(home, site):
    absent = task("guest", name="web", state="absent")
    check = task("guest", True, name="web", state="absent")
    whole = task("cluster_file", settings=yaml.safe_load(FILE))
    _, (*results, refused) = play(home, check, absent, absent, whole)
    assert outcomes(results) == [True, True, False]
    assert refused["answers"]["edit"]["errors"][0]["path"] == "guests.web"
    assert "web" not in site.text
    assert "--delete-disks" not in (site.folder / "calls").read_text()


@pytest.mark.long
def test_bad_tasks_fail_without_a_change_or_a_password(home, site):
    account = {"node": "n1", "address": "bmc1", "username": "fence"}
    accounts = [{**account, "password": f"a\n{FROM_VAULT} b c d"}]
    fencing = [[{"agent": "fence_x", "password": FROM_VAULT}]]
    restarting = {"guests": {"web": {"options": {"force_stop": True}}}}
    tasks = {
        "restarted": task("cluster_file", settings=restarting, force=True),
        "password": task(
            "cluster_file", settings={"nodes": {"n1": {"fencing": fencing}}}
        ),
        "entry 1": task("setup", nodes=["n1", "n2"], file="f", controllers=accounts),
        "give image": task("guest", name="new"),
        "every run": task("guest", name="web", disks=["+1G"]),
        "unknown": task("guest", name="web", disks=["1G"], state="stopped"),
        "would start": task("guest", name="new", definition="n.xml", state="stopped"),
        "CIB_file": task("guest", name="new", image="i", user_data=FROM_VAULT),
    }
    before = site.cib.read_text()
    _, results = play(home, *tasks.values())
    for expected, result in zip(tasks, results):
        assert (result["failed"], result["changed"]) == (True, False)
        assert expected in result["msg"]
    assert site.cib.read_text() == before
    assert SECRET not in (site.folder / "calls").read_text()


@pytest.mark.long
def test_a_command_that_is_killed_fails_the_task(home, site):
    (site.folder / "vmha").write_text("#!/bin/sh\nkill -9 $$\n")
    _, (result,) = play(home, task("guest", name="web", state="absent"))
    assert (result["failed"], result["rc"]) == (True, -9)


def essence(options):
    keys = ("type", "elements", "default", "choices", "required")
    return {
        name: (
            [option.get(key) for key in keys],
            essence(option.get("options") or option.get("suboptions") or {}),
        )
        for name, option in options.items()
    }


def test_ansible_doc_describes_the_options_that_each_module_takes(home):
    folder = home / ".ansible/collections/ansible_collections"
    names = [path.stem for path in folder.glob("vmha/cluster/plugins/modules/*.py")]
    full = [f"vmha.cluster.{name}" for name in names]
    pages = json.loads(output(home, "ansible-doc", "--json", *full))
    assert len(pages) == 4
    for name in names:
        page = pages[f"vmha.cluster.{name}"]
        python = ("/usr/bin/python3", "-Ec", SPECIFICATION, name)
        taken = json.loads(output(home, *python, cwd=folder / "vmha"))
        assert essence(page["doc"]["options"]) == essence(taken)
        for example in yaml.safe_load(page["examples"]):
            assert set(example.get(f"vmha.cluster.{name}") or ()) <= set(taken)
