"""KEY=VALUE changes one guest's entry, and nothing else."""

import pytest
import yaml

from vmha.heartbeat.clusterfile.editing import Unfit
from vmha.heartbeat.clusterfile.guest_settings import changed

FILE = """\
classes:
  gold: {priority: 9, backup: &usual {folder: /b, offsite_file: /o, keep: {last: 5}}}
guests:
  flow: {cpu: 1, tags: [a, b], class: gold}  # stays
  block:
    backup:
      folder: /c
      at: "02:00"
    cpu: 1  # also
  alias: {cpu: 1, backup: *usual}
  model: &model {cpu: 1, tags: [m]}
  merged: {<<: *model, cpu: 2}
"""
USUAL = {"folder": "/b", "offsite_file": "/o", "keep": {"last": 5}}


@pytest.mark.parametrize(
    ("guest", "path", "typed", "value"),
    [
        ("flow", "tags", "no, 12,no", ["no", "12"]),
        ("flow", "tags", "", None),
        ("flow", "backup.at", "22:30", {**USUAL, "at": "22:30"}),
        ("flow", "backup.keep.last", "5", None),
        ("flow", "answers", "x}, cpu: 9 #", "x}, cpu: 9 #"),
        ("block", "backup.at", "", {"folder": "/c"}),
        ("block", "backup", "", None),
        ("block", "ha", "false", False),
        ("block", "start.order", "0", {"order": 0}),
        ("alias", "backup.keep.last", "1", {**USUAL, "keep": {"last": 1}}),
        ("merged", "tags", "own", ["own"]),
    ],
)
def test_only_that_value_changes(guest, path, typed, value):
    text = changed(FILE, guest, {path: typed})
    before, after = yaml.safe_load(FILE), yaml.safe_load(text)
    key = path.partition(".")[0]
    before["guests"][guest].pop(key, None)
    assert after["guests"][guest].pop(key, None) == value
    assert after == before
    assert "# stays" in text
    assert "# also" in text


@pytest.mark.parametrize("guest", ["model", "merged"])
def test_a_value_that_guests_share_is_not_removed(guest):
    with pytest.raises(Unfit):
        changed(FILE, guest, {"tags": ""})
