"""The command ``vmha`` on a host that is a cluster of one, with its CIB in a file.

Pacemaker's tools and scheduler, libvirt and the guard of a move are real. With
DIES=METHOD:N it is killed before its Nth call of a tool or of libvirt, counted from
that method of ``RunningGuest``. It runs the script BEFORE_DEATH first, and lives on if
that fails. With TIMES=FILE it notes there when the steps of a move begin.
"""

import os
import signal
import subprocess
import sys
import time
from contextlib import nullcontext

from vmha.agents import pacemaker
from vmha.agents.protocol import process
from vmha.heartbeat.cluster import arming, live, shutdown
from vmha.heartbeat.command.main import main
from vmha.heartbeat.operation import context

FOLDER = os.path.dirname(sys.argv[0])
CIB = "/run/guests/cib.xml"


class LoneContext(context.Context):
    def __init__(self, environ, report):
        super().__init__({**environ, "CIB_file": CIB}, report)
        self.is_saved = False
        self.revisions = None

    def claim(self, name, terms):
        return nullcontext()


def on_file(begin):
    return lambda self, _environ, *more: begin(self, {"CIB_file": CIB}, *more)


def arm(method, count):
    from vmha.agents.hypervisor.connection import Connection
    from vmha.heartbeat.guests.moving.running import RunningGuest

    calls = []

    def counted(function, is_first=False):
        def wrapper(*arguments, **options):
            if calls or is_first:
                calls.append(function)
            if len(calls) == int(count):
                script = os.environ.get("BEFORE_DEATH", ":")
                if subprocess.call(["sh", "-c", script]) == 0:
                    os.kill(os.getpid(), signal.SIGKILL)
            return function(*arguments, **options)

        return wrapper

    setattr(RunningGuest, method, counted(getattr(RunningGuest, method), True))
    Connection.call = counted(Connection.call)
    process.run = counted(process.run)


def note_times(path):
    from vmha.heartbeat.api import move_storage
    from vmha.heartbeat.guests.moving import steps

    def noted(function, step):
        def wrapper(*arguments):
            with open(path, "a") as file:
                print(step, time.monotonic(), file=file)
            return function(*arguments)

        return wrapper

    for step, owner, name in (
        ("plan", move_storage, "move"),
        ("preparation", steps, "carry_out"),
        ("copy", steps.RunningGuest, "begin"),
        ("pause", steps.RunningGuest, "pivot"),
        ("end", steps.RunningGuest, "resume"),
    ):
        setattr(owner, name, noted(getattr(owner, name), step))


if __name__ == "__main__":
    context.Context = LoneContext
    pacemaker.Cluster.node_name = lambda *_: "alpha"
    for tools in (pacemaker.Cluster, live.Cluster):
        tools.__init__ = on_file(tools.__init__)
    live.Cluster.is_idle = lambda *_: True
    shutdown.STORED_CIB = CIB
    process.PATH = f"{FOLDER}:{process.PATH}"
    arming.PATH = f"PATH={process.PATH}; export PATH"
    if "DIES" in os.environ:
        arm(*os.environ["DIES"].split(":"))
    if "TIMES" in os.environ:
        note_times(os.environ["TIMES"])
    raise SystemExit(main())
