"""Adapts the manual to MkDocs, which calls the functions ``on_*``.

The pages are CommonMark, so that a forge and the Cockpit page show them as they are.
Whatever only the site needs is added here, and never written into a page.
"""

from __future__ import annotations

import json
import os
import re
import shutil
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
PARTS = {
    "Tutorials": "tutorial",
    "How-to": "how-to",
    "Explanation": "explanation",
    "Reference": "reference",
}
CHANGELOG = "CHANGELOG.md"
THEME_LICENCES = Path("/usr/share/doc/mkdocs-material/copyright")

FENCE = re.compile(r"(?ms)^( *```.*?^ *```)$")
LINK = re.compile(r"\[([^\[\]]*)\]\(([^):#\s]+)(#[^)\s]*)?\)")
ITEM = re.compile(r"(?:[-*]|\d+\.) +")


def on_config(config: Any) -> None:
    """Make the menu, and give headings the anchors that they have everywhere else."""
    config["nav"] = [
        {"Home": "README.md"},
        *({title: menu(folder)} for title, folder in PARTS.items()),
        {"Decisions": "decisions/README.md"},
        {"Changelog": CHANGELOG},
    ]
    config["mdx_configs"]["toc"]["slugify"] = anchor
    # 404.html and the sitemap need the site's address, which is not known.
    config["theme"].static_templates.clear()


def menu(folder: str) -> list[Any]:
    """Return the pages that a folder's index lists, grouped by its headings."""
    entries: list[Any] = [f"{folder}/README.md"]
    group = entries
    for line in (DOCS / folder / "README.md").read_text("utf-8").splitlines():
        if line.startswith("## "):
            group = []
            entries.append({line.removeprefix("## "): group})
        elif link := re.match(r"- \[(.*?)\]\(([\w-]+\.md)\)", line):
            group.append({link[1]: f"{folder}/{link[2]}"})
    return entries


def anchor(title: str, separator: str) -> str:
    """Return a heading's anchor."""
    return re.sub(r"[^\w -]", "", title.lower()).replace(" ", separator)


def on_files(files: Any, config: Any) -> None:
    """Add the changelog; drop the theme's files that the site does not use."""
    files.append(File(CHANGELOG, str(ROOT), config["site_dir"], False))
    for file in list(files):
        if file.src_uri.endswith((".map", "sitemap.xml")) or "/lunr/" in file.src_uri:
            files.remove(file)


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """Return a page in the dialect of Python-Markdown."""
    name = page.file.src_uri
    if name.partition("/")[0] not in PARTS.values():
        page.meta["hide"] = ["navigation"]
    parts = FENCE.split(indent_lists(markdown))
    parts[::2] = [
        LINK.sub(lambda link: site_link(link, name), prose) for prose in parts[::2]
    ]
    markdown = re.sub(r"(?m)```sh (pcs|crm)$", r'```sh title="With \1"', "".join(parts))
    return re.sub(r"(?m)```sh \w+$", "```sh", markdown)


def site_link(link: re.Match[str], page: str) -> str:
    """Return a link as the site needs it; one to the source code is only its label."""
    label, path, fragment = link.groups("")
    folder = (DOCS / page).parent
    target = ((ROOT if page == CHANGELOG else folder) / path).resolve()
    if target == ROOT / CHANGELOG:
        target = DOCS / CHANGELOG
    if not target.is_relative_to(DOCS):
        return label
    return f"[{label}]({os.path.relpath(target, folder)}{fragment})"


def indent_lists(markdown: str) -> str:
    """Indent the content of list items by four spaces, not by the marker's width."""
    lines = []
    margins: list[int] = []  # where the text of each open item begins
    is_code = False
    has_blocks = False
    for line in markdown.splitlines():
        text = line.lstrip(" ")
        indent = len(line) - len(text)
        while text and margins and indent < margins[-1]:
            margins.pop()
        item = None if is_code else ITEM.match(text)
        if item and has_blocks:
            lines.append("")  # or it would continue the last block of the item above
        lines.append("    " * len(margins) + line[max(margins, default=0) :])
        if item:
            margins.append(indent + item.end())
            has_blocks = False
        elif text.startswith("```"):
            is_code = not is_code
            has_blocks = True
        elif not text:
            has_blocks = True
    return "\n".join(lines)


def on_page_content(html: str, **_: Any) -> str:
    """Mark warnings, let long keys and paths wrap, and let a click open a picture."""
    html = re.sub(
        r"<code>[^<]{24,}", lambda code: re.sub(r"\w[./]", r"\g<0><wbr>", code[0]), html
    )
    # Python-Markdown keeps the backslash of an escaped bar in a table's code.
    html = re.sub(r"<td>.*</td>", lambda cell: cell[0].replace("\\|", "|"), html)
    html = html.replace("<p><strong>Warning:", '<p class="warning"><strong>Warning:')
    return re.sub(r'<img [^>]*src="([^"]+)"[^>]*>', r'<a href="\1">\g<0></a>', html)


def on_post_build(config: Any) -> None:
    """Add the theme's licences, and the search for a site on the disk.

    There a browser loads neither JSON nor a worker, but it loads a script. Material 9
    reads ``__index`` from that script, and Material 8 ``__search``.
    """
    site = Path(config["site_dir"])
    shutil.copyfile(THEME_LICENCES, site / "assets/copyright.txt")
    index = (site / "search/search_index.json").read_text("utf-8")
    (worker,) = site.glob("assets/javascripts/workers/search.*.js")
    (site / "search/search_index.js").write_text(
        f"var __index = {index};\n"
        "var __search = { index: Promise.resolve(__index) };\n"
        f"var searchWorker = {json.dumps(worker.read_text('utf-8'))};\n",
        encoding="utf-8",
    )
