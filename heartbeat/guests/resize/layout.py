"""Puts elements into a definition, and takes them out, without disturbing its layout.

Pure. Everything but the change stays as the administrator has written it.
"""

from __future__ import annotations

from lxml import etree


def insert(parent: etree._Element, at: int, made: etree._Element) -> None:
    """Insert an element, indented like its neighbours."""
    made.tail = parent.text
    if at and at == len(parent):
        made.tail, parent[-1].tail = parent[-1].tail, parent.text
    parent.insert(at, made)


def append(parent: etree._Element, made: etree._Element) -> None:
    """Insert an element as the last one."""
    insert(parent, len(parent), made)


def remove(element: etree._Element) -> None:
    """Remove an element, and the white space that belongs to it."""
    parent = element.getparent()
    before = element.getprevious()
    if before is not None:
        before.tail = element.tail
    if parent is not None:
        parent.remove(element)
