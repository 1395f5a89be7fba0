"""What a site answers when it is asked whether a guest could run there."""

from unittest.mock import Mock

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.api.site import admission
from vmha.heartbeat.domain.hosts import Hosts


def test_a_site_without_an_online_host_gives_that_as_its_reason():
    incoming = admission.Incoming("db2")
    context = Mock(deadline=lambda: Deadline(60))
    admission.ask_hosts(context, Hosts(Mock(), ["south1"], []), incoming, "<domain/>")
    (problem,) = incoming.problems
    assert problem.code == "cannot-run"
    assert problem.text.startswith("db2: no host is online")
