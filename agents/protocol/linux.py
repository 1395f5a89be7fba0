"""The system calls of Linux that some builds of Python lack.

Python has them only if it was compiled with recent headers, and portable builds such as
conda-forge's are not. Without them a stop could not kill an emulator. So each function
uses Python's own if there is one, and otherwise needs glibc 2.27 or later.
"""

from __future__ import annotations

import os

# glibc has functions for these two only since 2.36. The numbers are those of
# asm-generic/unistd.h, which x86-64 shares from 424 on, like most architectures.
_PIDFD_SEND_SIGNAL = 424
_PIDFD_OPEN = 434
_MFD_CLOEXEC = 1


def pidfd_open(pid: int) -> int:
    """Return a descriptor that holds a process, and is readable once that has ended."""
    if hasattr(os, "pidfd_open"):
        return os.pidfd_open(pid)
    return _syscall(_PIDFD_OPEN, pid, 0)


def pidfd_send_signal(pidfd: int, signal_number: int) -> None:
    """Signal the process of a pidfd; raise ProcessLookupError once it is reaped."""
    import signal  # over 1 ms, which no monitor pays

    if hasattr(signal, "pidfd_send_signal"):
        signal.pidfd_send_signal(pidfd, signal_number)
    else:
        _syscall(_PIDFD_SEND_SIGNAL, pidfd, signal_number, 0, 0)


def memfd_create(name: str) -> int:
    """Return a descriptor of a new file in memory; programs do not inherit it."""
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    from ctypes import CDLL

    libc = CDLL(None, use_errno=True)
    return _checked(libc.memfd_create(os.fsencode(name), _MFD_CLOEXEC))


def copy_file_range(source: int, target: int, count: int, at: int) -> int:
    """Copy up to ``count`` bytes to the same offset of ``target``; return how many."""
    if hasattr(os, "copy_file_range"):
        return os.copy_file_range(source, target, count, at, at)
    from ctypes import CDLL, byref, c_int64, c_size_t, c_ssize_t

    copy = CDLL(None, use_errno=True).copy_file_range
    copy.restype = c_ssize_t
    read_at, write_at = byref(c_int64(at)), byref(c_int64(at))
    return _checked(copy(source, read_at, target, write_at, c_size_t(count), 0))


def _syscall(*words: int) -> int:
    from ctypes import CDLL, c_int, c_long

    if any(c_int(word).value != word for word in words):  # the kernel would cut it
        raise OverflowError("a number is too large for a system call")
    return _checked(CDLL(None, use_errno=True).syscall(*map(c_long, words)))


def _checked(result: int) -> int:
    from ctypes import get_errno

    if result < 0:
        number = get_errno()
        raise OSError(number, os.strerror(number))
    return result
