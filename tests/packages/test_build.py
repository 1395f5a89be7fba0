"""The packages as files: what is in them, with which modes, and always the same."""

from __future__ import annotations

import hashlib
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest
from lab.cockpit import NOVNC
from lab.commands import run
from packages.conftest import BUILD, LINT_LIMIT_S, NAMES, ROOT

from vmha.agents.protocol.version import VERSION

PARTS = "/usr/lib/vmha/parts"
WEB = ROOT / "heartbeat/web"
PAGE = "/usr/share/cockpit/vmha"
WITH_MODULES = (
    "vmha-agents",
    "vmha-cluster",
    "vmha-common",
    "vmha-fence",
    "vmha-lockstep",
)
COMMANDS = ("vmha-common", "vmha-cluster")
# What the command reads of the agents and fence agents goes with what all share.
SHARED = (
    "agents/__init__.py",
    "agents/blockdevices.py",
    "agents/capacity/__init__.py",
    "agents/capacity/host.py",
    "agents/ceph.py",
    "agents/cib/",
    "agents/copied.py",
    "agents/domainxml/",
    "agents/health/__init__.py",
    "agents/health/node/__init__.py",
    "agents/health/node/findings.py",
    "agents/health/node/freeipmi.py",
    "agents/health/node/published.py",
    "agents/health/node/verdict.py",
    "agents/hypervisor/__init__.py",
    "agents/hypervisor/secret.py",
    "agents/hypervisor/uri.py",
    "agents/hypervisor/virsh.py",
    "agents/lockstep/__init__.py",
    "agents/lockstep/main.py",
    "agents/lockstep/parameters.py",
    "agents/lockstep/published.py",
    "agents/lockstep/validation.py",
    "agents/lvm/",
    "agents/mirror/",
    "agents/network/",
    "agents/pacemaker.py",
    "agents/pending.py",
    "agents/protocol/",
    "agents/restore/__init__.py",
    "agents/restore/blocks.py",
    "agents/restore/overlay.py",
    "agents/restore/request.py",
    "agents/restore/service.py",
    "agents/tpm/",
    "agents/vm/__init__.py",
    "agents/vm/declared/",
    "agents/vm/parameters.py",
    "agents/vm/migration/__init__.py",
    "agents/vm/migration/virsh_options.py",
    "fence/__init__.py",
    "fence/protocol/",
    *(
        f"fence/{kind}/{module}.py"
        for kind in ("ipmi", "redfish")
        for module in ("__init__", "access", "main", "parameters")
    ),
)
FLOORS = ("agents", "fence", "heartbeat")
FIXED = {
    "vmha-lockstep": {"/usr/lib/ocf/resource.d/vmha/LockstepMachine"},
    "vmha-cluster": {
        "/usr/lib/systemd/system/pacemaker.service.d/vmha-cluster.conf",
        "/usr/lib/systemd/system/pacemaker_remote.service.d/vmha-cluster.conf",
        "/usr/lib/systemd/system/vmha-alerts.service",
        "/usr/lib/systemd/system/vmha-boot.service",
        "/usr/lib/systemd/system/vmha-ups.service",
        "/usr/lib/systemd/system/vmha-balance.service",
        "/usr/lib/systemd/system/vmha-balance.timer",
        "/usr/lib/systemd/system/vmha-power.service",
        "/usr/lib/systemd/system/vmha-power.timer",
        "/usr/lib/systemd/system/vmha-replica.timer",
        "/usr/lib/systemd/system/vmha-replica.service",
        "/usr/lib/systemd/system/vmha-site-agree.timer",
        "/usr/lib/systemd/system/vmha-site-agree.service",
        "/usr/lib/tmpfiles.d/vmha-alerts.conf",
        "/usr/lib/vmha/alert",
        "/usr/lib/systemd/system/vmha-clock.service",
        "/usr/lib/systemd/system/vmha-clock.timer",
        "/usr/lib/systemd/system/vmha-ledger.service",
        "/usr/lib/systemd/system/vmha-ledger.timer",
        "/usr/lib/systemd/system/vmha-load.service",
        "/usr/lib/systemd/system/vmha-load.timer",
        "/usr/lib/systemd/system/vmha-backup.service",
        "/usr/lib/systemd/system/vmha-backup.timer",
        "/usr/lib/systemd/system/vmha-offsite.service",
        "/usr/lib/systemd/system/vmha-offsite.timer",
        "/usr/lib/systemd/system/vmha-restore-drill.service",
        "/usr/lib/systemd/system/vmha-restore-drill.timer",
        "/usr/lib/systemd/system/vmha-snapshots.service",
        "/usr/lib/systemd/system/vmha-snapshots.timer",
        "/usr/lib/systemd/system/vmha-mirror-verify.service",
        "/usr/lib/systemd/system/vmha-mirror-verify.timer",
        "/usr/lib/systemd/system/vmha-recover.service",
        "/usr/lib/systemd/system/vmha-recover.timer",
        "/usr/lib/systemd/system/vmha-verify.service",
        "/usr/share/vmha/monitoring/alerts.yml",
        "/usr/share/vmha/monitoring/dashboard.json",
        "/usr/share/vmha/switch-over",
    },
    "vmha-agents": {
        "/etc/needrestart/conf.d/vmha.conf",
        "/usr/lib/systemd/system/pacemaker.service.d/vmha.conf",
        "/usr/lib/systemd/system/pacemaker_remote.service.d/vmha.conf",
        "/usr/lib/vmha/stop-remote",
        "/usr/lib/tmpfiles.d/vmha.conf",
    },
    "vmha-common": {
        "/usr/lib/python3/dist-packages/vmha.py",
        "/usr/lib/vmha/assemble",
        "/usr/lib/vmha/in-use",
    },
}
PLACES = {
    "agents/resource.d": ("vmha-agents", "/usr/lib/ocf/resource.d/vmha"),
    "fence/sbin": ("vmha-fence", "/usr/sbin"),
    "heartbeat/bin": ("vmha-cluster", "/usr/sbin"),
}
TEXTS = ("/usr/share/doc/", "/usr/share/man/", "/usr/share/bash-completion/")
RUN_BY_A_PATH = (
    "/usr/sbin/",
    "/usr/lib/ocf/",
    "/usr/lib/vmha/",
    "/usr/share/vmha/switch-over",
)


