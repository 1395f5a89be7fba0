"""Start-up: what meta-data loads, and how long it takes against a bare interpreter."""

from __future__ import annotations

import os
import resource
import subprocess
from pathlib import Path
from statistics import median

import pytest
from lab.checkout.source import ROOT

EXECUTABLES = {
    "VirtualMachine": ("agents/resource.d/VirtualMachine", "meta-data"),
    "NodeHealth": ("agents/resource.d/NodeHealth", "meta-data"),
    "fence_vmha_guest": ("fence/sbin/fence_vmha_guest", "-o metadata"),
    "fence_vmha_ipmi": ("fence/sbin/fence_vmha_ipmi", "-o metadata"),
    "fence_vmha_redfish": ("fence/sbin/fence_vmha_redfish", "-o metadata"),
}

# Each costs several milliseconds of every operation, libraries tens.
NOT_LOADED = {
    "argparse",
    "dataclasses",
    "inspect",
    "libvirt",
    "logging",
    "lxml",
    "pyghmi",
    "socket",
    "subprocess",
    "typing",
    "xml",
}
PAIRS = 25
OWN_MS = 5.0


@pytest.fixture
def commands(tmp_path: Path) -> dict[str, list[str]]:
    """Copy the executables so that they find the modules of this checkout."""
    made = {}
    for name, (source, words) in EXECUTABLES.items():
        first, *rest = (ROOT / source).read_text(encoding="utf-8").splitlines()
        see_checkout = f"import sys; sys.path.insert(0, {str(ROOT / 'tests/path')!r})"
        copy = tmp_path / name
        copy.write_text("\n".join([first, see_checkout, *rest, ""]), encoding="utf-8")
        made[name] = ["/usr/bin/python3", "-I", str(copy), *words.split()]
    return made


def test_metadata_loads_the_protocol_only(commands: dict[str, list[str]]) -> None:
    too_much = {}
    for name, command in commands.items():
        shown = _run([*command[:2], "-X", "importtime", *command[2:]]).stderr
        loaded = {line.rsplit("|", 1)[1].strip() for line in shown.splitlines()}
        assert "vmha.agents.protocol.metadata" in loaded
        too_much[name] = NOT_LOADED & {module.split(".")[0] for module in loaded}
    assert {name: modules for name, modules in too_much.items() if modules} == {}


@pytest.mark.bench
def test_metadata_costs_little_more_than_the_interpreter(
    commands: dict[str, list[str]], figures: list[str]
) -> None:
    bare = ["/usr/bin/python3", "-I", "-c", "pass"]
    slow = {}
    for name, command in commands.items():
        _run(command)  # the first run writes the bytecode
        pairs = [(_milliseconds(bare), _milliseconds(command)) for _ in range(PAIRS)]
        bare_ms, metadata_ms = map(median, zip(*pairs))
        figures.append(
            f"{name}: interpreter {bare_ms:.1f} ms, metadata {metadata_ms:.1f} ms"
        )
        # Pair by pair: the machine's speed changes by half within a second.
        if median(own - 2 * interpreter for interpreter, own in pairs) > OWN_MS:
            slow[name] = (bare_ms, metadata_ms)
    assert slow == {}


def _milliseconds(argv: list[str]) -> float:
    """Return the processor time: unlike the clock, it does not count other tests."""
    before_s = _children_s()
    _run(argv)
    return (_children_s() - before_s) * 1000


def _children_s() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


def _run(argv: list[str]) -> subprocess.CompletedProcess[str]:
    # Bytecode is cached on an installed system, so it is cached here too.
    environment = {
        name: text
        for name, text in os.environ.items()
        if name != "PYTHONDONTWRITEBYTECODE"
    }
    return subprocess.run(
        argv,
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
        env=environment,
    )
