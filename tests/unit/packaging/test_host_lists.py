"""No upgrade and no switch takes a node's fencing away in silence."""

from __future__ import annotations

from importlib.machinery import SourceFileLoader
from importlib.util import module_from_spec, spec_from_loader
from pathlib import Path
from types import ModuleType
from xml.etree import ElementTree

import pytest
from lab.clusters.handmade import device, document, element
from lxml import etree

from vmha.heartbeat.switch.agents import Unfit
from vmha.heartbeat.switch.plan import planned

PACKAGING = Path(__file__).resolve().parents[3] / "packaging"
AWAY = element("rsc_location", id="r", rsc="ilo", node="alpha", score="-INFINITY")


def program(name: str) -> ModuleType:
    """Load one of packaging's programs as a module."""
    loader = SourceFileLoader(Path(name).name.replace("-", "_"), str(PACKAGING / name))
    spec = spec_from_loader(loader.name, loader)
    assert spec is not None
    module = module_from_spec(spec)
    loader.exec_module(module)
    return module


IN_USE = program("installed/in-use")


def cib(
    agent: str, parameters: dict[str, str], has_rule: bool = True
) -> ElementTree.Element:
    rules = (AWAY,) if has_rule else ()
    made = document(
        device("ilo", agent, **{"ip": "10.0.9.1", **parameters}),
        nodes=("alpha", "beta"),
        constraints=rules,
    )
    return ElementTree.fromstring(etree.tostring(made))  # noqa: S314 - made here


def test_a_device_without_a_list_gets_one_by_its_rules_when_it_is_switched() -> None:
    ((resource, agent),) = planned(cib("fence_ipmilan", {}), ["ilo"], False)
    assert (resource.node, agent) == ("alpha", "stonith:fence_vmha_ipmi")
    listed = cib("fence_ipmilan", {"pcmk_host_list": "beta"})
    ((resource, _),) = planned(listed, ["ilo"], False)
    assert resource.node == ""


@pytest.mark.parametrize(
    ("parameters", "has_rule"),
    [
        ({}, False),
        ({"plug": "beta"}, True),
        ({"pcmk_host_check": "status"}, True),
        ({"pcmk_host_check": "none", "pcmk_host_list": "alpha"}, True),
    ],
    ids=["no rule", "a contradiction", "status", "none"],
)
def test_a_device_of_unknown_owner_is_not_switched(
    parameters: dict[str, str], has_rule: bool
) -> None:
    configured = cib("fence_ipmilan", parameters, has_rule)
    with pytest.raises(Unfit, match="pcmk_host_list"):
        planned(configured, ["ilo"], False)


SET = "crm_resource --resource ilo --set-parameter pcmk_host_list --parameter-value "
DELETE = "crm_resource --resource ilo --delete-parameter pcmk_host_check"


@pytest.mark.parametrize(
    ("parameters", "has_rule", "commands"),
    [
        ({}, True, [SET + "alpha"]),
        ({}, False, [SET + "NODE"]),
        ({"pcmk_host_check": "status"}, True, [SET + "alpha", DELETE]),
        ({"pcmk_host_check": "status", "pcmk_host_list": "alpha"}, True, [DELETE]),
        ({"pcmk_host_list": "alpha"}, True, []),
        ({"pcmk_host_map": "alpha:1"}, True, []),
        ({"hosts": "alpha=10.0.9.1"}, True, []),
        ({"pcmk_host_check": "none"}, True, []),
    ],
)
def test_an_upgrade_names_the_commands_that_keep_a_device_working(
    parameters: dict[str, str], has_rule: bool, commands: list[str]
) -> None:
    configured = cib("fence_vmha_ipmi", parameters, has_rule)
    assert IN_USE.missing_list(configured, "ilo") == commands
