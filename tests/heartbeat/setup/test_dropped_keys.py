"""The script that takes a node's ssh keys out of authorized_keys keeps all others."""

import subprocess

import pytest

from vmha.heartbeat.setup.leaving import DROP_KEYS

OTHERS = "ssh-ed25519 AAAA administrator\n" * 100
LEAVER = "ssh-ed25519 BBBB n3\n"
FULL = "trap '' XFSZ; ulimit -f 1\n"


def drop(file, prelude=""):
    script = prelude + DROP_KEYS.replace("~root/.ssh/authorized_keys", str(file))
    words = ["sh", "-c", script]
    return subprocess.run(words, input=LEAVER, text=True, check=False).returncode


@pytest.mark.parametrize("others", [OTHERS, ""], ids=["others", "none"])
def test_only_the_given_keys_go(tmp_path, others):
    file = tmp_path / "authorized_keys"
    file.write_text(others + LEAVER)
    assert (drop(file), file.read_text()) == (0, others)


def test_on_a_full_disk_the_file_stays_whole(tmp_path):
    file = tmp_path / "authorized_keys"
    file.write_text(OTHERS + LEAVER)
    assert drop(file, FULL) != 0
    assert (file.read_text(), [*tmp_path.iterdir()]) == (OTHERS + LEAVER, [file])


def test_a_node_without_the_file_has_nothing_to_drop(tmp_path):
    assert drop(tmp_path / "authorized_keys") == 0
