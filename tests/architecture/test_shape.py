"""Names, imports without effects, one broad catch: the house style, counted."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import PurePath

from lab.checkout.source import everything, production, walk

NO_NAMES = {"utils", "util", "common", "helpers", "helper", "misc", "base", "manager"}

# Calls that only build a constant.
BUILDERS = {
    "dict",
    "field",
    "frozenset",
    "getattr",
    "namedtuple",
    "range",
    "set",
    "tuple",
    "type",
    "vars",
}
BUILDING_METHODS = {
    "compile",
    "format",
    "fromkeys",
    "items",
    "join",
    "maketrans",
    "values",
}

# What turns a time into text, or text into a time.
TIME_FORMATS = {
    "asctime",
    "ctime",
    "formatdate",
    "fromisoformat",
    "fromtimestamp",
    "isoformat",
    "strftime",
    "strptime",
    "utcfromtimestamp",
}
# All others print and read times with text/times.py.
OWN_TIME_FORMAT = {
    "heartbeat/text/times.py": "the one printer and reader",
    "heartbeat/text/x509.py": "the dates in a certificate",
    "agents/health/node/sources/rasdaemon.py": "rasdaemon's database",
    "agents/vm/presence/partner.py": "the fencer's history",
    "fence/protocol/reporter.py": "the debug file; fence may not import heartbeat",
    "heartbeat/backup/create/retention.py": "days, weeks and months as keys",
    "heartbeat/backup/offsite/": "restic's options and answers",
    "heartbeat/drill/record.py": "the name of a file",
    "heartbeat/history/alerts/targets.py": "the Date header of a mail",
    "heartbeat/render/expiring.py": "a rule in the CIB",
    "heartbeat/records/controller.py": "FreeIPMI's output",
    "heartbeat/records/copies.py": "the name of a copy",
    "heartbeat/records/lines.py": "log files",
}

# The run() of the agents, of the fence agents and of the command.
BROAD_CATCH = {
    "agents/protocol/agent.py",
    "fence/protocol/run.py",
    "heartbeat/command/main.py",
}

ALL = everything()
INSTALLED = production()


def test_a_module_is_named_for_what_is_in_it() -> None:
    parts = {m.path: set(PurePath(m.path).with_suffix("").parts) for m in ALL}
    assert [path for path, names in parts.items() if names & NO_NAMES] == []


def test_a_word_of_the_model_names_one_class() -> None:
    words = {"Guest", "Definition", "Disk", "Interface", "Storage", "Volume"}
    found = [
        (node.name, module.path.split("/")[1])
        for module in INSTALLED
        if module.path.startswith("heartbeat/")
        for node in module.tree.body
        if isinstance(node, ast.ClassDef) and node.name in words
    ]
    assert sorted(name for name, _ in found) == sorted(words)
    assert {folder for _, folder in found} == {"domain", "storage"}


def test_a_module_says_what_it_is_for() -> None:
    modules = [module for module in INSTALLED if module.path.endswith(".py")]
    assert [m.path for m in modules if not ast.get_docstring(m.tree)] == []


def test_importing_a_module_does_no_work() -> None:
    modules = [module for module in INSTALLED if module.path.endswith(".py")]
    work = [f"{m.path}:{node.lineno}" for m in modules for node in _work(m.tree.body)]
    assert work == []


def test_everything_is_caught_only_in_run() -> None:
    found = [m.path for m in INSTALLED for _ in _broad_catches(m.tree)]
    assert sorted(found) == sorted(set(found) & BROAD_CATCH)


def _work(body: list[ast.stmt]) -> Iterator[ast.stmt]:
    """Yield the statements at module or class level that do more than define."""
    for node in body:
        if isinstance(node, ast.ClassDef):
            yield from _work(node.body)
        elif isinstance(node, ast.If):
            if ast.unparse(node.test) != "TYPE_CHECKING":
                yield node
        elif isinstance(node, (ast.Assign, ast.AnnAssign)):
            if node.value and any(_effect(n) for n in walk(node.value)):
                yield node
        elif isinstance(node, ast.Expr):
            if not isinstance(node.value, ast.Constant):
                yield node
        elif not isinstance(
            node, (ast.Import, ast.ImportFrom, ast.FunctionDef, ast.Pass)
        ):
            yield node


def _effect(node: ast.AST) -> bool:
    """Tell whether a node is a call that may do more than build a value."""
    if not isinstance(node, ast.Call):
        return False
    called = node.func
    if isinstance(called, ast.Attribute):
        return called.attr not in BUILDING_METHODS and not called.attr[:1].isupper()
    name = ast.unparse(called)
    return name not in BUILDERS and not name.lstrip("_")[:1].isupper()


def _broad_catches(tree: ast.AST) -> Iterator[ast.ExceptHandler]:
    for node in walk(tree):
        if isinstance(node, ast.ExceptHandler):
            caught = ast.unparse(node.type) if node.type else "Exception"
            last = node.body[-1]
            passes_on = isinstance(last, ast.Raise) and last.exc is None
            if caught in {"Exception", "BaseException"} and not passes_on:
                yield node


def test_times_for_people_are_printed_and_read_in_one_place() -> None:
    """A second printer would forget the offset, a second reader refuse it."""
    offenders = {
        module.path
        for module in production()
        if not module.path.startswith(tuple(OWN_TIME_FORMAT))
        for node in walk(module.tree)
        if getattr(node, "attr", getattr(node, "id", "")) in TIME_FORMATS
    }
    assert offenders == set()
