"""Somebody saves the cluster file while vmha waits for an answer."""

import pytest
from lab.operations.configuration import CASES

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.api.remove import remove
from vmha.heartbeat.apply.change import Limits
from vmha.heartbeat.operation.runner import Consent


def test_the_edit_is_kept_and_the_cluster_is_not_changed(tmp_path, monkeypatch):
    context = CASES["Undo"](tmp_path, monkeypatch).context
    file = tmp_path / "vmha.yaml"
    edited = file.read_text() + "# a remark\n"
    consent = Consent(lambda _: file.write_text(edited), overrides=["--force"])
    with pytest.raises(Refused):
        remove(context, Limits(120), consent, str(file), "db")
    assert context.codes("refusal") == ["outdated"]
    assert (file.read_text(), context.effects) == (edited, [])
