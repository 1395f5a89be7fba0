"""What a monitor costs, beside VirtualDomain's, and on what it rests."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Callable

import pytest
from lab.benchmarks import cost, health
from lab.benchmarks.cost import OURS, THEIRS, THEIRS_TUNED
from lab.benchmarks.main import OF_THE_PEER
from lab.benchmarks.meter import Command, measured
from lab.checkout.source import production
from lab.hosts import guests, installed
from lab.hosts.host import Host
from lab.hosts.operation import PEER
from lab.images.guest import Guest

Fresh = Callable[..., Guest]


@pytest.mark.bench
def test_a_monitor_of_a_real_guest_costs_a_third_of_virtualdomains(
    alpha: Host, fresh: Fresh, is_long: bool, figures: list[str]
) -> None:
    guest = fresh()
    ours = guests.resource(installed.install(alpha), guest)
    theirs = guests.resource(PEER, guest)
    cost.put_cib(alpha, theirs.instance)
    assert ours.call(alpha, "start").code == 0
    guests.await_tick(alpha, guest)
    commands = [
        [cost.monitor(alpha, ours)],
        [cost.monitor(alpha, theirs.but(**cost.TUNED))],
        [cost.monitor(alpha, theirs)],
        [Command((str(ours.agent), "meta-data"), {})],
        [Command(("/usr/bin/python3", "-I", "-c", "pass"), {})],
    ]
    measured(alpha, 2, commands)

    spent = measured(alpha, 41 if is_long else 21, commands)

    own, tuned, peer, metadata, bare = (1000 * one.cpu_s for one in spent)
    figures.append(
        f"CPU of a monitor: {own:.0f} ms, VirtualDomain {peer:.0f} ms "
        f"({own / peer:.2f}), without utilization {tuned:.0f} ms ({own / tuned:.2f})"
        f"; meta-data {metadata:.0f} ms, bare python {bare:.0f} ms"
    )
    assert own <= OF_THE_PEER * peer
    assert spent[0].more_than_s(spent[1]) <= 0
    assert spent[0].processes in (1, None)


@pytest.mark.bench
def test_a_monitor_does_not_cost_more_when_the_node_has_many_guests(
    alpha: Host, figures: list[str]
) -> None:
    rows = {row.what: row for row in cost.compared(alpha, 100, rounds=21)}

    share, theirs, tuned = (
        100 * rows[what].share_of_a_core for what in (OURS, THEIRS, THEIRS_TUNED)
    )
    figures.append(
        f"100 guests monitored each 10 s: {share:.0f} % of a core, VirtualDomain "
        f"{theirs:.0f} %, without utilization {tuned:.0f} %"
    )
    assert share <= OF_THE_PEER * theirs
    own, close = rows[OURS].cost, rows[THEIRS_TUNED].cost
    assert own.more_than_s(close) + own.daemon_cpu_s <= close.daemon_cpu_s
    assert rows[OURS].cost.processes in (1, None)


@pytest.mark.bench
def test_storage_guard_and_node_health_take_little_of_a_quiet_node(
    tmp_path: Path, is_long: bool, figures: list[str]
) -> None:
    """The limit is generous, because a busy machine also costs processor time."""
    if os.geteuid() != 0:
        pytest.skip("needs root: namespaces")
    host = Host("quiet", tmp_path, "127.0.0.1 localhost quiet\n")
    try:
        quiet = health.compared(host, rounds=5, quiet_s=60 if is_long else 20)
    finally:
        host.end()
    figures.append(str(quiet))
    assert quiet.total < 2 * health.PROMISED


def test_a_monitor_starts_no_other_process(alpha: Host, fresh: Fresh) -> None:
    resource = guests.resource(installed.install(alpha), fresh())
    assert resource.call(alpha, "start").code == 0

    (spent,) = measured(alpha, 3, [[cost.monitor(alpha, resource)]])

    assert spent.processes in (1, None)


def test_only_the_public_module_of_libvirt_python_is_used() -> None:
    private = ("libvirtmod", "libvirtaio", "libvirt_lxc_mod", "_o)")
    users = [m.path for m in production() for word in private if word in m.text]
    assert production()
    assert users == []
