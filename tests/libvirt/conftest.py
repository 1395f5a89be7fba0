"""The two hosts of this tier, alpha and beta, and fresh guests on them."""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Callable

import pytest
from lab.checkout import ocf_root
from lab.hosts import cluster, guests, pacemaker
from lab.hosts.backups import CHANNEL, DEFINED, SIZE, STORE, configure
from lab.hosts.host import Host
from lab.hosts.operation import Resource
from lab.hosts.pair import NET, Pair, bring_up
from lab.hosts.pool import Pool
from lab.images import guest as tiny
from lab.images.guest import Guest
from lab.storage import Storage, small_ceph


@pytest.fixture(scope="session")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    """Bring up the two hosts, once for all tests."""
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces and libvirtd")
    hosts = bring_up(tmp_path_factory.mktemp("hosts"))
    yield hosts
    hosts.end()


@pytest.fixture(scope="session")
def ceph(pair: Pair) -> Iterator[small_ceph.Ceph]:
    """A real Ceph, for long tests. Both hosts have its ceph.conf and a keyring."""
    network = Path(f"/proc/{pair.alpha.pid}/ns/net")
    with small_ceph.running(network, f"10.{NET}.0.1") as served:
        for host in (pair.alpha, pair.beta):
            host.run("mount", "-t", "tmpfs", "-o", "mode=755", "vmha-test", "/etc/ceph")
            host.run("sh", "-euc", served.client_script())
        yield served


@pytest.fixture
def tmp_path() -> Iterator[Path]:
    """A folder that both hosts have and QEMU can reach; pytest's is for root alone."""
    folder = Path(tempfile.mkdtemp(prefix="vmha-test-"))
    folder.chmod(0o711)
    yield folder
    shutil.rmtree(folder, ignore_errors=True)


@pytest.fixture
def alpha(pair: Pair) -> Iterator[Host]:
    """The host that most tests use; its daemon runs."""
    pair.alpha.revive()
    yield pair.alpha
    cluster.real(pair.alpha)
    pair.alpha.revive()


@pytest.fixture
def beta(pair: Pair) -> Iterator[Host]:
    """The migration target; its daemon runs."""
    pair.beta.revive()
    yield pair.beta
    cluster.real(pair.beta)
    pair.beta.revive()


@pytest.fixture(scope="session")
def agent(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The agent of this checkout, in an OCF root of its own."""
    root = ocf_root.build(tmp_path_factory.mktemp("ocf"))
    return root / "resource.d/vmha/VirtualMachine"


@pytest.fixture(scope="session")
def pool(pair: Pair) -> Pool:
    """Guests for alpha and beta."""
    return Pool(pair.alpha, pair.beta)


@pytest.fixture
def made(pair: Pair) -> Iterator[list[Guest]]:
    """The guests of a test: gone from both hosts after it, with their records."""
    taken: list[Guest] = []
    yield taken
    for host in (pair.alpha, pair.beta):
        for guest in taken:
            guests.end(host, guest)
            host.path(f"/run/vmha/guests/{guest.name}.guest").unlink(missing_ok=True)


@pytest.fixture
def fresh(pool: Pool, made: list[Guest]) -> Callable[..., Guest]:
    """Make guests that are defined on both hosts and run nowhere."""

    def make(deaf: bool = False, append: str = "", linux: bool = False) -> Guest:
        made.append(pool.defined(deaf, append=append, linux=linux))
        return made[-1]

    return make


@pytest.fixture
def running(
    alpha: Host, agent: Path, pool: Pool, made: list[Guest]
) -> Callable[..., tuple[Resource, Guest]]:
    """Give booted guests on alpha, each in the hands of a resource."""

    def take(*, linux: bool = False, **parameters: str) -> tuple[Resource, Guest]:
        made.append(pool.running(linux))
        resource = guests.resource(agent, made[-1], **parameters)
        assert resource.call(alpha, "start").code == 0
        return resource, made[-1]

    return take


@pytest.fixture
def writing(
    alpha: Host, agent: Path, pool: Pool, made: list[Guest]
) -> Callable[..., tuple[Resource, Guest]]:
    """Give a guest on alpha that writes to 16 MiB of its memory over and over."""

    def take(
        *, linux: bool = False, as_root: bool = False, **parameters: str
    ) -> tuple[Resource, Guest]:
        made.append(pool.defined(dirty_mib=16, linux=linux))
        if as_root:
            guests.put_config(alpha, made[-1], guests.as_root(made[-1]))
        resource = guests.resource(agent, made[-1], **parameters)
        assert resource.call(alpha, "start").code == 0
        guests.await_tick(alpha, made[-1])
        return resource, made[-1]

    return take


@pytest.fixture
def protected(
    alpha: Host,
    agent: Path,
    fresh: Callable[..., Guest],
    request: pytest.FixtureRequest,
) -> Iterator[tuple[Resource, Guest]]:
    """A guest on alpha that writes to its disk, and is backed up to STORE.

    With the parameter DEFINED, libvirt knows it also while it does not run.
    """
    alpha.run("mkdir", "-p", STORE)
    one = fresh()
    disk = f"/run/guests/{one.name}.qcow2"
    alpha.run("qemu-img", "create", "-q", "-f", "qcow2", disk, SIZE)
    guest = replace(one, image=tiny.image(writes=True), disk=disk)
    xml = guest.xml().replace("type='raw'", "type='qcow2'")
    xml = xml.replace("</devices>", CHANNEL)
    guests.put_config(alpha, guest, xml)
    resource = guests.resource(agent, guest)
    is_defined = getattr(request, "param", "") == DEFINED
    if is_defined:
        alpha.virsh("define", guests.config_path(guest))
        resource = Resource(agent, guest.name, domain=guest.name)
    configure(alpha, guest)
    assert resource.call(alpha, "start").code == 0
    guests.await_tick(alpha, guest)
    yield resource, guest
    if is_defined:
        resource.call(alpha, "stop")
        alpha.virsh("undefine", "--checkpoints-metadata", guest.name)
    alpha.run("rm", "-rf", STORE, disk)


@pytest.fixture
def copies_storage(
    alpha: Host, protected: tuple[Resource, Guest], tmp_path: Path
) -> Iterator[Storage]:
    """The storage of the copies, which fails on command."""
    own = Storage(tmp_path / "storage")
    own.serve(tmp_path / "backing", STORE, alpha.pid)
    yield own
    own.work()
    own.end()
    alpha.run("umount", STORE)


@pytest.fixture
def watch(alpha: Host, agent: Path) -> Iterator[Resource]:
    """A listener on alpha, where Pacemaker's tools are replaced."""
    resource = Resource(agent.with_name("GuestWatch"), "guest-watch")
    pacemaker.replace_tools(alpha)
    pacemaker.expect(alpha)
    assert resource.call(alpha, "start").code == 0
    yield resource
    assert resource.call(alpha, "stop").code == 0
    assert resource.call(alpha, "monitor").code == 7
    pacemaker.restore_tools(alpha)