class Entry(NamedTuple):
    """One line of a package's table of contents."""

    mode: str
    owner: str
    path: str


def test_every_module_is_in_one_package_and_nothing_else(debs: dict[str, Path]) -> None:
    wanted = {path for paths in FIXED.values() for path in paths}
    for path in modules():
        wanted.add(f"{PARTS}/{package_of(path)}/{path}")
    for folder, (_, place) in PLACES.items():
        wanted |= {f"{place}/{path.name}" for path in executables(folder)}
    found = [path for name in NAMES for path in files(debs[name])]
    builds = {f"{PARTS}/{name}/BUILD" for name in WITH_MODULES}
    assert sorted(found) == sorted(wanted | builds | page_files())


@pytest.mark.parametrize("name", NAMES)
def test_a_package_has_its_own_part_only(debs: dict[str, Path], name: str) -> None:
    wanted = page_files() if name == "vmha-cockpit" else set(FIXED.get(name, ()))
    for package, place in PLACES.values():
        if package == name:
            wanted.add(place)
    for path in files(debs[name]):
        where = path.rpartition("/")[0]
        assert path.startswith(f"{PARTS}/{name}/") or {path, where} & wanted, path


def test_fencing_needs_no_libvirt(debs: dict[str, Path]) -> None:
    needed = {"vmha-fence", "vmha-common"}
    depends = {word for name in needed for word in _depends(debs[name])}
    assert "python3-pyghmi" in depends
    assert not {"python3-libvirt", "vmha-agents", "vmha-cluster"} & depends


def test_the_command_needs_no_libvirt_and_no_agents(debs: dict[str, Path]) -> None:
    depends = {w for name in COMMANDS for w in _depends(debs[name])}
    assert {"python3-lxml", "python3-yaml"} <= depends
    assert not {"python3-libvirt", "python3-pyghmi"} & depends
    own = {word.partition(" ")[0] for word in depends if word.startswith("vmha")}
    assert own == {"vmha-common"}


def test_no_package_installs_cockpit_which_opens_a_port(debs: dict[str, Path]) -> None:
    for name in NAMES:
        for field in ("Pre-Depends", "Depends", "Recommends"):
            assert "cockpit" not in _field(debs[name], field), name


def test_lockstep_needs_qemu_img(debs: dict[str, Path]) -> None:
    assert "qemu-utils" in _depends(debs["vmha-lockstep"])


def test_no_package_installs_lockstep(debs: dict[str, Path]) -> None:
    for name in NAMES:
        for field in ("Depends", "Recommends"):
            assert "lockstep" not in _field(debs[name], field), name


def test_the_page_names_the_scripts_that_it_contains(debs: dict[str, Path]) -> None:
    query = ["dpkg-query", "-W", "-f", "${Package} (= ${Version})"]
    used = [run([*query, name], 60).stdout for name in ("node-xterm", "novnc")]
    assert _field(debs["vmha-cockpit"], "Built-Using") == ", ".join(used)


def test_the_packages_of_one_build_go_together(debs: dict[str, Path]) -> None:
    names = {f"{name} (= {VERSION})" for name in NAMES}
    for name in NAMES:
        own = {word for word in _depends(debs[name]) if word.startswith("vmha")}
        assert own <= names, name
        assert own or name == "vmha-common"
        assert _field(debs[name], "Version") == VERSION


