"""A guest serves a port, and one node loses the guests' network behind a live link."""

import json
import shutil
import time
from dataclasses import replace
from pathlib import Path

import pytest
from cluster.doctor.test_doctor import connect
from cluster.reports.test_ledger import look
from lab import Lab
from lab.embedded import network, plan
from lab.images import initramfs
from lab.images.cache import CACHE
from lab.images.guest import Image
from lab.waiting import until

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

POLL_S = 3.0
GUEST, BRIDGE = "shop", "guests0"
ADDRESS, GATEWAY = "192.0.2.80", "192.0.2.254"
DEVICES = f"""<interface type='bridge'><source bridge='{BRIDGE}'/><model type='virtio'/>
<mac address='52:54:00:00:02:80'/></interface>
<channel type='unix'><target type='virtio' name='org.qemu.guest_agent.0'/></channel>
</devices>"""


def serving_image(lab):
    """Return a Linux with the real guest agent and a web server."""
    recipe = initramfs.answering()
    words = f"{initramfs.REAL_AGENT}httpd -h /mnt\nn=0\n"
    recipe = replace(
        recipe,
        applets=(*recipe.applets, "httpd", "sleep"),
        places={
            **recipe.places,
            "/init": recipe.places["/init"].replace("\nn=0\n", words),
        },
        copies=("/usr/sbin/qemu-ga",),
    )
    shutil.copytree(initramfs.cached(CACHE, recipe), lab.directory / "shared/serving")
    return Image(Path("/shared/serving/vmlinuz"), Path("/shared/serving/initrd.img"))


@pytest.fixture
def pair(debs, suite):
    """Two nodes are the hard case: only the gateway tells which one is cut off."""
    with Lab("services", 2, suite, debs, token_ms=5000) as lab:
        lab.configure([])
        connect(lab)
        network.build_for_guests(plan.read(lab.name), BRIDGE, GATEWAY)
        guest = lab.guest(GUEST, append=f"address={ADDRESS}/24")
        xml = replace(guest, image=serving_image(lab)).xml()
        for number, node in enumerate(lab.nodes, 1):
            node.run(f"ip address add 192.0.2.{number}/24 dev {BRIDGE}".split())
            node.run(f"ip route replace default via {GATEWAY}".split())
            path = node.path(lab.guest_file(GUEST))
            path.write_text(xml.replace("</devices>", DEVICES))
        lab.cluster.add_guest(GUEST, lab.guest_file(GUEST))
        lab.cluster.pcs("resource", "meta", GUEST, "vmha-answers=tcp/80")
        yield lab


def ask(lab, *words):
    done = lab.nodes[0].run(["vmha", *words, "--json"], 900, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def await_service(lab, wanted, journal):
    """Return the service once it has this state."""
    service = {}

    def is_there():
        time.sleep(POLL_S)
        service.update(ask(lab, "list", GUEST)["guests"][0]["service"])
        return service["state"] == wanted

    try:
        until(180, is_there, f"the service is not {wanted}")
    finally:
        print(service, journal)
    return service


def set_port(lab, node, *words):
    """Change the node's port of the guests' switch."""
    argv = ["ip", "link", "set", f"{node}-guests", *words]
    network.inside(plan.read(lab.name).hub, argv)


def test_a_guest_leaves_a_dead_network_and_is_down_until_it_answers(pair, figures):
    source = pair.cluster.wait_running(GUEST)
    (target,) = {node.name for node in pair.nodes} - {source}
    with pair.watch() as watch, pair.recovery_timer() as journal:
        reached = ["attrd_updater", "-Q", "-n", f"vmha-service-{GUEST}"]
        healthy = await_service(pair, "answers", journal)
        until(
            120,
            lambda: "remotely" in pair.node(target).run(reached, check=False).stdout,
            "the other node does not reach the guest",
        )
        look(pair)
        earlier_s = ask(pair, "sla", GUEST)["guests"][0]["unplanned_s"]

        cut_s = time.time()
        set_port(pair, source, "nomaster")
        silent = await_service(pair, "silent", journal)
        look(pair)
        answering = await_service(pair, "answers", journal)
        assert pair.cluster.wait_running(GUEST) == target
        network.inside(plan.read(pair.name).hub, ["ping", "-c1", "-w30", ADDRESS], 60)
        assert watch.breaks(GUEST) == []
        assert watch.most_copies(GUEST) == 1

        outages = []

        def is_in_ledger():
            look(pair)
            outages[:] = ask(pair, "sla", GUEST)["outages"]
            return outages and outages[-1]["answered"]

        until(60, is_in_ledger, "the ledger has no outage that ends with an answer")
        print(outages)
        counted_s = ask(pair, "sla", GUEST)["guests"][0]["unplanned_s"] - earlier_s
        figures.append(
            f"dead network: an answer after {answering['since_s'] - cut_s:.0f}"
            f" s; the ledger counts {counted_s:.0f} s"
        )

        set_port(pair, source, "master", BRIDGE)
        drill = ask(pair, "drill", "crash", GUEST, "--yes")
        assert [stage["kind"] for stage in drill["stages"]] == ["started", "answers"]
        figures.append(f"drill: {drill['stages']}")
    # The ledger counts from its last proof of an answer, before the first miss.
    counted_from = answering["since_s"] - round(counted_s)
    assert healthy["since_s"] <= counted_from <= silent["since_s"]
