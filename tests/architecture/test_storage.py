"""Commands work through the interface of ``storage/``, and name no kind of it."""

import re

from architecture.test_imports import CAPABILITIES
from lab.checkout.source import production

MIRROR = re.compile("mirror|drbd", re.IGNORECASE)
KINDS = (
    *("vmha.agents.mirror", "vmha.heartbeat.render.mirror"),
    *("vmha.heartbeat.cluster.mirrors", "vmha.heartbeat.storage.mirror_redundancy"),
    *(f"vmha.heartbeat.storage.{name}" for name in ("folder", "mirror", "pair")),
    *(f"vmha.heartbeat.storage.{name}" for name in ("local_mirror", "volumes")),
)
# These work on one guest's disks, or take a node away from them.
OPERATIONS = (
    *("add", "backup", "clone", "create", "remove", "resize", "site", "snapshot"),
    *("balance", "drill", "maintain", "move", "power", "shutdown", "unblock"),
)

# Decision 0061: these repair mirrors, prepare them, or report on them.
ABOUT_MIRRORS = {
    "mirror": "adoption repair steps verification __init__",
    "setup": "admission mirror plan ports proof remote_hosts systems",
    "doctor": "assessment catalogue evidence facts overview problems source",
    "doctor/checks": "hosts mirrors placement",
    "doctor/node": "guests mirrors",
    "history": "metrics",
    "history/alerts": "cluster message mirrors news sender",
    "support": "collection secret_files",
}
# The word is not theirs to choose.
HOMONYMS = {
    "guests/deletion_journal.py": "has the stored field mirror, for any kind's name",
    "nodes/power/proposal.py": "has DRBD's threads among a host's foreign services",
    "site/host_ends.py": "has libvirt's element <mirror>, which is a copy job",
}

MODULES = [m for m in production() if m.path.startswith("heartbeat/")]


def _inside(module):
    return module.path.removeprefix("heartbeat/")


def test_no_capability_names_a_kind_of_storage():
    own = [m for m in MODULES if _inside(m).split("/")[0] in CAPABILITIES]
    naming = [m for m in own if MIRROR.search(m.text) or m.imports_any(*KINDS)]
    about = {
        f"{folder}/{name}.py"
        for folder, names in ABOUT_MIRRORS.items()
        for name in names.split()
    }
    assert {_inside(module) for module in naming} == about | HOMONYMS.keys()


def test_no_operation_on_a_guest_or_a_node_imports_a_kind_of_storage():
    for name in OPERATIONS:
        own = [m for m in MODULES if re.match(rf"api/{name}[./_]", _inside(m))]
        assert own, name
        assert [m.path for m in own if m.imports_any(*KINDS)] == []


def test_only_the_table_of_kinds_imports_one():
    names = ("folder", "mirror", "mirror_redundancy")
    classes = [f"vmha.heartbeat.storage.{name}" for name in names]
    importers = [_inside(m) for m in MODULES if m.imports_any(*classes)]
    assert importers == ["storage/kinds.py"]
