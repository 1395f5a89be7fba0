"""``vmha check`` asks the running cluster whether alerts would be sent."""

import io
import json

import pytest
from lab.clusters.patient import Patient
from lxml import etree

from vmha.heartbeat.command import main
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.doctor import facts, source
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.history.alerts import delivery
from vmha.heartbeat.render.alerts import MAIL, PATH


@pytest.mark.parametrize(
    ("is_wanted", "is_saved", "findings", "unknown"),
    [(True, False, 1, 0), (False, False, 0, 0), (True, True, 0, 1)],
)
def test_a_cluster_without_a_sender(
    monkeypatch, tmp_path, is_wanted, is_saved, findings, unknown
):
    cib = Patient().cib
    if is_wanted:
        alerts = etree.SubElement(cib[0], "alerts")
        alert = etree.SubElement(alerts, "alert", id="a", path=PATH)
        pairs = etree.SubElement(alert, "instance_attributes", id="b")
        etree.SubElement(pairs, "nvpair", id="c", name=MAIL, value="root@localhost")
    path = tmp_path / "cib.xml"
    path.write_bytes(etree.tostring(cib))
    monkeypatch.setattr(facts, "read_cib", lambda _: Cib(cib))
    monkeypatch.setattr(source, "planned", lambda *_: (None, ""))
    monkeypatch.setattr(delivery, "published", lambda _: {})
    words, out = ["--cib", str(path)] if is_saved else ["--no-ask"], io.StringIO()
    main.run(["check", *words, "--json"], Streams(out, io.StringIO(), {}))
    answer = json.loads(out.getvalue())
    for kind, count in (("findings", findings), ("unknown", unknown)):
        assert [one["check"] for one in answer[kind]].count("alerts-unsent") == count
