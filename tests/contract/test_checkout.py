"""The tests run the checkout, also on a machine that has vmha installed."""

import os
import subprocess
import sys
from types import SimpleNamespace

import pytest
from lab.checkout import ocf_root
from lab.checkout.source import ROOT
from lab.hosts import command, installed

# Where vmha-common has its vmha.py. Only a private mount namespace sees the stand-in.
LIBRARY = "/usr/lib/python3/dist-packages"
INSTALL = f'mount -t overlay vmha -o "lowerdir=$0:{LIBRARY}" {LIBRARY}; exec "$@"'
WRONG = "the installed vmha was imported"


@pytest.fixture
def run(tmp_path):
    if os.geteuid() != 0:
        pytest.skip("needs root: a mount namespace")
    library = tmp_path / "library"
    library.mkdir()
    (library / "vmha.py").write_text(f"raise ImportError({WRONG!r})\n")

    def beside_an_installation(*argv):
        inside = ["unshare", "--mount", "sh", "-ec", INSTALL, library, *argv]
        return subprocess.run(
            inside, cwd=ROOT, capture_output=True, text=True, check=False
        )

    assert WRONG in beside_an_installation(ROOT / "heartbeat/bin/vmha").stderr
    return beside_an_installation


def test_pytest_imports_the_checkout(run):
    importer = "tests/architecture/test_repository.py"
    options = ("--collect-only", "-p", "no:cacheprovider")
    done = run(sys.executable, "-m", "pytest", *options, importer)
    assert done.returncode == 0, done.stdout


def test_the_executables_of_the_tests_import_the_checkout(run, tmp_path):
    root = ocf_root.build(tmp_path / "ocf")
    for argv in (
        [root / "resource.d/vmha/VirtualMachine", "meta-data"],
        [root / "sbin/vmha", "--version"],
        command.words("--version"),
    ):
        done = run(*argv)
        assert done.returncode == 0, done.stderr


def test_the_executables_start_the_python_of_the_tests(tmp_path):
    executable = ocf_root.build(tmp_path) / "sbin/vmha"
    python = executable.read_text().split()[0].removeprefix("#!")
    said = subprocess.check_output([python, "-VV"], text=True, timeout=60)
    assert said.strip() == f"Python {sys.version}"


def test_the_agents_that_a_host_gets_import_their_copy(run, tmp_path):
    installed.install(SimpleNamespace(path=lambda inside: tmp_path / inside[1:]))
    script = f"mount --bind {tmp_path}/run /run; exec {installed.AGENT} meta-data"
    done = run("sh", "-ec", script)
    assert done.returncode == 0, done.stderr
