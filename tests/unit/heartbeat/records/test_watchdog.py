"""A wait for the watchdog is not a node that was seen off."""

from vmha.heartbeat.records import event, pacemaker
from vmha.heartbeat.records.lines import LogLine

# Of Pacemaker 2.1.5.
HEAD = "node2 pacemaker-fenced    [1663] (finalize_op) \tnotice: "
WAITED = "Self-fencing (reboot) by node1 for pacemaker-controld.1667 assumed complete"
DONE = (
    "Operation 'reboot' targeting node1 by node2 for pacemaker-controld.1667@node2: "
    "OK (complete) | id=39b2d6f9"
)


def test_only_the_fencing_after_the_wait_is_that_of_the_watchdog():
    texts = [t for t in (WAITED, DONE, DONE) if pacemaker.WANTED.search(t.encode())]
    lines = [LogLine(100.0 * n, 0.5, HEAD + text) for n, text in enumerate(texts)]
    events = pacemaker.Reader({}, "node2").read(lines)
    alert = events[0]._replace(source=event.ALERT, error_s=0.0, text="Operation reboot")
    assert [e.text for e in event.merged([alert, *events])] == [event.WATCHDOG, ""]
