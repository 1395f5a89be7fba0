"""A patch whose answer is lost may have changed the cluster: its undo is kept."""

import pytest
from lab.operations import configuration, create

from vmha.agents.protocol.errors import Unreachable

CASES = {**configuration.CASES, **create.CASES}


@pytest.mark.parametrize("name", ["Apply", "SingleChange"])
def test_it_can_be_undone(name, tmp_path, monkeypatch):
    case = CASES[name](tmp_path, monkeypatch)
    change = case.context.cluster.change

    def unanswered(*arguments):
        change(*arguments)
        raise Unreachable("cibadmin did not end within 5.0 s and was killed")

    with monkeypatch.context() as meanwhile:
        meanwhile.setattr(case.context.cluster, "change", unanswered)
        assert case.context.vmha(*case.words)[0] != 0
    assert case.is_done()

    assert case.context.vmha("undo", "--yes", "--force")[0] == 0
    assert not case.is_done()
