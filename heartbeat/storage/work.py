"""Long work on images: it may take any time, and is ended only if nothing moves.

Called by ``images``, ``verification`` and ``create.export``. The work runs in its own
thread, so storage that hangs never blocks the caller, which may have a job to end.
"""

from __future__ import annotations

import hashlib
import os
import re
import subprocess
import threading
import time
from collections import deque
from contextlib import contextmanager, suppress
from itertools import cycle
from tempfile import TemporaryFile
from typing import IO, Callable

from vmha.agents.protocol.errors import AgentError, NotInstalled, Refused
from vmha.agents.protocol.process import PATH
from vmha.heartbeat.storage.progress import device_writes, io_bytes, processor_s
from vmha.heartbeat.text.durations import duration

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from vmha.heartbeat.storage.progress import Watch

MOVED_BYTES = 32 * 1024
MOVED_S = 0.03
"""Less I/O and processor time are no progress: QEMU counts 8 bytes for a wake-up."""
LOOKS_S = 0.25
KILLED_S = 1.0
BLOCK = 256 * 1024  # stays in the processor's cache between reading and hashing
SHARED_BLOCK = 1024**2  # each hand-over to another thread costs a wake-up
SHARED_BLOCKS = 8
AHEAD_BYTES = 64 * 1024 * 1024
FOLLOWS_S = 0.01
TAIL = 4096  # bytes of a program's output that have its last share, or its reason
_SUMMARIES = ("tar: Exiting with", "tar: Error is not recoverable")  # after the reason
_SHARE = re.compile(rb"[( ]([\d.]+)(?:/100%\)|% complete)")  # of qemu-img, of rbd

Reader = Callable[[memoryview], None]
"""Gets all bytes of a file whose checksum is taken, in order, in another thread."""


class Stalled(Refused):
    """Nothing was read or written for as long as the watch allows."""


class Failed(Refused):
    """A program has ended with an error."""

    def __init__(self, reason: str, exit_code: int) -> None:
        super().__init__(reason)
        self.exit_code = exit_code


