"""A command in a message or a script quotes the names and paths that it contains.

Checked are f-strings with a program that takes paths or libvirt's names. Pacemaker's
IDs and node names need no quotes.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

from lab.checkout.source import production, walk

PROGRAMS = "virsh|chmod|chown|chgrp|cat|cp|mv|ln|rm|mkdir|touch|u?mount|qemu-img|; \\."
# The text before a value: a program, at most one word, and options or other values.
COMMAND = re.compile(rf"\b({PROGRAMS}) ([\w-]+ )?(-\S+ |\{{\}} )*$")
SAFE = re.compile(r"(shlex\.\w+|virsh_domain)\(.*|(.*\.)?([A-Z_]+|uuid)")


def unquoted(tree: ast.AST) -> Iterator[str]:
    for function in walk(tree):
        if not isinstance(function, ast.FunctionDef):
            continue
        nodes = list(walk(function))
        for string in (node for node in nodes if isinstance(node, ast.JoinedStr)):
            text = ""
            for part in string.values:
                is_text = isinstance(part, ast.Constant)
                if not is_text and COMMAND.search(text) and not is_safe(part, nodes):
                    yield ast.unparse(string)
                text += part.value if is_text else "{}"


def is_safe(part: ast.FormattedValue, function: list[ast.AST]) -> bool:
    value = ast.unparse(part.value)
    assigned = [
        ast.unparse(node.value)
        for node in function
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == value
    ]
    return all(map(SAFE.fullmatch, assigned or [value]))


def test_names_and_paths_in_commands_are_quoted() -> None:
    assert [(m.path, text) for m in production() for text in unquoted(m.tree)] == []


def test_a_bare_name_is_found() -> None:
    assert list(unquoted(ast.parse('def f(n): f"run virsh autostart --disable {n}"')))
