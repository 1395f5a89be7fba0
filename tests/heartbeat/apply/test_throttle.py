"""Pacemaker's throttle: vmha sets it, and an administrator's value stays."""

from __future__ import annotations

import pytest
from lab.clusters.commanded import Vmha

from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.render import throttle

NAMES = ("load-threshold", "node-action-limit", "batch-limit")
PAIR = "configuration/crm_config//nvpair[@name='{}']"


@pytest.fixture
def vmha(tmp_path):
    made = Vmha(tmp_path)
    assert made.on_file("apply", "--yes") == 0, made.said
    return made


def values(vmha):
    return [vmha.configured().find(PAIR.format(n)).get("value") for n in NAMES]


def test_a_value_of_the_administrator_stays_until_the_file_has_one(vmha):
    assert values(vmha) == ["1000%", "0", "0"]
    vmha.change(lambda cib: cib.find(PAIR.format(NAMES[0])).set("value", "300%"))
    assert vmha.on_file("diff") == 0, vmha.said
    vmha("import", "-o", str(imported := vmha.file.with_name("imported.yaml")))
    policy = parse(imported.read_text(), "imported.yaml").policy
    assert throttle.given(policy) == {"load-threshold": "300%"}

    vmha.edit("migration_limit: 2", "load_threshold_percent: 500, batch_limit: 9")
    assert vmha.on_file("apply", "--yes") == 0, vmha.said
    assert values(vmha) == ["500%", "0", "9"]


@pytest.mark.parametrize(
    ("threshold", "load", "processors", "begins"),
    [
        (None, 7.6, 8, ""),
        (None, 7.7, 8, "half"),
        (None, 10.3, 8, "a quarter"),
        (None, 12.9, 8, "one action"),
        (None, 1.0, 1, "one action"),
        ("1000%", 95, 8, ""),
        ("0%", 95, 8, ""),
    ],
)
def test_a_node_is_throttled_by_pacemakers_rule(threshold, load, processors, begins):
    effect = throttle.effect(threshold, load, processors)
    assert effect.startswith(begins) if begins else not effect
