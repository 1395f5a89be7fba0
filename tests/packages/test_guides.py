"""The guides in docs/: what both shells configure is run, section by section.

Kinds of blocks: ``sh pcs`` and ``sh crm`` are run as they stand on a configuration of
their page; ``sh here`` is run in the root that the packages are installed in; ``sh
setup`` writes a corosync.conf; ``sh nodes`` needs real machines, its syntax alone is
checked; ``xml`` and ``yaml`` are read by what reads them. Plain ``sh`` has lines of
``vmha`` alone (tests/unit/heartbeat/test_pages.py), ``console`` shows what it answers.

Every page is read. One whose blocks need more than a guest and a fence device names its
own test in a line ``<!-- tested by tests/… -->``.
"""

from __future__ import annotations

import re
import subprocess
from typing import Any
from xml.etree import ElementTree as ET

import pytest
import yaml
from packages.conftest import ROOT
from packages.overlay import OverlayRoot

CIB = "/tmp/guide-cib.xml"
DOCS = ROOT / "docs"
PAGES = sorted(str(path.relative_to(DOCS)) for path in DOCS.rglob("*.md"))
OWN_TEST = re.compile(r"^<!-- tested by (\S+) -->$", re.MULTILINE)
GUIDES = [
    page for page in PAGES if not OWN_TEST.search((DOCS / page).read_text("utf-8"))
]
KINDS = {"sh pcs", "sh crm", "sh here", "sh setup", "sh nodes", "xml", "yaml", "text"}
KINDS |= {"sh", "console", "sudoers", "json", "ini"}
# It begins with an empty configuration; a section of another page, with a guest.
BY_HAND = "tutorial/by-hand.md"
STORAGE_AGENTS = re.compile(r"ocf:\w+:(Filesystem|LVM-activate|drbd|StorageGuard)\b")
TIME_S = 120
# What a shell leaves behind that says no more than the default.
DEFAULTS = {("target-role", "Started"), ("is-managed", "true")}
NODES = ("node1", "node2", "node3")
# A guest and a fence device, as the pages before have made them.
STARTED = """
<primitive id='web' class='ocf' provider='vmha' type='VirtualMachine'>
  <instance_attributes id='web-i'>
    <nvpair id='web-i-config' name='config' value='/srv/guests/web.xml'/>
  </instance_attributes>
  <meta_attributes id='web-m'>
    <nvpair id='web-m-migrate' name='allow-migrate' value='true'/>
  </meta_attributes>
  <operations>
    <op id='web-monitor-interval-10s' name='monitor' interval='10s' timeout='30s'/>
  </operations>
</primitive>
<primitive id='fence-rack' class='stonith' type='fence_vmha_ipmi'/>
"""


def blocks(page: str) -> list[tuple[str, str, str]]:
    """Return section, kind and text of each block of a page."""
    text = (DOCS / page).read_text(encoding="utf-8")
    found = []
    for part in re.split(r"^(?=## )", text, flags=re.MULTILINE):
        title = part.partition("\n")[0].removeprefix("## ")
        for kind, body in re.findall(
            r"^```([^\n]*)\n(.*?)^```$", part, re.MULTILINE | re.DOTALL
        ):
            found.append((title, kind, body))
    return found


ALL = [(page, *block) for page in GUIDES for block in blocks(page)]


def sections(shell: str) -> list[tuple[str, str, str]]:
    """Return what a shell runs: whole pages, or sections that stand by themselves."""
    made: dict[tuple[str, str], str] = {}
    for page, title, kind, body in ALL:
        if kind == f"sh {shell}":
            key = (page, title if page != BY_HAND else "")
            made[key] = made.get(key, "") + body
    return [(page, title, body) for (page, title), body in made.items()]


RUN = sorted({(p, t) for shell in ("pcs", "crm") for p, t, _ in sections(shell)})


def test_every_block_is_of_a_kind_that_is_run_or_marked() -> None:
    kinds = {(page, kind) for page in PAGES for _, kind, _ in blocks(page)}
    assert kinds
    assert [(page, kind) for page, kind in kinds if kind not in KINDS] == []


