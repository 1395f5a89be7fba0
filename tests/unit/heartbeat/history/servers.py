"""A mail server and a web server for one test, which keep what they were sent."""

from __future__ import annotations

import http.server
import socketserver
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager


class Mailbox(socketserver.ThreadingTCPServer):
    """An SMTP server (RFC 5321); it refuses the address no@shop.example.

    With ``tls`` it offers STARTTLS, and a login after that. It never says goodbye as it
    should: a letter that it has accepted must not be sent again for that.
    """

    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, port: int = 0, tls: ssl.SSLContext | None = None) -> None:
        self.letters: list[str] = []
        self.logins: list[bytes] = []
        self.tls = tls
        super().__init__(("127.0.0.1", port), _Session)


class _Session(socketserver.StreamRequestHandler):
    server: Mailbox

    def handle(self) -> None:
        self._say("220 mail.shop.example")
        while line := self.rfile.readline():
            word = line.split()[0].upper() if line.split() else b""
            if word == b"DATA":
                self._say("354 go on")
                self._take()
            elif word == b"STARTTLS":
                self._encrypt()
                continue
            elif word == b"AUTH":
                self.server.logins.append(line.split()[2])
            self._say(self._answer(word, line))

    def finish(self) -> None:
        super().finish()
        self.connection.close()

    def _answer(self, word: bytes, line: bytes) -> str:
        if word == b"EHLO" and self.server.tls:
            is_safe = isinstance(self.connection, ssl.SSLSocket)
            return f"250-mail\r\n250 {'AUTH PLAIN' if is_safe else 'STARTTLS'}"
        if word == b"RCPT" and b"<no@" in line:
            return "550 nobody of this name"
        return "235 welcome" if word == b"AUTH" else "250 fine"

    def _encrypt(self) -> None:
        assert self.server.tls is not None
        self._say("220 go on")
        self.connection = self.server.tls.wrap_socket(self.connection, server_side=True)
        self.rfile = self.connection.makefile("rb")
        self.wfile = self.connection.makefile("wb", 0)

    def _take(self) -> None:
        lines = list(iter(self.rfile.readline, b".\r\n"))
        self.server.letters.append(b"".join(lines).decode())

    def _say(self, line: str) -> None:
        self.wfile.write(f"{line}\r\n".encode())


class Hook(http.server.ThreadingHTTPServer):
    """A web server that answers with ``code``; with 0 its answer is not HTTP."""

    def __init__(self) -> None:
        self.code = 200
        self.posts: list[bytes] = []
        self.heads = []
        super().__init__(("127.0.0.1", 0), _Request)


class _Request(http.server.BaseHTTPRequestHandler):
    server: Hook

    def do_POST(self) -> None:
        length = int(self.headers["Content-Length"])
        self.server.posts.append(self.rfile.read(length))
        self.server.heads.append((self.path, self.headers))
        if not self.server.code:
            self.wfile.write(f"no HTTP at {self.path}\r\n".encode())
            return
        self.send_response(self.server.code)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_CONNECT(self) -> None:
        self.server.heads.append((self.path, self.headers))
        self.send_error(403)

    def do_GET(self) -> None:
        self.server.posts.append(b"GET")
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Write nothing to the test's output."""


@contextmanager
def serving(server: socketserver.BaseServer) -> Iterator[None]:
    """Serve until the block ends."""
    thread = threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True)
    thread.start()
    try:
        yield
    finally:
        server.shutdown()
        server.server_close()
        thread.join(10)
