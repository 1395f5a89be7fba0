"""The manual: its reference is current, every page is listed, every link resolves."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path

import pytest
from lab.checkout.source import ROOT

DOCS = ROOT / "docs"
PAGES = sorted([*ROOT.glob("*.md"), *DOCS.rglob("*.md")])
CITATION = re.compile(
    r"(?:docs/|(?:tutorial|how-to|explanation|reference)/)[\w/-]+\.md(?:#[\w-]+)?"
)
SOURCES = ("agents", "fence", "heartbeat", "packaging", "tests")
HOW_TO_WORDS = 500
HOW_TO_LINES = 90


def prose(page: Path) -> str:
    return re.sub(r"(?s)```.*?```", "", page.read_text("utf-8"))


def links(page: Path) -> list[tuple[Path, str]]:
    """Return the file and the anchor of each link into the repository."""
    targets = re.findall(r"\]\(([^):#\s]*)#?([^):\s]*)\)", prose(page))
    return [((page.parent / (name or page.name)).resolve(), at) for name, at in targets]


def anchors(page: Path) -> set[str]:
    titles = re.findall(r"(?m)^#+ (.*)", prose(page).lower())
    return {re.sub(r"[^\w -]", "", title).replace(" ", "-") for title in titles}


def test_the_reference_is_current(tmp_path: Path) -> None:
    write = [sys.executable, ROOT / "packaging/write-manual", "--reference", tmp_path]
    subprocess.run(write, check=True, timeout=300)
    outdated = [
        name
        for name in ("agents.md", "commands.md")
        if (tmp_path / name).read_bytes() != (DOCS / "reference" / name).read_bytes()
    ]
    assert not outdated, "run packaging/write-manual --reference docs/reference"


@pytest.mark.parametrize(
    "folder", [".", "tutorial", "how-to", "explanation", "reference", "decisions"]
)
def test_every_page_is_in_its_index(folder: str) -> None:
    index = (DOCS / folder / "README.md").resolve()
    assert set(index.parent.glob("*.md")) - dict(links(index)).keys() <= {index}


def test_every_link_leads_to_a_file_and_its_heading() -> None:
    broken = [
        f"{page.relative_to(ROOT)}: {file.parent.name}/{file.name}#{anchor}"
        for page in PAGES
        for file, anchor in links(page)
        if not file.exists() or (anchor and anchor not in anchors(file))
    ]
    assert not broken, "\n".join(broken)


def test_every_page_that_a_source_file_names_exists() -> None:
    """Messages, the Cockpit page, comments and tests name pages without a link."""
    files = [file for folder in SOURCES for file in (ROOT / folder).rglob("*")]
    broken = []
    for file in files:
        if not file.is_file() or file.suffix == ".pyc":
            continue
        text = file.read_text("utf-8", "replace")
        if ".md" not in text:
            continue
        for citation in CITATION.findall(text):
            name, _, anchor = citation.removeprefix("docs/").partition("#")
            page = DOCS / name
            if not page.exists() or (anchor and anchor not in anchors(page)):
                broken.append(f"{file.relative_to(ROOT)}: {citation}")
    assert not broken, "\n".join(broken)


def test_a_how_to_fits_two_screens() -> None:
    too_long = []
    for page in sorted(DOCS.glob("how-to/*.md")):
        text = page.read_text("utf-8")
        words = sum(bool(re.search(r"\w", word)) for word in text.split())
        lines = len(text.splitlines())
        if page.name != "README.md" and (words > HOW_TO_WORDS or lines > HOW_TO_LINES):
            too_long.append(f"{page.name}: {words} words, {lines} lines")
    assert not too_long, "\n".join(too_long)
