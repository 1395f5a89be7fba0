"""A guest with copies, for the tests of backups and restores."""

import pytest
from lab.backups.site import Site, loop_device


@pytest.fixture
def nodes(tmp_path):
    site = Site(tmp_path)
    yield site
    site.close()


@pytest.fixture
def device(tmp_path):
    with loop_device(tmp_path / "device") as path:
        yield path
