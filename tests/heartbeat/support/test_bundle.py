"""``vmha support`` on planted files. tests/cluster/support has the real sos."""

import json
import subprocess
from pathlib import Path

import pytest
from lab.clusters import secretive
from lab.operations.guests import Cluster
from lxml import etree

from vmha.agents.protocol import process
from vmha.heartbeat.api import support
from vmha.heartbeat.support import collection, secret_files
from vmha.heartbeat.support.masking import Masker


@pytest.fixture
def context(tmp_path, monkeypatch):
    monkeypatch.setattr(support, "LOCK", str(tmp_path / "lock"))
    monkeypatch.setattr(support, "WORK", tmp_path / "work")
    return Cluster().context


def test_the_bundle_has_the_nodes_story_and_no_secret(context, tmp_path, monkeypatch):
    root = tmp_path / "node"
    secretive.plant(root)
    cib = root / "var/lib/pacemaker/cib/cib.xml"
    cib.write_text(cib.read_text().replace("/srv/", f"{root}/srv/"))
    places = {f"{root}{place}": form for place, form in secret_files.PLACES.items()}
    commands = {
        collection.CLUSTER_FILE: "echo 'guests: {} # PLANTED-remark'",
        "absent.txt": "/nonexistent",
    }
    monkeypatch.setattr(secret_files, "PLACES", places)
    monkeypatch.setattr(collection, "FILES", [f"{root}{p}" for p in collection.FILES])
    monkeypatch.setattr(collection, "INPUTS", f"{root}{collection.INPUTS}")
    monkeypatch.setattr(collection, "COMMANDS", commands)
    monkeypatch.setattr(collection, "system", lambda _, work: work / "tree")

    code, out, err = context.vmha("support", "--json", f"--output={tmp_path}")

    assert code == 0, out + err
    bundle = Path(json.loads(out)["path"])
    files = secretive.unpacked(bundle.read_bytes())
    assert secretive.leaks(files) == set()
    assert (bundle.stat().st_mode & 0o777, support.WORK.exists()) == (0o600, False)
    named = {Path(path).name: content.decode() for path, content in files.items()}
    assert "node2 state is now lost" in named["pacemaker.log"]
    assert "token: 3000" in named["corosync.conf"]
    for lacking in ("absent.txt", "pe-input-2", "corosync.log", "db-serial0.log"):
        assert lacking in named["vmha-missing.txt"]
    cib.write_text(named["pe-input-1.xml"])
    query = ["/usr/sbin/crm_resource", "--resource=bmc", "--get-parameter=ip"]
    assert subprocess.check_output(query, env={"CIB_file": cib}) == b"127.0.0.77\n"


def test_without_sos_it_names_the_package_and_leaves_nothing(
    context, tmp_path, monkeypatch
):
    monkeypatch.setattr(process, "PATH", str(tmp_path))
    code, _, err = context.vmha("support", f"--output={tmp_path}")
    assert (code, "install the package sos" in err) == (2, True)
    assert [path.name for path in tmp_path.iterdir()] == ["lock"]


@pytest.mark.parametrize(
    "written", ['a&"b é', "a&amp;&quot;b é", 'a&\\"b \\u00e9', "a%26%22b%20%C3%A9"]
)
def test_a_known_secret_is_masked_however_it_is_escaped(written):
    masker = Masker()
    masker.learn('a&"b é')
    assert masker.text(f"sent {written}.") == "sent (withheld)."


@pytest.mark.parametrize(
    "text",
    [
        "totem {\n    key: PLANTED\n}",  # corosync.conf(5)
        "//nas/guests /srv cifs username=vmha%PLANTED,rw 0 0",
        '++ <nvpair id="a" name="trap_options" value="-a SHA -A PLANTED"/>',
    ],
)
def test_a_secret_that_is_not_called_one_is_masked(text):
    assert "PLANTED" not in Masker().text(text)


def test_the_passphrases_of_pacemakers_snmp_alert_are_masked():
    pair = etree.Element("nvpair", name="trap_options", value="-x AES -X PLANTED")
    assert "PLANTED" not in Masker().xml(pair)


def test_a_cib_without_secrets_stays_as_it_is():
    saved = Path(__file__).parents[2] / "data/forecast/remote-hosts.xml"
    cib = etree.fromstring(saved.read_bytes().replace(b"lab-secret", b"lrm://"))
    etree.strip_tags(cib, etree.Comment)
    before = etree.tostring(cib, encoding="unicode")
    masker = Masker()
    masker.learn_xml(cib)
    assert masker.xml(cib).splitlines() == before.splitlines()
