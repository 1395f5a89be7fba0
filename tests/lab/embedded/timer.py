"""Runs a packaged unit as its timer would: the lab's usual nodes have no systemd."""

from __future__ import annotations

import configparser
import shlex
import threading
from contextlib import contextmanager, suppress

from lab.errors import LabError

UNITS = "/usr/lib/systemd/system"
ROUND_S = 300.0


@contextmanager
def running(nodes, name):
    """Run it on each node that has power; yield the list of all that it prints."""
    unit = configparser.ConfigParser(interpolation=None, strict=False)
    powered = next(node for node in nodes if node.init())
    for kind in ("service", "timer"):
        unit.read_string(powered.run(["cat", f"{UNITS}/{name}.{kind}"]).stdout)
    argv = ["env", *shlex.split(unit["Service"].get("Environment", ""))]
    argv += shlex.split(unit["Service"]["ExecStart"].replace("$$", "$"))
    pause_s = _pause_s(unit["Timer"])
    ended = threading.Event()
    journal = []

    def repeat(node):
        while not ended.wait(pause_s):
            with suppress(LabError):  # it has no power
                done = node.run(argv, ROUND_S, check=False)
                journal.extend((done.stdout + done.stderr).splitlines())

    threads = [threading.Thread(target=repeat, args=[node]) for node in nodes]
    for thread in threads:
        thread.start()
    try:
        yield journal
    finally:
        ended.set()
        for thread in threads:
            thread.join()


def _pause_s(timer):
    if timer.get("OnCalendar") == "minutely":
        return 60.0
    interval = timer.get("OnUnitInactiveSec") or timer["OnUnitActiveSec"]
    return float(interval.removesuffix("s"))
