"""A node's look at real files, certificates and a controller, as the timer takes it."""

from __future__ import annotations

import os
import ssl
import subprocess
import time
from types import SimpleNamespace

import pytest
from lab.clusters.patient import Patient
from lab.controllers.redfish.authority import Authority
from lab.controllers.redfish.plan import Plan
from lab.controllers.redfish.server import RedfishServer
from lab.waiting import ENDLESS_S

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.doctor import lookout
from vmha.heartbeat.doctor.cib import Cib
from vmha.heartbeat.doctor.node import certificates, passthrough, space
from vmha.heartbeat.records import outlook, warnings
from vmha.heartbeat.records.outlook import THIN_DATA, THIN_METADATA, Space
from vmha.heartbeat.text import x509

PCI = "<hostdev type='pci'><source><address bus='{}' slot='0'/></source></hostdev>"
USB = (
    "<hostdev type='usb'><source startupPolicy='{}'>"
    "<vendor id='0x0529'/><product id='{}'/></source></hostdev>"
)


@pytest.fixture
def node(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(outlook, "PATH", str(tmp_path / "outlook.json"))
    monkeypatch.setattr(warnings, "FOLDER", str(tmp_path / "warnings"))
    monkeypatch.setattr(certificates, "ETC", str(tmp_path))
    monkeypatch.setattr(passthrough, "BUSES", str(tmp_path))
    monkeypatch.setattr(space, "MAPPER", str(tmp_path))
    patient = Patient()
    patient.parameter("web1", "config", str(tmp_path / "web1.xml"))
    return patient


def look(node, later_s=0):
    now_s = time.time() + later_s
    lookout.keep(Cib(node.cib), "n1", now_s, Deadline(ENDLESS_S))
    return outlook.read()


def put(path, text):
    os.makedirs(os.path.dirname(path) or ".", exist_ok=True)
    with open(path, "w") as file:
        file.write(text)


def define(*devices):
    inner = "".join(devices)
    put("web1.xml", f"<domain><name>web1</name><devices>{inner}</devices></domain>")


def disk(path):
    return f"<disk type='file'><source file='{path}'/></disk>"


def run(command):
    return subprocess.check_output(command.split(), text=True)


def issue(path, days, issuer=""):
    """Make a certificate with OpenSSL, and return when OpenSSL says that it ends."""
    put(path, "")
    signer = f"-CA {issuer} -CAkey {issuer}.key" if issuer else ""
    run(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "
        f"-keyout {path}.key -out {path} "
        f"-days {days} -subj /CN={os.path.basename(path)} {signer}"
    )
    end = run(f"openssl x509 -in {path} -noout -enddate").strip().partition("=")[2]
    return ssl.cert_time_to_seconds(end)


def test_a_disk_is_measured_on_the_file_system_behind_its_link(node, tmp_path):
    (tmp_path / "link").symlink_to("/dev/shm")
    define(disk(tmp_path / "link"), disk(tmp_path / "absent"), disk("/dev/null"))
    seen = look(node)
    (measured,) = seen.spaces
    size = int(run("df -B1 --output=size /dev/shm").split()[1])
    assert (measured.name, measured.guests) == ("/dev/shm", ("web1",))
    assert measured.used_bytes + measured.free_bytes == size
    assert seen.unknown["storage"] == ()


def test_storage_with_an_error_is_unknown_and_the_rest_is_measured(node, tmp_path):
    (tmp_path / "loop").symlink_to("loop")
    define(disk(tmp_path / "loop"), disk("/dev/shm"))
    seen = look(node)
    assert [measured.name for measured in seen.spaces] == ["/dev/shm"]
    assert len(seen.unknown["storage"]) == 1


def test_a_file_that_never_answers_does_not_hang_the_timer(node):
    os.mkfifo("web1.xml")
    lookout.keep(Cib(node.cib), "n1", time.time(), Deadline(1.0))
    assert outlook.read().unknown["storage"]


def test_a_thin_pool_has_data_and_metadata():
    """The first line is recorded: Debian 13's kernel, 56 of 64 MiB written."""
    spaces, unknown = space.read_pools(
        "my--vg-pool-tpool: 0 131072 thin-pool 0 116/1024 896/1024 - rw "
        "no_discard_passdown queue_if_no_space - 256 \n"
        "vg-dead-tpool: 0 1048576 thin-pool Fail\n"
    )
    assert spaces == [
        Space(THIN_DATA, "my-vg/pool", 56 << 20, 8 << 20),
        Space(THIN_METADATA, "my-vg/pool", 116 * 4096, 908 * 4096),
    ]
    assert unknown == ["thin pool vg/dead has the state Fail"]


def test_a_read_only_pool_is_not_fine_however_empty():
    status = "vg-pool-tpool: 0 12800 thin-pool 0 10/100 10/100 - ro discard_passdown"
    spaces, unknown = space.read_pools(status)
    assert (len(spaces), len(unknown)) == (2, 1)


def test_only_the_newest_certificate_of_an_issuer_limits_a_chain():
    rows = ((1, b"other"), (2, b"ca"), (5, b"ca"))
    authorities = [x509.Validity(end, name, name) for end, name in rows]
    assert x509.chain_expires_s(x509.Validity(9, b"bmc", b"ca"), authorities) == 5


def test_absent_devices_are_announced_until_the_guest_is_banned(node):
    put("pci/devices/0000:3b:00.0/vendor", "0x10de\n")
    put("pci/devices/0000:3b:00.0/device", "0x1eb8\n")
    put("usb/devices/1-2/idVendor", "0529\n")
    put("usb/devices/1-2/idProduct", "0001\n")
    usb = (("mandatory", "0x1"), ("mandatory", "0x2"), ("optional", "0x3"))
    define(PCI.format("0x3b"), PCI.format("60"), *(USB.format(*row) for row in usb))
    assert [device[1:] for device in look(node).devices] == [
        ("PCI device 0000:3b:00.0", True, "10de:1eb8"),
        ("PCI device 0000:3c:00.0", False, ""),
        ("USB device 0529:0001", True, ""),
        ("USB device 0529:0002", False, ""),
    ]
    assert len(warnings.of("devices")) == 2
    node.close("web1", ("n1",))
    look(node, 300)
    assert warnings.read() == {}


def test_the_dc_announces_for_a_remote_host_and_remembers_for_a_silent_one(node):
    full = Space(THIN_DATA, "vg/pool", 99, 1, stage="urgent")
    empty = Space(THIN_DATA, "vg/pool", 1, 99)
    texts = [outlook.FORMAT.text(outlook.Outlook(1.0, (s,))) for s in (full, empty)]
    answers = iter([texts[0], "", texts[1]])
    nodes = SimpleNamespace(run=lambda *_: next(answers))
    cib = Cib(node.cib)
    cib.remote_hosts = ["r1"]
    key = "warning thin-data:vg/pool@r1"
    for now_s, keys in ((1000, [key]), (2000, [key]), (3000, [])):
        lookout.keep(cib, "n1", now_s, Deadline(ENDLESS_S), nodes)
        assert list(warnings.of("storage")) == keys


def test_a_bad_address_is_unknown(node):
    define(PCI.format("left"))
    assert look(node).unknown["devices"]


@pytest.mark.parametrize(("expired", "severity"), [(False, "warning"), (True, "error")])
def test_a_controller_gets_no_request(node, tmp_path, expired, severity):
    tls = Authority(tmp_path).context("127.0.0.1", expired=expired)
    node.primitive("vmha-fence-n2").set("type", "fence_vmha_redfish")
    with RedfishServer(Plan(), tls) as bmc:
        node.parameter("vmha-fence-n2", "ip", f"127.0.0.1:{bmc.port}")
        look(node)
        assert list(warnings.of("certificates")) == [f"{severity} vmha-fence-n2"]
        assert (bmc.requests, bmc.logins) == ([], 0)
        bmc.down_until = float("inf")
        assert look(node, 3600).unknown["certificates"]
        assert warnings.read()
        node.parameter("vmha-fence-n2", "ssl_insecure", "1")
        look(node, 7200)
        assert warnings.read() == {}


def test_only_the_certificates_that_migrations_use_count(node, tmp_path):
    authority_s = issue("pki/CA/cacert.pem", 20)
    issue("pki/libvirt/servercert.pem", 400, "pki/CA/cacert.pem")
    client_s = issue("pki/libvirt/clientcert.pem", 10, "pki/CA/cacert.pem")
    qemu_s = issue("own/ca-cert.pem", 36000)  # it has not signed the next one
    issue("own/server-cert.pem", 36500)
    put("libvirt/qemu.conf", f'migrate_tls_x509_cert_dir = "{tmp_path}/own"\n')
    assert look(node).certificates == ()
    node.parameter("web1", "migration_transport", "tls")
    node.parameter("web1", "migration_tls", "true")
    ends = [(c.expires_s, c.is_by_issuer) for c in look(node, 3600).certificates]
    assert ends == [(authority_s, True), (client_s, False), (qemu_s, True)]
    assert len(warnings.read()) == 2


def test_a_certificate_that_is_cut_short_is_refused(tmp_path):
    der = ssl.PEM_cert_to_DER_cert(Authority(tmp_path).path.read_text())
    for length in range(len(der)):
        with pytest.raises(ValueError, match="damaged"):
            x509.read(ssl.DER_cert_to_PEM_cert(der[:length]))


def test_the_certificate_for_the_witness_is_read_from_its_database(node):
    database = "corosync/qdevice/net/nssdb"
    os.makedirs(database)
    issue("ca.pem", 400)
    expires_s = issue("cluster.pem", 9, "ca.pem")
    run(f"certutil -N --empty-password -d {database}")
    for nickname, path in (("QNet CA", "ca.pem"), ("Cluster Cert", "cluster.pem")):
        words = f"certutil -A -t ,, -d {database} -i {path} -n".split()
        subprocess.run([*words, nickname], check=True)
    assert look(node).certificates == ()
    put("corosync/corosync.conf", "quorum {\ndevice {\nnet {\nhost: w\n}\n}\n}\n")
    assert [c.expires_s for c in look(node, 3600).certificates] == [expires_s]
    assert list(warnings.of("certificates")) == ["warning corosync-qdevice"]


def test_storage_that_guests_only_read_is_left_out(node):
    define(disk("/dev/shm").replace("</disk>", "<readonly/><shareable/></disk>"))
    assert look(node).spaces == ()
