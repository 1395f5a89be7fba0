"""Runs a release at two sites, and writes what they have stored to tests/data/stored.

As root; it takes five minutes:

    PYTHONPATH=tests/path:tests python3 -m lab.releases.stored_sites COMMIT

The samples are those of north1 and south1 after this story:

    db1  runs at north. Its last changes wait for their merge, as during a drill.
    app  has moved to south, and is replicated to the images that it had at north.
    web  was stopped at north. The line is cut, and south has taken it over.
"""

import json
import os
import sys
import tempfile
import time
from pathlib import Path
from uuid import uuid5

from lab.embedded.sites import REPLICAS, two_sites
from lab.images.guest import NAMESPACE
from lab.releases import stored
from lab.releases.stored_cluster import packages
from lab.waiting import until
from vmha.heartbeat.site import store

GUESTS = ("db1", "app", "web")
FILES = (
    *("etc/vmha/sites/*/site.json", "etc/corosync/corosync.conf"),
    *("var/lib/vmha/replicas.json", "var/lib/vmha/cluster-file/*"),
    *("shared/vmha.yaml", "shared/guests/*", "shared/replicas/**/*"),
)
READINGS = ("site status", "node-facts")


def _replicate(sites):
    north, south = sites.north, sites.south
    sites.pair()
    entries = {name: north.add_guest(name, is_idle=name != "db1") for name in GUESTS}
    entries["app"]["start"] = {"order": 2}
    sites.replicate(**entries)
    north.vmha("site", "send")
    north.vmha("site", "move", "app", "--yes")
    south.wait_writing("app")
    south.vmha("site", "send", "app")
    north.vmha("stop", "web", "--yes")
    north.vmha("site", "send", "web")


def _part(sites):
    """Cut the line; each site then does something that the other does not know."""
    for node in sites.nodes:
        node.run(["vmha", "site", "status"], 120, check=False)
    sites.cut()
    assert not sites.north.vmha("site", "send", "db1", check=False).ok
    sites.south.vmha("site", "failover", "web", "--yes", "--confirm-off", "north")


def _sample(site, commit):
    node = site.nodes[0]
    texts = {"cib.xml": node.run(["cibadmin", "--query"]).stdout}
    for command in READINGS:
        answer = site.vmha(*command.split(), "--json", check=False, on=node)
        texts[f"printed/{command}"] = json.dumps(json.loads(answer.stdout))
    for other in site.nodes:
        for guest in other.guests():  # their images are copied
            other.run(["virsh", "suspend", guest])
    files = stored.collected(node.path("/"), FILES, texts)
    stored.save(f"sites/{commit}.{node.name}", files, time.time())


def main(commit):
    """Record one release."""
    with tempfile.TemporaryDirectory() as work:
        debs = packages(commit, Path(work))
        with two_sites(f"stored-{os.getpid()}", "bookworm", debs) as sites:
            _replicate(sites)
            place = sites.south.outside(f"{REPLICAS}/north/{uuid5(NAMESPACE, 'db1')}")
            until(60, lambda: not store.load(place).images[0].deltas, "no merge")
            with store.held(place):
                sites.north.vmha("site", "send", "db1")
                _part(sites)
                for site in (sites.south, sites.north):
                    _sample(site, commit)


if __name__ == "__main__":
    main(*sys.argv[1:])
