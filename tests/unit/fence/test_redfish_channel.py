"""HTTP over one connection: what comes back is bounded in time and in size."""

from __future__ import annotations

import socket
import threading
from contextlib import suppress
from typing import TYPE_CHECKING, Callable

import pytest
from lab.waiting import IN_VAIN_S

from vmha.agents.protocol.deadline import Deadline
from vmha.fence.redfish import diagnoses
from vmha.fence.redfish.access import PLAIN, Access
from vmha.fence.redfish.channel import MOST_BYTES, Answer, Channel

if TYPE_CHECKING:
    from collections.abc import Iterator

OK = b"HTTP/1.1 200 OK\r\n"
HANGS_S = 60.0


@pytest.fixture
def ends() -> Iterator[tuple[Channel, socket.socket]]:
    """Return a channel that is open, and the other end of it."""
    ours, theirs = socket.socketpair()
    channel = Channel(Access("bmc", 443, "user", "secret", PLAIN))
    channel._socket = ours
    yield channel, theirs
    channel.close()
    theirs.close()


def ask(channel: Channel, limit_s: float = 60) -> Answer:
    return channel.ask("GET", "/redfish/v1", {}, b"", Deadline(limit_s))


@pytest.mark.parametrize(
    ("reply", "body"),
    [
        (OK + b"Content-Length: 2\r\n\r\n{}", b"{}"),
        (OK + b"Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n", b"{}"),
        (OK + b"Connection: close\r\n\r\n{}", b"{}"),
        (b"HTTP/1.1 204 No Content\r\n\r\n", b""),
        (b"HTTP/1.1 100 Continue\r\n\r\n" + OK + b"Content-Length: 0\r\n\r\n", b""),
    ],
)
def test_an_answer_is_read_as_it_is_framed(
    ends: tuple[Channel, socket.socket], reply: bytes, body: bytes
) -> None:
    channel, bmc = ends
    bmc.sendall(reply)
    bmc.shutdown(socket.SHUT_WR)
    assert ask(channel).body == body
    assert b"\r\nHost: bmc:443\r\n" in bmc.recv(4096)


@pytest.mark.parametrize(
    "reply",
    [
        b"",
        b"HTTP/1.1 2",
        OK + b"Content-Length: 9\r\n\r\n{}",
        OK + b"Transfer-Encoding: chunked\r\n\r\n9\r\n{}",
        OK + b"Transfer-Encoding: chunked\r\n\r\nzz\r\n{}",
    ],
)
def test_an_answer_that_ends_early_is_none(
    ends: tuple[Channel, socket.socket], reply: bytes
) -> None:
    channel, bmc = ends
    bmc.sendall(reply)
    bmc.shutdown(socket.SHUT_WR)
    with pytest.raises((diagnoses.FellSilent, diagnoses.Unintelligible)):
        ask(channel)
    assert not channel.is_ready()


@pytest.mark.parametrize(
    "reply",
    [
        b"SSH-2.0-OpenSSH_9.2\r\n",
        b"HTTP/1.1 2000 What\r\n\r\n",
        b"HTTP/1.1 abc What\r\n\r\n",
        OK + b"A: b\r\n" * 200 + b"\r\n",
        OK + b"A: " + b"b" * 70000 + b"\r\n\r\n",
        OK + b"Content-Length: 9999999\r\n\r\n" + b" " * (MOST_BYTES + 1),
        OK + b"\r\n" + b" " * (MOST_BYTES + 1),
    ],
)
def test_an_answer_that_is_no_http_or_too_much_is_not_understood(
    ends: tuple[Channel, socket.socket], reply: bytes
) -> None:
    channel, bmc = ends
    sender = threading.Thread(target=send, args=(bmc, reply))
    sender.start()
    with pytest.raises(diagnoses.Unintelligible):
        ask(channel)
    bmc.close()
    sender.join()


def send(bmc: socket.socket, reply: bytes) -> None:
    with suppress(OSError):  # the channel has read enough
        bmc.sendall(reply)
        bmc.shutdown(socket.SHUT_WR)


@pytest.mark.parametrize("begin", [b"", b"HTTP/1.1 200 OK\r\nA: ", OK + b"\r\n"])
def test_bytes_that_drip_do_not_prolong_the_deadline(
    ends: tuple[Channel, socket.socket], begin: bytes
) -> None:
    channel, bmc = ends
    bmc.sendall(begin)
    end = threading.Event()

    def drip() -> None:
        while not end.wait(0.05):
            send_one(bmc)

    dripping = threading.Thread(target=drip)
    dripping.start()
    with pytest.raises(diagnoses.FellSilent):  # or it would read for ever
        ask(channel, limit_s=IN_VAIN_S)
    end.set()
    dripping.join()


def send_one(bmc: socket.socket) -> None:
    with suppress(OSError):  # the channel has left
        bmc.send(b"H")


def test_an_answer_that_nobody_asked_for_is_not_taken_for_the_next(
    ends: tuple[Channel, socket.socket],
) -> None:
    channel, bmc = ends
    assert channel.is_ready()
    bmc.sendall(OK + b"Content-Length: 2\r\n\r\n{}")
    assert not channel.is_ready()


def test_a_connection_that_the_service_left_is_seen(
    ends: tuple[Channel, socket.socket],
) -> None:
    channel, bmc = ends
    bmc.close()
    assert not channel.is_ready()


def test_what_cannot_be_sent_back_is_no_header(
    ends: tuple[Channel, socket.socket],
) -> None:
    channel, bmc = ends
    token = b"X-Auth-Token: a\r\n b\r\n"
    bmc.sendall(OK + token + b"ETag: \xff\r\nLocation: /a\r\nContent-Length: 0\r\n\r\n")
    assert ask(channel).headers == {"location": "/a", "content-length": "0"}


def test_a_dead_name_server_is_left_behind_in_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers, answered = threading.Event(), []

    def ask(*_: object) -> list[object]:
        answered.append(answers.wait(HANGS_S))
        return []

    monkeypatch.setattr(socket, "getaddrinfo", refusing_numbers(ask))
    channel = Channel(Access("bmc.example", 443, "user", "secret"))
    with pytest.raises(diagnoses.NameUnresolved, match="no name server answers"):
        channel.open(Deadline(IN_VAIN_S))
    assert not answered
    answers.set()


def test_a_name_is_resolved_once(monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []

    def ask(*words: object) -> list[object]:
        asked.append(words[0])
        peer = ("127.0.0.1", port)
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", peer)]

    monkeypatch.setattr(socket, "getaddrinfo", refusing_numbers(ask))
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        channel = Channel(Access("bmc.example", port, "user", "secret", PLAIN))
        for _ in range(2):
            channel.open(Deadline(60))
        channel.close()
    assert asked == ["bmc.example"]


def refusing_numbers(ask: Callable[..., list[object]]) -> Callable[..., list[object]]:
    """Stand for getaddrinfo, for which a name is no address."""

    def getaddrinfo(*words: object) -> list[object]:
        if words[-1]:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return ask(*words)

    return getaddrinfo