def test_modes_and_owners_do_not_depend_on_the_clone(debs: dict[str, Path]) -> None:
    for name in NAMES:
        for mode, owner, path in _contents(debs[name]):
            assert owner == "root/root", path
            runs = path.startswith(RUN_BY_A_PATH) and not path.startswith(PARTS)
            if mode[0] == "d" or runs:
                assert mode[1:] == "rwxr-xr-x", path
            else:
                assert mode == "-rw-r--r--", path


def test_executables_keep_their_first_line(
    debs: dict[str, Path], tmp_path: Path
) -> None:
    run(["dpkg-deb", "-x", str(debs["vmha-lockstep"]), str(tmp_path)], 60)
    for folder, (name, place) in PLACES.items():
        extract = ["dpkg-deb", "-x", str(debs[name]), str(tmp_path)]
        subprocess.run(extract, check=True, timeout=60)
        for source in executables(folder):
            packed = tmp_path / place[1:] / source.name
            assert packed.read_bytes() == source.read_bytes()
            assert packed.read_text().startswith("#!/usr/bin/python3 -I\n")


def test_the_libraries_come_from_the_distribution(debs: dict[str, Path]) -> None:
    depends = {word for name in NAMES for word in _depends(debs[name])}
    names = ("jsonschema", "libnbd", "libvirt", "lxml", "pyghmi", "yaml")
    assert {f"python3-{name}" for name in names} <= depends
    # No bound on a version: the same packages install on Debian 12 and 13.
    assert [d for d in depends if "(" in d and not d.startswith("vmha")] == []


@pytest.mark.long
def test_the_same_tree_gives_the_same_bytes(
    debs: dict[str, Path], tmp_path: Path
) -> None:
    subprocess.run(
        [*BUILD, str(tmp_path)], check=True, timeout=300, capture_output=True
    )
    again = {path.name.partition("_")[0]: path for path in tmp_path.iterdir()}
    assert set(again) == set(NAMES)
    for name in NAMES:
        assert _digest(again[name]) == _digest(debs[name]), name


@pytest.mark.timeout(2 * LINT_LIMIT_S)
def test_lintian_is_content(debs: dict[str, Path]) -> None:
    packages = [str(debs[name]) for name in NAMES]
    argv = ["lintian", "--allow-root", "--fail-on", "error,warning", *packages]
    found = subprocess.run(
        argv, capture_output=True, text=True, check=False, timeout=LINT_LIMIT_S
    )
    assert (found.returncode, found.stdout) == (0, ""), found.stdout + found.stderr


def modules() -> list[str]:
    """Return the names of all modules and data files."""
    paths = [path for floor in FLOORS for path in (ROOT / floor).rglob("*")]
    return [
        str(path.relative_to(ROOT))
        for path in paths
        if path.is_file()
        and path.suffix not in ("", ".pyc")
        and WEB not in path.parents
    ]


def page_files() -> set[str]:
    """Return the installed files of the web page, with the manual and noVNC."""
    own = [p.relative_to(WEB) for p in WEB.rglob("*.*") if p.suffix != ".ts"]
    scripts = [*NOVNC.glob("core/**/*.js"), *NOVNC.glob("vendor/**/*.js")]
    copied = [path.relative_to(NOVNC.parent) for path in scripts]
    docs = ROOT / "docs"
    own += ["manual" / path.relative_to(docs) for path in docs.rglob("*.*")]
    needed = ("manifest.json", "novnc/copyright", "novnc/core/rfb.js")
    needed += ("xterm/copyright", "xterm/xterm.css", "xterm/xterm.js")
    return {f"{PAGE}/{name}" for name in (*own, *copied, *needed)}


def package_of(path: str) -> str:
    """Return the package that a module is to be in."""
    if path.startswith(SHARED):
        return "vmha-common"
    if path.startswith("agents/lockstep/"):
        return "vmha-lockstep"
    floors = {"agents": "agents", "fence": "fence", "heartbeat": "cluster"}
    return f"vmha-{floors[path.partition('/')[0]]}"


def executables(folder: str) -> list[Path]:
    """Return the executables of a folder of the sources."""
    return sorted(path for path in (ROOT / folder).iterdir() if path.is_file())


def files(deb: Path) -> list[str]:
    """Return the files of a package that are no texts for people."""
    paths = [entry.path for entry in _contents(deb) if entry.mode[0] != "d"]
    return [path for path in paths if not path.startswith(TEXTS)]


def _contents(deb: Path) -> list[Entry]:
    shown = subprocess.run(
        ["dpkg-deb", "-c", str(deb)],
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    rows = [line.split() for line in shown.stdout.splitlines()]
    return [Entry(row[0], row[1], row[5].removeprefix(".")) for row in rows]


def _depends(deb: Path) -> list[str]:
    return _field(deb, "Depends").split(", ")


def _field(deb: Path, name: str) -> str:
    shown = subprocess.run(
        ["dpkg-deb", "-f", str(deb), name],
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    return shown.stdout.strip()


def _digest(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()
