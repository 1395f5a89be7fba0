"""The power button before Pacemaker's stop."""

import threading
from types import SimpleNamespace

from lab.waiting import ENDLESS_S

from vmha.agents.hypervisor.connection import Connection
from vmha.agents.hypervisor.state import State
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm.early_shutdown import EarlyShutdown


def test_a_request_that_libvirt_answers_only_after_the_shutdown_is_no_failure():
    is_asked, is_down = threading.Event(), threading.Event()

    def shut_down(_flags):
        is_asked.set()
        is_down.wait(ENDLESS_S)

    shutdown = EarlyShutdown("db", None, None, None)
    shutdown._look = lambda _: SimpleNamespace(
        connection=Connection(None, "qemu:///system"),
        state=State.RUNNING,
        identity=SimpleNamespace(driver="qemu"),
        sight=SimpleNamespace(domain=SimpleNamespace(shutdownFlags=shut_down)),
    )
    try:
        shutdown.press(["agent"], 0, Deadline(ENDLESS_S))
        assert is_asked.wait(60)
    finally:
        is_down.set()