def test_a_page_that_names_its_own_test_is_read_by_it() -> None:
    for page in PAGES:
        for test in OWN_TEST.findall((DOCS / page).read_text("utf-8")):
            assert page in (ROOT / test).read_text("utf-8"), f"{test} knows no {page}"


@pytest.mark.parametrize(
    ("page", "title"),
    [
        pytest.param(page, title, marks=() if page == BY_HAND else pytest.mark.long)
        for page, title in RUN
    ],
)
def test_the_shells_accept_it_and_configure_the_same(
    installed: OverlayRoot, page: str, title: str
) -> None:
    made = []
    is_storage = False
    for shell in ("pcs", "crm"):
        for body in [b for p, t, b in sections(shell) if (p, t) == (page, title)]:
            is_storage |= bool(STORAGE_AGENTS.search(body))
            has_guest = page != BY_HAND
            made.append(_meaning(_configured(installed, shell, body, has_guest)))
    assert len(made) == 2 or not (is_storage or page == BY_HAND)
    assert made[0] == made[-1]
    if is_storage:
        for kind, key in (("rsc_order", "then"), ("rsc_colocation", "rsc")):
            assert (key, "web") in {pair for one in made[0][kind] for pair in one}


@pytest.mark.parametrize(
    ("page", "body"), [(p, b) for p, _, kind, b in ALL if kind == "sh here"]
)
def test_a_command_for_an_installed_node_works(
    installed: OverlayRoot, page: str, body: str
) -> None:
    _configured(installed, "pcs", "", True)
    said = installed.run(["env", f"CIB_file={CIB}", "sh", "-euc", body])
    assert said.returncode == 0, f"{page}: {said.stdout}{said.stderr}"


def test_the_cluster_that_is_set_up_is_one_that_corosync_takes(
    installed: OverlayRoot,
) -> None:
    commands = [body.strip() for _, _, kind, body in ALL if kind == "sh setup"]
    assert commands
    for command in commands:
        place = "/tmp/guide-corosync.conf"
        key = "head -c 256 /dev/urandom > /etc/corosync/authkey"
        installed.output(["sh", "-c", f"rm -f {place}; {key}"])
        setup = command.replace(
            "cluster setup ", f"cluster setup --corosync_conf={place} "
        )
        installed.output(["sh", "-euc", setup])
        installed.output(["corosync", "-t", "-c", place])


def test_what_needs_real_nodes_is_at_least_shell() -> None:
    for page in PAGES:
        for _, kind, body in blocks(page):
            if kind == "sh nodes":
                if page in GUIDES:
                    assert body.startswith("# on "), f"{page} does not say where"
                checked = subprocess.run(
                    ["bash", "-nc", body], capture_output=True, text=True, check=False
                )
                assert (checked.returncode, checked.stderr) == (0, ""), body


def test_the_xml_is_libvirts(installed: OverlayRoot) -> None:
    for page, _, kind, body in ALL:
        if kind == "xml":
            text = body if body.startswith("<domain") else _domain_with(body)
            installed.run(["sh", "-c", "cat > /tmp/guide.xml"], text)
            check = ["virt-xml-validate", "/tmp/guide.xml", "domain"]
            said = installed.run(check)
            assert said.returncode == 0, f"{page}: {said.stdout}{said.stderr}"


def test_the_playbook_names_agents_and_parameters_that_there_are(
    installed: OverlayRoot,
) -> None:
    (playbook,) = [body for *_, body in ALL if "ha_cluster_resource_primitives" in body]
    (play,) = yaml.safe_load(playbook)
    primitives = play["vars"]["ha_cluster_resource_primitives"]
    assert len(primitives) == 2
    for one in primitives:
        ask = ["crm_resource", "--show-metadata", one["agent"]]
        metadata = ET.fromstring(installed.output(ask))  # noqa: S314
        known = {p.get("name") for p in metadata.iter("parameter")}
        given = {pair["name"] for pair in one["instance_attrs"][0]["attrs"]}
        assert given - {"pcmk_host_list"} <= known
        actions = {action.get("name") for action in metadata.iter("action")}
        assert {operation["action"] for operation in one["operations"]} <= actions


