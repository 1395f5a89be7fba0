"""What is rendered is judged by the tools it is for: Pacemaker, pcs, crm, Corosync."""

from __future__ import annotations

import dataclasses
import os
import shutil
import subprocess
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from lab.clusters.examples import (
    COMPACT,
    MIRRORED,
    THREE,
    TWO,
    configuration,
    deadline,
    rendered,
)
from lxml import etree

from vmha.heartbeat.apply.difference import changes
from vmha.heartbeat.cluster import options
from vmha.heartbeat.cluster.live import parsed
from vmha.heartbeat.clusterfile.reading import parse
from vmha.heartbeat.corosync import conf, reading
from vmha.heartbeat.forecast.scheduler import decide
from vmha.heartbeat.forecast.state import with_state
from vmha.heartbeat.render import cib, crm, pcs
from vmha.heartbeat.render.configuration import NodeSettings

if TYPE_CHECKING:
    from vmha.heartbeat.render.configuration import Configuration

TIMEOUT_S = 60
WHOLE = {"app1": "n1", "db1": "n1", "own": "n3", "web1": "n1", "web2": "n2"}
STRIP = TWO.replace(
    "{agent: fence_vmha_ipmi, ip: 10.0.9.1, password_file: /etc/bmc}",
    "{agent: fence_apc, ip: 10.0.9.9, plug: 1, options: {password_script: /etc/strip}}",
).replace(
    "{agent: fence_vmha_ipmi, ip: 10.0.9.2, password_file: /etc/bmc}",
    "{agent: fence_apc, ip: 10.0.9.9, plug: 2, options: {password_script: /etc/strip}}",
)
FILES = pytest.mark.parametrize(
    "text", [THREE, TWO, STRIP], ids=["three", "two", "strip"]
)


def _run(words: list[str], environ: dict[str, str] | None = None) -> str:
    """Run a program that must succeed."""
    done = subprocess.run(
        words,
        check=False,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
        env={**os.environ, "LC_ALL": "C.UTF-8", **(environ or {})},
    )
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def _needs(program: str) -> None:
    if shutil.which(program) is None:
        pytest.skip(f"needs {program}")


def _blank(whole: Configuration, path: Path) -> Path:
    """Write the CIB of a cluster that has the nodes and nothing else."""
    bare = dataclasses.replace(
        whole,
        properties={},
        resources=(),
        constraints=(),
        fencing_levels=(),
        alerts=(),
        nodes=tuple(
            NodeSettings(node.name) for node in whole.nodes if not node.is_remote
        ),
    )
    schema = cib.document(whole).get("validate-with")
    path.write_text(cib.text(bare).replace(cib.SCHEMA, schema), encoding="utf-8")
    return path


@FILES
def test_pacemaker_finds_nothing_wrong_in_the_cib(text: str, tmp_path: Path) -> None:
    _needs("crm_verify")
    path = tmp_path / "cib.xml"
    whole = with_state(rendered(text), {})
    path.write_bytes(etree.tostring(whole))
    _run(["crm_verify", "--verbose", "--xml-file", str(path)])


def test_pcs_makes_the_same_configuration(tmp_path: Path) -> None:
    _compare_pcs(tmp_path, COMPACT)


def _compare_pcs(tmp_path: Path, text: str) -> None:
    _needs("pcs")
    whole = configuration(parse(text, "vmha.yaml"))
    path = _blank(whole, tmp_path / "cib.xml")
    for words in pcs.commands(whole):
        if words[0] == "cibadmin":
            _run(words, {"CIB_file": str(path)})
            continue
        # The agents may not be installed where this runs; nothing else is overlooked.
        is_agent = words[1] in ("resource", "stonith") and "create" in words
        forced = ["--force"] if is_agent and "--force" not in words else []
        _run(["pcs", "-f", str(path), *words[1:], *forced])
    assert changes(cib.document(whole), parsed(path.read_text("utf-8"))) == ()


@pytest.mark.long
def test_pcs_and_crm_make_the_same_rules_for_mirrors(tmp_path: Path) -> None:
    _compare_pcs(tmp_path, MIRRORED)
    test_crm_makes_the_same_configuration(MIRRORED, tmp_path)


@pytest.mark.long
def test_pcs_and_crm_make_the_same_storages(tmp_path: Path) -> None:
    text = (
        "cluster: {name: c}\nnodes: {n1: {}, n2: {}}\nstorages:\n"
        "  nas: {folder: /srv/a b, default: true}\n"
        "  san: {lvm: guests}\n  ceph: {rbd: guests, user: libvirt}\n"
        "guests: {web: {config: /w.xml, cpu: 1, memory_mib: 512, lvm: san/web}}\n"
    )
    _compare_pcs(tmp_path, text)
    test_crm_makes_the_same_configuration(text, tmp_path)


@pytest.mark.long
def test_pcs_and_crm_make_the_same_lockstep(tmp_path: Path) -> None:
    text = (
        "cluster: {name: c}\nnodes: {n1: {}, n2: {}}\n"
        "guests: {web: {config: /w.xml, cpu: 1, memory_mib: 512, lockstep: true}}\n"
    )
    _compare_pcs(tmp_path, text)
    test_crm_makes_the_same_configuration(text, tmp_path)


