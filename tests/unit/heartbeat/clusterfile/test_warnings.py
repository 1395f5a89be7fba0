"""What a sound file asks for and will not get is warned of, whatever its order."""

from __future__ import annotations

import pytest
from unit.heartbeat.clusterfile.texts import BASE

from vmha.heartbeat.clusterfile import reading

# What is added to BASE -> parts of its one warning.
WARNED = [
    ("policy: {tolerate: 3}", "there are 3 nodes"),
    (
        "  d: {cpu: 1, memory_mib: 512, ha: false}\nrules: [{spread: [a, d]}]",
        "which has ha: false",
    ),
    ("rules: [{spread: [a, b]}, {spread: [b, a]}]", "is repeated"),
    (
        "rules: [{together: [a, b]}, {spread: [a, b], hard: false}]",
        "{spread: [a, b], hard: false} has no effect",
    ),
    (
        "rules: [{spread: [a, b]}, {together: [a, b], hard: false}]",
        "{together: [a, b], hard: false} has no effect",
    ),
    (
        "rules: [{pin: [a], to: [n1]}, {avoid: [a], nodes: [n1], hard: false}]",
        "has no effect on a",
    ),
    (
        "  d: {cpu: 1, memory_mib: 512, prefer: [n1]}\n"
        "rules: [{avoid: [d], nodes: [n1]}]",
        "prefers n1, but a hard rule excludes that",
    ),
]


@pytest.mark.parametrize(("added", "fragment"), WARNED)
def test_what_cannot_hold_is_warned_of_once(added: str, fragment: str) -> None:
    (warning,) = reading.parse(f"{BASE}{added}\n", "vmha.yaml").warnings
    assert fragment in warning


def test_the_same_domain_of_another_hypervisor_is_another_guest() -> None:
    other = '  d: {cpu: 1, memory_mib: 512, domain: a, hypervisor: "lxc:///system"}\n'
    assert reading.parse(BASE + other, "vmha.yaml").warnings == ()
