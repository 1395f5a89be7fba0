"""The graphs of the load: their scale, gaps and marks, and the readout."""

import re

import pytest
from lab import load
from playwright.sync_api import expect

NODES = ("node1", "node2", "node3")
MARKUP = "<b>n</b>"
SCREEN = "guests/db1/load"


def test_pointer_and_keys_read_the_values_and_a_gap_is_not_zero(page, vmha):
    hour = load.history("db1", nodes=(MARKUP, "node2"))
    hour["series"]["cpu_percent"] = [*[10] * 36, *[None] * 4, *[30] * 19, 40]
    vmha.answer("load --period=hour", hour)
    vmha.answer(
        "load --period=day",
        load.history("db1", "day", (), {"node3": "it is off"}),
        "problems",
    )
    visit = page(SCREEN)
    plot = visit.frame.get_by_role("slider", name="Processor")

    def reads(text):
        expect(plot).to_have_attribute("aria-valuetext", re.compile(f"{text}$"))

    reads("on node2, Busy 40 %")
    expect(plot.locator(".graph-level").last).to_have_text("40 %")
    line = plot.locator(".graph-line").get_attribute("d")
    assert re.findall(r"[MH][^A-Z]*", line) == ["M0 75.0", "H36", "M40 25.0", "H60"]
    expect(plot.locator(".graph-stay")).to_have_text([MARKUP, "node2"])
    plot.press("ArrowLeft")
    reads("on node2, Busy 30 %")
    plot.press("Home")
    reads(f"on {MARKUP}, Busy 10 %")
    other = visit.frame.get_by_role("slider", name="Memory")
    other.hover(position={"x": other.bounding_box()["width"] * 38 / 60, "y": 20})
    reads(r"\d, Busy no data")

    visit.press("Day")
    visit.sees("node3: it is off")
    expect(plot).to_have_count(0)
    visit.look("graphs-empty")


@pytest.mark.long
def test_each_period_is_legible(page, vmha):
    month = load.history("db1", "month", NODES, {"node4": "it is offline"})
    for name in ("read_bytes_s", "written_bytes_s"):
        month["series"][name] = [None] * len(month["nodes"])
    vmha.answer("load --period=hour", load.history("db1", "hour", NODES))
    vmha.answer("load --period=day", load.history("db1", "day", NODES[:1]))
    vmha.answer("load --period=month", month, "problems")
    visit = page(SCREEN)
    visit.frame.get_by_role("slider", name="Processor").press("PageDown")
    visit.look("graphs-hour")
    visit.press("Day")
    visit.look("graphs-day")
    visit.press("Month")
    visit.sees("cannot count")
    visit.look("graphs-month")
