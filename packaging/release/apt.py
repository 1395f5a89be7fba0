"""The apt repository. The same packages serve Debian 12, 13 and Ubuntu 24.04.

reprepro keeps one version of a package in a suite. So each version is a suite, on which
a cluster can stay, and the suite ``stable`` repeats the newest. The indices are made
anew each time: no database has to be kept.
"""

from __future__ import annotations

import tempfile
from collections.abc import Iterable
from pathlib import Path

from release.key import Key
from release.tools import run

POOL = "apt/pool/main/v/vmha"
NEWEST = "stable"
DISTRIBUTION = """\
Origin: vmha
Label: vmha
Codename: {suite}
Architectures: amd64 arm64 armhf i386 ppc64el riscv64 s390x
Components: main

"""
SOURCES = """\
Types: deb
URIs: {url}/apt
Suites: {suite}
Components: main
Signed-By:
"""


def versions(release: Path) -> list[str]:
    """Return the versions in a release's folder, the newest last."""
    debs = (release / POOL).glob("*.deb")
    return in_order({deb.name.split("_")[1] for deb in debs})


def in_order(names: Iterable[str]) -> list[str]:
    """Sort versions by their numbers."""
    return sorted(names, key=lambda name: [int(part) for part in name.split(".")])


def write(release: Path, key: Key, url: str) -> None:
    """Write the signed indices of the pool, and the file that adds the repository."""
    suites = {version: version for version in versions(release)}
    suites[NEWEST] = versions(release)[-1]
    with tempfile.TemporaryDirectory() as base:
        Path(base, "conf").mkdir()
        text = "".join(DISTRIBUTION.format(suite=suite) for suite in suites)
        Path(base, "conf/distributions").write_text(text, encoding="utf-8")
        reprepro = ("reprepro", "--basedir", base, "--outdir", release / "apt")
        for suite, version in suites.items():
            debs = sorted((release / POOL).glob(f"*_{version}_all.deb"))
            run(*reprepro, "includedeb", suite, *debs)
            index = release / "apt/dists" / suite / "Release"
            key.sign(index, index.with_name("InRelease"), inline=True)
    # With the key inside, it is trusted for this repository only: see sources.list(5).
    folded = "".join(f" {line or '.'}\n" for line in key.public.splitlines())
    sources = SOURCES.format(url=url, suite=NEWEST) + folded
    (release / "vmha.sources").write_text(sources, encoding="utf-8")
