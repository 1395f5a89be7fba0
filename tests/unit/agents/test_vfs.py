"""Lookups answer as pathlib does on a sound file system, and raise on a failing one."""

import errno
import os
from pathlib import Path

import pytest

from vmha.agents.protocol import vfs

QUESTIONS = ("exists", "is_dir", "is_file", "is_block_device", "is_symlink")
NAMES = (
    "a",
    "a/one.json",
    "link",
    "broken",
    "loop",
    "pipe",
    "none",
    "top.json/x",
    "\0",
)
PATTERNS = (
    *("*", "*.json", "[!.]*", "?", "a", "none", "A*"),
    *("*/one.json", "*/*", "a/*", "none/*", "top.json/*", "*/b/*.json"),
)


@pytest.fixture
def tree(tmp_path):
    (tmp_path / "a/b").mkdir(parents=True)
    for name in ("top.json", ".hidden", "a/one.json", "a/b/one.json"):
        (tmp_path / name).touch()
    for name, target in (("link", "a"), ("broken", "none"), ("loop", "loop")):
        (tmp_path / name).symlink_to(target)
    os.mkfifo(tmp_path / "pipe")
    return tmp_path


def fail(monkeypatch, call, path, number):
    real = getattr(os, call)

    def failing(asked, **options):
        if Path(asked) == path:
            raise OSError(number, os.strerror(number), str(path))
        return real(asked, **options)

    monkeypatch.setattr(os, call, failing)


@pytest.mark.parametrize("question", QUESTIONS)
def test_the_answers_are_those_of_pathlib(tree, question):
    for path in (tree / name for name in NAMES):
        assert getattr(vfs, question)(path) == getattr(path, question)(), path


def test_no_file_has_a_name_that_is_too_long(tree):
    assert not vfs.lexists(tree / ("x" * 256))


def test_a_broken_link_is_there_for_lexists(tree):
    for path in (tree / name for name in NAMES):
        assert vfs.lexists(str(path)) == os.path.lexists(path), path


@pytest.mark.parametrize("pattern", PATTERNS)
def test_the_matches_are_those_of_pathlib(tree, pattern):
    assert sorted(vfs.glob(tree, pattern)) == sorted(tree.glob(pattern))


@pytest.mark.parametrize("pattern", ["*", "[!.]*", "one.json"])
def test_the_matches_in_a_whole_tree_are_those_of_pathlib(tree, pattern):
    assert sorted(vfs.rglob(tree, pattern)) == sorted(tree.rglob(pattern))


@pytest.mark.parametrize("name", ["none", "top.json", "loop", "pipe"])
def test_what_is_no_folder_holds_nothing(tree, name):
    assert [*vfs.glob(tree / name, "*"), *vfs.rglob(tree / name, "*")] == []


@pytest.mark.parametrize("number", [errno.EIO, errno.ESTALE, errno.EACCES])
@pytest.mark.parametrize("question", [*QUESTIONS, "lexists"])
def test_a_failed_lookup_is_not_a_no(tree, monkeypatch, question, number):
    fail(monkeypatch, "stat", tree / "a", number)
    with pytest.raises(OSError, match=os.strerror(number)):
        getattr(vfs, question)(tree / "a")


@pytest.mark.parametrize(
    ("search", "pattern", "call", "name"),
    [
        (vfs.glob, "*", "stat", ""),
        (vfs.glob, "*", "scandir", ""),
        (vfs.glob, "*/*", "scandir", "a"),
        (vfs.glob, "*/one.json", "stat", "a/one.json"),
        (vfs.rglob, "one.json", "scandir", "a/b"),
    ],
)
def test_a_failed_search_is_not_a_shorter_list(
    tree, monkeypatch, search, pattern, call, name
):
    fail(monkeypatch, call, tree / name, errno.EIO)
    with pytest.raises(OSError, match="Input/output error"):
        list(search(tree, pattern))


def test_a_search_passes_over_what_the_user_may_not_read(tree, monkeypatch):
    fail(monkeypatch, "scandir", tree / "a", errno.EACCES)
    fail(monkeypatch, "stat", tree / "a/one.json", errno.EACCES)
    for pattern in ("*/*.json", "*/one.json"):
        assert list(vfs.glob(tree, pattern)) == [tree / "link/one.json"]
