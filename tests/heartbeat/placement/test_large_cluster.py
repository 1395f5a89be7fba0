"""Status and check where a forecast takes minutes; a small cluster counts as large."""

import io
import json
import os
import shutil
from pathlib import Path

import pytest
from lab.clusters.examples import deadline
from lxml import etree

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Unreachable
from vmha.heartbeat.cluster import live
from vmha.heartbeat.command.main import run
from vmha.heartbeat.command.streams import Streams
from vmha.heartbeat.doctor import margin, source
from vmha.heartbeat.forecast import failures, scheduler

PLAIN = Path(__file__).resolve().parents[2] / "data/forecast/plain-pcs-cluster.xml"


class Terminal(io.StringIO):
    def isatty(self):
        return True


@pytest.fixture
def cib(tmp_path, monkeypatch):
    monkeypatch.setattr(margin, "LARGE", 1)
    monkeypatch.setattr(margin, "place", lambda _: str(tmp_path / "margin.json"))
    return shutil.copy(PLAIN, tmp_path / "cib.xml")


def vmha(cib, *words, err=None):
    out = io.StringIO()
    code = run(words, Streams(out, err or io.StringIO(), {"CIB_file": str(cib)}))
    return code, out.getvalue()


def margin_of(cib, *words):
    return json.loads(vmha(cib, "status", "--json", *words)[1])["margin"]


def forbid_forecasts(monkeypatch):
    monkeypatch.setattr(scheduler, "COMMAND", ("no-such-program",))


def resize(cib):
    tree = etree.parse(str(cib))
    tree.find(".//nvpair[@id='vm1-u1']").set("value", "3")
    tree.write(str(cib))


def assert_unknown(cib):
    shown = margin_of(cib)
    assert (shown["tolerates"], shown["holds"], shown["is_current"]) == (
        0,
        False,
        False,
    )
    code, text = vmha(cib, "status")
    assert (code, "--forecast" in text, "still valid" in text) == (1, True, False)


def test_without_a_forecast_status_makes_none_and_says_how_to_get_one(cib, monkeypatch):
    forbid_forecasts(monkeypatch)
    assert_unknown(cib)


@pytest.mark.parametrize("cause", ["change", "age"])
def test_the_last_forecast_answers_until_it_is_out_of_date(cib, monkeypatch, cause):
    assert margin_of(cib, "--forecast")["holds"]
    forbid_forecasts(monkeypatch)
    assert margin_of(cib)["holds"]
    if cause == "change":
        resize(cib)
    else:
        monkeypatch.setattr(margin, "OLDEST_S", 0.0)
    assert_unknown(cib)


@pytest.mark.parametrize("is_large", [True, False])
def test_the_last_forecast_comes_before_the_cluster_is_read(cib, monkeypatch, is_large):
    monkeypatch.setattr(margin, "LARGE", 1 if is_large else 1000)
    text, err = margin_of(cib, "--forecast")["text"], io.StringIO()
    os.unlink(cib)
    assert vmha(cib, "status", err=err) == (2, "")
    assert (text in err.getvalue()) == is_large


def test_a_change_during_the_forecast_voids_it(cib, monkeypatch):
    summed_up = margin.summed_up
    monkeypatch.setattr(margin, "summed_up", lambda *a: resize(cib) or summed_up(*a))
    assert not margin_of(cib, "--forecast")["is_current"]


def test_status_still_shows_the_cluster_if_its_forecast_times_out(cib, monkeypatch):
    def late(*_):
        raise Unreachable("crm_simulate has not finished")

    monkeypatch.setattr(margin, "LARGE", 10**6)
    monkeypatch.setattr(failures, "decide", late)
    assert_unknown(cib)
    assert vmha(cib, "status", "--forecast")[0] == 2


def test_check_shows_progress_before_the_scheduler_has_answered(cib, monkeypatch):
    forbid_forecasts(monkeypatch)
    terminal = Terminal()
    vmha(cib, "check", err=terminal)
    assert "0 of 3 failures" in terminal.getvalue()


def test_check_goes_on_after_ten_minutes_if_the_size_needs_it(cib, monkeypatch):
    terminal = Terminal()

    def clock():
        return 400.0 * terminal.getvalue().count("failures")

    monkeypatch.setattr(source, "Deadline", lambda limit_s: Deadline(limit_s, clock))
    monkeypatch.setattr(failures, "PER_NODE_AND_GUEST_S", 400.0)
    vmha(cib, "check", err=terminal)
    assert "3 of 3 failures" in terminal.getvalue()


@pytest.mark.parametrize(("room_for", "most"), [(0, 1), (5, 2), (1000, 4)])
def test_schedulers_take_at_most_half_of_the_available_memory(
    room_for, most, tmp_path, monkeypatch
):
    text = scheduler.written(etree.parse(str(PLAIN)).getroot())
    available_kib = room_for * scheduler.BYTES_PER_BYTE * len(text) // 1024
    (tmp_path / "meminfo").write_text(
        f"MemFree: 1 kB\nMemAvailable: {available_kib} kB"
    )
    monkeypatch.setattr(scheduler, "MEMINFO", tmp_path / "meminfo")
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: range(4))
    done, running = [], []

    def cibs():
        for started in range(1, 6):
            yield text
            running.append(started - len(done))

    assert len(scheduler.decide_all(cibs(), deadline(), done.append)) == 5
    assert max(running) == most


def test_a_cib_of_more_than_10_mb_that_ends_with_a_long_tag_is_read():
    operation = f'<lrm_rsc_op exit-reason="{"y" * 600}" id="last"/>\n'
    root = live.parsed(f"<cib><status>{operation * 18_000}</status></cib>")
    assert len(root[0]) == 18_000
