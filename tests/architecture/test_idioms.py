"""A condition is written as an ``if``, not as a multiplication or a loop.

The checks read syntax, not types. They recognise a boolean by its form or its name,
so ``text * verbose`` passes unless the same function shows that it is a boolean.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterator

import pytest
from lab.checkout.source import production, walk

Check = Callable[[ast.AST], Iterator[int]]

BOOLEAN_NAME = re.compile(r"_*(is|are|was|has|can|may|wants|lacks)_\w+")
PREDICATES = {"all", "any", "bool", "endswith", "exists", "isinstance", "startswith"}
EMPTY = {"()", "[]", "{}", "''", "set()"}
ONE_ELEMENT = {":1", "0:1", "-1:"}
WRAPPERS = {"enumerate", "list", "reversed", "sorted", "tuple"}


def multiplications_by_a_boolean(tree: ast.AST) -> Iterator[int]:
    """Yield the lines with ``"s" * is_plural``."""
    for scope in walk(tree):
        if not isinstance(scope, (ast.Module, ast.FunctionDef)):
            continue
        flags = set(_flags(scope)) if isinstance(scope, ast.FunctionDef) else set()
        for node in walk(scope):
            factors = _factors(node)
            has_flag = any(_is_boolean(f) or _name(f) in flags for f in factors)
            has_name = any(map(_name, factors))
            if has_flag or (has_name and any(map(_is_words, factors))):
                yield factors[0].lineno


def loops_over_items_or_nothing(tree: ast.AST) -> Iterator[int]:
    """Yield the lines with ``for x in items if flag else ()``."""
    for items in _iterated(tree):
        if isinstance(items, ast.IfExp):
            branches = {ast.unparse(items.body), ast.unparse(items.orelse)}
            if branches & EMPTY:
                yield items.lineno


def loops_of_one_pass(tree: ast.AST) -> Iterator[int]:
    """Yield the lines of loops that cannot reach a second element."""
    for node in walk(tree):
        if isinstance(node, ast.For) and _always_leaves(node.body):
            yield node.lineno
    for items in _iterated(tree):
        if isinstance(items, ast.Subscript) and ast.unparse(items.slice) in ONE_ELEMENT:
            yield items.lineno


CHECKS = (multiplications_by_a_boolean, loops_over_items_or_nothing, loops_of_one_pass)
REFUSED = {
    '"s" * (count > 1)': multiplications_by_a_boolean,
    "[path, *[tpm] * machine.has_tpm]": multiplications_by_a_boolean,
    "size_bytes * is_device": multiplications_by_a_boolean,
    "size_bytes *= not shared": multiplications_by_a_boolean,
    "text * bool(reason)": multiplications_by_a_boolean,
    "command.startswith(MOVE) * text": multiplications_by_a_boolean,
    "int(parallel and not given) * 2": multiplications_by_a_boolean,
    '["--force"] * arguments.force': multiplications_by_a_boolean,
    'f" at {site}" * remote': multiplications_by_a_boolean,
    "def f(verify: bool): return FLAGS * verify": multiplications_by_a_boolean,
    "def f():\n many = n > 1\n return 's' * many": multiplications_by_a_boolean,
    "for x in items if flag else (): use(x)": loops_over_items_or_nothing,
    "for x in [] if flag else items: use(x)": loops_over_items_or_nothing,
    "for x in enumerate(items if flag else ()): use(x)": loops_over_items_or_nothing,
    "[x for x in (items if flag else ())]": loops_over_items_or_nothing,
    "for x in items: raise Refused(x)": loops_of_one_pass,
    "for x in items: return x": loops_of_one_pass,
    "for x in items:\n use(x)\n break": loops_of_one_pass,
    "for x in items:\n if x: return x\n else: break": loops_of_one_pass,
    "for x in items[:1]: use(x)": loops_of_one_pass,
    "[use(x) for x in items[-1:]]": loops_of_one_pass,
}
ACCEPTED = (
    '" " * width',
    '["no answer"] * 2',
    '["unknown"] * len(nodes)',
    "quota * (cpu or 1)",
    "wait_s * (2 if is_pair else 1)",
    "for x in due if only_due else every: use(x)",
    "for x in items[:3]: use(x)",
    "for x in items:\n if fits(x): return x",
    "for x in items:\n if not fits(x): continue\n return x",
    "for x in items:\n with suppress(OSError): return read(x)",
    "for x in items:\n try: return read(x)\n except OSError: pass",
)


@pytest.mark.parametrize("check", CHECKS)
def test_the_source_writes_a_condition_as_an_if(check: Check) -> None:
    places = {
        f"{module.path}:{line}"
        for module in production()
        for line in check(module.tree)
    }
    assert sorted(places) == []


@pytest.mark.parametrize("source", REFUSED)
def test_a_disguised_condition_is_found(source: str) -> None:
    assert _failed_checks(source) == [REFUSED[source]]


@pytest.mark.parametrize("source", ACCEPTED)
def test_repetition_and_search_loops_pass(source: str) -> None:
    assert _failed_checks(source) == []


def _failed_checks(source: str) -> list[Check]:
    return [check for check in CHECKS if list(check(ast.parse(source)))]


def _name(node: ast.AST | None) -> str:
    return getattr(node, "attr", getattr(node, "id", ""))


def _factors(node: ast.AST) -> tuple[ast.expr, ...]:
    if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mult):
        return node.left, node.right
    if isinstance(node, ast.AugAssign) and isinstance(node.op, ast.Mult):
        return node.target, node.value
    return ()


def _flags(function: ast.FunctionDef) -> Iterator[str]:
    """Yield the names of a function's boolean parameters and variables."""
    for node in walk(function):
        if isinstance(node, ast.arg) and _name(node.annotation) == "bool":
            yield node.arg
        elif isinstance(node, ast.Assign) and _is_boolean(node.value):
            yield from filter(None, map(_name, node.targets))


