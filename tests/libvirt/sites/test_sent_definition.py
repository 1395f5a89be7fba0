"""What libvirt makes of a definition that was built from the other site's."""

import re
from pathlib import Path

import pytest

from vmha.heartbeat.guests.create import media
from vmha.heartbeat.guests.create.definition import Platform, definition
from vmha.heartbeat.guests.create.machine import Files
from vmha.heartbeat.site.definition import localized
from vmha.heartbeat.storage import images

RECORDED, BRIDGE = Path(__file__).parents[2] / "data/definitions", "lan8"
OVMF = ("/usr/share/OVMF/OVMF_CODE_4M.secboot.fd", "/usr/share/OVMF/OVMF_VARS_4M.ms.fd")
# libvirt numbers guests and open files anew at each start.
OF_THE_START = r'(domain-|swtpm/|fd=|fd":"|fdset/|set=)\d+'
NEEDS_KVM = r"<(vpindex|runtime|synic|stimer) [^>]*/>"
PLAIN = """<domain type='qemu' xmlns:x='urn:example'><name>sent</name>
<uuid>5d7e6d0a-9c7b-4b7c-8f6e-3c1f6a1f0047</uuid><memory unit='MiB'>32</memory>
<os><type arch='x86_64'>hvm</type></os><devices>{}</devices></domain>"""


@pytest.fixture
def started(alpha, tmp_path):
    """Start a guest paused, end it, and return QEMU's arguments and libvirt's XML."""

    def start(xml):
        name = re.search("<name>(.*)</name>", xml)[1]
        (tmp_path / "guest.xml").write_text(xml)
        alpha.virsh("create", "--paused", str(tmp_path / "guest.xml"))
        try:
            pid = alpha.output("cat", f"/run/libvirt/qemu/{name}.pid").strip()
            words = alpha.output("cat", f"/proc/{pid}/cmdline")
            running = alpha.virsh("dumpxml", "--security-info", name)
        finally:
            alpha.virsh("destroy", name)
        usual = "<emulator>/usr/bin/qemu-system-x86_64<"  # the lab has a wrapper
        return (
            re.sub(OF_THE_START, r"\1", words).split("\0"),
            re.sub("<emulator>.*<", usual, running),
        )

    alpha.run("ip", "link", "add", BRIDGE, "up", "type", "bridge")
    yield start
    alpha.run("ip", "link", "del", BRIDGE)


def of_vmha(is_windows, files):
    machine = media.usual(files.name, is_windows)._replace(cpu=1, memory_mib=128)
    cards = tuple(card._replace(network=f"bridge={BRIDGE}") for card in machine.cards)
    platform = Platform("kvm", "q35", "<cpu/>", 2, 512, OVMF)
    xml = definition(machine._replace(cards=cards), platform, files)
    return xml.replace('type="kvm"', 'type="qemu"')


def ordinary(kind, files):
    """Return a definition, its disks, and what it may lose."""
    images.create(files.disk(0), 1 << 20)
    if kind.startswith("vmha"):
        xml, lacks = of_vmha(kind == "vmha-windows", files), ()
    else:
        xml, lacks = (RECORDED / f"{kind}.xml").read_text(), ("<metadata>",)
        xml = xml.replace("/var/lib/libvirt/images/a.qcow2", files.disk(0))
        xml = re.sub("<emulator>.*</emulator>", "", xml)
    if kind == "windows":
        xml = xml.replace("</os>", f"<nvram>{files.nvram}</nvram></os>")
    target = re.search(r'<target dev="(\w+)"', xml)[1]
    return xml, {target: (files.disk(0), "qcow2")}, lacks


@pytest.mark.parametrize(
    "kind", ["vmha-linux", "vmha-windows", "debian", "windows", "controllers"]
)
def test_an_ordinary_guest_runs_with_the_same_arguments(started, tmp_path, kind):
    files = Files(str(tmp_path), kind)
    sent, disks, lacks = ordinary(kind, files)
    sent = re.sub(NEEDS_KVM, "", sent)

    for _ in ("as it was written", "as libvirt shows it while it runs"):
        local = localized(sent, disks, files.nvram)
        arguments, sent = started(sent)

        assert local.lacks == lacks
        assert started(local.xml)[0] == arguments


@pytest.mark.parametrize("kind", ["vmha-windows", "windows"])
def test_windows_keeps_the_features_that_need_kvm(alpha, tmp_path, kind):
    files, processors = Files(str(tmp_path), kind), []
    sent, disks, _ = ordinary(kind, files)

    for xml in (sent, localized(sent, disks, files.nvram).xml):
        (path := tmp_path / "guest.xml").write_text(xml)
        line = alpha.virsh("domxml-to-native", "qemu-argv", str(path))
        processors.append(re.search(r" -cpu (\S+)", line)[1])

    assert "hv-synic" in processors[0]
    assert processors[1] == processors[0]


@pytest.mark.parametrize(
    "device",
    [
        "<serial x:type='file' type='null'><source path='{0}'/></serial>",
        "<serial type='null'><x:log file='{0}'/><log x:file='{0}'/></serial>",
        "<channel type='unix'><target type='virtio' name='../../../../../../../..{0}'/>"
        "</channel>",
    ],
    ids=["prefix", "log", "channel"],
)
def test_a_file_of_this_host_stays_as_it_is(started, tmp_path, device):
    (file := tmp_path / "private").write_text("of this site")
    local = localized(PLAIN.format(device.format(file)), {}, "")

    arguments, running = started(local.xml)

    assert file.read_text() == "of this site"
    assert str(file) not in f"{arguments}{running}"
    assert local.lacks
