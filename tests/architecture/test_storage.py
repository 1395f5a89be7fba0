"""Commands work through the interface of ``storage/``, and name no kind of it."""

import re

from architecture.test_imports import CAPABILITIES
from lab.checkout.source import production

MIRROR = re.compile("mirror|drbd", re.IGNORECASE)
KINDS = (
    *("vmha.agents.mirror", "vmha.heartbeat.render.mirror"),
    *(f"vmha.heartbeat.storage.{name}" for name in ("folder", "mirror", "pair")),
    *(f"vmha.heartbeat.storage.{name}" for name in ("local_mirror", "volumes")),
)
# These work on one guest's disks.
OPERATIONS = (
    "add",
    "backup",
    "clone",
    "create",
    "remove",
    "resize",
    "site",
    "snapshot",
)

# The mirror itself is their subject, or the word is not theirs to choose.
ABOUT_MIRRORS = {
    "mirror/": "repairs and verifies them",
    "setup/": "prepares the nodes' disks and link",
    "doctor/": "judges the state of both copies",
    "history/": "sends alerts and metrics about that state",
    "nodes/": "waits for the resync before a node leaves",
    "importing/": "writes the cluster file's key mirror",
    "guests/deletion_journal.py": "has the stored field mirror, for any kind's name",
    "site/host_ends.py": "has libvirt's element <mirror>, which is a copy job",
}

MODULES = [m for m in production() if m.path.startswith("heartbeat/")]


def _inside(module):
    return module.path.removeprefix("heartbeat/")


def test_no_capability_names_a_kind_of_storage():
    own = [m for m in MODULES if _inside(m).split("/")[0] in CAPABILITIES]
    naming = [m for m in own if MIRROR.search(m.text) or m.imports_any(*KINDS)]
    paths = [_inside(module) for module in naming]
    assert [path for path in paths if not path.startswith((*ABOUT_MIRRORS,))] == []
    unused = [e for e in ABOUT_MIRRORS if not any(p.startswith(e) for p in paths)]
    assert unused == []


def test_no_operation_on_a_guests_disks_imports_a_kind_of_storage():
    for name in OPERATIONS:
        own = [m for m in MODULES if re.match(rf"api/{name}[./_]", _inside(m))]
        assert own, name
        assert [m.path for m in own if m.imports_any(*KINDS)] == []


def test_only_the_table_of_kinds_imports_one():
    classes = ("vmha.heartbeat.storage.folder", "vmha.heartbeat.storage.mirror")
    importers = [_inside(m) for m in MODULES if m.imports_any(*classes)]
    assert importers == ["storage/kinds.py"]
