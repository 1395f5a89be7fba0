"""A guest's agent is switched, with Pacemaker's tools on a recorded CIB."""

import subprocess

from lxml import etree

from lab.clusters.context import FakeContext
from lab.operations import Case
from lab.operations.drill import RECORDED
from vmha.heartbeat.cluster.live import Cluster
from vmha.heartbeat.switch import agents

GUEST = "configuration/resources//primitive[@id='web1']"


def _switch(tmp_path, monkeypatch):
    def tool(*words):
        if {"--wait", "--refresh"} & {*words}:  # they need Pacemaker's daemons
            return ""
        if words[0] != "crm_mon" and "--query" not in words:
            context.effect(words)
        argv = ["env", f"CIB_file={path}", *words]
        return subprocess.check_output(argv, text=True, timeout=60)

    def is_done():
        now = etree.parse(path)
        is_managed = now.find(".//nvpair[@name='maintenance-mode']") is None
        return is_managed and now.find(GUEST).get("provider") == "vmha"

    context, path, cib = FakeContext(), str(tmp_path / "cib.xml"), etree.parse(RECORDED)
    cib.find(GUEST).attrib.update({"provider": "heartbeat", "type": "VirtualDomain"})
    cib.find(f"{GUEST}//nvpair[@name='config']").set("value", path)
    cib.write(path)
    context.cluster = Cluster({"CIB_file": path})
    monkeypatch.setattr(agents, "tool", tool)
    return Case(context, ["switch", "web1"], is_done, [["switch", "--undo"]])


CASES = {"Switch": _switch}
