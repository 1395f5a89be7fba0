"""The certificates on which fencing, migration and the witness's vote depend here.

Called by ``outlook``. A controller gets a TLS handshake and no request, so it opens no
session. Sources of the paths: libvirtd.conf, qemu.conf, corosync-qdevice-net-certutil.
"""

from __future__ import annotations

import os
import re
import socket
import ssl
from collections.abc import Iterator
from functools import partial
from typing import Callable

from vmha.agents.cib import is_true
from vmha.agents.protocol import parameters, process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError, Refused, Unreachable
from vmha.agents.protocol.files import read_text
from vmha.agents.vm.migration import virsh_options
from vmha.fence.redfish import main as redfish
from vmha.fence.redfish.access import VERIFIED
from vmha.fence.redfish.parameters import PARAMETERS
from vmha.heartbeat.cluster.parallel import together
from vmha.heartbeat.corosync import reading
from vmha.heartbeat.doctor.cib import Cib, Resource
from vmha.heartbeat.records.outlook import Certificate
from vmha.heartbeat.text import x509

ETC = "/etc"
CERTUTIL = "/usr/bin/certutil"
REDFISH = ("stonith:fence_vmha_redfish", "stonith:fence_redfish")
FENCING, MIGRATION, QUORUM = "fencing", "migration", "quorum"

Question = Callable[[], list[Certificate]]


def look(
    cib: Cib, node: str, deadline: Deadline
) -> tuple[list[Certificate], list[str]]:
    """Return the certificates, and why others could not be read."""
    questions: dict[str, Question] = {}
    migrating = [
        guest
        for guest in cib.guests
        if is_true(cib.configuration.meta(guest.id).get("allow-migrate"))
    ]
    if any(map(_connects_by_tls, migrating)):
        questions["libvirt"] = lambda: list(_libvirt(deadline))
    if any(map(_sends_by_tls, migrating)):
        questions["QEMU"] = lambda: list(_qemu(deadline))
    if node not in cib.remote_hosts:
        questions["corosync-qdevice"] = partial(_qdevice, deadline)
        for device in cib.devices:
            if device.agent in REDFISH:
                questions[device.id] = partial(_controller, device, deadline)
    certificates = []
    unknown = []
    for owner, answer in together(questions, deadline).items():
        if isinstance(answer, AgentError):
            unknown.append(f"the certificate of {owner} cannot be read: {answer}")
        else:
            certificates += answer
    # libvirt and QEMU may use the same file.
    return list({each.name: each for each in certificates}.values()), unknown


def _connects_by_tls(guest: Resource) -> bool:
    """Return whether libvirt reaches the target by TLS, which is its default."""
    transport = guest.parameters.get("migration_transport", "")
    if uri := guest.parameters.get("remoteuri"):
        transport = uri.partition(":")[0].partition("+")[2]
    return transport in ("", "tls")


def _sends_by_tls(guest: Resource) -> bool:
    options = virsh_options.parse(guest.parameters.get("migrate_options", ""))
    given = guest.parameters.get("migration_tls")
    return is_true(given) if given else options.flag("tls")


def _libvirt(deadline: Deadline) -> Iterator[Certificate]:
    settings = _settings("libvirtd", deadline) | _settings("virtproxyd", deadline)
    authority = f"{ETC}/pki/CA/cacert.pem"
    server = settings.get("cert_file", f"{ETC}/pki/libvirt/servercert.pem")
    yield from _file(server, settings.get("ca_file", authority), deadline)
    yield from _file(f"{ETC}/pki/libvirt/clientcert.pem", authority, deadline)


def _qemu(deadline: Deadline) -> Iterator[Certificate]:
    settings = _settings("qemu", deadline)
    folder = f"{ETC}/pki/libvirt-migrate"
    if not os.path.isdir(folder):
        folder = settings.get("default_tls_x509_cert_dir", f"{ETC}/pki/qemu")
    folder = settings.get("migrate_tls_x509_cert_dir", folder)
    for side in ("server", "client"):
        yield from _file(f"{folder}/{side}-cert.pem", f"{folder}/ca-cert.pem", deadline)


def _settings(daemon: str, deadline: Deadline) -> dict[str, str]:
    text = _optional(f"{ETC}/libvirt/{daemon}.conf", deadline)
    return dict(re.findall(r"""^\s*(\w+)\s*=\s*["']([^"']+)""", text, re.MULTILINE))


def _file(path: str, authority: str, deadline: Deadline) -> Iterator[Certificate]:
    if os.path.exists(path):
        pem = read_text(path, deadline)
        yield _certificate(path, MIGRATION, pem, _optional(authority, deadline))


def _optional(path: str, deadline: Deadline) -> str:
    return read_text(path, deadline) if os.path.exists(path) else ""


def _qdevice(deadline: Deadline) -> list[Certificate]:
    """Return the cluster's certificate for the witness; all nodes have the same."""
    database = f"{ETC}/corosync/qdevice/net/nssdb"
    if not os.path.isdir(database):
        return []
    conf = reading.parse(_optional(f"{ETC}/corosync/corosync.conf", deadline))
    net = conf.first("quorum", "device", "net").words
    if not net or net.get("tls") == "off":
        return []
    texts = []
    for nickname in ("Cluster Cert", "QNet CA"):
        argv = [CERTUTIL, "-L", "-a", "-d", database, "-n", nickname]
        result = process.run(argv, deadline)
        if result.exit_code != 0:
            raise Refused(result.stderr.partition("\n")[0])
        texts.append(result.stdout)
    return [_certificate("corosync-qdevice", QUORUM, *texts)]


def _controller(device: Resource, deadline: Deadline) -> list[Certificate]:
    """Return a controller's certificate, if its fence agent verifies that."""
    given = {name.replace("-", "_"): text for name, text in device.parameters.items()}
    values = parameters.read(PARAMETERS, given)
    if redfish.security(values) != VERIFIED:
        return []
    host, port = redfish.host_and_port(values)
    pem = _presented(host.strip("[]"), port, deadline)
    authorities = _optional(values.text("ca_file"), deadline)
    return [_certificate(device.id, FENCING, pem, authorities)]


def _presented(host: str, port: int, deadline: Deadline) -> str:
    # Not verified, so that an expired one is read too. Nothing is sent to the peer.
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    wait_s = max(0.001, deadline.remaining_s())
    try:
        with socket.create_connection((host, port), wait_s) as plain:
            name = host.partition("%")[0]
            with context.wrap_socket(plain, server_hostname=name) as secured:
                der = secured.getpeercert(binary_form=True)
    except OSError as error:
        raise Unreachable(f"{host} port {port}: {error.strerror or error}") from error
    return ssl.DER_cert_to_PEM_cert(der or b"")


def _certificate(name: str, use: str, pem: str, authorities: str) -> Certificate:
    try:
        own = x509.read(pem)
        issuers = own + x509.read(authorities)
    except ValueError as error:
        raise Refused(f"{name}: {error}") from error
    if not own:
        raise Refused(f"{name} has no certificate in PEM form")
    # NSS keeps the former certificates under the same nickname, and uses the newest.
    leaf = max(own) if use == QUORUM else own[0]
    expires_s = x509.chain_expires_s(leaf, issuers)
    if use == MIGRATION:
        # libvirt and QEMU refuse a CA file with any expired certificate, also unused.
        expires_s = min(issuer.expires_s for issuer in issuers)
    is_by_issuer = expires_s < leaf.expires_s
    return Certificate(name, use, expires_s, is_by_issuer, is_shared=use != MIGRATION)
