"""In a running cluster, the commands answer as the releases did."""

from __future__ import annotations

from pathlib import Path
from pprint import pformat

import pytest
from lab.releases import live
from lab.releases.recording import DATA, missing, promised


@pytest.mark.long
@pytest.mark.timeout(2400)
def test_keys_types_metrics_and_exit_codes_of_the_releases_are_kept(
    debs: list[Path], suite: str
) -> None:
    releases = [path.name.partition(".")[0] for path in DATA.glob("*.live.txt")]
    assert releases
    today = live.offered(debs, "unreleased", suite)
    broken = {
        release: missing(live.comparable(promised(release, "live"), today), today)
        for release in releases
    }
    assert not any(broken.values()), pformat(broken)
