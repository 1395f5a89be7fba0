"""A guest's definition, parsed.

Used by everything that reads a definition. The parser expands no entities and loads no
other files, because anybody with write access to the shared storage may have written
the definition.
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.protocol.errors import BadOnThisNode


class Document:
    """A parsed ``<domain>``; ``source`` names it in messages, ``text`` is as read."""

    __slots__ = ("_root", "source", "text")

    def __init__(self, root: etree._Element, text: str, source: str) -> None:
        self._root = root
        self.text = text
        self.source = source

    @property
    def tag(self) -> str:
        """Return the root element's name, after its namespace in braces if any."""
        return str(self._root.tag)

    def attribute(self, name: str) -> str:
        """Return an attribute of the root element, "" where it is absent."""
        return str(self._root.get(name) or "")

    def child(self, tag: str) -> str:
        """Return the text of a direct child, as libvirt reads it (XPath string()).

        Nested elements of that name are ignored, and so are comments in the text.
        """
        return str(self._root.xpath(f"string({tag})"))

    def text_at(self, path: str) -> str:
        """Return the stripped text of the first element at an ElementPath."""
        return text_of(self._root.find(path))

    def attributes(self, path: str, name: str) -> list[str]:
        """Return the different values of an attribute at an ElementPath."""
        found = (element.get(name) for element in self._root.iterfind(path))
        return list(dict.fromkeys(str(value) for value in found if value))

    def parts(self, path: str) -> list[Document]:
        """Return every element at an ElementPath as its own document."""
        found = self._root.iterfind(path)
        return [Document(element, self.text, self.source) for element in found]

    def has(self, tag: str) -> bool:
        """Return whether there is a direct child of that name."""
        return self._root.find(tag) is not None

    def copied(self) -> etree._Element:
        """Return a copy of the tree, which may be changed."""
        import copy  # no monitor needs it

        return copy.copy(self._root)

    def with_attribute(self, path: str, name: str, value: str) -> Document:
        """Return a copy in which the elements at an ElementPath have an attribute."""
        root = self.copied()
        for element in root.iterfind(path):
            element.set(name, value)
        return Document(root, etree.tostring(root, encoding="unicode"), self.source)

    def without(self, *paths: str) -> Document:
        """Return a copy that lacks the direct children at these ElementPaths."""
        root = self.copied()
        for path in paths:
            for element in root.findall(path):
                root.remove(element)
        return Document(root, etree.tostring(root, encoding="unicode"), self.source)

    def xml(self) -> str:
        """Return the element as XML."""
        return etree.tostring(self._root, encoding="unicode", with_tail=False)


def text_of(element: etree._Element | None) -> str:
    """Return an element's stripped text as libvirt reads it: across comments."""
    return "" if element is None else str(element.xpath("string()")).strip()


def parse(text: str, source: str) -> Document:
    """Parse a definition; raises BadOnThisNode with the line of the error."""
    parser = etree.XMLParser(
        resolve_entities=False, no_network=True, load_dtd=False, huge_tree=False
    )
    try:
        root = etree.fromstring(text.encode(), parser)
    except etree.XMLSyntaxError as error:
        raise BadOnThisNode(
            f"{source} is not well-formed XML: {error.msg}; correct it on this node"
        ) from error
    if root.tag != "domain":
        raise BadOnThisNode(
            f"{source} holds <{root.tag}> where a libvirt <domain> is expected"
        )
    return Document(root, text, source)
