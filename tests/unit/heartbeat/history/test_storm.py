"""Thousands of alerts at once, the mail server down for a while: one mail, none lost.

The alert agent is the real one, and so are the mail and its way. Pacemaker is played.
"""

from __future__ import annotations

import resource
import subprocess
import time
from pathlib import Path

from unit.heartbeat.history.servers import Mailbox, serving
from unit.heartbeat.history.test_sender import CALM, World
from unit.heartbeat.records.test_alerts import Agent

from vmha.agents.protocol.log import Log
from vmha.heartbeat.history.alerts import targets
from vmha.heartbeat.history.alerts.news import News
from vmha.heartbeat.history.alerts.sender import Sender
from vmha.heartbeat.history.alerts.spool import Spool
from vmha.heartbeat.render.model import Alerts

ALERTS, AT_ONCE, GUESTS = 5000, 25, 40
SHELLS = 3  # an alert may cost as much as so many shells that do nothing
STORM = f"""
export CRM_alert_timestamp_epoch=1766437964 CRM_alert_timestamp_usec=0
export CRM_alert_kind=resource CRM_alert_node=node1 CRM_alert_status=0
export CRM_alert_target_rc=0 CRM_alert_exec_time=900 CRM_alert_interval=0
burst() {{
    i=0
    while [ $i -lt {ALERTS // AT_ONCE // 2} ]; do
        export CRM_alert_rsc=web$(((i * {AT_ONCE} + $2) % {GUESTS}))
        CRM_alert_task=monitor CRM_alert_rc=7 CRM_alert_desc='not running' "$1"
        CRM_alert_task=start CRM_alert_rc=0 CRM_alert_desc=ok "$1"
        i=$((i + 1))
    done
}}
n=0
while [ $n -lt {AT_ONCE} ]; do burst "$1" $n & n=$((n + 1)); done
wait
"""


def storm(agent: Path) -> float:
    """Start the agent for each alert; return the processor time of all in seconds."""
    agent.chmod(0o755)
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(["/bin/sh", "-c", STORM, "sh", agent], check=True, timeout=600)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def test_a_storm_of_alerts_is_one_mail(
    tmp_path: Path, figures: list[str], is_bench: bool
) -> None:
    agent = Agent(tmp_path, ["/bin/sh"])
    mailbox = Mailbox()
    port = mailbox.server_address[1]
    mailbox.server_close()  # for now it is down
    alerts = Alerts(("a@shop.example",), mail_server=f"127.0.0.1:{port}")
    world = World(tmp_path, state=CALM._replace(alerts=alerts))
    sender = Sender(
        "node1",
        _Alone(world),  # type: ignore[arg-type]
        Log("test", {"HA_LOGFACILITY": "none"}),
        str(tmp_path / "memory.json"),
        [str(folder) for folder in agent.folders],
        targets.send,
        lambda: world.now_s,
    )
    began_s = time.monotonic()
    used_s = storm(tmp_path / "alert")
    figures.append(f"{ALERTS} alerts in {time.monotonic() - began_s:.1f} s")
    if is_bench:
        (tmp_path / "idle").write_text("#!/bin/sh\n")
        assert used_s < SHELLS * storm(tmp_path / "idle")
    spool = Spool("node1", {}, [str(folder) for folder in agent.folders])
    found = spool.new()
    assert (len(found.events), found.mangled) == (ALERTS, 0)
    for _ in range(100):
        world.now_s += 2
        sender.step()
    assert mailbox.letters == []
    mailbox = Mailbox(port)
    with serving(mailbox):
        for _ in range(600):
            world.now_s += 2
            sender.step()
    (letter,) = mailbox.letters
    failures = [line for line in letter.splitlines() if " times)" in line]
    assert failures


class _Alone:
    """The Pacemaker of a cluster in which only this node has news."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._own = News()

    def publish(self, own: News) -> None:
        self._own = own

    def published(self) -> dict[str, News]:
        return {"node1": self._own}

    def state(self) -> object:
        return self._world.state
