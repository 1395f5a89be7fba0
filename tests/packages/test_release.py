"""A whole release of this tree, installed from loopback by apt and by dnf."""

import re
import sys
import zipfile

import pytest
from lab import Progress
from lab.checkout import guide
from lab.checkout.builds import OTHER, marked
from lab.commands import run
from lab.images import root as roots
from lab.releases.publishing import new_publisher
from packages.clients import LIMIT_S, Dnf
from packages.conftest import NAMES, install
from packages.overlay import OverlayRoot
from packages.test_build import modules

from vmha.agents.protocol.version import VERSION

pytestmark = pytest.mark.long

MANUAL = "usr/share/doc/vmha/html"
# It stands for RHEL 9. Add a name only after you have seen it in RHEL's sources.
PLATFORM = """\
Name: platform
Version: 9
Release: 1
Summary: What vmha requires
License: MIT
BuildArch: noarch
Provides: /bin/sh /usr/bin/python3 python3 = 3.9.18 python(abi) = 3.9
Provides: diffutils libvirt-client pacemaker-cli qemu-img python3-libnbd = 1.14.2
Provides: python3-jsonschema python3-libvirt python3-lxml python3-pyghmi python3-pyyaml
%description
%files
"""
INSTALL = """
rm /etc/apt/sources.list
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes
apt-get update --error-on=any 2>&1
apt-get install vmha
"""


@pytest.fixture(scope="module")
def publisher():
    with new_publisher() as new, new.serving():
        new.build().checked()
        yield new


@pytest.fixture(scope="module")
def later(tmp_path_factory):
    debs = marked(tmp_path_factory.mktemp("tree") / "vmha", OTHER)
    return [deb for deb in debs if "cockpit" not in deb.name]


@pytest.fixture(params=["bookworm", "trixie"])
def debian(request, tmp_path):
    root = OverlayRoot(tmp_path, roots.base(request.param, Progress(sys.stderr)))
    yield root
    root.close()


def typed(root, script):
    result = root.run(["bash", "-euc", script], timeout_s=LIMIT_S)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def test_apt_installs_it_with_the_site_and_goes_back_to_it(publisher, debian, later):
    sources = publisher.folder / "vmha.sources"
    debian.put(sources, f"/etc/apt/sources.list.d/{sources.name}")
    assert not re.findall(r"(?m)^[WN]: .*", typed(debian, INSTALL))
    sums = "find -type f -exec sha256sum {} + | sort"
    served = run(["sh", "-c", f"cd {publisher.folder}/manual; {sums}"], LIMIT_S)
    assert typed(debian, f"cd /{MANUAL}; {sums}") == served.stdout

    install(debian, later)
    assert typed(debian, "vmha --version") == f"vmha {OTHER}\n"
    (back,) = [t for _, _, t in guide.blocks("how-to/upgrading.md") if "Suites" in t]
    typed(debian, re.sub(r"\d+\.\d+\.\d+", VERSION, back))
    assert typed(debian, "vmha --version") == f"vmha {VERSION}\n"
    typed(debian, "test ! -e /usr/share/cockpit/vmha")


def test_dnf_installs_all_packages_where_the_platform_has_rhels_names(
    publisher, tmp_path
):
    spec = tmp_path / "platform.spec"
    spec.write_text(PLATFORM)
    run(["rpmbuild", "-bb", "--nodeps", f"--define=_topdir {tmp_path}", str(spec)], 60)
    (platform,) = tmp_path.glob("RPMS/noarch/*.rpm")
    dnf = Dnf(tmp_path / "root", publisher.folder)
    # This root has no shell; test_rpm runs the scripts.
    dnf.run("--setopt=tsflags=noscripts", "install", str(platform), *NAMES).checked()
    assert set(dnf.installed()) == {f"{name}-{VERSION}-1.el9.noarch" for name in NAMES}
    assert (dnf.root / MANUAL / "index.html").exists()
    form = "%{FILEDIGESTALGO} %{PAYLOADDIGESTALGO} %{RSAHEADER:pgpsig}\n"
    query = ["rpm", "--root", str(dnf.root), "-q", "--qf", form, *NAMES]
    assert run(query, 60).stdout.count("8 8 RSA/SHA256") == len(NAMES)


def test_the_front_page_leads_to_every_download(publisher):
    links = re.findall(r'href="(.*?)"', (publisher.folder / "index.html").read_text())
    assert [link for link in links if not (publisher.folder / link).is_file()] == []
    endings = [link.rpartition(".")[2] for link in links]
    assert endings.count("deb") == endings.count("rpm") == len(NAMES)
    assert endings.count("whl") == endings.count("gz") == 1


def test_the_wheel_has_every_module(publisher):
    (wheel,) = publisher.folder.glob("python/*.whl")
    with zipfile.ZipFile(wheel) as packed:
        assert {f"vmha/{name}" for name in modules()} <= set(packed.namelist())
