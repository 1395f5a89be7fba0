"""The examples of README.md and its tutorial, run on an empty configuration."""

from __future__ import annotations

import re
from xml.etree import ElementTree as ET

import pytest
from packages.conftest import ROOT
from packages.overlay import OverlayRoot

TUTORIAL = "docs/tutorial/existing-cluster.md"
CIB = "/tmp/readme-cib.xml"
DEVICES = {
    "README.md": {"fence-node1"},
    TUTORIAL: {"fence-node1", "fence-node2", "fence-node3"},
}


def _blocks(page: str, shell: str) -> list[str]:
    """Return the fenced blocks marked as commands of one cluster shell."""
    text = (ROOT / page).read_text(encoding="utf-8")
    return re.findall(rf"^```sh {shell}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


def _run(installed: OverlayRoot, script: str) -> str:
    return installed.output(["env", f"CIB_file={CIB}", "sh", "-euc", script])


@pytest.mark.parametrize("page", DEVICES)
@pytest.mark.parametrize("shell", ["pcs", "crm"])
def test_the_example_configures_a_valid_cluster(
    installed: OverlayRoot, page: str, shell: str
) -> None:
    example = _blocks(page, shell)[0]
    _run(installed, f"rm -f {CIB}; cibadmin --empty > {CIB}")
    if shell == "pcs":
        example = re.sub(r"^pcs ", f"pcs -f {CIB} ", example, flags=re.MULTILINE)
    _run(installed, example)
    _run(installed, f"crm_verify --xml-file={CIB}")
    primitives = _primitives(_run(installed, f"cat {CIB}"))
    assert primitives == dict.fromkeys(DEVICES[page], "fence_vmha_ipmi") | {
        "web": "VirtualMachine"
    }
    if page == TUTORIAL:
        assert "fence_vmha_ipmi" in _run(installed, _blocks(page, shell)[1])


@pytest.mark.parametrize("page", DEVICES)
def test_both_examples_configure_the_same(page: str) -> None:
    pcs, crm = (
        {
            re.sub(r"^\S+ ", "", value)
            for line in _blocks(page, shell)[0].splitlines()
            for value in re.findall(r'[a-z_]+=(?:"[^"]*"|\S+)', line)
        }
        for shell in ("pcs", "crm")
    )
    assert pcs == crm - {"interval=0"}


def test_the_switch_over_tables_know_every_parameter_of_the_predecessors(
    installed: OverlayRoot,
) -> None:
    page = (ROOT / "docs/reference/other-agents.md").read_text(encoding="utf-8")
    told = set(re.findall(r"`([a-z_*]+)`", page))
    for predecessor in (
        ["crm_resource", "--show-metadata", "ocf:heartbeat:VirtualDomain"],
        ["stonith_admin", "--metadata", "--agent", "fence_ipmilan"],
        ["stonith_admin", "--metadata", "--agent", "fence_redfish"],
    ):
        metadata = ET.fromstring(installed.output(predecessor))  # noqa: S314
        spelled = {p.attrib["name"] for p in metadata.iter("parameter")}
        names = {name.replace("-", "_") for name in spelled}
        untold = {name for name in names - told if not _starred(name, told)}
        assert untold == OF_EVERY_FENCE_AGENT & names


OF_EVERY_FENCE_AGENT = {
    *("action", "debug", "help", "plug_separator"),
    *("sudo", "verbose_level", "version"),
}


def _starred(name: str, told: set[str]) -> bool:
    """Tell whether a name is covered by one that ends in a star."""
    stars = tuple(word[:-1] for word in told if word.endswith("_*"))
    return name.startswith(stars)


def _primitives(cib: str) -> dict[str, str]:
    root = ET.fromstring(cib)  # noqa: S314
    return {p.attrib["id"]: p.attrib["type"] for p in root.iter("primitive")}
