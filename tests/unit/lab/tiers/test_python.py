"""tests/all --python finds the real interpreter, and claims no tier that ignores it."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from lab.checkout import ocf_root
from lab.checkout.source import ROOT
from lab.tiers import machine


@pytest.fixture
def launcher(tmp_path, monkeypatch):
    """Return a function that puts a script named ``python9`` on the PATH."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def write(line):
        (tmp_path / "python9").write_text(f"#!/bin/sh\n{line}\n")
        (tmp_path / "python9").chmod(0o755)

    return write


def test_the_interpreter_behind_a_launcher_is_found(launcher):
    launcher(f'exec {sys.executable} "$@"')
    assert machine.find_python("python9") == Path(sys.executable).resolve()


@pytest.mark.parametrize("line", ["exit 127", "echo hello"])
def test_another_program_is_refused(launcher, line):
    launcher(line)
    with pytest.raises(machine.SetUpError, match="python9 does not start a Python 3"):
        machine.find_python("python9")


def test_a_missing_one_is_refused():
    with pytest.raises(machine.SetUpError, match="python9 was not found"):
        machine.find_python("python9")


@pytest.mark.parametrize("name", ["cluster", "backup", "libvirt/agent"])
def test_a_tier_that_starts_the_systems_python_is_refused(name):
    argv = [ROOT / "tests/all", "--list", "--python", "python9", "unit", name]
    done = subprocess.run(argv, capture_output=True, text=True, check=False, timeout=60)
    assert done.returncode == 2
    assert "--python runs only these tiers" in done.stderr


def test_a_run_without_the_option_ignores_the_callers_variable(monkeypatch):
    monkeypatch.setenv(ocf_root.OTHER_PYTHON, "/usr/local/bin/python3")
    assert ocf_root.OTHER_PYTHON not in machine.environment()
