"""Under SELinux, upsmon's SHUTDOWNCMD lets vmha-ups.service do its work.

The command stays in upsmon's domain, which may power the node off but reaches neither
Pacemaker nor libvirt. The service is unconfined. The request is a folder, because that
domain may make one in /run, but no file. Source: nut.te of CentOS Stream 9's policy.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from vmha.agents.protocol import vfs
from vmha.heartbeat.operation.context import Context

OWN_LABEL = Path("/proc/self/attr/current")
REQUEST = Path("/run/vmha-ups-request")
ACCEPTED = "accepted"
ACCEPTS_S = 60.0
FINISHES_S = 1200.0  # more than all limits of ``ups.power_off`` together
POLL_S = 1.0


def is_confined() -> bool:
    """Return whether this process is in the SELinux domain of upsmon."""
    try:
        return b":nut_upsmon_t" in OWN_LABEL.read_bytes()
    except OSError:  # no security module
        return False


def request(context: Context) -> bool:
    """Ask the service, and return whether it has done the work."""

    def is_done() -> bool:
        return not vfs.exists(REQUEST)

    def is_accepted() -> bool:
        return vfs.exists(REQUEST / ACCEPTED) or is_done()

    try:
        REQUEST.mkdir(0o700, exist_ok=True)
        context.deadline(ACCEPTS_S).until(is_accepted, POLL_S)
        if is_accepted():
            context.deadline(FINISHES_S).until(is_done, POLL_S)
        return is_done()
    except OSError:
        return False
    finally:
        # A service that starts later must not act on an old alarm.
        shutil.rmtree(REQUEST, ignore_errors=True)


def answer(work: Callable[[], None]) -> None:
    """Do the work if it is requested. After a failure or a kill the request stays."""
    if not vfs.exists(REQUEST):
        return
    with suppress(OSError):  # a full /run must not keep the guests running
        (REQUEST / ACCEPTED).touch()
    work()
    shutil.rmtree(REQUEST, ignore_errors=True)
