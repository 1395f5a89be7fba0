"""Arrows point downwards, and each outside library has one door."""

import ast
import re
import sys
from symtable import symtable

from lab.checkout.source import Module, everything, production, walk
from lab.tiers.declared import TIERS as DECLARED

# What a floor must not know of: only heartbeat sees the other two.
ABOVE = {
    "vmha.agents": ("vmha.fence", "vmha.heartbeat"),
    "vmha.fence": (
        "vmha.heartbeat",
        "vmha.agents.hypervisor",
        "vmha.agents.domainxml",
        "vmha.agents.vm",
        "vmha.agents.capacity",
        "vmha.agents.pacemaker",
    ),
}
DOORS = {
    "guestfs": ("heartbeat/backup/files/appliance.py",),
    "jinja2": ("heartbeat/history/report/page.py",),
    "libvirt": ("agents/hypervisor/",),
    "nbd": ("heartbeat/site/nbd.py",),
    "pyghmi": ("fence/ipmi/inside.py", "fence/ipmi/wire.py"),
    "rados": ("agents/health/storage/pool.py",),
    "lxml": ("agents/domainxml/", "heartbeat/"),
}
TOO_SLOW_EVERYWHERE = ("importlib.metadata", "xml.sax.saxutils", "urllib", "asyncio")

# What a person asks for: one folder of heartbeat/ each, also those that are planned.
CAPABILITIES = (
    "setup",
    "importing",
    "doctor",
    "history",
    "drill",
    "backup",
    "snapshot",
    "site",
    "guests",
    "nodes",
    "switch",
    "timing",
    "mirror",
    "recovery",
    "service",
    "load",
    "support",
    "acceptance",
)

# What they stand on: each imports only those that are named after it.
FOUNDATIONS = (
    "apply",
    "domain",
    "storage",
    "operation",
    "forecast",
    "records",
    "cluster",
    "clusterfile",
    "corosync",
    "render",
    "text",
)

# The folder libvirt is not among them: that name is the library's.
TIERS = ("architecture", *(t.name for t in DECLARED if t.name != "libvirt"))

EMBEDDED_IMPORT = re.compile(r"from (vmha\.[\w.]+) import (\w+(?:, \w+)*)")

MODULES = production()


def _names(modules: list[Module]) -> list[str]:
    return [module.path for module in modules]


def test_no_floor_imports_what_stands_above_it() -> None:
    offenders = []
    for floor, above in ABOVE.items():
        own = [m for m in MODULES if f"{m.name}.".startswith(f"{floor}.")]
        assert own, floor
        offenders += [m for m in own if m.imports_any(*above)]
    assert _names(offenders) == []


def test_only_api_and_command_import_a_capability() -> None:
    """What two capabilities need moves one floor down, where both may import it."""
    offenders = []
    for module in MODULES:
        floor, room = module.path.split("/")[:2]
        if floor == "heartbeat" and room not in ("command", "api", "bin"):
            others = [f"vmha.heartbeat.{c}" for c in CAPABILITIES if c != room]
            if module.imports_any(
                "vmha.heartbeat.command", "vmha.heartbeat.api", *others
            ):
                offenders.append(module.path)
    assert offenders == []


def test_no_api_operation_imports_another() -> None:
    """An api module is an operation if the command uses it."""
    api = [m for m in MODULES if m.path.startswith("heartbeat/api/")]
    commands = [m for m in MODULES if m.path.startswith("heartbeat/command/")]
    used = {name for command in commands for name in command.imports()}
    operations = {m.name for m in api if m.name in used and "__init__" not in m.path}
    assert "vmha.heartbeat.api.create" in operations
    offenders = [
        (module.path, name)
        for module in api
        for name in operations.intersection(module.imports())
    ]
    assert offenders == []


def test_the_api_knows_no_command_line() -> None:
    api = [m for m in MODULES if m.path.startswith("heartbeat/api/")]
    above = ("vmha.heartbeat.command", "argparse", "rich")
    assert _names([m for m in api if m.imports_any(*above)]) == []


def test_the_command_reaches_cluster_and_nodes_only_through_the_api() -> None:
    effects = (
        *("subprocess", "vmha.agents.protocol.process", "vmha.agents.pacemaker"),
        *("vmha.agents.hypervisor", "vmha.heartbeat.operation.claim"),
        *(f"vmha.heartbeat.cluster.{name}" for name in ("live", "observed", "remote")),
    )
    commands = [m for m in MODULES if m.path.startswith("heartbeat/command/")]
    assert _names([m for m in commands if m.imports_any(*effects)]) == []
    through_context = re.compile(r"context\.(cluster|nodes|tools|view|state|claim)\b")
    assert _names([m for m in commands if through_context.search(m.text)]) == []


def test_what_capabilities_stand_on_has_no_circle() -> None:
    offenders = []
    for module in MODULES:
        floor, room = module.path.split("/")[:2]
        if floor == "heartbeat" and room in FOUNDATIONS:
            above = FOUNDATIONS[: FOUNDATIONS.index(room)]
            if module.imports_any(*(f"vmha.heartbeat.{one}" for one in above)):
                offenders.append(module.path)
    assert offenders == []


def test_each_outside_library_is_imported_in_one_place() -> None:
    offenders = [
        (module.path, library)
        for library, doors in DOORS.items()
        for module in MODULES
        if not module.path.startswith(doors) and module.imports_any(library)
    ]
    assert offenders == []


def test_the_protocol_needs_the_standard_library_and_itself_only() -> None:
    foreign = [
        (module.path, name)
        for module in MODULES
        if module.path.startswith("agents/protocol/")
        for name in module.imports()
        if name.split(".")[0] not in sys.stdlib_module_names
        and not f"{name}.".startswith("vmha.agents.protocol.")
    ]
    assert foreign == []


def test_agents_and_fence_load_nothing_that_costs_tens_of_milliseconds() -> None:
    quick = [m for m in MODULES if not m.path.startswith("heartbeat/")]
    assert _names([m for m in quick if m.imports_any(*TOO_SLOW_EVERYWHERE)]) == []


def test_what_observes_a_guest_knows_of_no_action() -> None:
    room = [m for m in MODULES if m.path.startswith("agents/vm/presence/")]
    assert room
    above = [
        (module.path, name)
        for module in room
        for name in module.imports()
        if name.startswith("vmha.agents.vm.")
        and not f"{name}.".startswith("vmha.agents.vm.presence.")
    ]
    assert above == []


def test_tests_stand_on_the_lab_and_on_no_other_tier() -> None:
    """What two tiers need is in tests/lab, which knows of none of them."""
    tests = [m for m in everything() if m.path.startswith("tests/")]
    offenders = []
    for module in tests:
        own = module.path.split("/")[1]
        others = [folder for folder in TIERS if folder != own]
        if module.imports_any(*others):
            offenders.append(module.path)
    assert offenders == []


def test_scripts_in_strings_import_only_what_exists() -> None:
    """No other check reads them, and most run only with --long."""
    texts = {module.name: module.text for module in MODULES}
    imports = [
        (module.path, origin, name)
        for module in everything()
        if module.path != "tests/lab/releases/stored_recorder.py"  # for older releases
        for node in walk(module.tree)
        if isinstance(node, ast.Constant) and isinstance(node.value, str)
        for origin, names in EMBEDDED_IMPORT.findall(node.value)
        for name in names.split(", ")
    ]
    assert imports
    missing = [
        (path, origin, name)
        for path, origin, name in imports
        if f"{origin}.{name}" not in texts
        and name not in symtable(texts.get(origin, ""), path, "exec").get_identifiers()
    ]
    assert missing == []
