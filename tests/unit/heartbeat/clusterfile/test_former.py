"""A file with the older key token_ms keeps the timing that it had."""

from __future__ import annotations

import pytest

from vmha.heartbeat.clusterfile import reading
from vmha.heartbeat.clusterfile.errors import BadClusterFile
from vmha.heartbeat.corosync import conf


def read(cluster, nodes=2):
    lines = "".join(f"  n{n}: {{addresses: [192.0.2.{n + 1}]}}\n" for n in range(nodes))
    return reading.parse(f"cluster: {{name: c, {cluster}}}\nnodes:\n{lines}", "c.yaml")


@pytest.mark.parametrize(
    ("nodes", "written", "in_force", "is_raised"),
    [
        (1, 1000, 1000, False),
        (2, 3000, 3000, False),
        (3, 1000, 1650, False),  # corosync.conf(5), token_coefficient
        (16, 3000, 12100, False),
        (2, 30, 500, True),
    ],
)
def test_the_token_in_force_stays_unless_it_is_unsafe(
    nodes, written, in_force, is_raised
):
    file = read(f"token_ms: {written}", nodes)
    assert f"token: {in_force}\n    token_coefficient: 0\n" in conf.text(file)
    assert any("token_ms" in warning for warning in file.warnings) == is_raised


@pytest.mark.parametrize(
    "keys", ["token_ms: 900, detection_ms: 2200", "token_ms: soon"]
)
def test_a_contradiction_or_a_wrong_value_is_refused(keys):
    with pytest.raises(BadClusterFile) as caught:
        read(keys)
    assert [problem.path for problem in caught.value.problems] == ["cluster.token_ms"]


def test_a_typing_error_is_not_led_to_the_older_key():
    with pytest.raises(BadClusterFile) as caught:
        read("tokn_ms: 1000")
    assert "token_ms" not in str(caught.value)


@pytest.mark.parametrize(
    ("keys", "path"),
    [
        ("token: 4711", "cluster.token"),
        ("}\npolicy: {password: 4711", "policy.password"),
        ("}\nclasses: {gold: {priority: 1, secret: 4711}", "classes.gold.secret"),
        ("}\ntoken: {ms: 4711", "token"),
    ],
)
def test_an_unknown_key_named_like_a_secret_gets_a_warning_without_its_value(
    keys, path
):
    (warning,) = set(read(keys).warnings) - set(read("").warnings)
    assert warning.startswith(f"{path} ")
    assert "4711" not in warning
