"""What Pacemaker counts for a guest, changed by the difference and taken back."""

from __future__ import annotations

import pytest
from lxml import etree

from vmha.heartbeat.guests.resize.utilization import (
    Value,
    back,
    changed,
    changes,
)

CIB = """\
<cib><configuration><crm_config/><nodes/><resources>
<primitive id="web1" class="ocf" provider="vmha" type="VirtualMachine">
<utilization id="u1"><nvpair id="u1-cpu" name="cpu" value="2"/>
<nvpair id="u1-memory" name="hv_memory" value="2176"/>
<nvpair id="u1-guests" name="guests" value="1"/></utilization></primitive>
<primitive id="web2" class="ocf" provider="vmha" type="VirtualMachine"/>
{}</resources><constraints>{}</constraints></configuration><status/></cib>"""
FIRST = """<primitive id="a"><meta_attributes id="ma">
<nvpair id="ma-size" name="vmha-size" value="1,1000"/></meta_attributes>
<utilization id="ua"><nvpair id="ua-cpu" name="cpu" value="3"/></utilization>
</primitive><primitive id="b"><meta_attributes id="mb">
<nvpair id="mb-size" name="vmha-size" value="2,2000"/></meta_attributes>
<utilization id="ub"><nvpair id="ub-cpu" name="cpu" value="0"/></utilization>
</primitive>"""
TOGETHER = '<rsc_colocation id="c" rsc="b" with-rsc="a" score="INFINITY"/>'
ONE = etree.fromstring(CIB.format("", ""))


@pytest.mark.parametrize(
    ("guest", "cpu", "memory_mib", "expected"),
    [
        ("web1", 2, 0, {"u1-cpu": ("2", "4")}),
        # 128 MiB are for the emulator and stay.
        ("web1", 0, -1024, {"u1-memory": ("2176", "1152")}),
        ("web1", 0, 0, {}),
        ("web2", 2, 1024, {}),  # nothing is counted, and that stays so
    ],
)
def test_only_what_is_there_changes(
    guest: str, cpu: int, memory_mib: int, expected: dict[str, tuple[str, str]]
) -> None:
    assert changes(ONE, guest, cpu, memory_mib) == expected


def test_of_guests_that_must_be_together_the_first_one_is_counted() -> None:
    cib = etree.fromstring(CIB.format(FIRST, TOGETHER))
    expected = {"ua-cpu": ("3", "5"), "mb-size": ("2,2000", "4,2000")}
    assert changes(cib, "b", 2, 0) == expected


def test_it_can_be_repeated_and_taken_back_but_not_over_others() -> None:
    values = {"u1-cpu": Value("2", "4")}
    after, others = changed(ONE, values)
    assert others == []
    assert etree.tostring(changed(after, values)[0]) == etree.tostring(after)
    before, _ = changed(after, back(values))
    assert etree.tostring(before) == etree.tostring(ONE)
    assert changed(ONE, {"u1-cpu": Value("3", "4")})[1] == ["u1-cpu"]
    assert changed(ONE, {"gone": Value("3", "4")})[1] == ["gone"]
