"""What a guest in the cluster keeps, although vmha would write it otherwise."""

from __future__ import annotations

import pytest
from lab.clusters.examples import THREE, configuration, live

from vmha.heartbeat.apply.existing import fitted
from vmha.heartbeat.apply.target import target
from vmha.heartbeat.clusterfile.reading import parse

WANTED = configuration(parse(THREE, "vmha.yaml"))
START = ".//primitive[@id='web1']/operations/op[@name='start']"
QUORUM = ".//nvpair[@name='no-quorum-policy']"
DLM = """<clone id="locking-clone"><group id="locking">
    <primitive id="dlm" class="ocf" provider="pacemaker" type="controld"/>
    </group></clone>"""


@pytest.mark.parametrize(
    ("given", "then"),
    [("120s", "120s"), ("5min", "5min"), ("90s", "180s"), ("soon", "180s")],
)
def test_a_sufficient_timeout_of_start_stays(given, then):
    cib = target(live(), WANTED).cib
    assert cib.find(START).get("timeout") == "180s"
    cib.find(START).set("timeout", given)
    start = target(cib, fitted(cib, WANTED)[0]).cib.find(START)
    assert start.get("timeout") == then
    assert start.get("start-delay") == cib.find(START).get("start-delay")


@pytest.mark.parametrize("ident", ["vmha-quorum", "made-by-hand"])
@pytest.mark.parametrize(
    ("resources", "given", "then"),
    [(DLM, "freeze", "freeze"), (DLM, "ignore", "stop"), ("", "freeze", "stop")],
    ids=["dlm", "unsafe", "no dlm"],
)
def test_dlm_keeps_the_quorum_policy_that_it_needs(ident, resources, given, then):
    cib = target(live(resources=resources), WANTED).cib
    cib.find(QUORUM).attrib.update({"id": ident, "value": given})
    wanted = fitted(cib, WANTED)[0]
    assert target(cib, wanted, adopt=True).cib.find(QUORUM).get("value") == then
    assert then == "stop" or not target(cib, wanted).conflicts
