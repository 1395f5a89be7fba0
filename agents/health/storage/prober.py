"""The prober: probes the storage each second, and notes the result.

Started by the guard, in a process of its own, because a call may never return if the
storage hangs. Such a process cannot be killed either. So there is at most one of them
for each storage: its lock lasts as long as it exists, and the note that it wrote before
the probe shows since when it hangs.
"""

from __future__ import annotations

import os
import time
from functools import partial

from vmha.agents.health.storage import probe as probes
from vmha.agents.health.storage.parameters import NAME, PARAMETERS
from vmha.agents.protocol import daemon, files, parameters
from vmha.agents.protocol.agent import PREFIX
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.log import Log
from vmha.agents.vm.presence.record import resource_of
from vmha.agents.vm.storage import (
    GUARD,
    PROBE,
    PROBER,
    Condition,
    Probe,
    folder_of,
    notes_of,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Callable

EVERY_S = 1.0
INSTALLS_S = 60.0
MACHINE = "/etc/machine-id"


def probe(environ: Mapping[str, str]) -> None:
    """Probe until the guard that started this process has ended, then exit."""
    daemon.detach()
    os.chdir("/")
    os.umask(0o077)
    instance = environ.get("OCF_RESOURCE_INSTANCE", "default")
    daemon.log_errors(Log(f"{NAME}({instance})", environ))
    name = files.name_for(resource_of(instance))
    daemon.take_lock(folder_of(name, PROBER))
    values = parameters.read(PARAMETERS, environ, PREFIX)
    once = _probe_of(values, name)
    notes = notes_of(name)
    found = Probe()
    guard = daemon.holder(folder_of(name, GUARD))
    while guard and guard == daemon.holder(folder_of(name, GUARD)):
        turn = Deadline(EVERY_S)
        found.began_s = time.monotonic()
        notes.write(PROBE, found.pairs())
        found = probed(found, once)
        notes.write(PROBE, found.pairs())
        turn.sleep(EVERY_S)
    os._exit(0)


def _probe_of(values: parameters.Values, name: str) -> Callable[[], probes.Result]:
    if group := values.text("volume_group"):
        return partial(probes.of_volume_group, group)
    if not values.given("pool"):
        return partial(probes.of_directory, values.text("directory"), own_file(name))
    from vmha.agents.health.storage.pool import PoolProbe

    try:
        return PoolProbe(*map(values.text, ("pool", "ceph_user", "ceph_conf")))
    except ImportError:
        return partial(_without_rados, Deadline(INSTALLS_S))


def _without_rados(patience: Deadline) -> probes.Result:
    if patience.expired():  # the guard starts a new prober, which may find it
        os._exit(0)
    return probes.Result(Condition.UNCLEAR, "install the package python3-rados")


def probed(before: Probe, once: Callable[[], probes.Result]) -> Probe:
    """Probe once; without an answer, the storage keeps its known identity."""
    result = once()
    now_s = time.monotonic()
    return Probe(
        result.condition,
        result.detail,
        before.began_s,
        now_s,
        now_s - before.began_s,
        result.storage or before.storage,
        result.has_paths or before.has_paths,
    )


def own_file(name: str) -> str:
    """Return the name of the file that only this prober writes.

    Two clusters may share a storage and have nodes and resources of the same names.
    """
    try:
        with open(MACHINE, encoding="ascii") as file:
            machine = file.read(8)
    except (OSError, UnicodeDecodeError):
        machine = ""
    return files.name_for(f"{os.uname().nodename}.{machine}.{name}")
