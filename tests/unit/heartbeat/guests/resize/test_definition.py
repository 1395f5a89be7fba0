"""The size in a guest's XML: nothing else changes in it, and all can be undone."""

from __future__ import annotations

import pytest

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.guests.resize.definition import (
    Hardware,
    changed,
    hardware,
    parse,
)

GIB = 1024 * 1024
PLAIN = """\
<?xml version='1.0' encoding='utf-8'?>
<!-- kept by hand -->
<domain type='kvm'>
  <name>db&#233;</name>
  <memory unit='GiB'>4</memory>
  <vcpu placement='static' current='2'>8</vcpu>
  <devices>
    <graphics type='vnc' passwd='secret'/>
  </devices>
</domain>
"""
CELLS = """\
<domain type='kvm'>
  <maxMemory slots='4' unit='GiB'>16</maxMemory>
  <memory unit='GiB'>2</memory>
  <currentMemory unit='GiB'>2</currentMemory>
  <vcpu>2</vcpu>
  <cpu><numa><cell id='0' cpus='0-1' memory='2' unit='GiB'/></numa></cpu>
  <devices>
    <memballoon model='virtio'/>
  </devices>
</domain>"""


def read(text: str) -> Hardware:
    return hardware(parse(text, "web1"), "web1")


def test_it_is_read_in_every_unit_and_with_what_libvirt_assumes() -> None:
    assert read(PLAIN)[:4] == (2, 8, 4 * GIB, 4 * GIB)
    assert read(CELLS)[:7] == (2, 2, 2 * GIB, 2 * GIB, (), 4, 16 * GIB)
    odd = "<domain><memory unit='b'>1025</memory></domain>"
    assert read(odd)[:4] == (1, 1, 2, 2)


@pytest.mark.parametrize("text", ["<domain/>", "<network/>", "no XML", ""])
def test_what_has_no_size_is_refused(text: str) -> None:
    with pytest.raises(Refused):
        read(text)


def test_only_the_size_changes_and_the_rest_stays_as_it_was_typed() -> None:
    wanted = read(PLAIN)._replace(cpu=8)
    made = changed(PLAIN, wanted, "web1")
    expected = PLAIN.replace(" current='2'", "").replace("&#233;", "é")
    assert made.replace('"', "'") == expected
    assert read(made) == wanted


@pytest.mark.parametrize("text", [PLAIN, CELLS])
@pytest.mark.parametrize("cpu", [1, 2])
@pytest.mark.parametrize("memory_kib", [GIB, 2 * GIB])
def test_every_change_can_be_undone(text: str, cpu: int, memory_kib: int) -> None:
    before = read(text)
    after = before.with_modules((GIB // 2, GIB // 2))
    after = after._replace(cpu=cpu, memory_kib=memory_kib)
    made = changed(text, after, "web1")
    assert read(made) == after
    assert made.count("model='dimm'") + made.count('model="dimm"') == 2
    undone = changed(made, before, "web1")
    assert read(undone) == before
    assert changed(undone, before, "web1") == undone
    assert undone.partition("<devices>")[2] == text.partition("<devices>")[2].replace(
        "'", '"'
    )


def test_a_processor_that_is_listed_by_its_number_is_no_longer() -> None:
    listed = "<vcpus>\n<vcpu id='0' enabled='yes' hotpluggable='no'/>\n</vcpus>\n"
    text = CELLS.replace("<vcpu>2</vcpu>\n", f"<vcpu current='1'>2</vcpu>\n{listed}")
    assert read(text).cpu == 1
    made = changed(text, read(text)._replace(cpu=2), "web1")
    assert "<vcpus>" not in made
    assert read(made).cpu == 2