@pytest.mark.long
def test_pcs_and_crm_make_the_same_host_groups(tmp_path: Path) -> None:
    text = (
        "cluster: {name: c}\nnodes: {n1: {host_group: a}}\n"
        "guests: {web: {cpu: 1, memory_mib: 512, host_group: a}}\n"
    )
    _compare_pcs(tmp_path, text)
    test_crm_makes_the_same_configuration(text, tmp_path)


@pytest.mark.long
def test_pcs_and_crm_make_the_same_remote_host(tmp_path: Path) -> None:
    host = "r1: {remote: true, capacity: {cpu: 8, memory_mib: 8192}}"
    text = TWO.replace("nodes:\n", f"nodes:\n  {host}\n", 1)
    assert text != TWO
    _compare_pcs(tmp_path, text)
    test_crm_makes_the_same_configuration(text, tmp_path)


@pytest.mark.long
def test_pcs_and_crm_make_the_same_guest_node(tmp_path: Path) -> None:
    guest = "guests:\n  inner: {cpu: 1, memory_mib: 512, cluster_node: true}\n"
    text = TWO.partition("guests:")[0] + guest
    _compare_pcs(tmp_path, text)
    test_crm_makes_the_same_configuration(text, tmp_path)


@pytest.mark.long
def test_pcs_and_crm_make_the_same_sites(tmp_path: Path) -> None:
    text = TWO.partition("guests:")[0] + (
        "sites: {south: {hosts: [s1, 's2:22'], networks: {br0: br1, br2: br3}}}\n"
        "guests: {db: {cpu: 1, memory_mib: 512, replica: {site: south}}}\n"
    )
    _compare_pcs(tmp_path, text)
    test_crm_makes_the_same_configuration(text, tmp_path)


def test_pcs_0_12_gets_no_milliseconds_in_operations() -> None:
    text = "cluster: {name: c}\nnodes: {n1: {}, r1: {remote: true}}"
    script = pcs.text(configuration(parse(text, "vmha.yaml")))
    assert "op monitor interval=1s timeout=11s" in script
    assert 'interval="250ms" timeout="10001ms"' in script.partition("cibadmin")[2]


@pytest.mark.parametrize(("operator", "count"), [("and", 0), ("or", 1)])
def test_the_default_operator_of_pcs_0_12_is_no_change(
    operator: str, count: int
) -> None:
    text = (
        "cluster: {name: c}\nnodes: {n1: {host_group: a}}\n"
        "guests: {web: {cpu: 1, memory_mib: 512, host_group: a}}\n"
    )
    before, after = rendered(text), rendered(text)
    rule = next(rule for rule in after.iter("rule") if not rule.get("boolean-op"))
    rule.set("boolean-op", operator)
    assert len(changes(before, after)) == count


def test_pcs_makes_the_same_map_of_plugs(tmp_path: Path) -> None:
    _needs("pcs")
    whole = configuration(parse(STRIP, "vmha.yaml"))
    path = _blank(whole, tmp_path / "cib.xml")
    for words in pcs.commands(whole):
        if words[1] == "stonith":
            forced = ["--force"] if "create" in words else []
            _run(["pcs", "-f", str(path), *words[1:], *forced])
    (pair,) = parsed(path.read_text("utf-8")).iterfind(
        ".//nvpair[@name='pcmk_host_map']"
    )
    assert pair.get("value") == "n1:1;n2:2"


@FILES
def test_crm_makes_the_same_configuration(text: str, tmp_path: Path) -> None:
    _needs("crm")
    whole = configuration(parse(text, "vmha.yaml"))
    path = _blank(whole, tmp_path / "cib.xml")
    script = tmp_path / "vmha.crm"
    script.write_text(crm.text(whole), encoding="utf-8")
    words = ["crm", "-F", "configure", "load", "update", str(script)]
    _run(words, {"CIB_file": str(path), "HOME": str(tmp_path)})
    assert changes(cib.document(whole), parsed(path.read_text("utf-8"))) == ()


@pytest.mark.parametrize(
    "more", ["", "quorum: {qdevice: {host: 10.0.9.9}}\n"], ids=["alone", "arbiter"]
)
@FILES
def test_corosync_accepts_its_configuration(
    text: str, more: str, tmp_path: Path
) -> None:
    _needs("corosync")
    key = tmp_path / "authkey"
    key.write_bytes(bytes(range(256)))
    key.chmod(0o400)
    made = conf.text(parse(more + text, "vmha.yaml"))
    path = tmp_path / "corosync.conf"
    # Corosync wants its key, and itself among the nodes.
    here = made.replace("totem {\n", f"totem {{\n    keyfile: {key}\n")
    path.write_text(here.replace("10.0.0.1", "127.0.0.1"), encoding="utf-8")
    _run(["corosync", "-t", "-c", str(path)])
    seen = reading.parse(made)
    assert reading.has_two_node(seen) == (text != THREE and not more)
    assert reading.qdevice_host(seen) == ("10.0.9.9" if more else None)


def test_a_cluster_that_is_what_the_file_says_is_left_alone() -> None:
    _needs("crm_simulate")
    whole = with_state(rendered(THREE), {**WHOLE, "web3": "n3"})
    assert decide(whole, deadline()).actions == ()


def test_the_installed_pacemaker_says_which_options_it_has() -> None:
    _needs("crm_attribute")
    names = options.known(deadline())
    assert {"no-quorum-policy", "placement-strategy", "migration-limit"} <= names
    assert names & {"stonith-enabled", "fencing-enabled"}
    written = configuration(parse(THREE, "vmha.yaml"))
    assert options.spelt(written, names).properties.keys() <= names
