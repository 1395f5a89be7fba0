"""Time zones for tests, as POSIX rules: they need no tzdata."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from unittest import mock

BERLIN = "CET-1CEST,M3.5.0,M10.5.0/3"
ZONES = (
    "UTC",
    BERLIN,
    "IST-5:30",
    "NST3:30NDT,M3.2.0,M11.1.0",
    "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0",  # Lord Howe: summer time is half an hour
    "<+14>-14",
)


@contextmanager
def zone(name: str) -> Iterator[None]:
    """Give this process and its children a local time zone."""
    try:
        with mock.patch.dict(os.environ, TZ=name):
            time.tzset()
            yield
    finally:
        time.tzset()
