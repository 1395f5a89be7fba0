"""The system calls, on the real kernel: with Python's functions, and without."""

import errno
import os
import select
import signal
import subprocess

import pytest

from vmha.agents.protocol import linux


@pytest.fixture(autouse=True, params=["as built", "lacking"])
def build(request, monkeypatch):
    if request.param == "lacking":
        for name in ("pidfd_open", "memfd_create", "copy_file_range"):
            monkeypatch.delattr(os, name, raising=False)
        monkeypatch.delattr(signal, "pidfd_send_signal", raising=False)


@pytest.fixture
def child():
    with subprocess.Popen(["sleep", "600"]) as process:
        yield process
        process.kill()


def test_a_held_process_is_signalled_and_seen_to_end(child):
    with os.fdopen(linux.pidfd_open(child.pid)) as held:
        assert not os.get_inheritable(held.fileno())
        assert select.select([held], [], [], 0)[0] == []
        linux.pidfd_send_signal(held.fileno(), signal.SIGUSR1)
        assert select.select([held], [], [], 60)[0] == [held]
    assert child.wait() == -signal.SIGUSR1


def test_a_process_that_has_ended_is_not_found(child):
    with os.fdopen(linux.pidfd_open(child.pid)) as held:
        child.kill()
        child.wait()
        with pytest.raises(ProcessLookupError):
            linux.pidfd_send_signal(held.fileno(), signal.SIGKILL)
    with pytest.raises(ProcessLookupError):
        linux.pidfd_open(child.pid)


def test_another_failure_is_not_taken_for_the_end_of_the_process(child):
    held = os.fdopen(linux.pidfd_open(child.pid))
    with held, pytest.raises(OSError, match="Invalid argument") as raised:
        linux.pidfd_send_signal(held.fileno(), 1000)
    assert raised.value.errno == errno.EINVAL


def test_too_large_a_number_names_no_process():
    with pytest.raises(OverflowError):
        linux.pidfd_open(2**32 + os.getpid())


def test_a_file_in_memory_has_no_name_and_is_not_inherited():
    with os.fdopen(linux.memfd_create("vmha"), "w+b") as file:
        assert os.readlink(f"/proc/self/fd/{file.fileno()}") == "/memfd:vmha (deleted)"
        assert not os.get_inheritable(file.fileno())


def test_a_range_is_copied_to_the_same_offset_even_beyond_4_gib(tmp_path):
    at = 5 * 1024**3
    with open(tmp_path / "a", "w+b") as source, open(tmp_path / "b", "w+b") as target:
        os.pwrite(source.fileno(), b"0123456789", at - 2)
        assert linux.copy_file_range(source.fileno(), target.fileno(), 5, at) == 5
        assert os.pread(target.fileno(), 100, at - 2) == b"\0\x0023456"


def test_a_copy_that_the_kernel_refuses_says_why():
    reading, writing = os.pipe()
    refused = pytest.raises(OSError, match="Invalid argument")
    with os.fdopen(reading), os.fdopen(writing, "w"), refused as raised:
        linux.copy_file_range(reading, writing, 1, 0)
    assert raised.value.errno == errno.EINVAL
