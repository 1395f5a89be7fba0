"""The manual as a site: it builds without a warning, and shows what the pages say."""

from __future__ import annotations

import runpy
import subprocess
from pathlib import Path

import pytest
from lab.checkout.source import ROOT
from lxml import html
from markdown_it import MarkdownIt

DOCS = ROOT / "docs"
BLOCKS = ("h1", "h2", "h3", "li", "pre", "tr", "img")
ADDED_BY_THE_SITE = ".//*[@class='headerlink' or @class='filename']"


def build(folder: Path) -> subprocess.CompletedProcess[str]:
    argv = [ROOT / "packaging/build-site", "--no-install", folder]
    return subprocess.run(argv, capture_output=True, text=True, check=False)


def content(article: html.HtmlElement) -> tuple[list[str], list[str]]:
    """Return the blocks and the words of a page."""
    for element in article.xpath(ADDED_BY_THE_SITE):
        element.drop_tree()
    for element in article.iter(*BLOCKS):
        element.text = f" {element.text or ''}"
    return [
        block.tag for block in article.iter(*BLOCKS)
    ], article.text_content().split()


def test_the_site_builds_and_shows_every_page_as_commonmark_does(
    tmp_path: Path,
) -> None:
    built = build(tmp_path)
    assert built.returncode == 0, built.stderr
    commonmark = MarkdownIt().enable("table")
    for page in sorted(DOCS.rglob("*.md")):
        name = str(page.relative_to(DOCS).with_suffix(".html"))
        shown = html.parse(str(tmp_path / name.replace("README", "index")))
        expected = html.fromstring(commonmark.render(page.read_text("utf-8")))
        assert content(shown.find(".//article")) == content(expected), name


def test_a_folder_with_files_is_refused(tmp_path: Path) -> None:
    (tmp_path / "index.html").write_text("mine")
    assert build(tmp_path).returncode == 1
    assert (tmp_path / "index.html").read_text() == "mine"


@pytest.mark.parametrize(
    ("element", "is_dead"),
    [
        ("<a href='../index.html#top'>", False),
        ("<a href='https://example.org/'>", False),
        ("<a href='../index.html#gone'>", True),
        ("<a href='#top'>", True),
        ("<a href='/index.html'>", True),
        ("<img src='gone.svg'>", True),
        ("<link href='https://example.org'>", True),
    ],
)
def test_dead_links_and_loads_from_other_hosts_are_found(
    tmp_path: Path, element: str, is_dead: bool
) -> None:
    dead_links = runpy.run_path(str(ROOT / "packaging/dead_links.py"))["dead_links"]
    (tmp_path / "index.html").write_text("<h1 id='top'>")
    (tmp_path / "part").mkdir()
    (tmp_path / "part/page.html").write_text(element)
    assert bool(dead_links(tmp_path)) == is_dead
