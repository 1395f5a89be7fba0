"""Text files as editors save them."""

from __future__ import annotations

import os
import traceback
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from vmha.agents.protocol import files
from vmha.agents.protocol.deadline import Deadline

FORMS = [
    *((name, "") for name in ("utf-8", "utf-16le", "utf-16be")),
    *((f"utf-{bits}", "\ufeff") for bits in ("8", "16le", "16be", "32le", "32be")),
]


@given(st.text("aü€😀 \t\n#"), st.sampled_from(FORMS), st.sampled_from(["\n", "\r\n"]))
def test_every_form_gives_the_same_text_and_is_kept_by_an_edit(
    rest: str, form: tuple[str, str], end: str
) -> None:
    def saved(text: str) -> bytes:
        return (form[1] + text.replace("\n", end)).encode(form[0])

    file = files.TextFile(saved(f"a:\n{rest}"), "file")
    assert file.text == f"a:\n{rest}"
    assert file.encoded(f"a:\nnew\n{rest}") == saved(f"a:\nnew\n{rest}")


def test_an_edit_keeps_mixed_line_ends() -> None:
    file = files.TextFile(b"a\r\nb\nc\r\nd", "file")
    assert file.encoded("a\nnew\nb\nc\nd") == b"a\r\nnew\r\nb\nc\r\nd"


def test_another_encoding_is_refused_by_line_without_content(tmp_path: Path) -> None:
    (tmp_path / "login").write_bytes("user\ngrün\n".encode("latin-1"))
    with pytest.raises(files.NotText) as caught:
        files.read_text(str(tmp_path / "login"), Deadline(60))
    assert caught.value.line == 2
    shown = "".join(traceback.format_exception(caught.type, caught.value, None))
    assert "0xfc" not in shown


@pytest.mark.parametrize("path", ["-", "/dev/zero"])
def test_endless_input_is_refused(path: str) -> None:
    before = os.dup(0)
    try:
        with open("/dev/zero", "rb") as endless:
            os.dup2(endless.fileno(), 0)
        with pytest.raises(files.Unreadable, match="larger than 1 MiB"):
            files.read_input(path, Deadline(60), 1024 * 1024)
    finally:
        os.dup2(before, 0)
        os.close(before)
