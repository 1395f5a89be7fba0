"""A fast link gets parallel connections, but never at the cost of a user's option."""

import pytest
from unit.agents.vm.migration.test_attempts import (
    DEBIAN_12,
    DEBIAN_13,
    NO_ROUTE,
    attempts_of,
)

from vmha.agents.hypervisor.migration import Transfer
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm.migration import streams


@pytest.mark.parametrize(
    ("link_mbit_s", "limit_mib_s", "processors", "count"),
    [
        (-1, 0, 64, 0),
        (1000, 0, 64, 0),
        (10_000, 0, 64, 0),
        (20_000, 0, 64, 2),
        (25_000, 0, 64, 3),
        (400_000, 0, 64, 8),
        (100_000, 0, 4, 4),
        (100_000, 0, 1, 0),
        (100_000, 1000, 64, 0),
        (100_000, 2000, 64, 2),
    ],
)
def test_each_ten_gigabits_get_one(link_mbit_s, limit_mib_s, processors, count):
    transfer = Transfer()
    transfer.bandwidth_mib_s = limit_mib_s
    assert streams.count(transfer, link_mbit_s, processors) == count


@pytest.mark.parametrize(
    ("given", "is_free"),
    [
        ({}, True),
        ({"migration_mode": "p2p"}, True),
        ({"migration_auto_parallel": "false"}, False),
        ({"migration_parallel": "0"}, False),
        ({"migration_parallel": "4"}, False),
        ({"migrate_options": "--parallel"}, False),
        ({"migration_mode": "tunnelled"}, False),
        ({"migration_postcopy": "true"}, False),
        ({"migration_compression": "xbzrle"}, False),
        ({"migration_tls": "true"}, False),
        ({"migrateuri": "rdma://beta"}, False),
    ],
)
def test_what_the_user_has_set_comes_first(given, is_free):
    attempts, options = attempts_of(given)
    transfer = attempts.transfer(())
    transfer.uri = given.get("migrateuri", "")
    assert (options.chooses_streams and streams.may_have_several(transfer)) is is_free


def test_after_any_failure_one_connection_gets_all_usual_attempts():
    attempts, options = attempts_of({})
    attempts.transfer(()).parallel = 4
    assert attempts.has_another(NO_ROUTE)
    assert (attempts.number, options.chooses_streams) == (1, False)


def test_hosts_with_other_or_unknown_releases_are_not_alike():
    assert streams.are_alike([DEBIAN_13, DEBIAN_13])
    assert not streams.are_alike([DEBIAN_12, DEBIAN_13])
    assert not streams.are_alike([])


@pytest.mark.parametrize("host", ["127.0.0.1", "[::1]", ""])
def test_a_link_without_a_speed_gets_one_connection(host):
    assert streams.towards(host, Transfer(), Deadline(60)) == 0
