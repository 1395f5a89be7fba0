"""The definition that is written back: who may read it, and who gets it."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from unit.agents import world

from vmha.agents import copied
from vmha.agents.hypervisor import definitions
from vmha.agents.hypervisor.domains import Sight
from vmha.agents.hypervisor.state import State
from vmha.agents.vm import configuration
from vmha.agents.vm.presence.identity import Identity
from vmha.agents.vm.presence.observation import Observation
from vmha.agents.vm.presence.record import RecordStore
from vmha.agents.vm.presence.states import Process

XML = "<domain type='kvm'><name>vm1</name><devices>{}</devices></domain>"
OPEN = "<graphics type='vnc' port='-1'/>"
SECRET = "<graphics type='vnc' port='-1' passwd='s3cret'/>"
COOKIE = (
    "<disk type='network'><source protocol='https' name='x'><cookies>"
    "<cookie name='t'>s3cret</cookie></cookies></source></disk>"
)


def save(
    config: Path, monkeypatch: pytest.MonkeyPatch, device: str, mode: int
) -> list[str]:
    """Save a guest that has got a device; return the warnings."""
    store = RecordStore(str(config.parent / "records"))
    config.write_text(XML.format(""))
    config.chmod(mode)
    store.note_definition("vm1", XML.format(""))
    monkeypatch.setattr(definitions, "persistent_xml", lambda *_: XML.format(device))
    given = {"config": str(config), "save_config_on_stop": "yes"}
    operation = world.operation("stop", given)
    lines: list[str] = []
    operation.log = world.Notebook(lines)
    identity = Identity("vm1", "", "qemu", world.URI, str(config))
    sight = Sight(State.RUNNING, name="vm1", uuid=world.UUID)
    connection: Any = object()
    seen = Observation(identity, sight, Process.PRESENT, None, connection, "")
    configuration.save(operation, seen, store)
    return lines


@pytest.mark.parametrize(
    ("device", "mode", "left"),
    [
        (SECRET, 0o644, 0o640),
        (SECRET, 0o666, 0o660),
        (SECRET, 0o640, 0o640),
        (COOKIE, 0o644, 0o640),
        (OPEN, 0o644, 0o644),
        ("<graphics type='vnc' passwd=''/>", 0o644, 0o644),
    ],
)
def test_a_password_is_not_written_where_everybody_can_read_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, device: str, mode: int, left: int
) -> None:
    config = tmp_path / "vm1.xml"
    lines = save(config, monkeypatch, device, mode)
    assert config.read_text() == XML.format(device)
    assert config.stat().st_mode & 0o777 == left
    assert bool(lines) == (mode != left)
    assert "s3cret" not in "".join(lines)


@pytest.mark.parametrize("program", ["cp", "false"])
def test_a_copied_definition_is_sent_and_waits_for_its_revision(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, program: str
) -> None:
    config = tmp_path / "vm1.xml"
    monkeypatch.setattr(copied, "RECORDS", str(tmp_path))
    (records := Path(copied.records_of(str(config)))).mkdir()
    (records / copied.RECEIVED).write_text("first")
    (other_host := tmp_path / "other").mkdir()
    monkeypatch.setattr(copied, "SEND", (program, "-t", str(other_host)))
    warnings = save(config, monkeypatch, OPEN, 0o644)
    sent = [file.read_text() for file in other_host.iterdir()]
    assert sent == ([XML.format(OPEN)] if program == "cp" else [])
    assert (bool(warnings), copied.saved_on(str(config))) == (not sent, "first")
