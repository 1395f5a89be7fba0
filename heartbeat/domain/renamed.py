"""The definition of a renamed guest, made from its own or from a backup's. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from lxml import etree

from vmha.agents.domainxml import document


def definition(text: str, name: str, paths: Mapping[str, str]) -> str:
    """Return it with this name, and new paths for old ones; raises AgentError."""
    document.parse(text, f"the definition of {name}")
    # A copy of that document would lack the comments before and after <domain>.
    root = etree.fromstring(text.encode(), etree.XMLParser(resolve_entities=False))
    for element in root.iterfind("name"):
        element.text = name
    for element in root.iterfind("os/nvram"):
        if path := paths.get((element.text or "").strip()):
            element.text = path
    for source in root.iter("source"):
        for key in ("file", "path"):
            if path := paths.get(source.get(key, "")):
                source.set(key, path)
    return etree.tostring(root.getroottree(), encoding="unicode") + "\n"