class Work:
    """Starts ``task`` at once. ``wait`` and ``end`` are for the caller.

    A task that writes to a block device sets ``device`` to its number: while the device
    zeroes a large range, the program only waits.
    """

    def __init__(self, task: Callable[[Work], None]) -> None:
        self.done_bytes = self.device = 0
        self._step = ""
        self._total_bytes = 0
        self._files = 1
        self._share = 0.0
        self._own_progress = 0
        self._program: tuple[subprocess.Popen[bytes], IO[bytes]] | None = None
        self._lock = threading.Lock()
        self._is_ended = False
        self._error: Exception | None = Refused("the work has ended without a result")
        self._thread = threading.Thread(target=self._do, args=(task,), daemon=True)
        self._thread.start()

    def _do(self, task: Callable[[Work], None]) -> None:
        try:
            task(self)
            self._error = None
        except (OSError, AgentError) as error:
            self._error = error

    def wait(self, watch: Watch) -> None:
        """Wait for the task; raises Stalled, or what the task or ``watch`` raises."""
        last = None
        moved_s = watch.clock()
        try:
            while self._goes_on():
                counters = self._look()
                if counters != last:
                    last, moved_s = counters, watch.clock()
                if watch.clock() - moved_s > watch.stalls_s:
                    raise Stalled(
                        f"{watch.what}: no data were read or written for "
                        f"{duration(watch.stalls_s)}; check the storage"
                    )
                watch(self._share, self.done_bytes, self._step)
        finally:
            self.end()
        if self._error is not None:
            raise self._error

    def check(self) -> None:
        """Raise the task's error if it has failed already."""
        if not self._thread.is_alive() and self._error is not None:
            raise self._error

    def end(self) -> None:
        """End the task and its program; do not wait for what hangs in the kernel."""
        with self._lock:
            self._is_ended = True
            if self._program is not None:
                self._program[0].kill()
        self._thread.join(KILLED_S)

    def _goes_on(self) -> bool:
        self._thread.join(LOOKS_S)
        return self._thread.is_alive()

    def _look(self) -> tuple[object, ...]:
        """Update the progress, and return what changes as long as the work moves.

        The kernel counts no I/O for what QEMU receives from a socket, and zeros are not
        written. Then only its processor time shows that it works.
        """
        with self._lock:
            moved: tuple[int, ...] = ()
            if self._program is not None:
                child, output = self._program
                counted = io_bytes(child.pid)
                used = int(processor_s(child.pid) / MOVED_S)
                writes = self.device and device_writes(self.device)
                moved = (child.pid, counted // MOVED_BYTES, used, writes)
                self.done_bytes = max(self.done_bytes, counted // self._files)
                if shares := _SHARE.findall(_tail(output)):
                    self._share = float(shares[-1]) / 100
            if self._total_bytes:
                self._share = min(1.0, self.done_bytes / self._total_bytes)
            return self._step, self._own_progress, moved

    def begin(self, step: str, total_bytes: int = 0, files: int = 1) -> None:
        """Begin a step; without a total, its program must print its share.

        ``files`` says how often the kernel counts each byte: twice from file to file.
        """
        with self._lock:
            self._step = step
            self._total_bytes = total_bytes
            self._files = files
            self.done_bytes = 0
            self._share = 0.0

    def advance(self, done_bytes: int = 0) -> None:
        """Count a step that the task has made itself; raises Stalled if it must end."""
        self._check_wanted()
        self._own_progress += 1
        self.done_bytes += done_bytes

    def run(self, words: Sequence[str], stdin: str = "") -> bytes:
        """Run a program and return all that it prints, warnings too; raises Failed."""
        with self._running(words, stdin) as (child, output):
            _check(child, output)
            output.seek(0)
            return output.read()

    def ask(self, words: Sequence[str]) -> bytes:
        """Run a program and return only its standard output; raises Failed."""
        with TemporaryFile() as answer:
            with self._running(words, "", answer) as (child, complaints):
                _check(child, complaints)
            answer.seek(0)
            return answer.read()

    def run_and_hash(
        self, words: Sequence[str], path: str, also: Reader | None = None
    ) -> str:
        """Run a program that reads a file, and return the file's checksum.

        The checksum keeps in step with the program, so the storage is read only once.
        """
        digest = hashlib.sha256()
        with self._running(words, "") as (child, output):
            allowed = hashed = 0
            for block in self._blocks(path, also):
                digest.update(block)
                hashed += len(block)
                while hashed > allowed and child.poll() is None:
                    allowed = io_bytes(child.pid) + AHEAD_BYTES
                    if hashed > allowed:
                        time.sleep(FOLLOWS_S)
                if child.returncode:
                    break
            _check(child, output)
        return digest.hexdigest()

    def sha256(self, path: Path, also: Reader | None = None) -> str:
        """Return a file's checksum, read from the storage and not from the cache."""
        with path.open("rb") as file:
            flush(file.fileno())
        digest = hashlib.sha256()
        for block in self._blocks(str(path), also):
            digest.update(block)
            self.done_bytes += len(block)
        return digest.hexdigest()

    def _blocks(self, path: str, also: Reader | None) -> Iterator[memoryview]:
        """Yield a file; ``also`` has got all of it when that ends."""
        if also is None:
            yield from self._read(path, BLOCK, 1)
            return
        from concurrent.futures import Future, ThreadPoolExecutor

        pending: deque[Future[None]] = deque()
        with ThreadPoolExecutor(1) as thread:
            for block in self._read(path, SHARED_BLOCK, SHARED_BLOCKS):
                pending.append(thread.submit(also, block))
                yield block
                if len(pending) == SHARED_BLOCKS:  # its buffer is the next one
                    pending.popleft().result()
            for result in pending:
                result.result()

    def _read(self, path: str, size_bytes: int, buffers: int) -> Iterator[memoryview]:
        """Yield a file in so many buffers, which are overwritten in turn."""
        ring = cycle(memoryview(bytearray(size_bytes)) for _ in range(buffers))
        with open(path, "rb", buffering=0) as file:
            while count := file.readinto(buffer := next(ring)):
                self._check_wanted()
                self._own_progress += count
                yield buffer[:count]

    def _check_wanted(self) -> None:
        if self._is_ended:
            raise Stalled("the work was ended")

    @contextmanager
    def _running(
        self, words: Sequence[str], stdin: str, answer: IO[bytes] | None = None
    ) -> Iterator[tuple[subprocess.Popen[bytes], IO[bytes]]]:
        """Yield a program and all that it prints, but for what goes to ``answer``."""
        with TemporaryFile() as commands, TemporaryFile() as output:
            commands.write(stdin.encode())
            commands.seek(0)
            self._check_wanted()
            child = _started(words, commands, answer or output, output)
            try:
                with self._lock:
                    self._check_wanted()
                    self._program = child, output
                yield child, output
            finally:
                with self._lock:
                    self._program = None
                child.kill()
                with suppress(subprocess.TimeoutExpired):
                    child.wait(KILLED_S)


def flush(descriptor: int) -> None:
    """Write a file out and drop it from the page cache; raises OSError.

    The kernel reports a failed write to each descriptor that was open at that time.
    """
    os.fsync(descriptor)
    os.posix_fadvise(descriptor, 0, 0, os.POSIX_FADV_DONTNEED)


def _started(
    words: Sequence[str], stdin: IO[bytes], stdout: IO[bytes], stderr: IO[bytes]
) -> subprocess.Popen[bytes]:
    try:
        return subprocess.Popen(
            words,
            stdin=stdin,
            stdout=stdout,
            stderr=stderr,
            env={"PATH": PATH, "LC_ALL": "C"},
            start_new_session=True,
        )
    except OSError as error:
        raise NotInstalled(f"{words[0]} cannot be started: {error.strerror}") from error


def _check(child: subprocess.Popen[bytes], output: IO[bytes]) -> None:
    """Wait for a program; raises Failed with its last line that is no progress."""
    if child.wait() != 0:
        lines = _SHARE.sub(b"", _tail(output)).decode(errors="replace").split("\n")
        # QEMU's advice for hidden bitmaps lacks its end of line.
        said = [line.split("qemu-img: ", 1)[-1].strip() for line in lines]
        said = [line for line in said if not line.startswith(_SUMMARIES)]
        silent = f"a program has ended with {child.returncode}"
        raise Failed(next(filter(None, reversed(said)), silent), child.returncode)


def _tail(output: IO[bytes]) -> bytes:
    """Return the end of the output; the position in it belongs to the program."""
    size = os.fstat(output.fileno()).st_size
    return os.pread(output.fileno(), TAIL, max(0, size - TAIL))
