"""The building machine's xterm.js as one ES module, for the page's serial console.

Debian's node-xterm has CommonJS: many files in Debian 12 (3.8), and one in Debian 13
(5.3). There the canvas renderer is an addon; the other renderer needs inline styles,
which Cockpit forbids. A build on another system has no terminal, and the page says so.
Imported by layout and build-rpm; ``xterm.py FOLDER`` writes the copy.
"""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

PACKAGE = "node-xterm"
MODULES = Path("/usr/share/nodejs")
LICENCE = Path("/usr/share/doc", PACKAGE, "copyright")
EXPORTS = {"Terminal": "xterm", "CanvasAddon": "xterm-addon-canvas"}
REQUIRE = re.compile(r'\brequire\("(\.[^"]+)"\)')
SOURCE_MAP = re.compile(r"^//# sourceMappingURL=.*", re.MULTILINE)
LOADER = """\
const loaded = [];
function require(index) {
  if (!loaded[index]) {
    const module = (loaded[index] = { exports: {} });
    sources[index].call(module.exports, module, module.exports);
  }
  return loaded[index].exports;
}"""


def write(folder: Path) -> None:
    """Write script, stylesheet and licence; raises OSError without the package."""
    texts = {"xterm.js": _script(), "copyright": LICENCE.read_text("utf-8")}
    texts["xterm.css"] = min(MODULES.glob("xterm/*/xterm.css")).read_text("utf-8")
    folder.mkdir(parents=True, exist_ok=True)
    folder.chmod(0o755)
    for name, text in texts.items():
        (folder / name).write_text(text, "utf-8")
        (folder / name).chmod(0o644)


def version() -> str:
    """Return the version of xterm.js itself."""
    return _declared("xterm", "version")


def _declared(module: str, key: str) -> str:
    return str(json.loads((MODULES / module / "package.json").read_bytes())[key])


def _script() -> str:
    sources: dict[Path, str] = {}
    exports = []
    for name, module in EXPORTS.items():
        if module == "xterm" or (MODULES / module).exists():
            call = _included(MODULES / module / _declared(module, "main"), sources)
            exports.append(f"export const {name} = {call}.{name};")
    functions = [f"function (module, exports) {{\n{s}\n}}," for s in sources.values()]
    return "\n".join(["const sources = [", *functions, "];", LOADER, *exports, ""])


def _included(path: Path, sources: dict[Path, str]) -> str:
    """Add a file and all that it requires; return the call that loads it."""
    path = path.resolve()
    if path not in sources:
        sources[path] = ""  # files require each other
        sources[path] = REQUIRE.sub(
            lambda call: _included(path.parent / f"{call[1]}.js", sources),
            SOURCE_MAP.sub("", path.read_text("utf-8")),
        )
    return f"require({list(sources).index(path)})"


if __name__ == "__main__":
    write(Path(sys.argv[1]))
