"""The stop command of pacemaker-remoted waits exactly as long as it helps."""

import socket
from unittest.mock import Mock

from unit.packaging.test_host_lists import program

STOP = program("installed/stop-remote")


def test_it_sees_a_connection_until_the_peer_closes_it():
    with socket.create_server(("127.0.0.1", 0)) as server:
        _, port = address = server.getsockname()
        with socket.create_connection(address, 5):
            accepted, _ = server.accept()
            assert len(STOP.connections(port)) == 1
        with accepted:
            assert accepted.recv(1) == b""
            assert STOP.connections(port) == set()


def test_only_managed_resources_on_the_marked_node_hold_it_back():
    status = """<r><resources><resource managed="{}" blocked="false"><node name="{}"/>
    </resource></resources><node_attributes><node name="own"><attribute value="t"/>
    </node></node_attributes></r>"""
    assert STOP.is_empty(status.format("true", "own"), "t") is False
    assert STOP.is_empty(status.format("true", "other"), "t")
    assert STOP.is_empty(status.format("false", "own"), "t")
    assert STOP.is_empty(status.format("true", "other"), "lost") is None


def waited(monkeypatch, peers, answers):
    """Return the result, and the programs that ran; a look takes a minute."""
    monkeypatch.setattr(STOP, "connections", Mock(side_effect=map(set, peers)))
    monkeypatch.setattr(STOP, "answer", Mock(side_effect=answers))
    monkeypatch.setattr(STOP, "time", Mock(time=int))
    STOP.time.monotonic = lambda: 60 * STOP.connections.call_count
    return STOP.await_release(1), [call.args[0] for call in STOP.answer.call_args_list]


def test_it_asks_again_when_another_member_has_connected(monkeypatch):
    ran = ["crm_attribute", "cibadmin", "crm_attribute"]
    assert waited(monkeypatch, ["a", "a", "b", ""], ["", None, ""]) == (True, ran)


def test_it_waits_neither_in_maintenance_nor_for_a_silent_cluster(monkeypatch):
    assert waited(monkeypatch, "aa", ["", "<nvpair/>"])[0]
    assert not waited(monkeypatch, "aa", [None, None])[0]


def test_its_warning_avoids_standard_error_which_the_unit_drops(monkeypatch, capsys):
    monkeypatch.setenv("MAINPID", "999999999")
    monkeypatch.setattr(STOP, "answer", Mock(return_value="Pacemaker 2.1.5"))
    monkeypatch.setattr(STOP, "await_release", Mock(return_value=False))
    assert STOP.main() == 1
    assert "guests are not moved" in capsys.readouterr().out
