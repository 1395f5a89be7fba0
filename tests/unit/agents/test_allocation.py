"""vmha counts the processors and the memory of a definition as libvirt does."""

import libvirt
import pytest

from vmha.heartbeat.cluster.site import domain_name
from vmha.heartbeat.clusterfile import sizes
from vmha.heartbeat.guests.resize import definition

MEMORY = "<memory unit='MiB'>512</memory>"
CELLS = (
    "<vcpu>2</vcpu><cpu><numa><cell id='0' cpus='0' memory='1' unit='GiB'/>"
    "<cell id='1' cpus='1' memory='1048576'/></numa></cpu>"
)
MODULE = (
    "<maxMemory slots='2' unit='G'>9</maxMemory><devices><memory model='dimm'><target>"
    "<size unit='M'><!-- new -->512</size><node>0</node></target></memory></devices>"
)
LISTED = "<vcpus><vcpu id='0' enabled='yes'/><vcpu id='1' enabled='no'/></vcpus>"
BODIES = pytest.mark.parametrize(
    "body",
    [
        MEMORY + "<vcpu><!-- was 4 -->8</vcpu>",
        MEMORY + "<vcpu>1<!-- x -->6</vcpu>",
        MEMORY + "<vcpu><?editor fold?>+6</vcpu>",
        MEMORY + "<!-- <vcpu>4</vcpu> --><vcpu current='3'>8</vcpu>",
        MEMORY + "<vcpu>2</vcpu>" + LISTED,
        MEMORY + "<currentMemory unit='M'><!-- less -->256</currentMemory>",
        MEMORY + "<currentMemory unit='G'>1</currentMemory>",
        "<memory>40<!-- x -->96</memory>",
        "<memory unit='byte'><![CDATA[4194305]]></memory>",
        CELLS,
        CELLS + MEMORY,
        CELLS + MODULE,
    ],
)


def domain(body, kind="test"):
    rest = "<name><!-- was www -->web</name><os><type>hvm</type></os>"
    return f"<domain type='{kind}'>{rest}{body}</domain>\n<!-- the end -->\n"


def by_libvirt(text):
    """Return name, whole memory, current memory and processors."""
    with libvirt.open("test:///default") as connection:
        guest = connection.defineXML(text)
        try:
            return guest.name(), *guest.info()[1:4]
        finally:
            guest.undefine()


def hardware(text):
    return definition.hardware(definition.parse(text, "web.xml"), "web.xml")


@BODIES
def test_every_reader_agrees_with_libvirt(body):
    text = domain(body)
    name, total_kib, current_kib, cpu = by_libvirt(text)
    assert domain_name(text) == name
    assert sizes.of_xml(text, "web.xml") == (cpu, -(-total_kib // 1024))
    has = hardware(text)
    assert (has.total_kib, has.memory_kib, has.cpu) == (total_kib, current_kib, cpu)


@BODIES
def test_libvirt_reads_a_resized_definition_as_meant_and_comments_stay(body):
    text = domain(body)
    wanted = hardware(text)._replace(cpu=1, memory_kib=2048)
    resized = definition.changed(text, wanted, "web.xml")
    assert by_libvirt(resized)[2:] == (2048, 1)
    assert resized.count("<!--") == text.count("<!--")


def test_for_qemu_the_cells_overrule_the_memory():
    assert sizes.of_xml(domain(CELLS + MEMORY, "kvm"), "web.xml") == (2, 2048)


def test_a_comment_does_not_hide_a_limit():
    text = domain(MEMORY + "<cputune><shares>{}200</shares></cputune>")
    assert hardware(text.format("<!-- x -->")) == hardware(text.format(""))
