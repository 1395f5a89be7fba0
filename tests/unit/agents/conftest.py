"""What agents change in their own process is undone after each test."""

from __future__ import annotations

import os
from collections.abc import Iterator

import pytest


@pytest.fixture(autouse=True)
def keep_mask() -> Iterator[None]:
    """Let new files have the usual modes again."""
    mask = os.umask(0o022)
    os.umask(mask)
    yield
    os.umask(mask)
