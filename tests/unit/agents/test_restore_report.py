"""What a host reports on the image of a live restore."""

import json

import pytest

from vmha.agents.restore import request
from vmha.agents.vm.presence.record import RecordStore


@pytest.mark.parametrize(
    ("header", "is_complete"), [(b"QFI\xfb\0\0\0\3", True), (b"", False)]
)
def test_a_destroyed_header_is_no_replaced_image(
    header, is_complete, tmp_path, monkeypatch, capsys
):
    monkeypatch.setattr(RecordStore, "read", lambda *_: object())
    image = tmp_path / "db.qcow2"
    image.write_bytes(header.ljust(4096, b"\0"))
    assert request.main([request.LOOK, "db", str(image)]) == 0
    report = json.loads(capsys.readouterr().out)
    assert report["is_complete"] is is_complete
    assert ("damaged" in report["problem"]) is not is_complete
