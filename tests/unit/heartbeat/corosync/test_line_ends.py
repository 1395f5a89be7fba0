"""Corosync drops a CR at the end of a line (exec/coroparse.c, parse_section)."""

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.corosync import reading


def test_a_conf_with_crlf_is_read_without_a_warning(tmp_path, monkeypatch):
    path = tmp_path / "corosync.conf"
    path.write_bytes(b"quorum {\r\ntwo_node: 1\r\n}\r\n")
    monkeypatch.setattr(reading, "PATH", str(path))
    conf, notes = reading.read_own(Deadline(60), None)
    assert reading.has_two_node(conf)
    assert notes == ()
