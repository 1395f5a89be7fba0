"""The off-site backups from before a rename, with the real restic."""

import json
import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from lab.clusters.copied import OTHER, UUID, Site
from lxml import etree

from vmha.heartbeat.backup import renaming
from vmha.heartbeat.domain.meta import with_meta
from vmha.heartbeat.records import copies

FORMER = {"uuid": UUID, "names": ["db1"], "paths": {"/srv/db1.qcow2": "/srv/crm.qcow2"}}


@pytest.fixture
def site(tmp_path):
    with TemporaryDirectory(dir="/dev/shm") as store:
        yield Site(tmp_path, Path(store))


@pytest.mark.long
def test_they_come_back_and_expire_but_not_those_of_a_new_namesake(site):
    site.restic("init")
    full = site.copy(4)
    last = site.copy(3, full)
    assert site.vmha("backup", "send") == 0, site.vmha.said
    namesakes = site.copy(2, uuid=OTHER)
    tags = ("--tag", "db1", "--tag", f"uuid={OTHER}")
    site.restic("backup", "--host", "demo", *tags, str(site.folder / namesakes))
    shutil.rmtree(site.folder)
    cib = etree.fromstring(site.vmha.cib.read_text().replace('id="db1"', 'id="crm"'))
    cib = with_meta(cib, "crm", {"vmha-former-names": json.dumps(FORMER)})
    site.vmha.cib.write_bytes(etree.tostring(cib))

    assert site.vmha("backup", "fetch", "crm") == 0, site.vmha.said
    for name in (full, last):
        copy = copies.at(site.store / "crm" / name)
        assert copy.is_verified
        assert (copy.guest, copy.disks[0].source) == ("crm", "/srv/crm.qcow2")

    new = site.copy(1)
    renaming.record((site.folder / new).rename(site.store / "crm" / new), "crm", {})
    assert site.vmha("backup", "send") == 0, site.vmha.said
    assert site.off_site() == [namesakes, new]
