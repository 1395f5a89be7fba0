"""``vmha resize`` as a person sees it."""

from __future__ import annotations

import json

from lab.operations.resize import Hosts


def dry_run(*words: str) -> tuple[int, str]:
    return Hosts().context.vmha("resize", "a", "--dry-run", *words)[:2]


def test_a_dry_run_undoes_nothing() -> None:
    hosts = Hosts()
    hosts.replies["a"] = {"silent": "no answer"}
    assert hosts.context.vmha("resize", "a", "--cpu=2", "--yes")[0] == 1
    hosts.replies.clear()
    assert hosts.context.vmha("resize", "a", "--undo", "--dry-run")[0] == 2
    assert hosts.context.vmha("resize", "a", "--undo")[0] == 0


def test_after_ctrl_c_it_says_what_became_of_the_guest() -> None:
    class Interrupted(Hosts):
        def reply(self, node, request):
            if request.step == "define" and not request.undoes:
                raise KeyboardInterrupt
            return super().reply(node, request)

    hosts = Interrupted()
    code, out, _ = hosts.context.vmha("resize", "a", "--cpu=2", "--yes", "--json")
    assert (code, json.loads(out)["not_undone"]) == (130, [])
    assert {has.cpu for has in hosts.guests["a"].values()} == {1}


def test_it_says_how_long_a_change_takes() -> None:
    same, small, large = (
        json.loads(dry_run(one, "--json")[1])["takes_s"]
        for one in ("--cpu=1", "--cpu=2", "--memory=64G")
    )
    assert 0 == same < small < large
    assert f"{small} s" in dry_run("--cpu=2")[1]


def test_a_size_that_can_only_mean_gib_needs_its_unit() -> None:
    assert dry_run("--memory=4")[0] == 2


def test_a_small_disk_is_shown_in_mib():
    shown = dry_run("--disk=vda=100M", "--disk=vdb=1G")[1]
    assert "64 MiB → 100 MiB" in shown
    assert "512 MiB → 1 GiB" in shown
