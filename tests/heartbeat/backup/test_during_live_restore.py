"""What the timer and other commands do while a guest needs its backup."""

import json
import re
from pathlib import Path

import pytest
from lab.operations import create
from lab.operations.storage_move import Site
from lxml import etree

from vmha.agents.protocol.errors import Refused
from vmha.agents.restore.service import Report

MARK = "vmha-live-restore"
UNIT = Path(__file__).parents[3] / "packaging/systemd/vmha-recover.service"


@pytest.fixture
def site(tmp_path, monkeypatch):
    made = Site(tmp_path, monkeypatch)
    made.define("<devices>", "<memory>65536</memory><vcpu>1</vcpu><devices>")
    made.set({MARK: json.dumps({"place": "/srv/backup/app/A", "images": ["/vda"]})})
    return made


@pytest.mark.parametrize(
    "line",
    [
        "clone app twin --yes",
        "move app --storage ./target --yes",
        "remove app --yes",
        "remove app --delete-disks --yes",
        "rename app crm --yes",
        "resize app --disk vda=+1M --yes",
        "snapshot create app update",
    ],
)
def test_a_command_that_needs_whole_disks_is_refused(site, line):
    before = site.files(), etree.tostring(site.cib)
    code, out, err = site.context.vmha(*line.split())
    assert code in (1, 2), out + err
    assert "live restore" in " ".join((out + err).split())
    assert (site.files(), etree.tostring(site.cib)) == before


def test_it_keeps_the_folder_that_has_the_record_of_its_restore(site):
    site.set({"vmha-backup-folder": "/srv/backup"})
    for setting, code in {"backup=": 1, "backup.folder=/b": 1, "tags=a": 0}.items():
        assert site.context.vmha("set", "app", setting, "--yes")[0] == code, setting
    assert site.meta("app")["vmha-backup-folder"] == "/srv/backup"


def test_force_deletes_it_all_the_same(site):
    words = ("remove", "app", "--delete-disks", "--force", "--yes")
    assert site.context.vmha(*words)[0] == 0
    assert (site.guests(), site.files()) == ([], [])


def test_the_timer_of_the_dc_keeps_the_mark_true(site):
    def after_a_round(report, exit_code=0):
        def answer(host, script, *_):
            assert (host, script.split()[-3:]) == ("n2", ["look", "app", "/vda"])
            if report is None:
                raise Refused("ssh cannot reach it")
            return json.dumps(report._asdict())

        site.run = answer
        assert site.context.vmha("node-recover")[0] == exit_code
        return json.loads(site.meta("app").get(MARK, "null"))

    has_work = etree.XPath(re.search(r'"WORK=(.*)"', UNIT.read_text())[1])
    complete = Report(is_complete=True)
    site.cib.set("dc-uuid", "n1")
    assert after_a_round(complete), "the guest is stopped"
    site.context.state = lambda deadline: create.Site.state(site, deadline)
    assert after_a_round(Report(problem="full"))["problem"] == "full"
    assert after_a_round(None, exit_code=1)["problem"] == "full"
    assert not after_a_round(Report()).get("problem")
    site.cib.set("dc-uuid", "n2")
    assert after_a_round(complete)
    assert has_work(site.cib)
    site.cib.set("dc-uuid", "n1")
    assert after_a_round(complete) is None
    assert not has_work(site.cib)
