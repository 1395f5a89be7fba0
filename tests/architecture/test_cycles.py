"""No import cycle, not even through imports in functions or for type checking."""

import ast
from graphlib import CycleError, TopologicalSorter

from lab.checkout.source import Module, production, walk


def cycle(modules: list[Module]) -> list[str]:
    """Return a cycle, if any. ``from package import module`` needs only the module."""
    names = {module.name for module in modules}
    graph = TopologicalSorter()
    for module in modules:
        for node in walk(module.tree):
            if isinstance(node, ast.Import):
                graph.add(module.name, *(alias.name for alias in node.names))
            elif isinstance(node, ast.ImportFrom):
                origin, *members = module._replace(tree=node).imports()
                graph.add(module.name, *(m if m in names else origin for m in members))
    try:
        graph.prepare()
    except CycleError as error:
        return error.args[1]
    return []


def test_no_module_is_part_of_a_cycle() -> None:
    assert cycle(production()) == []


def test_a_hidden_cycle_is_found() -> None:
    texts = {
        "p.a": "def f():\n from p import b",
        "p.b": "if TYPE_CHECKING:\n from .c import C",
        "p.c": "import p.a",
    }
    modules = [Module("", name, text, ast.parse(text)) for name, text in texts.items()]
    assert set(cycle(modules)) == set(texts)
    assert cycle(modules[:2]) == []
