"""No code asks ``Path`` whether something exists: a new Python hides its errors."""

import ast

import pytest
from lab.checkout.source import production, walk

QUESTIONS = {
    *("exists", "is_dir", "is_file", "is_symlink", "is_mount"),
    *("is_block_device", "is_char_device", "is_fifo", "is_socket"),
}
SEARCHES = {"glob", "rglob"}
# Calls of the same names on what is not a Path.
OTHERS = {
    ("agents/protocol/durable.py", "entry"),
    ("agents/protocol/vfs.py", "entry"),
    ("heartbeat/guests/moving/running.py", "profile"),
}


def owners(tree):
    """Yield the expressions on which such a method is used."""
    for node in walk(tree):
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute):
            owner = ast.unparse(node.func.value)
            if node.func.attr in QUESTIONS and not node.args:
                yield owner
            if node.func.attr in SEARCHES and owner not in ("vfs", "glob"):
                yield owner
        is_method = (
            isinstance(node, ast.Attribute) and node.attr in QUESTIONS | SEARCHES
        )
        if is_method and ast.unparse(node.value) == "Path":
            yield "Path"


def test_the_source_uses_vfs_in_place_of_these_methods():
    used = {(one.path, owner) for one in production() for owner in owners(one.tree)}
    assert used == OTHERS


@pytest.mark.parametrize(
    "source", ["(a / b).exists()", "a.rglob('*')", "filter(Path.is_dir, a)"]
)
def test_a_use_is_found(source):
    assert list(owners(ast.parse(source)))
