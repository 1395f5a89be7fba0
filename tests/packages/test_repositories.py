"""build-release with the real gpg, reprepro, createrepo_c, apt and dnf.

Its builders are replaced by ones that make an empty package, to save minutes.
test_release has the real ones.
"""

import os
import shutil

import pytest
from lab.commands import run
from lab.releases.publishing import ADDRESS, new_publisher
from packages.clients import Apt, Dnf
from packages.conftest import ROOT

FIRST = "1.9.0"
NEXT = "1.10.0"
STRANGER = "stranger@example.org"
DEB = f"apt/pool/main/v/vmha/vmha_{FIRST}_all.deb"
RPM = f"rpm/el9/packages/vmha-{FIRST}-1.noarch.rpm"
BEGINNING = """#!/bin/sh -eu
cd "$(dirname "$0")/.."
version=$(cut -d'"' -f2 agents/protocol/version.py)
for output; do :; done
mkdir -p "$output"
"""
BUILDERS = {
    "build-deb": r"""
mkdir -p -m 755 deb/DEBIAN
printf '%s: %s\n' Package vmha Version $version Architecture all Section admin \
    Priority optional Maintainer nobody Description empty >deb/DEBIAN/control
dpkg-deb --build deb "$output"
""",
    "build-rpm": r"""
printf '%s: %s\n' Name vmha Version $version Release 1 Summary empty License MIT \
    BuildArch noarch >vmha.spec
printf '%s\n' %description %files >>vmha.spec
rpmbuild -bb --nodeps --define "_topdir $PWD" vmha.spec
mv RPMS/noarch/* "$output"
""",
    "build-wheel": 'touch "$output/vmha-$version-py3-none-any.whl"',
    "build-collection": 'touch "$output/vmha-cluster-$version.tar.gz"',
    "build-site": 'echo $version >"$output/index.html"',
}


def tree_of(version, tree):
    shutil.copytree(ROOT / "packaging", tree / "packaging", dirs_exist_ok=True)
    (tree / "agents/protocol").mkdir(parents=True, exist_ok=True)
    (tree / "agents/protocol/version.py").write_text(f'VERSION = "{version}"\n')
    for name, script in BUILDERS.items():
        (tree / "packaging" / name).write_text(BEGINNING + script)
        (tree / "packaging" / name).chmod(0o755)
    return tree


@pytest.fixture(scope="module")
def first_release(tmp_path_factory):
    tree = tree_of(FIRST, tmp_path_factory.mktemp("tree"))
    with new_publisher() as publisher, publisher.serving():
        publisher.make_key(STRANGER)
        publisher.build(tree=tree).checked()
        yield publisher, shutil.copytree(publisher.folder, tree / "copy")


@pytest.fixture
def publisher(first_release):
    publisher, copy = first_release
    shutil.rmtree(publisher.folder.parent)
    shutil.copytree(copy, publisher.folder)
    return publisher


@pytest.fixture
def apt(publisher, tmp_path):
    return Apt(tmp_path / "apt", publisher.folder)


@pytest.fixture
def dnf(publisher, tmp_path):
    return Dnf(tmp_path / "dnf", publisher.folder)


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def alter(path):
    content = bytearray(path.read_bytes())
    content[-9] ^= 1
    path.write_bytes(content)


def sign_index(publisher, signer):
    index = publisher.folder / "rpm/el9/repodata/repomd.xml"
    publisher.gpg("--yes", "--local-user", signer, "--armor", "--detach-sign", index)


def refusal(publisher, tree, *options):
    """Return the last line of a build that fails and changes nothing."""
    before = contents(publisher.folder.parent)
    result = publisher.build(*options, tree=tree)
    assert result.code == 1
    assert "Traceback" not in result.stderr
    assert contents(publisher.folder.parent) == before
    return result.stderr.splitlines()[-1]


def test_apt_and_dnf_accept_a_release(apt, dnf):
    assert apt.download().checked().stderr == ""
    assert apt.accepted() == [f"vmha_{FIRST}_all.deb"]
    dnf.run("install", "vmha").checked()
    assert dnf.installed() == [f"vmha-{FIRST}-1.noarch"]


@pytest.mark.long
def test_the_next_release_is_an_upgrade_and_the_first_stays(
    publisher, apt, dnf, tmp_path
):
    dnf.run("install", "vmha").checked()
    first = (publisher.folder / RPM).read_bytes()
    publisher.build(tree=tree_of(NEXT, tmp_path)).checked()

    assert apt.download().checked().stderr == ""
    assert apt.accepted() == [f"vmha_{NEXT}_all.deb"]
    dnf.run("upgrade", "--refresh", "vmha*").checked()
    assert dnf.installed() == [f"vmha-{NEXT}-1.noarch"]

    apt.sources.write_text(apt.sources.read_text().replace(": stable", f": {FIRST}"))
    apt.download().checked()
    assert f"vmha_{FIRST}_all.deb" in apt.accepted()
    dnf.run("downgrade", "vmha*").checked()
    assert dnf.installed() == [f"vmha-{FIRST}-1.noarch"]
    assert (publisher.folder / RPM).read_bytes() == first
    assert len(list(publisher.folder.glob("python/*.whl"))) == 2
    assert (publisher.folder / "manual/index.html").read_text() == f"{NEXT}\n"


