"""An image of Ceph that vmha has made: as a path for qemu-img, and as a <source>. Pure.

Each can be made from the other. Neither has a key or a monitor: both come from the
host's ceph.conf, so a definition stays right when Ceph gets other monitors. Sources:
QEMU's block/rbd.c (qemu_rbd_parse_filename), and libvirt's domain XML.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from lxml import etree

from vmha.agents.domainxml.document import Document

CONF = "/etc/ceph/ceph.conf"
_WORD = r"[^\s:/@=\\]+"  # QEMU would need the others escaped
_PATH = re.compile(rf"rbd:({_WORD})/({_WORD}):id=({_WORD})(?::conf=(/[^\s:\\]+))?")


class Login(NamedTuple):
    """A user, without "client.", of the Ceph cluster that a file describes."""

    user: str
    conf: str = CONF

    @property
    def usage(self) -> str:
        """The name of libvirt's secret with the user's key; it may have no slash."""
        return f"vmha:client.{self.user}{self.conf.replace('/', ':')}"


class Image(NamedTuple):
    """An image in a pool, and who opens it."""

    pool: str
    name: str
    login: Login

    @property
    def path(self) -> str:
        """The name by which QEMU's tools open it."""
        path = f"rbd:{self.pool}/{self.name}:id={self.login.user}"
        return path if self.login.conf == CONF else f"{path}:conf={self.login.conf}"

    def source(self) -> etree._Element:
        """Return the <source> of a <disk> or <nvram> of the type network."""
        name = f"{self.pool}/{self.name}"
        source = etree.Element("source", protocol="rbd", name=name)
        etree.SubElement(source, "config", file=self.login.conf)
        auth = etree.SubElement(source, "auth", username=self.login.user)
        etree.SubElement(auth, "secret", type="ceph", usage=self.login.usage)
        return source


def at(path: str) -> Image | None:
    """Return the image with this ``path``; None for any other text."""
    match = _PATH.fullmatch(path)
    if not match:
        return None
    pool, name, user, conf = match.groups()
    return Image(pool, name, Login(user, conf or CONF))


def of(element: Document) -> Image | None:
    """Return the image of an element with a ``source`` as above.

    None also for an image that was entered by hand: its monitors or its key may be
    those of another Ceph cluster than ceph.conf describes.
    """
    names = element.attributes("source[@protocol='rbd']", "name")
    confs = element.attributes("source/config", "file")
    auths = element.parts("source/auth") or element.parts("auth")
    if not (names and confs and auths):
        return None
    if element.has("source/host") or element.has("source/snapshot"):
        return None
    login = Login(auths[0].attribute("username"), confs[0])
    pool, _, name = names[0].partition("/")
    image = Image(pool, name, login)
    has_own_secret = auths[0].attributes("secret", "usage") == [login.usage]
    return image if has_own_secret and at(image.path) == image else None


def images(document: Document) -> list[Image]:
    """Return all images of a definition, also below an overlay or as a job's target."""
    found = map(of, document.parts(".//source[@protocol='rbd']/.."))
    return list(dict.fromkeys(image for image in found if image))


def of_status(status: bytes) -> list[Image]:
    """Return the images in libvirt's <domstatus>; none if that is damaged."""
    try:
        root = etree.fromstring(status, etree.XMLParser(resolve_entities=False))
    except etree.XMLSyntaxError:
        return []
    domain = root.find("domain")
    return [] if domain is None else images(Document(domain, "", "a running guest"))
