"""The file of vmha's repository, as a new node gets it."""

import subprocess

import pytest

from vmha.heartbeat.setup import installers


@pytest.mark.parametrize(
    ("text", "mode"),
    [
        ("URIs: https://example.org/apt", 0o644),
        ("URIs: https://me:secret@example.org/apt", 0o600),
        ("[vmha]\nusername=me\npassword=secret", 0o600),
    ],
)
def test_only_root_can_read_one_with_a_login(tmp_path, text, mode):
    path = tmp_path / "vmha.sources"
    installer = installers.APT._replace(repository=str(path), commands="exit 0\n")
    archive = installers.archive(installer.source([], text))
    argv = ["/bin/sh", "-c", installer.script([])]
    subprocess.run(argv, input=archive, text=True, check=True)
    assert (path.read_text(), path.stat().st_mode & 0o777) == (f"{text}\n", mode)
