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
        if (tmp_path / name).read_bytes() != (DOCS / name).read_bytes()
    ]
    assert not outdated, "run packaging/write-manual --reference docs"


@pytest.mark.parametrize("folder", ["docs", "docs/decisions"])
def test_every_page_is_in_its_index(folder: str) -> None:
    index = (ROOT / folder / "README.md").resolve()
    assert set(index.parent.glob("*.md")) - dict(links(index)).keys() == {index}


def test_every_link_leads_to_a_file_and_its_heading() -> None:
    broken = [
        f"{page.name}: {file.name}#{anchor}"
        for page in PAGES
        for file, anchor in links(page)
        if not file.exists() or (anchor and anchor not in anchors(file))
    ]
    assert not broken, "\n".join(broken)
