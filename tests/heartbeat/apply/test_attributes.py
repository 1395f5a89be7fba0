"""What counts over what in a CIB: vmha reads it as Pacemaker's own tools do."""

from __future__ import annotations

import subprocess
from typing import TYPE_CHECKING

import pytest
from lxml import etree

from vmha.agents import cib

if TYPE_CHECKING:
    from pathlib import Path


def pairs(tag: str, ident: str, score: str = "", **values: str) -> str:
    """Return a set of attributes."""
    inside = "".join(
        f'<nvpair id="{ident}-{name}" name="{name}" value="{value}"/>'
        for name, value in values.items()
    )
    scored = f' score="{score}"' if score else ""
    return f'<{tag} id="{ident}"{scored}>{inside}</{tag}>'


META, OWN = "meta_attributes", "instance_attributes"
TEXT = f"""<cib crm_feature_set="3.0.14" validate-with="pacemaker-3.0" epoch="1"
 num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes/><resources>
<template id="t" class="ocf" provider="heartbeat" type="Dummy">
{pairs(META, "t1", priority="7", stickiness="77")}
{pairs(META, "t2", "9", threshold="79")}{pairs(OWN, "t3", state="template")}</template>
<group id="g">{pairs(META, "g1", priority="6", timeout="66")}
<primitive id="a" template="t">
{pairs(META, "a1", priority="1", threshold="1", both="first")}
{pairs(META, "a2", priority="2", both="second")}
{pairs(META, "a3", "5", stickiness="5")}{pairs(META, "a4", stickiness="4")}
{pairs(OWN, "a5", state="own", later="1")}{pairs(OWN, "a6", later="2")}
{pairs(OWN, "a7", "3", high="3")}{pairs(OWN, "a8", "4", high="4")}
</primitive></group></resources><constraints/><rsc_defaults>
{pairs(META, "d1", timeout="99", default="first")}{pairs(META, "d2", default="second")}
</rsc_defaults></configuration><status/></cib>"""


@pytest.mark.parametrize("name", ["priority", "both", "stickiness", "threshold"])
@pytest.mark.parametrize("parser", ["ElementTree", "lxml"])
def test_meta_attributes_have_pacemakers_precedence(
    name: str, parser: str, tmp_path: Path
) -> None:
    asked = _read(parser).meta("a")
    assert asked[name] == _tool(tmp_path, "--meta", name)


@pytest.mark.parametrize("name", ["timeout", "default"])
def test_a_group_counts_before_the_defaults(name: str, tmp_path: Path) -> None:
    assert _read("lxml").meta("a")[name] == _tool(tmp_path, "--meta", name)


@pytest.mark.parametrize("name", ["state", "later", "high"])
def test_parameters_have_pacemakers_precedence(name: str, tmp_path: Path) -> None:
    asked = _read("ElementTree").parameters("a") or {}
    assert asked[name] == _tool(tmp_path, "", name)


def _read(parser: str) -> cib.Configuration:
    if parser == "lxml":
        return cib.Configuration(etree.fromstring(TEXT))
    return cib.parse(TEXT)


def _tool(folder: Path, kind: str, name: str) -> str:
    path = folder / "cib.xml"
    path.write_text(TEXT, encoding="utf-8")
    words = ["crm_resource", "--resource", "a", *([kind] if kind else [])]
    return subprocess.run(
        [*words, "--get-parameter", name],
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
        env={"PATH": "/usr/sbin:/usr/bin", "CIB_file": str(path)},
    ).stdout.strip()
