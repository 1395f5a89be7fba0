"""The static checks of the web page: Prettier, ESLint and TypeScript."""

from __future__ import annotations

from pathlib import Path

from .machine import node_modules, with_node

PAGE = "heartbeat/web"
PRETTIER = ("--no-config", "--print-width", "88", "--check")
ESLINT = ("--config", str(Path(__file__).with_name("eslint.config.cjs")))
TSC = (
    *("--noEmit", "--allowJs", "--checkJs", "--strict", "--skipDefaultLibCheck"),
    *("--target", "es2022", "--lib", "es2023,dom,dom.iterable"),
    *("--module", "es2022", "--moduleResolution", "bundler"),
)


def checks(tree: Path) -> dict[str, tuple[str, ...]]:
    """Return the command of each tool, to be run at the top of ``tree``."""
    programs = node_modules() / ".bin"
    scripts = sorted(str(path) for path in (tree / PAGE).rglob("*.[jt]s"))
    node = (*with_node(), f"NODE_PATH={node_modules()}")
    return {
        "prettier": (*node, str(programs / "prettier"), *PRETTIER, PAGE),
        "eslint": (*node, str(programs / "eslint"), *ESLINT, PAGE),
        "tsc": (*node, str(programs / "tsc"), *TSC, *scripts),
    }