def _configured(
    installed: OverlayRoot, shell: str, body: str, has_guest: bool
) -> ET.Element:
    nodes = "".join(
        f"<node id='{number}' uname='{name}'/>" for number, name in enumerate(NODES, 1)
    )
    empty = installed.output(["cibadmin", "--empty"])
    filled = empty.replace("<cib ", "<cib have-quorum='1' ", 1)
    filled = filled.replace("<nodes/>", f"<nodes>{nodes}</nodes>")
    if has_guest:
        filled = filled.replace("<resources/>", f"<resources>{STARTED}</resources>")
    installed.run(["sh", "-c", f"cat > {CIB}"], filled)
    if shell == "pcs":
        body = re.sub(r"^pcs ", f"pcs -f {CIB} ", body, flags=re.MULTILINE)
    else:
        body = _in_one_session(body)
    said = installed.run(
        ["env", f"CIB_file={CIB}", "sh", "-euc", body], timeout_s=TIME_S
    )
    assert said.returncode == 0, said.stdout + said.stderr
    # pcs 0.12 asks the agent itself, and the tests' kernel need not have DRBD.
    no_module = "modinfo: ERROR: Module drbd not found."
    assert "ERROR" not in (said.stdout + said.stderr).replace(no_module, "")
    return ET.fromstring(installed.output(["cat", CIB]))  # noqa: S314


def _in_one_session(body: str) -> str:
    """Give all lines of ``crm configure`` to one crm: each start costs a second."""
    lines = body.splitlines()
    first = "crm configure "
    inner = [line.removeprefix(first) for line in lines if line.startswith(first)]
    others = [line for line in lines if not line.startswith(first)]
    session = "\n".join(["crm <<'END'", "configure", *inner, "commit", "quit", "END"])
    return "\n".join([session if inner else "", *others])


def _meaning(cib: ET.Element) -> dict[str, Any]:
    """Return what a configuration says, without the ids that each shell invents."""
    found: dict[str, Any] = {}
    for kind in ("primitive", "clone", "group"):
        for one in cib.iter(kind):
            found[one.get("id", "")] = (
                one.get("type"),
                _pairs(one, "instance_attributes"),
                _pairs(one, "meta_attributes"),
                [
                    inner.get("id")
                    for inner in one
                    if inner.tag in ("primitive", "group")
                ],
                sorted(
                    (op.get("interval"), op.get("role"), op.get("on-fail"))
                    for op in one.iterfind("operations/op[@name='monitor']")
                ),
            )
    for tag in ("rsc_order", "rsc_colocation", "rsc_location"):
        found[tag] = sorted(_constraint(one) for one in cib.iter(tag))
    for tag in ("crm_config", "rsc_defaults", "op_defaults"):
        node = cib.find(f".//{tag}")
        pairs = node.iterfind(".//nvpair") if node is not None else ()
        found[tag] = {pair.get("name"): pair.get("value") for pair in pairs}
    return found


def _pairs(node: ET.Element, kind: str) -> dict[str, str]:
    return {
        pair.get("name", ""): pair.get("value", "")
        for pair in node.iterfind(f"./{kind}/nvpair")
        if (pair.get("name"), pair.get("value")) not in DEFAULTS
    }


def _constraint(one: ET.Element) -> list[tuple[str, str]]:
    said = {key: value for key, value in one.items() if key != "id"}
    if said.pop("kind", "Mandatory") != "Mandatory":
        said["kind"] = one.get("kind", "")
    for key in ("first-action", "then-action"):
        if said.get(key) == "start":
            del said[key]
    if said.get("rsc-role") == "Started":
        del said["rsc-role"]
    said.setdefault("score", "INFINITY" if one.tag == "rsc_colocation" else "")
    return sorted(said.items())


def _domain_with(part: str) -> str:
    if not part.startswith("<metadata"):
        part = f"<devices>{part}</devices>"
    return (
        "<domain type='kvm'><name>web</name><memory>2097152</memory>"
        f"<os><type>hvm</type></os>{part}</domain>"
    )
