"""The packages on bare systems of both suites: their dependencies are complete.

A bare system is debootstrap's smallest, with what the packages say they depend on. It
is kept between runs, and made again when they name something else.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from lab import Progress
from lab.commands import run
from lab.images import root as roots
from packages.conftest import install
from packages.overlay import OverlayRoot

USE = """
/usr/lib/ocf/resource.d/vmha/VirtualMachine meta-data
fence_vmha_ipmi -o metadata
fence_vmha_redfish -o metadata
/usr/bin/python3 -I -W error -c '
import vmha.agents.hypervisor.connection, libvirt
import vmha.agents.domainxml.document, lxml.etree
import vmha.fence.ipmi.session, pyghmi.ipmi.private.session
import vmha.fence.redfish.channel, vmha.fence.redfish.power
'
"""


@pytest.fixture(params=["bookworm", "trixie"])
def bare_system(
    request: pytest.FixtureRequest, debs: dict[str, Path], tmp_path: Path
) -> Iterator[OverlayRoot]:
    named = {name for deb in debs.values() for name in _dependencies(deb)}
    wanted = sorted(named - set(debs))
    below = roots.base(request.param, Progress(sys.stderr), wanted=wanted)
    root = OverlayRoot(tmp_path, below)
    yield root
    root.close()


@pytest.mark.long
def test_it_installs_and_answers_on_a_bare_system(
    bare_system: OverlayRoot, debs: dict[str, Path]
) -> None:
    install(bare_system, list(debs.values()))
    shown = bare_system.output(["sh", "-euc", USE])
    assert '<resource-agent name="VirtualMachine"' in shown
    assert '<resource-agent name="fence_vmha_ipmi"' in shown
    assert '<resource-agent name="fence_vmha_redfish"' in shown


def _dependencies(deb: Path) -> list[str]:
    """Return the first choice of each; dpkg checks the versions when it installs."""
    field = run(["dpkg-deb", "--field", str(deb), "Depends"], 30).stdout
    return re.findall(r"(?:^|,)\s*([a-z0-9.+-]+)", field)
