"""Where QEMU may create and open files."""

from __future__ import annotations

from pathlib import Path

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.domain import access


@pytest.mark.parametrize("status", [None, "<dom", "<domstatus state='running'/>"])
def test_the_folder_of_a_guest_is_never_guessed(
    tmp_path: Path, status: str | None
) -> None:
    if status:
        (tmp_path / "web.xml").write_text(status)
    with pytest.raises(Refused, match=r"web\.xml"):
        access.own_folder("web", tmp_path)


@pytest.mark.parametrize(("before", "after"), [(0o700, 0o711), (0o755, 0o755)])
def test_a_folder_becomes_searchable_and_no_more(
    tmp_path: Path, before: int, after: int
) -> None:
    tmp_path.chmod(before)
    access.make_searchable(tmp_path, tmp_path / "new")
    assert tmp_path.stat().st_mode & 0o777 == after
    assert (tmp_path / "new").stat().st_mode & 0o777 == 0o711
