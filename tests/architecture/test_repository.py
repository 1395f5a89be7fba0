"""One version, and no trace of the machine or the people that made a change."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

from lab.checkout.source import ROOT

from vmha.agents.protocol.version import VERSION

# Hosts that a reader may be sent to; a mirror or a registry is not among them.
PUBLIC_HOSTS = {
    "clusterlabs.org",
    "json-schema.org",
    "keepachangelog.com",
    "libvirt.org",
    *("localhost", "127.0.0.1"),
    "example.org",  # reserved for examples
    "www.w3.org",  # the namespace of SVG
    "restic.readthedocs.io",
    "semver.org",
    "www.apache.org",
    "www.debian.org",
    *("schemas.dmtf.org", "www.vmware.com"),  # the namespaces of OVF
}
FOLDERS_OF_EVERY_MACHINE = {
    *("modules", "no", "shared"),  # in the test guest; nowhere; in the lab's nodes
    "cockpit",  # in the addresses of its web server
    "cib",  # the root of an XPath
    "redfish",  # the service root of a BMC
    *("machine", "machine.slice", "system.slice", "user.slice"),  # control groups
    "disk",  # a reference inside an OVF descriptor
    "data",  # in the test container
    "production.partition",
    *("bin", "boot", "dev", "etc", "lib", "lib64", "media", "mnt", "nonexistent"),
    *("proc", "run", "sbin", "srv", "sys", "tmp", "usr", "var"),
}

# An absolute path of two parts or more, as it stands in a sentence or in quotes.
PATHS = re.compile(r"""(?:^|(?<=[\s"'`(=:]))/([a-z][a-z0-9_.-]*)/[a-z0-9]""")
HOSTS = re.compile(r"https?://(?:[\w:]+@)?([a-z0-9.-]+)")


def _tracked() -> list[Path]:
    listed = subprocess.run(
        ["git", "-c", f"safe.directory={ROOT}", "ls-files", "-z"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    ).stdout
    paths = [ROOT / name for name in listed.split("\0") if name]
    return [path for path in paths if path.is_file() and not path.is_symlink()]


def test_no_file_names_a_mirror_or_a_private_folder() -> None:
    tracked = _tracked()
    assert tracked
    found = {str(path.relative_to(ROOT)): _private(path) for path in tracked}
    assert {name: words for name, words in found.items() if words} == {}


def _private(path: Path) -> set[str]:
    """Return the hosts and folders in a file that no reader can go to."""
    text = path.read_text(encoding="latin-1" if path.suffix == ".png" else "utf-8")
    hosts = set() if path.name == "LICENSE" else set(HOSTS.findall(text))
    others = {h for h in hosts - PUBLIC_HOSTS if not h.endswith(".example")}
    return others | (set(PATHS.findall(text)) - FOLDERS_OF_EVERY_MACHINE)


def test_the_changelog_begins_with_the_version_that_is_built() -> None:
    text = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    headings = re.findall(r"^## \[?([^\]\s]+)", text, re.MULTILINE)
    assert next(name for name in headings if name != "Unreleased") == VERSION


def test_executables_start_an_isolated_interpreter() -> None:
    names = ("agents/resource.d", "fence/sbin", "heartbeat/bin")
    folders = [ROOT / name for name in names]
    executables = [path for folder in folders for path in folder.iterdir()]
    assert executables
    for path in executables:
        assert path.read_text().splitlines()[0] == "#!/usr/bin/python3 -I", path.name
        assert path.stat().st_mode & 0o777 == 0o755, path.name
