"""The guest with UEFI and a TPM moves between two servers without Pacemaker."""

import json
import uuid
from functools import partial

import pytest
from lab.hosts.command import START
from lab.hosts.replicas import LINE, run
from lab.images import agent, uefi
from lab.sites_line import TwoSites

from vmha.heartbeat.operation.context import Context
from vmha.heartbeat.records import replicas
from vmha.heartbeat.site import store
from vmha.heartbeat.site.owners import Owners

pytestmark = pytest.mark.long
GUEST, BRIDGE, UUID = "office", "lan7", str(uuid.uuid4())
# A host's /sys shows this machine's bridges.
OWN_SYSFS = ("unshare", "-m", "sh", "-ec", 'mount -t sysfs own /sys; exec "$@"', "sh")
UNINSTALLED = """\
from vmha.heartbeat.api.site import admission
admission.FACTS = admission.FACTS.replace("vmha ", f"{sys.executable} {__file__} ")
"""


class Server:
    def __init__(self, host, sites, paired, folder):
        self.host, self.place = host, store.place(paired, UUID)
        self.virsh = partial(host.virsh, check=False)
        self.shell = partial(agent.shell, self.virsh, GUEST)
        self._own = folder / host.name
        (self._own / paired.site).mkdir(parents=True)
        replicas.PAIRING.save(self._own / paired.site / replicas.SITE, paired)
        line = LINE.format(receiver=sites.words(paired, "", 0), prelude=UNINSTALLED)
        (self._own / "command").write_text(START.replace("raise SystemExit", line))
        host.run("ip", "link", "add", BRIDGE, "up", "type", "bridge")

    def site(self, *words, code=0):
        line = [
            *OWN_SYSFS,
            "/usr/bin/python3",
            str(self._own / "command"),
            "site",
            *words,
        ]
        environ = {"VMHA_SITES": str(self._own)}
        done = self.host.run(*line, check=False, environ=environ, timeout_s=500)
        print(words, done.stdout, done.stderr)
        assert done.returncode == code
        return done.stdout


@pytest.fixture
def servers(alpha, beta, tmp_path, monkeypatch):
    """North runs the guest, as after a failover."""
    sites = TwoSites(tmp_path, monkeypatch)
    north = Server(alpha, sites, sites.north, tmp_path)
    south = Server(beta, sites, sites.south, tmp_path)
    place, config = north.place, north.place / replicas.CONFIG
    run("qemu-img", "convert", "-Oqcow2", uefi.disk(), place / f"{GUEST}.qcow2")
    names = {"name": GUEST, "uuid": UUID, "folder": place, "bridge": BRIDGE}
    config.write_text(uefi.DOMAIN.format(**names, serial=f"/run/serial/{GUEST}"))
    store.save(place, replicas.Replica(UUID, GUEST, (), "first", is_promoted=True))
    Owners(Context({}), sites.north).sending(GUEST)
    alpha.virsh("create", str(config))
    yield north, south
    for host in (alpha, beta):
        for running in (UUID, f"{GUEST}-unsent-4"):
            host.virsh("destroy", running, check=False)
        host.run("ip", "link", "del", BRIDGE)


@pytest.mark.timeout(1800)
def test_disk_variables_and_tpm_follow_it_and_the_unsent_copy_boots(servers):
    north, south = servers
    uefi.remember(north.shell, "sent")
    north.site("send", GUEST)
    for source, target, word in ((north, south, "moved"), (south, north, "back")):
        uefi.remember(source.shell, word)
        # No login to the other server: it names the command to run there.
        report = source.site("move", "--all", "--yes", "--force", "--json", code=1)
        assert json.loads(report)["verified"] == [GUEST]
        assert UUID not in source.virsh("list", "--all", "--uuid")
        target.site("failover", GUEST, "--yes")
        source.site("failover", GUEST, "--yes", code=1)
        assert uefi.remembered(target.shell) == (word, word, word)

    north.virsh("destroy", UUID)  # as when the server restarts
    assert UUID not in north.virsh("list", "--all", "--uuid")
    north.site("failover", "--all", "--yes")
    uefi.remember(north.shell, "unsent")
    north.site("resume", GUEST, "--give-up", "--yes")
    north.site("send", "--due")
    (kept,) = north.place.glob("unsent-*")
    script = (  # as in docs/how-to/site-failover.md
        'cd "$0"; cp -a tpm "/var/lib/libvirt/swtpm/'
        "$(sed -n 's:.*<uuid>\\(.*\\)</uuid>:\\1:p' guest.xml)\"; "
        "virsh create guest.xml"
    )
    north.host.run("sh", "-ec", script, str(kept))
    copy = partial(agent.shell, north.virsh, f"{GUEST}-{kept.name}")
    assert uefi.remembered(copy) == ("unsent",) * 3
