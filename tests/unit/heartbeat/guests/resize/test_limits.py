"""Limits in a guest's XML: given by a class, and taken back exactly."""

from __future__ import annotations

import pytest

from vmha.heartbeat.guests.resize import limits
from vmha.heartbeat.guests.resize.change import HardwareRequest, running_after
from vmha.heartbeat.guests.resize.definition import (
    Hardware,
    changed,
    hardware,
    parse,
)
from vmha.heartbeat.render.model import Limits

MAC = "52:54:00:00:00:01"
PLAIN = f"""\
<domain type='kvm'>
  <memory unit='GiB'>2</memory>
  <vcpu>2</vcpu>
  <devices>
    <disk type='file' device='disk'>
      <source file='/a'/>
      <target dev='vda'/>
    </disk>
    <disk type='file' device='cdrom'><source file='/b'/><target dev='sda'/></disk>
    <interface type='bridge'>
      <mac address='{MAC}'/>
    </interface>
  </devices>
</domain>"""
LIMITED = (
    PLAIN.replace(
        "</vcpu>",
        "</vcpu><cputune><vcpupin vcpu='0' cpuset='1'/><quota>25000</quota>"
        "<period>50000</period></cputune>",
    )
    .replace(
        "<target dev='vda'/>",
        "<target dev='vda'/><iotune><read_iops_sec>7</read_iops_sec></iotune>",
    )
    .replace(
        "'/>\n    </interface>",
        "'/><bandwidth><inbound average='9' peak='18'/></bandwidth>\n    </interface>",
    )
)
HALF = Limits(cpu_percent=50, disk_mib_s=10, disk_iops=100, network_mbit_s=8)
WANTED = {
    "cpu": {"shares": 100, "quota": 50_000},
    "disk vda": {"total_bytes_sec": 10 * 1024**2, "total_iops_sec": 100},
    f"card {MAC}": {"inbound.average": 1000, "outbound.average": 1000},
}


def read(text: str) -> Hardware:
    return hardware(parse(text, "web1"), "web1")


def test_limits_are_read_as_libvirt_has_them() -> None:
    assert limits.effective(read(PLAIN).limits) == {}
    assert read(LIMITED).limits == {
        "cpu": {"quota": 50_000},
        "disk vda": {"read_iops_sec": 7},
        f"card {MAC}": {"inbound.average": 9, "inbound.peak": 18},
    }


@pytest.mark.parametrize("text", [PLAIN, LIMITED])
def test_a_guest_gets_the_limits_of_its_class_and_no_others_and_back(text: str) -> None:
    before = read(text)
    after = running_after(HardwareRequest(limits=HALF), before)
    assert after.limits == WANTED
    made = changed(text, after, "web1")
    assert read(made).limits == WANTED
    assert made.count("vcpupin") == text.count("vcpupin")
    undone = changed(made, before, "web1")
    assert read(undone).changeable == before.changeable
    if text == PLAIN:
        assert undone == PLAIN.replace("'", '"')


def test_a_class_without_a_limit_lifts_it() -> None:
    after = running_after(HardwareRequest(limits=Limits()), read(LIMITED))
    assert limits.effective(after.limits) == {"cpu": {"shares": 100}}


@pytest.mark.parametrize("quota_us", [-1, 0, 17592186044415])
def test_libvirts_words_for_no_quota(quota_us: int) -> None:
    assert limits.scheduled(100, quota_us, 100_000) == {"shares": 100}


def test_a_change_that_stopped_between_two_limits_can_be_taken_back() -> None:
    before = read(PLAIN)
    after = running_after(HardwareRequest(limits=HALF), before)
    half = before._replace(limits={**before.limits, "cpu": WANTED["cpu"]})
    assert half.is_between(before, after)
    assert half.is_between(after, before)
    other = before._replace(limits={**before.limits, "cpu": {"shares": 7}})
    assert not other.is_between(before, after)
