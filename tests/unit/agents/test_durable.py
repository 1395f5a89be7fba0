"""What a power cut leaves is tested in tests/heartbeat/power_cuts."""

from vmha.agents.protocol import durable


def test_a_folder_with_a_trailing_slash_gets_its_mode(tmp_path):
    durable.make_folders(f"{tmp_path}/above/own/", 0o700)
    assert (tmp_path / "above/own").stat().st_mode & 0o777 == 0o700
