"""The tools for the web page run with the caller's Node.js, if that is new enough."""

import subprocess

import pytest
from lab.tiers import machine


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Return where the caller's PATH would find it."""
    monkeypatch.delenv(machine.NODE, raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    return tmp_path / "node"


def write(node, version):
    node.write_text(f"#!/bin/sh\necho {version}\n")
    node.chmod(0o755)


@pytest.mark.parametrize("version", ["v26.0.0", "v100.1.0"])
def test_a_tier_runs_the_callers_node(node, monkeypatch, version):
    write(node, version)
    machine.require_node()
    for name, text in machine.environment().items():
        monkeypatch.setenv(name, text)
    said = subprocess.check_output([*machine.with_node(), "node"], timeout=60)
    assert said.decode().strip() == version


@pytest.mark.parametrize(("version", "told"), [("v18.20.4",) * 2, ("", "broken")])
def test_an_old_or_broken_one_is_refused(node, version, told):
    write(node, version)
    with pytest.raises(machine.SetUpError, match=f"26 or later, but {node} is {told};"):
        machine.require_node()


def test_a_missing_one_is_refused(node):
    with pytest.raises(machine.SetUpError, match="but node was not found;"):
        machine.require_node()
