"""No optional feature makes a migration fail, and TLS is not optional."""

from __future__ import annotations

import libvirt
import pytest
from unit.agents.world import Clock, operation

from vmha.agents.hypervisor.suitability import Releases
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.vm.migration import optional
from vmha.agents.vm.migration.attempts import Attempts
from vmha.agents.vm.migration.options import MigrationOptions

DEBIAN_12, DEBIAN_13 = Releases((7, 2), (9, 0)), Releases((10, 0), (11, 3))
LATER = Releases((10, 1), (11, 7))
PARALLEL, POSTCOPY = {"migration_parallel": "2"}, {"migration_postcopy": "yes"}
MT, XBZRLE = {"migration_compression": "mt"}, {"migration_compression": "xbzrle"}
ZSTD, ZEROCOPY = ({"migrate_options": o} for o in ("--comp-methods zstd", "--zerocopy"))
TLS = {"migration_tls": "yes"}
# From libvirt 9.0 with QEMU 7.2, and from the sources of libvirt 11.3 and QEMU 10.0.
QEMU = "unable to execute QEMU command 'migrate-set-capabilities': "
NO_POSTCOPY = QEMU + "Postcopy is not supported"
NO_MT = "argument unsupported: Migration option 'compress' is not supported by QEMU"
NO_MULTIFD = QEMU + "Multifd must be set before incoming starts"
NO_ROUTE = "unable to connect to server at 'beta:49152': No route to host"


def attempts_of(given, clock=None):
    options = MigrationOptions(operation("migrate_to", given))
    clock = clock or Clock()
    return Attempts(options, Deadline(120, clock, clock.sleep), 15), options


def tried(attempts, failure, hosts=()):
    """Return the transfers of all attempts, if each one fails in the same way."""
    transfers = [attempts.transfer(hosts)]
    while attempts.has_another(failure):
        transfers.append(attempts.transfer(hosts))
        assert len(transfers) < 12
    return transfers


@pytest.mark.parametrize(
    ("given", "hosts", "left"),
    [
        (MT, (DEBIAN_12, DEBIAN_12), ["compression"]),
        (MT, (DEBIAN_12, DEBIAN_13), []),
        (XBZRLE, (DEBIAN_13, DEBIAN_13), ["compression"]),
        (XBZRLE | PARALLEL, (DEBIAN_12, DEBIAN_13), ["parallel"]),
        ({"migrate_options": "--compressed --parallel"}, (), ["parallel"]),
        (POSTCOPY | PARALLEL, (DEBIAN_13, LATER), ["postcopy"]),
        (POSTCOPY | PARALLEL, (LATER, LATER), ["postcopy", "parallel"]),
        (ZSTD | PARALLEL, (DEBIAN_13, DEBIAN_13), ["compression", "parallel"]),
        (ZSTD | PARALLEL, (DEBIAN_12, DEBIAN_13), ["parallel"]),
        (ZSTD | PARALLEL | POSTCOPY, (DEBIAN_13, DEBIAN_13), ["postcopy"]),
        (ZEROCOPY, (), []),
        (ZEROCOPY | PARALLEL, (), ["zerocopy", "parallel"]),
        (ZEROCOPY | PARALLEL | TLS, (), ["parallel"]),
    ],
)
def test_what_either_host_is_known_to_refuse_is_not_tried(given, hosts, left):
    for pair in (hosts, hosts[::-1]):
        attempts, options = attempts_of(given)
        transfer = attempts.transfer(pair if options.needs_releases else ())
        assert optional.used(transfer) == [*left, "auto-converge"]
        assert ("tls" in transfer.flags) == ("migration_tls" in given)


@pytest.mark.parametrize(
    ("failure", "refused"),
    [(NO_POSTCOPY, "postcopy"), (NO_MT, "compression"), (NO_MULTIFD, "parallel")],
)
def test_a_refusal_costs_only_the_feature_that_it_names_and_no_attempt(
    failure, refused
):
    given = POSTCOPY | (PARALLEL if refused == "parallel" else MT)
    attempts, options = attempts_of(given)
    before = optional.used(attempts.transfer(()))

    assert attempts.has_another(failure)

    assert set(before) - set(optional.used(attempts.transfer(()))) == {refused}
    assert attempts.number == 1
    assert options.postcopy == (refused != "postcopy")


def test_parallel_connections_return_if_post_copy_is_refused():
    attempts, _ = attempts_of(POSTCOPY | PARALLEL)
    first, second, *_ = tried(attempts, NO_POSTCOPY, (DEBIAN_13, DEBIAN_13))
    assert (first.parallel, second.parallel) == (0, 2)


@pytest.mark.parametrize("failure", [NO_ROUTE, NO_POSTCOPY, "TLS failed on multifd"])
def test_the_last_attempt_has_only_what_protects_the_guest_and_the_network(failure):
    tuning = "--auto-converge-initial 30 --postcopy-bandwidth 5 --rdma-pin-all"
    kept = {"migration_speed": "50", "migration_copy_storage": "all", **TLS}
    given = POSTCOPY | PARALLEL | kept | {"migrate_options": tuning}

    transfers = tried(attempts_of(given)[0], failure)

    assert all(one.libvirt_flags() & libvirt.VIR_MIGRATE_TLS for one in transfers)
    assert transfers[-1].libvirt_flags() == (
        libvirt.VIR_MIGRATE_LIVE
        | libvirt.VIR_MIGRATE_TLS
        | libvirt.VIR_MIGRATE_NON_SHARED_DISK
    )
    assert transfers[-1].libvirt_parameters() == {"bandwidth": 50}


def test_a_broken_connection_costs_nothing_at_first_and_never_auto_converge():
    attempts, _ = attempts_of(PARALLEL)
    attempts.has_sent = True
    assert [optional.used(one) for one in tried(attempts, NO_ROUTE)] == [
        ["parallel", "auto-converge"],
        ["parallel", "auto-converge"],
        ["auto-converge"],
    ]


@pytest.mark.parametrize(
    ("elapsed_s", "failure", "is_repeated"),
    [
        (59, NO_ROUTE, True),
        (61, NO_ROUTE, False),
        (61, NO_POSTCOPY, True),
        (106, NO_POSTCOPY, False),
    ],
)
def test_only_a_refusal_is_worth_a_late_attempt(elapsed_s, failure, is_repeated):
    clock = Clock()
    attempts, _ = attempts_of(POSTCOPY, clock)
    attempts.transfer(())
    clock.sleep(elapsed_s)
    assert attempts.has_another(failure) is is_repeated