def test_the_signed_checksums_cover_every_file(publisher):
    sums = publisher.folder / "SHA256SUMS"
    publisher.gpg("--verify", f"{sums}.asc", sums)
    checked = run(["env", "-C", str(sums.parent), "sha256sum", "-c", sums.name], 60)
    assert checked.stdout.count(": OK") == len(contents(publisher.folder)) - 2


def test_an_index_that_another_key_has_signed_is_refused(publisher, apt, dnf):
    suite = publisher.folder / "apt/dists/stable"
    output = ["--yes", "--output", suite / "InRelease"]
    publisher.gpg(*output, "--local-user", STRANGER, "--clearsign", suite / "Release")
    sign_index(publisher, STRANGER)
    assert "is not signed" in apt.download().stderr
    assert "GPG signature verification error" in dnf.run("install", "vmha").stderr
    assert apt.accepted() == dnf.installed() == []


def test_an_altered_package_is_refused(publisher, apt, dnf):
    alter(publisher.folder / DEB)
    alter(publisher.folder / RPM)
    assert "Hash Sum mismatch" in apt.download().stderr
    assert "checksum doesn't match" in dnf.run("install", "vmha").stdout
    assert apt.accepted() == dnf.installed() == []


@pytest.mark.long
def test_dnf_refuses_an_unsigned_package_in_a_signed_index(publisher, dnf):
    run(["rpmsign", "--delsign", str(publisher.folder / RPM)], 60)
    run(["createrepo_c", "--no-database", str(publisher.folder / "rpm/el9")], 60)
    sign_index(publisher, ADDRESS)
    assert "GPG check FAILED" in dnf.run("install", "vmha").stderr
    assert dnf.installed() == []


@pytest.mark.long
def test_only_the_publisher_can_change_a_release_whatever_the_umask(
    publisher, tmp_path
):
    tree = tree_of(FIRST, tmp_path)
    before = os.umask(0)
    try:
        publisher.build("--sign-again", tree=tree).checked()
    finally:
        os.umask(before)
    paths = [publisher.folder, *publisher.folder.rglob("*")]
    assert [path for path in paths if path.stat().st_mode & 0o022] == []


@pytest.mark.long
def test_a_file_that_arrives_during_the_signing_is_not_deleted(publisher, tmp_path):
    late = publisher.folder / "notes.txt"
    with (tree_of(FIRST, tmp_path) / "packaging/release/page.py").open("a") as module:
        module.write(f"def write(*_): open({str(late)!r}, 'w').close()\n")
    result = publisher.build("--sign-again", tree=tmp_path)
    assert "notes.txt is no part of a release" in result.stderr
    assert late.exists()


def test_a_failed_or_killed_build_changes_nothing(publisher, tmp_path):
    builder = tree_of(NEXT, tmp_path) / "packaging/build-wheel"
    before = contents(publisher.folder)
    builder.write_text(BEGINNING + "kill -KILL $PPID")
    assert publisher.build(tree=tmp_path).code == -9
    assert contents(publisher.folder) == before
    builder.write_text(BEGINNING + "echo no space >&2; exit 1")
    assert "build-wheel failed: no space" in publisher.build(tree=tmp_path).stderr
    assert contents(publisher.folder.parent) == before


@pytest.mark.parametrize(
    ("version", "options", "reason"),
    [
        (FIRST, [], "already has"),
        ("1.8.0", [], "already has"),
        (NEXT, ["--key", STRANGER], "is not signed by"),
        (NEXT, ["--key", "nobody"], "no secret key"),
        (NEXT, ["--key", "example.org"], "does not name one key"),
        (NEXT, ["--url", "example.org/vmha"], "--url needs"),
    ],
)
def test_a_wrong_request_is_refused(publisher, tmp_path, version, options, reason):
    assert reason in refusal(publisher, tree_of(version, tmp_path), *options)


def test_what_the_key_has_not_signed_is_neither_signed_nor_deleted(publisher, tmp_path):
    tree = tree_of(NEXT, tmp_path)
    (publisher.folder / "notes").touch()
    assert "notes is no part of a release" in refusal(publisher, tree)
    alter(publisher.folder / DEB)
    assert f"{DEB} is missing or has changed" in refusal(publisher, tree)
    (publisher.folder / "SHA256SUMS").unlink()
    assert "neither empty nor a release" in refusal(publisher, tree)


@pytest.mark.long
@pytest.mark.parametrize(
    ("reason", "kind"),
    [
        ("use RSA", ["ed25519"]),
        ("2048 bits", ["rsa1024"]),
        ("SHA-1", ["rsa2048", "--cert-digest-algo=sha1"]),
        ("expired", ["rsa2048", "--faked-system-time=20200101T000000"]),
    ],
)
def test_a_key_that_some_system_refuses_is_refused(publisher, tmp_path, reason, kind):
    publisher.make_key(tmp_path.name, *kind)
    assert reason in refusal(publisher, tree_of(NEXT, tmp_path), "--key", tmp_path.name)


@pytest.mark.long
def test_a_release_moves_to_another_address_with_the_same_packages(publisher, tmp_path):
    folder = publisher.folder
    before = contents(folder)
    publisher.build("--sign-again", "--url", folder.as_uri()).checked()
    for name in (DEB, RPM, "manual/index.html"):
        assert (folder / name).read_bytes() == before[folder / name]
    assert f"file:{folder}" in Apt(tmp_path / "apt", folder).download().checked().stdout
    assert folder.as_uri() in (folder / "vmha.repo").read_text()
    Dnf(tmp_path / "dnf", folder).run("install", "vmha").checked()
