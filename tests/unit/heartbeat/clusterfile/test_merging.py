"""Settings that are merged into a cluster file's text."""

import pytest

from vmha.heartbeat.clusterfile import editing, merging
from vmha.heartbeat.clusterfile.errors import BadClusterFile

TEXT = """\
x-small: &small {cpu: 1}
guests:
  db:  # groß
    cpu: 2
    priority: 1  # why
    start:
      order: 1
  web: {<<: *small}
rules:
- {pin: [db], to: [n1]}
# the end
"""


def merged(part, text=TEXT):
    return merging.merged(text, merging.parse(part, "part"), "part")


@pytest.mark.parametrize(
    ("part", "old", "new"),
    [
        ("guests: {db: {priority: 2, cpu: 2}}", "1  # why", "2  # why"),
        ("guests: {db: {priority: null}}", "    priority: 1  # why\n", ""),
        ("guests: {db: {start: {order: null, delay_s: 5}}}", "order: 1", "delay_s: 5"),
        ("guests: {db: {start: {order: null}}}", "\n      order: 1", " {}"),
        ("guests: {web: {tags: ['no']}}", "<<: *small", 'cpu: 1, tags: ["no"]'),
        ("rules: [{spread: [a]}]", "- {pin: [db], to: [n1]}", "  - {spread: [a]}"),
        ("classes: {a: {limits: {}}}", "# the", "classes:\n  a: {limits: {}}\n# the"),
        ("{alerts: {mail: null}, storages: {}}", "", ""),
    ],
)
def test_only_the_named_settings_change_and_only_once(part, old, new):
    expected = TEXT.replace(old, new)
    assert merged(part) == expected
    assert merged(part, expected) == expected


def test_other_commands_can_add_to_a_merged_section():
    text = merged("quorum: {two_node: true}")
    assert "tie_break_s" in editing.with_entry(text, "tie_break_s: 5", "quorum")


@pytest.mark.parametrize(
    ("part", "path"),
    [
        ("guests:", "guests.db"),
        ("guests: []", "guests.db"),
        ("guests: {web: null}", "guests.web"),
        ("guests: {new: {cpu: 1}}", "guests.new"),
        ("guests: {db: {cpu: 4}}", "guests.db.cpu"),
        ("guests: {db: {config: /srv/db.xml}}", "guests.db.config"),
        ("guests: {db: {priority: 010}}", "guests.db.priority"),
        ("x-small: {priority: 4}", "x-small"),
        ("[]", ""),
    ],
)
def test_what_would_drop_or_misdescribe_a_guest_is_refused(part, path):
    with pytest.raises(BadClusterFile) as raised:
        merged(part)
    assert raised.value.problems[0].path == path


def test_a_guest_does_not_lose_the_retention_of_its_class_unasked():
    gold = "classes: {gold: {backup: {folder: /a, keep: {monthly: 12}}}}"
    text = merged(f"{gold}\nguests: {{db: {{class: gold}}}}")
    with pytest.raises(BadClusterFile) as raised:
        merged("guests: {db: {backup: {folder: /a, every_h: 6}}}", text)
    assert raised.value.problems[0].path == "guests.db.backup"
    part = "guests: {db: {backup: {folder: /a, every_h: 6, keep: null}}}"
    assert "every_h: 6" in merged(part, text)