def _is_boolean(node: ast.expr) -> bool:
    if isinstance(node, ast.Compare):
        return True
    if isinstance(node, ast.UnaryOp):
        return isinstance(node.op, ast.Not)
    if isinstance(node, ast.BoolOp):
        return _is_boolean(node.values[-1])
    if isinstance(node, ast.Call):
        if _name(node.func) == "int":
            return any(map(_is_boolean, node.args))
        return _name(node.func) in PREDICATES or _is_boolean(node.func)
    return BOOLEAN_NAME.fullmatch(_name(node)) is not None


def _is_words(node: ast.expr) -> bool:
    """Tell whether this is a phrase or an option, which is not meant to repeat."""
    if isinstance(node, ast.List):
        return any(map(_is_words, node.elts))
    if isinstance(node, ast.JoinedStr):
        return any(map(_is_words, node.values))
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        return re.search(r"[a-z] | [a-z]|--[a-z]", node.value) is not None
    return False


def _iterated(tree: ast.AST) -> Iterator[ast.expr]:
    """Yield what each loop and comprehension iterates over."""
    for node in walk(tree):
        if isinstance(node, (ast.For, ast.comprehension)):
            items = node.iter
            while isinstance(items, ast.Call) and _is_wrapper(items):
                items = items.args[0]
            yield items


def _is_wrapper(call: ast.Call) -> bool:
    return _name(call.func) in WRAPPERS and bool(call.args)


def _always_leaves(body: list[ast.stmt]) -> bool:
    """Tell whether each path through these statements ends their loop."""
    for statement in body:
        if any(isinstance(node, ast.Continue) for node in walk(statement)):
            return False
        if isinstance(statement, (ast.Raise, ast.Return, ast.Break)):
            return True
        if (
            isinstance(statement, ast.If)
            and _always_leaves(statement.body)
            and _always_leaves(statement.orelse)
        ):
            return True
    return False
