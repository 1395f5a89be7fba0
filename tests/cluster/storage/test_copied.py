"""A node that was away gets a guest's new definition by itself, and starts from it."""

import pytest
from cluster.doctor.test_doctor import connect

from vmha.agents import copied

NAME = "copied"
CONFIG = f"{copied.FOLDER}/san/{NAME}.xml"
STEP_S = 300


def publish(lab, title):
    node = lab.nodes[0]
    xml = lab.guest(NAME).xml().replace("</name>", f"</name><title>{title}</title>", 1)
    node.path(CONFIG).parent.mkdir(parents=True, exist_ok=True)
    node.path(CONFIG).write_text(xml)
    node.run(["vmha", "node-files", "--publish", CONFIG], STEP_S)


@pytest.fixture
def stopped(lab):
    connect(lab)
    publish(lab, "former")
    lab.cluster.add_guest(NAME, CONFIG)
    lab.cluster.wait_running(NAME)
    lab.cluster.pcs("resource", "disable", NAME, "--wait", timeout_s=STEP_S)
    yield
    lab.cluster.pcs("resource", "delete", NAME, timeout_s=STEP_S)
    revisions = "//cluster_property_set[@id='vmha-definitions']"
    lab.cluster.run(["cibadmin", "--delete", "--xpath", revisions])
    for node in lab.nodes:
        node.run(["rm", "-rf", copied.FOLDER, copied.RECORDS])


@pytest.mark.long
@pytest.mark.usefixtures("stopped")
def test_a_node_that_was_away_starts_the_guest_from_its_current_definition(lab):
    *others, away = lab.nodes
    away.service("stop", "pacemaker")
    lab.cluster.wait_online([node.name for node in others])
    publish(lab, "current")
    assert "<title>former" in away.path(CONFIG).read_text()

    away.service("start", "pacemaker")
    lab.cluster.wait_online([node.name for node in lab.nodes])
    lab.wait_idle()
    assert "<title>current" in away.path(CONFIG).read_text()  # by its probe

    lab.cluster.pcs("constraint", "location", NAME, "prefers", away.name)
    lab.cluster.pcs("resource", "enable", NAME)
    lab.wait_idle()
    assert lab.cluster.wait_running(NAME) == away.name
    assert away.run(["virsh", "desc", "--title", NAME]).stdout.strip() == "current"
