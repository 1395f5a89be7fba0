"""The last lines of a guest's log, as libvirt 9.0 writes it."""

from __future__ import annotations

from pathlib import Path

import pytest

from vmha.agents.hypervisor import journal

BEGUN = """\
2026-12-17 16:00:01.123+0000: starting up libvirt version: 9.0.0, qemu version: 7.2.9
LC_ALL=C \\
/usr/bin/qemu-system-x86_64 \\
-name guest=web1,debug-threads=on \\
-msg timestamp=on
char device redirected to /dev/pts/0 (label charserial0)
"""
EARLIER = BEGUN + "2026-12-17T16:09:00.1Z qemu-system-x86_64: an earlier trouble\n"
ENDED = "2026-12-17 16:11:02.456+0000: shutting down, reason=crashed\n"


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (BEGUN, ""),
        (BEGUN + ENDED, "shutting down, reason=crashed"),
        (
            EARLIER + BEGUN + "2026-12-17T16:11:02.1Z qemu-system-x86_64: no\n" + ENDED,
            "no; shutting down, reason=crashed",
        ),
        ("x" * 100_000 + "\n" + ENDED, "shutting down, reason=crashed"),
    ],
)
def test_the_last_lines_since_the_start_are_returned(
    tmp_path: Path, text: str, said: str
) -> None:
    (tmp_path / "qemu").mkdir()
    (tmp_path / "qemu/web1.log").write_text(text)
    told = journal.last_lines("qemu", "web1", str(tmp_path))
    assert told.endswith(said)
    assert bool(told) == bool(said)
    assert "earlier" not in told


@pytest.mark.parametrize("name", ["", "nobody", "a/b", "nul\0"])
def test_without_a_log_there_are_no_words(tmp_path: Path, name: str) -> None:
    assert journal.last_lines("qemu", name, str(tmp_path)) == ""


def test_a_lock_that_swtpm_met_in_an_earlier_start_is_not_read_again(tmp_path):
    assert journal.TpmLog("vm1", str(tmp_path)).text() == ""
    file = tmp_path / "vm1-swtpm.log"
    file.write_text("Could not lock access to lockfile\n")
    log = journal.TpmLog("vm1", str(tmp_path))
    with file.open("a") as opened:
        opened.write("Error: Could not initialize libtpms.\n")
    assert log.text() == "Error: Could not initialize libtpms.\n"
