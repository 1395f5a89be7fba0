"""The links of a built site that lead nowhere, or load from another host.

Called by build-site: MkDocs 1.4 checks no anchors. No other host is asked.
"""

from __future__ import annotations

import posixpath
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    """The anchors of an HTML file, and the addresses that must be in the site."""

    def __init__(self, file: Path) -> None:
        super().__init__()
        self.anchors = {""}
        self.addresses: set[str] = set()
        self.feed(file.read_text("utf-8"))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        """Note an element's anchor and address."""
        attributes = dict(attrs)
        self.anchors.add(attributes.get("id") or "")
        address = attributes.get("href") or attributes.get("src") or ""
        is_outward_link = tag == "a" and address.startswith(("http:", "https:"))
        if not is_outward_link:
            self.addresses.add(address)


def dead_links(site: Path) -> list[str]:
    """Return ``PAGE: ADDRESS`` for each address that the site cannot answer."""
    files = {str(path.relative_to(site)) for path in site.rglob("*") if path.is_file()}
    pages = {name: Page(site / name) for name in files if name.endswith(".html")}
    dead = []
    for name, page in pages.items():
        for address in page.addresses:
            url = urlsplit(address)
            path = unquote(url.path) or posixpath.basename(name)
            target = posixpath.normpath(posixpath.join(posixpath.dirname(name), path))
            anchors = pages[target].anchors if target in pages else {""}
            if url.netloc or target not in files or url.fragment not in anchors:
                dead.append(f"{name}: {address}")
    return sorted(dead)
