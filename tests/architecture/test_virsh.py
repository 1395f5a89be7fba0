"""virsh is a way to libvirt too, so its command lines are in agents/hypervisor.

A message may name a virsh command for a person to type. test_imports has the library.
"""

import ast
import re

import pytest
from lab.checkout.source import production, walk

from vmha.agents.hypervisor.uri import SYSTEM

# The program as a word of its own, or where a shell expects a command.
EXECUTED = re.compile(
    r"bin/virsh|\$virsh|virsh (-q|--quiet|--connect)"
    r"|(^ *|[;|&] |\$\(|\b(if|exec|then|do|timeout \S+) )virsh( |$)",
    re.MULTILINE,
)
RUN_IT = {
    "agents/hypervisor/virsh.py": "the door",
    "heartbeat/domain/guard.py": "a program that imports nothing of vmha",
}
# These advise a person, in a sentence that begins with the command.
REMEDIES = "heartbeat/doctor/checks/"
MODULES = production()


def strings(tree):
    nodes = list(walk(tree))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    constants = {node for node in nodes if isinstance(node, ast.Constant)} - docstrings
    return [node.value for node in constants if isinstance(node.value, str)]


def test_virsh_is_executed_only_behind_the_door():
    users = {m.path for m in MODULES if any(map(EXECUTED.search, strings(m.tree)))}
    assert {path for path in users if not path.startswith(REMEDIES)} == {*RUN_IT}


@pytest.mark.parametrize(
    "text", ["virsh", "set -e\nvirsh list", "a || virsh list", "timeout 3 virsh list"]
)
def test_a_command_line_is_recognized(text):
    assert EXECUTED.search(text)


def test_the_default_uri_is_defined_once():
    paths = [module.path for module in MODULES if SYSTEM in strings(module.tree)]
    assert paths == ["agents/hypervisor/uri.py"]
