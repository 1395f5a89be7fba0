"""Two paired single servers in one folder, whose line leads to a real receiver.

Only ssh and libvirt's list of guests are left out. The merge follows a commit in the
background, as it really does.
"""

import sys
from pathlib import Path

from vmha.heartbeat.records import replicas
from vmha.heartbeat.records.replicas import Pairing
from vmha.heartbeat.site import connection, identities

RECEIVER = """\
import os, sys
sys.path.insert(0, {path!r})
if os.fork():  # as under sshd, it outlives the sender's ssh
    os._exit(0)
os.environ["VMHA_SITES"] = {sites!r}
from vmha.heartbeat.api.site.receive import Context, receive
from vmha.heartbeat.site import identities
identities.listing = lambda: "true"
{prelude}
receive(Context(os.environ), {site!r})
"""


class TwoSites:
    """``north`` is north's pairing with south; its replicas arrive in ``south.root``.

    ``prelude`` is Python that each new receiver runs first.
    """

    def __init__(self, folder, monkeypatch):
        self.prelude = ""
        monkeypatch.setenv("VMHA_SITES", str(folder / "sites"))
        monkeypatch.setattr(connection, "words", self.words)
        monkeypatch.setattr(identities, "listing", lambda: "true")
        self.north = _paired("south", "north", folder)
        self.south = _paired("north", "south", folder)

    def words(self, paired, _host, _patience_s):
        script = RECEIVER.format(
            path=str(Path(__file__).parents[1] / "path"),
            sites=str(replicas.sites_folder()),
            prelude=self.prelude,
            site=paired.own,
        )
        return [sys.executable, "-c", script]


def _paired(site, own, folder):
    paired = Pairing(site, own, str(folder / own), (f"{site}1",), is_single=True)
    paired.root.mkdir(parents=True)
    (paired.root / replicas.MARK).write_text(f"{own}\n")
    paired.keys.mkdir(parents=True)
    replicas.PAIRING.save(paired.keys / replicas.SITE, paired)
    return paired
