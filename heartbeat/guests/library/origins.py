"""The bytes of a new image: a file, standard input or a URL. Raises CannotDo."""

from __future__ import annotations

import http.client
import os
import select
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from typing import Any, NamedTuple
from urllib.parse import unquote, urlsplit

from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import AgentError
from vmha.agents.protocol.version import VERSION
from vmha.heartbeat.operation.errors import CannotDo
from vmha.heartbeat.storage.images import has_writer
from vmha.heartbeat.storage.progress import STALLS_S
from vmha.heartbeat.text.durations import duration
from vmha.heartbeat.text.sizes import MIB

INPUT = "-"
INPUT_DESCRIPTOR = 0
BLOCK_BYTES = MIB
IDLE_S = 0.25
DRAINS_S = 3.0
SERVER_S = 60.0


class Stream(NamedTuple):
    """An empty block says that nothing has arrived for a moment."""

    blocks: Iterator[bytes]
    size_bytes: int | None


def is_url(origin: str) -> bool:
    """Return whether it is meant as one, of any scheme."""
    return "://" in origin


def shown(origin: str) -> str:
    """Return it for a message; the query of a URL may be a secret."""
    if origin == INPUT:
        return "the upload"
    return origin.partition("?")[0] if is_url(origin) else origin


def name_of(origin: str) -> str:
    """Return the name that the image gets without --name."""
    if not is_url(origin):
        return os.path.basename(origin)
    _require_web(origin)
    return unquote(urlsplit(origin).path.rpartition("/")[2])


def opened(origin: str) -> AbstractContextManager[Stream]:
    """Begin to read; nothing is taken from standard input before the first block."""
    if origin == INPUT:
        return _input()
    return _download(origin) if is_url(origin) else _file(origin)


@contextmanager
def _file(path: str) -> Iterator[Stream]:
    if not os.path.isfile(path):
        raise CannotDo(f"there is no file {path} on this node", "SOURCE")
    if has_writer(path):
        raise CannotDo(f"{path} is in use: shut its guest down first", "SOURCE")
    with open(path, "rb") as file:
        yield Stream(iter(lambda: file.read(BLOCK_BYTES), b""), os.path.getsize(path))


@contextmanager
def _input() -> Iterator[Stream]:
    try:
        yield Stream(_input_blocks(), None)
    except (CannotDo, AgentError, OSError):
        # Cockpit drops our last output if it meets a closed pipe with data in its queue
        # (cockpitpipe.c, transports.py). The page sends no more without progress.
        deadline = Deadline(DRAINS_S)
        for block in _input_blocks():
            if not block or deadline.expired():
                break
        raise


def _input_blocks() -> Iterator[bytes]:
    deadline = Deadline(STALLS_S)
    while not deadline.expired():
        if not select.select([INPUT_DESCRIPTOR], [], [], IDLE_S)[0]:
            yield b""
        elif block := os.read(INPUT_DESCRIPTOR, BLOCK_BYTES):
            yield block
            deadline = Deadline(STALLS_S)
        else:
            return
    raise CannotDo(f"the upload has sent nothing for {duration(STALLS_S)}")


def _require_web(url: str) -> None:
    try:
        parts = urlsplit(url)
    except ValueError:
        raise CannotDo("the URL has no valid host", "SOURCE") from None
    if "@" in parts.netloc:
        raise CannotDo("a URL must not have a user or a password", "SOURCE")
    if parts.scheme not in ("http", "https") or not parts.hostname:
        raise CannotDo(f"{shown(url)} is no URL of https or http", "SOURCE")
    if " " in url or not (url.isascii() and url.isprintable()):
        raise CannotDo("write a space or an accent in a URL with %, as %20", "SOURCE")


class _Redirects(urllib.request.HTTPRedirectHandler):
    def redirect_request(
        self, request: urllib.request.Request, *answer: Any
    ) -> urllib.request.Request | None:
        target = answer[-1]
        _require_web(target)
        if request.type == "https" and urlsplit(target).scheme != "https":
            raise CannotDo(
                f"the server leads to {shown(target)}, which is not encrypted: give "
                "that URL, with a checksum",
                "SOURCE",
            )
        return super().redirect_request(request, *answer)


@contextmanager
def _download(url: str) -> Iterator[Stream]:
    _require_web(url)
    with _web_errors(url):
        request = urllib.request.Request(url, headers={"User-Agent": f"vmha/{VERSION}"})  # noqa: S310
        opener = urllib.request.build_opener(_Redirects)
        response = opener.open(request, timeout=SERVER_S)

    def blocks() -> Iterator[bytes]:
        with _web_errors(url):
            yield from iter(lambda: response.read1(BLOCK_BYTES), b"")

    with response:
        yield Stream(blocks(), response.length)


@contextmanager
def _web_errors(url: str) -> Iterator[None]:
    failed = f"{shown(url)} cannot be downloaded"
    try:
        yield
    except urllib.error.HTTPError as error:
        error.close()
        text = f"{failed}: the server answers {error.code} {error.reason}"
        raise CannotDo(text, "SOURCE") from None
    except (OSError, ValueError, http.client.HTTPException) as error:
        cause = getattr(error, "reason", error)
        reason = getattr(cause, "strerror", None) or cause
        raise CannotDo(f"{failed}: {reason}", "SOURCE") from None
