"""The program ``vmha`` for a web page without a cluster.

It asks the test's process what to print. That is what the test has arranged, or else
what the real command prints for a saved CIB; this is computed once for each CIB.
"""

from __future__ import annotations

import json
import socketserver
import subprocess
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from importlib import import_module
from pathlib import Path
from typing import Any

from lab.cockpit import write_command
from lab.commands import environment
from vmha.heartbeat.command import json_lines, main, table
from vmha.heartbeat.command.event_line import EXIT_CODES, line_of
from vmha.heartbeat.operation import events
from vmha.heartbeat.operation.events import Event

CLIENT = """#!/usr/bin/python3 -IS
import _socket, os, sys
test = _socket.socket(_socket.AF_UNIX)
test.connect({address!r})
test.sendall(os.fsencode("\\0".join(sys.argv[1:])))
test.shutdown(_socket.SHUT_WR)
if test.recv(1) == b"!":
    program = test.recv(4096)
    os.execv(program, [program, *sys.argv[1:]])
while lines := test.recv(65536):
    sys.stdout.buffer.write(lines)
    sys.stdout.buffer.flush()
"""
SIGN_OF_LIFE_S = 3
Reply = Callable[[list[str]], Iterable[Event]]


def result(answer: Any = None, code: str = "ok", text: str = "") -> Event:
    """Return the last event of a run; the answer may hold the api's types."""
    facts = {"exit_code": EXIT_CODES[code], "answer": _as_json(answer)}
    return Event(events.RESULT, code, text, facts)


def _as_json(value: Any) -> Any:
    if hasattr(value, "as_json"):
        return _as_json(value.as_json())
    if hasattr(value, "_asdict"):
        return _as_json(value._asdict())
    if isinstance(value, dict):
        return {key: _as_json(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_as_json(item) for item in value]
    return value


def _parse(words: Sequence[str]) -> None:
    """Raise BadUsage unless the real command takes these words."""
    (command,) = (known for known in main._every() if known.name == words[0])
    takes_command = getattr(import_module(command.module), "TAKES_COMMAND", False)
    own, _ = main._separated(words[1:], takes_command)
    main.parser_of(command).parse_args(own)


class Vmha:
    """A pattern is a subcommand and other words of a line; the latest match counts."""

    def __init__(self, folder: Path) -> None:
        self.program = folder / "vmha"
        self.real = write_command(folder / "real")
        self.cib = folder / "cib.xml"
        self._printed: dict[tuple[object, ...], list[Event]] = {}
        self._changed = threading.Condition()
        self._revision = 0
        self.reset()

    def reset(self) -> None:
        """Forget what a test has arranged and seen."""
        self.calls: list[list[str]] = []
        self.errors: list[str] = []
        self._rules: list[tuple[list[str], Reply | Path]] = [(["watch"], self._watch)]
        self._changes: dict[str, Any] = {}

    @property
    def started(self) -> list[list[str]]:
        """The command lines that the page has started as tasks."""
        return [words for words in self.calls if table.DETACH in words]

    def reply(self, pattern: str, reply: Reply | Path) -> None:
        """Print the events of a function of the words, or run this program."""
        self._rules.insert(0, (pattern.split(), reply))

    def answer(
        self, pattern: str, answer: Any, code: str = "ok", text: str = ""
    ) -> None:
        """Give this answer."""
        self.reply(pattern, lambda _: [result(answer, code, text)])

    def operation(
        self, pattern: str, plan: Sequence[Event] = (), task: Sequence[Event] = ()
    ) -> None:
        """Give the events of a dry run and of its task; a missing result is ``ok``."""

        def ended(given: Sequence[Event]) -> Sequence[Event]:
            has_result = any(event.kind == events.RESULT for event in given)
            return given if has_result else [*given, result({})]

        def detach(_: list[str]) -> list[Event]:
            ident = f"node1:{len(self.calls):08x}"
            self.reply(f"tasks {ident}", lambda _: ended(task))
            return [result({"task": ident})]

        self.reply(f"{pattern} --dry-run", lambda _: ended(plan))
        self.reply(f"{pattern} {table.DETACH}", detach)

    def read(self, *words: str) -> Any:
        """Return a copy of the real command's answer for the saved CIB."""
        return _as_json(self._real(list(words))[-1].facts["answer"])

    def change(self, **changes: Any) -> None:
        """Let ``watch`` report the saved CIB anew, with these keys replaced."""
        with self._changed:
            self._changes.update(_as_json(changes))
            self._revision += 1
            self._changed.notify_all()

    def output(self, argv: list[str]) -> Iterator[str]:
        """Yield what the client is sent: a program's path, or the lines to print."""
        words = main._without(json_lines.FLAG, argv)
        self.calls.append(words)
        try:
            _parse(words)
            reply = self._reply_to(words)
            if isinstance(reply, Path):
                yield f"!{reply}"
                return
            yield " "
            for event in reply(words):
                yield line_of(words[0], event._replace(at_s=event.at_s or time.time()))
        except Exception:  # noqa: BLE001 - the test fails with it, in its own thread
            self.errors.append(f"{words}: {traceback.format_exc()}")

    def _reply_to(self, words: list[str]) -> Reply | Path:
        for pattern, reply in self._rules:
            if pattern[0] == words[0] and set(pattern) <= set(words):
                return reply
        return self._real

    def _watch(self, _: list[str]) -> Iterator[Event]:
        rules = self._rules
        reported = None
        while rules is self._rules:  # until the test has ended
            if reported == self._revision:
                yield Event(events.PROGRESS, events.WORKING, facts={"unchanged": True})
            else:
                reported = self._revision
                own = {"node": "node1", "revision": str(reported), **self._changes}
                answer = {**self.read("watch"), **own}
                yield Event(events.PROGRESS, events.STAGE, facts={"answer": answer})
            with self._changed:
                if reported == self._revision:
                    self._changed.wait(SIGN_OF_LIFE_S)

    def _real(self, words: list[str]) -> list[Event]:
        content = self.cib.read_bytes() if self.cib.exists() else b""
        key = (content, *words)
        if key not in self._printed:
            # A copy: the next test may replace the CIB while this command runs.
            with tempfile.NamedTemporaryFile(suffix=".xml") as copy:
                Path(copy.name).write_bytes(content)
                self._printed[key] = list(self._run(words, copy.name))
        return self._printed[key]

    def _run(self, words: list[str], cib: str) -> Iterator[Event]:
        """Run the real command; ``watch`` only until it has its forecast."""
        argv = [self.real, words[0], json_lines.FLAG, *words[1:]]
        with subprocess.Popen(
            argv,
            env=environment({"CIB_file": cib}),
            cwd="/",
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
        ) as process:
            for line in map(json.loads, process.stdout):
                yield Event(line["event"], line["code"], line["text"], line["facts"])
                answer = line["facts"].get("answer") or {}
                if words == ["watch"] and answer.get("losses") is not None:
                    process.terminate()
                    return


@contextmanager
def answering(folder: Path) -> Iterator[Vmha]:
    """Put the program into a folder, and answer it."""
    vmha = Vmha(folder)
    address = str(folder / "socket")
    vmha.program.write_text(CLIENT.format(address=address))
    vmha.program.chmod(0o755)

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            with suppress(ConnectionError):
                if argv := self.rfile.read().decode():
                    for text in vmha.output(argv.split("\0")):
                        self.wfile.write(text.encode())

    with socketserver.ThreadingUnixStreamServer(address, Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield vmha
        finally:
            server.shutdown()
