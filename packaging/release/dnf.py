"""The dnf repository for the RHEL 9 family: all versions, signed, as is the index."""

from __future__ import annotations

import tempfile
from collections.abc import Sequence
from pathlib import Path

from checkout import BuildError

from release.key import DIGEST, Key
from release.tools import run

REPOSITORY = "rpm/el9"
POOL = f"{REPOSITORY}/packages"
REPO = """\
[vmha]
name=vmha
baseurl={url}/{repository}
enabled=1
gpgcheck=1
repo_gpgcheck=1
gpgkey={url}/vmha.asc
"""


def sign(rpms: Sequence[Path], key: Key) -> None:
    """Put a signature into each package."""
    run(
        "rpmsign",
        "--define=__gpg /usr/bin/gpg",  # Debian's rpm would look for gpg2
        f"--define=_gpg_name {key.fingerprint}",
        f"--define=_gpg_digest_algo {DIGEST}",
        "--addsign",
        *rpms,
    )


def write(release: Path, key: Key, url: str) -> None:
    """Write the signed index of the pool, and the file that adds the repository."""
    (release / "vmha.asc").write_text(key.public, encoding="utf-8")
    _check_signatures(release)
    formats = ("--no-database", f"--checksum={DIGEST}", "--general-compress-type=gz")
    run("createrepo_c", *formats, release / REPOSITORY)
    index = release / REPOSITORY / "repodata/repomd.xml"
    key.sign(index, index.with_suffix(".xml.asc"))
    repo = REPO.format(url=url, repository=REPOSITORY)
    (release / "vmha.repo").write_text(repo, encoding="utf-8")


def _check_signatures(release: Path) -> None:
    """Ask an rpm that knows only the published key; it exits with 0 if unsigned."""
    with tempfile.TemporaryDirectory() as database:
        rpmkeys = ("rpmkeys", "--dbpath", database)
        run(*rpmkeys, "--import", release / "vmha.asc")
        for rpm in sorted((release / POOL).iterdir()):
            if "signatures OK" not in run(*rpmkeys, "--checksig", rpm):
                raise BuildError(f"{rpm.name} has no signature")
