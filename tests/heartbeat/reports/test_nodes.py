"""``vmha nodes``, whose script asks this machine's real programs."""

import json
import os

from lab.commands import run
from lab.operations.guests import Cluster

from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.cluster.remote import Nodes


def test_versions_are_those_of_the_packages_and_silence_is_unknown():
    def ask(node, script, deadline):
        if node == "n3":
            raise Unreachable("no route")
        if node == "n2":
            return "Welcome\nname=x\nvmha=vmha 0.1.0\nqemu=\n"
        return Nodes(node, {}).run(node, script, deadline)

    cluster = Cluster()
    cluster.run = ask
    code, out, _ = cluster.context.vmha("nodes", "--json")
    answer = json.loads(out)
    own, older, silent = answer["nodes"]
    packages = {"pacemaker": "pacemaker", "libvirt": "libvirt0", "qemu": "qemu-utils"}
    for key, package in packages.items():
        query = ["dpkg-query", "-W", "-f", "${source:Upstream-Version}", package]
        assert own[key].startswith(run(query, 60).stdout.partition("+")[0])
    assert own["kernel"] == os.uname().release
    assert (older["vmha"], older["qemu"], silent["vmha"]) == ("0.1.0", None, None)
    assert (code, answer["unknown"]) == (1, {"n3": "no route"})
    _, out, err = cluster.context.vmha("nodes")
    assert own["qemu"] in out
    assert "no route" in err
