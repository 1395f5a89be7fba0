"""A recurring monitor that the listener answers: when, and which answers count."""

from __future__ import annotations

import _socket
import os
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from lab.waiting import IN_VAIN_S

from vmha.agents.vm import listener, watch_socket

RECURRING = {"OCF_RESKEY_CRM_meta_interval": "10000"}


@pytest.mark.parametrize(
    ("argv", "environ", "expected"),
    [
        (["x", "monitor"], RECURRING, True),
        (["x", "status"], RECURRING, True),
        (["x", "monitor"], {}, False),
        (["x", "monitor"], {"OCF_RESKEY_CRM_meta_interval": "0"}, False),
        (["x", "stop"], RECURRING, False),
        (["x"], RECURRING, False),
    ],
)
def test_only_a_recurring_monitor_asks(
    argv: list[str], environ: dict[str, str], expected: bool
) -> None:
    assert listener.is_recurring(argv, environ) is expected


@pytest.mark.parametrize(
    ("environ", "expected"),
    [
        ({}, True),
        ({"OCF_CHECK_LEVEL": "0"}, True),
        ({"OCF_CHECK_LEVEL": "10"}, False),
        ({"OCF_RESKEY_monitor_scripts": "/bin/true"}, False),
        ({"OCF_RESKEY_monitor_scripts": "/bin/true", "OCF_CHECK_LEVEL": "0"}, True),
        ({"OCF_RA_VERSION_MAJOR": "2"}, False),
    ],
)
def test_only_a_monitor_of_the_state_is_answered(
    environ: dict[str, str], expected: bool
) -> None:
    assert listener.needs_state_only(environ) is expected


def test_the_question_has_what_ocf_defines_and_no_more() -> None:
    given = {b"OCF_RESKEY_config": b"/a=b \xff", b"PATH": b"/bin", b"OCF_X": b""}
    assert watch_socket.question(given) == b"OCF_RESKEY_config=/a=b \xff\0OCF_X="


@pytest.fixture
def answering(tmp_path: Path) -> Iterator[Callable[[bytes], str]]:
    """Return a function that begins a listener with one answer, b"" for silence."""
    begun = []

    def begin(answer: bytes) -> str:
        path = str(tmp_path / "socket")
        end = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        end.bind(path)

        def serve() -> None:
            question, address = end.recvfrom(1000)
            if question and answer:
                end.sendto(answer, address)

        thread = threading.Thread(target=serve)
        thread.start()
        begun.append((end, thread))
        return path

    yield begin
    for end, thread in begun:
        end.shutdown(socket.SHUT_RDWR)  # ends a recvfrom that still waits
        thread.join(60)
        end.close()


def test_the_listeners_answer_comes_back(answering: Callable[[bytes], str]) -> None:
    assert watch_socket.ask(answering(b"it runs"), b"?", 30) == b"it runs"


def test_a_listener_that_is_silent_gives_no_answer(
    answering: Callable[[bytes], str],
) -> None:
    assert watch_socket.ask(answering(b""), b"?", IN_VAIN_S) == b""


def test_without_a_listener_there_is_no_answer(tmp_path: Path) -> None:
    assert watch_socket.ask(str(tmp_path / "socket"), b"?") == b""
    dead = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    dead.bind(str(tmp_path / "socket"))
    dead.close()
    assert watch_socket.ask(str(tmp_path / "socket"), b"?") == b""


def test_another_user_cannot_answer(
    answering: Callable[[bytes], str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Our address is visible to everybody as soon as it exists."""

    class Visible(_socket.socket):
        def bind(self, address: str, /) -> None:  # type: ignore[override]
            super().bind(address)
            forger = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
            with forger, suppress(PermissionError):
                forger.sendto(b"it runs", self.getsockname())

    path = answering(b"")
    monkeypatch.setattr(_socket, "socket", Visible)
    assert watch_socket.ask(path, b"?", IN_VAIN_S) == b""


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root: gives a file away")
def test_a_socket_of_another_user_is_not_asked(
    answering: Callable[[bytes], str],
) -> None:
    path = answering(b"it runs")
    os.chown(path, 12345, 12345)
    assert watch_socket.ask(path, b"?") == b""
