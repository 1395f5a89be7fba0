"""apply and undo after an update of the status: made once, unless a host has left."""

from pathlib import Path

import pytest
from lab.operations.configuration import CASES
from lxml import etree

from vmha.heartbeat.cluster.live import Moved, version

ONLINE = {"in_ccm": "true", "crmd": "online", "join": "member", "expected": "member"}
LEFT = {"in_ccm": "false", "crmd": "offline", "join": "down", "expected": "down"}


def set_states(path: Path, **states):
    cib = etree.fromstring(path.read_text())
    cib.set("num_updates", str(int(cib.get("num_updates")) + 1))
    cib.find("status").clear()
    for name, state in states.items():
        node = {"id": name[1:], "uname": name}
        etree.SubElement(cib.find("status"), "node_state", {**node, **state})
    path.write_bytes(etree.tostring(cib))


@pytest.mark.parametrize("name", CASES)
@pytest.mark.parametrize("second", [ONLINE, LEFT], ids=["stays", "leaves"])
def test_only_the_same_hosts_get_the_change(name, second, tmp_path, monkeypatch):
    case = CASES[name](tmp_path, monkeypatch)
    path, cluster = tmp_path / "cib.xml", case.context.cluster
    set_states(path, n1=ONLINE, n2=ONLINE)
    change = cluster.change

    def overtaken(before, _after, deadline):
        monkeypatch.setattr(cluster, "change", change)
        set_states(path, n1=ONLINE, n2=second)
        raise Moved(version(before), version(cluster.read(deadline)))

    monkeypatch.setattr(cluster, "change", overtaken)
    code, _, problem = case.context.vmha(*case.words)
    if second is LEFT:
        assert (code, case.is_done()) == (2, False)
        assert "nothing was changed" in problem
        return
    assert (code, case.is_done()) == (0, True), problem
    if name == "Apply":
        assert case.context.vmha("undo", "--yes", "--force")[0] == 0
        assert not case.is_done()
        assert not list((tmp_path / "undo").iterdir()), "no journal of the first try"
