"""The text of ``answers``, and its probe with real servers on loopback."""

import os
import socket
import ssl
import subprocess
import sys
import threading
from contextlib import contextmanager, suppress

import pytest

from vmha.agents.protocol.deadline import Deadline
from vmha.heartbeat.cluster import services
from vmha.heartbeat.cluster.services import ANSWERS, DOWN, FAILS, UNREACHABLE, UP
from vmha.heartbeat.service import network, probe
from vmha.heartbeat.text.answers import Probe, parse


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("tcp/5432", Probe("tcp", "", 5432)),
        ("tcp/[2001:db8::7]:25", Probe("tcp", "2001:db8::7", 25)),
        ("https://shop.example", Probe("https", "shop.example", 443, "/")),
        ("http://[2001:db8::7]:81/a%20b", Probe("http", "2001:db8::7", 81, "/a%20b")),
        ("/bin/check 'a b'", Probe("command", argv=("/bin/check", "a b"))),
    ],
)
def test_each_form_is_read(text, wanted):
    assert parse(text) == wanted


@pytest.mark.parametrize(
    "text",
    [
        *("", "5432", "udp/53", "tcp/0", "tcp/65536", "tcp/:80", "tcp/db:", "tcp/80\n"),
        *("tcp/::1:80", "tcp/10.1:80", "tcp/a..b:80", "http://", "http://[x/"),
        *(
            "http://me:hunter2@a.example/",
            "http://a.example/?key=hunter2",
            "http://a.example/b c",
        ),
        *("check", "/bin/a | b", "/bin/a 'hunter2", "/bin/a $VMHA_ADDRESS"),
    ],
)
def test_a_bad_text_is_refused_and_not_repeated(text):
    with pytest.raises(ValueError, match=r"^(a|an|the) ") as refusal:
        parse(text)
    assert "hunter2" not in str(refusal.value)


@contextmanager
def serving(response, tls=None):
    """Answer one request; yield the port, and a list that gets the request."""
    requests = []

    def serve():
        connection, _ = server.accept()
        with suppress(OSError):
            if tls:
                connection = tls.wrap_socket(connection, server_side=True)
            requests.append(connection.recv(4096))
            connection.sendall(response)
        connection.close()

    with socket.create_server(("127.0.0.1", 0)) as server:
        thread = threading.Thread(target=serve, daemon=True)
        thread.start()
        yield server.getsockname()[1], requests
        thread.join()


def result(text):
    return probe.connect(parse(text), [], Deadline(60)).result


@pytest.mark.parametrize(
    ("response", "wanted"),
    [
        (b"HTTP/1.1 200 OK\r\n\r\n", ANSWERS),
        (b"HTTP/1.0 302 Found\r\nLocation: /login\r\n\r\n", ANSWERS),
        (b"HTTP/1.1 401 Unauthorized\r\n\r\n", ANSWERS),
        (b"HTTP/1.1 404 Not Found\r\n\r\n", FAILS),
        (b"HTTP/1.1 503 Service Unavailable\r\n\r\n", FAILS),
        (b"SSH-2.0-OpenSSH_9.2\r\n", FAILS),
        (b"", FAILS),
    ],
)
def test_the_status_of_a_url_decides(response, wanted):
    with serving(response) as (port, requests):
        assert result(f"http://localhost:{port}/up") == wanted
    assert requests[0].startswith(b"GET /up HTTP/1.1\r\nHost: localhost:%d\r\n" % port)


def test_a_server_that_accepts_and_hangs_fails():
    with socket.create_server(("127.0.0.1", 0)) as server:
        url = parse(f"http://localhost:{server.getsockname()[1]}")
        assert probe.connect(url, [], Deadline(0.2, lambda: 0.0)).result == FAILS


def test_a_service_may_listen_on_the_second_address():
    with socket.create_server(("127.0.0.2", 0)) as server, socket.socket() as closed:
        port = server.getsockname()[1]
        closed.bind(("127.0.0.3", port))
        addresses = ["127.0.0.3", "127.0.0.2"]
        reply = probe.connect(parse(f"tcp/{port}"), addresses, Deadline(60))
    assert reply == (ANSWERS, "127.0.0.2")


def test_a_certificate_must_be_trusted(tmp_path, monkeypatch):
    make = (
        "openssl req -x509 -newkey ed25519 -nodes -keyout key -out crt -subj /CN=shop "
        "-addext subjectAltName=DNS:localhost"
    )
    subprocess.run(make.split(), cwd=tmp_path, check=True, timeout=60)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "crt", tmp_path / "key")
    for wanted in (services.UNTRUSTED, ANSWERS):
        with serving(b"HTTP/1.1 200 OK\r\n\r\n", tls) as (port, _):
            assert result(f"https://localhost:{port}") == wanted
        monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "crt"))


@pytest.mark.parametrize(
    ("text", "is_host", "wanted"),
    [
        ("/usr/bin/printenv VMHA_GUEST", True, ANSWERS),
        ("/bin/false", True, FAILS),
        ("/bin/false", False, UNREACHABLE),
        ("/no/such/program", True, services.NO_COMMAND),
    ],
)
def test_the_exit_code_of_a_command_decides(text, is_host, wanted):
    environ = {"VMHA_GUEST": "web1"}
    assert probe.execute(parse(text), environ, is_host, Deadline(60)) == wanted


def test_a_guest_cannot_name_an_address_of_the_node():
    reported = "127.0.0.2 ::1 :: ::ffff:7f00:1 fe80::1%lo 224.0.0.1 localhost 127.1"
    reported += " 192.0.2.1 ::ffff:192.0.2.1 192.0.2.7 fd00::7"
    assert network.allowed(reported.split(), {"192.0.2.1"}) == ["192.0.2.7", "fd00::7"]
    assert "127.0.0.1" in network.own_addresses(Deadline(60))


CABLE = """
mount -t tmpfs none /run
ip netns add router
ip link add eth0 up type veth peer name eth0 netns router
ip -n router link set eth0 up
ip -n router address add 192.0.2.254/24 dev eth0
ip address add 192.0.2.1/24 dev eth0
ip route add default via 192.0.2.254
until ip link show eth0 | grep -q 'state UP'; do sleep 0.05; done
"""
NO_ECHO = "echo 1 >/proc/sys/net/ipv4/icmp_echo_ignore_all"


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root: namespaces")
@pytest.mark.parametrize(
    ("fault", "wanted"),
    [
        ("true", UP),
        ("ip -n router address flush dev eth0", DOWN),
        ("ip -n router link set eth0 down", DOWN),
        ("ip link set eth0 down", DOWN),
        ("ip route del default", ""),
        (f"nsenter --net=/run/netns/router sh -c '{NO_ECHO}'", ""),
    ],
)
def test_a_node_knows_whether_it_is_cut_off_itself(fault, wanted):
    code = (
        f"import sys; sys.path = {sys.path}; from {network.__name__} import *; "
        "print(gateway_state('192.0.2.7', Deadline(60)))"
    )
    script = f'{CABLE}{fault}\nexec "$0" -c "$1"'
    argv = ["unshare", "--net", "--mount", "sh", "-ec", script, sys.executable, code]
    assert subprocess.check_output(argv, text=True, timeout=120).strip() == wanted
