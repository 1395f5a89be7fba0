"""Takes the sender's host out of a sent definition. Pure.

Called by ``definition`` before it copies what the ``vocabulary`` allows. Safety does
not depend on this module. It keeps the devices whose end on the host can be replaced,
and removes without a warning only what libvirt writes anew at each start.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from lxml import etree

from vmha.agents.network import vlan
from vmha.heartbeat.domain.definition import Definition
from vmha.heartbeat.domain.identity import at, remove, strip
from vmha.heartbeat.site.vocabulary import OWN_END, PORTS

_LOCAL = "'127.0.0.1'"
_REMADE_ELEMENTS = (
    "metadata[not(*)]",
    "seclabel[@type='dynamic' and not(baselabel)]",
    "resource[count(*)=1 and partition='/machine']",
    "os/nvram/source",
    "devices/emulator[starts-with(., '/usr/bin/qemu-system-') or .='/usr/bin/kvm' "
    "or .='/usr/libexec/qemu-kvm']",
    "devices/*/alias[not(starts-with(@name, 'ua-'))]",
    "devices/disk/*[self::source or self::backingStore or self::mirror or self::auth]",
    "devices/interface/target[starts-with(@dev, 'vnet') "
    "or starts-with(@dev, 'macvtap')]",
    f"devices/graphics/listen[@type='address' and not(@address!={_LOCAL})]",
    "devices/graphics/gl[@enable='no']",
    "devices/video/model/acceleration[not(@*!='no')]",
)
_REMADE_ATTRIBUTES = {
    ".": "id",
    "os/nvram": "type",
    "devices/disk": "type",
    "devices/disk/driver": "name type",
    "devices/interface/mac": "currentAddress",
    "devices/console": "tty",
    "devices/channel/target": "state",
    "devices/graphics[@autoport='yes' or @port='-1']": "port tlsPort",
    f"devices/graphics[@listen={_LOCAL}]": "listen",
    "devices/graphics": "autoport",
    "devices/video/driver[@name='qemu']": "name",
    "devices/tpm/backend": "persistent_state",
}
_LIBVIRTS_END = r"/dev/pts/\d+|/(var/lib|run)/libvirt/qemu/channel/.*"
_NETWORK = {"bridge": "bridge", "network": "network", "direct": "dev"}


def detach(sent: etree._Element, networks: Mapping[str, str], logs: str) -> list[str]:
    """Change the sent tree, and return what the guest loses.

    ``networks`` has this site's name for each of the sender's. ``logs`` begins the path
    of each file that a port writes here.
    """
    for element in at(sent, " | ".join(_REMADE_ELEMENTS)):
        remove(element)
    for path, names in _REMADE_ATTRIBUTES.items():
        for element in at(sent, path):
            strip(element, *names.split())
    for variables in at(sent, "os/nvram"):
        variables.text = None
    for processor in at(sent, "cpu[@check='full']"):
        processor.set("check", "partial")  # "full" is for a guest that arrives running
    for card in Definition(sent).interfaces:
        _connect(card.element, networks)
    return [*_ports(sent, logs), *_backends(sent)]


def _connect(card: etree._Element, networks: Mapping[str, str]) -> None:
    if card.get("type") not in _NETWORK:
        return
    sources = at(card, "source")
    given = {str(k): str(v) for k, v in sources[0].items()} if sources else {}
    if "network" in given:  # a running guest shows the bridge of its network
        card.set("type", "network")
    key = _NETWORK[str(card.get("type"))]
    name = given.get(key, "")
    detail = "mode" if key == "dev" else "portgroup"
    unlisted = name
    if key == "bridge" and (tagged := vlan.of_bridge(name)):  # it follows its parent
        parent = networks.get(tagged.parent, tagged.parent)
        unlisted = tagged._replace(parent=parent).bridge
    source = card.makeelement("source", {key: networks.get(name, unlisted)})
    if detail in given:
        source.set(detail, given[detail])
    etree.strip_elements(card, "source")
    card.append(source)


def _ports(sent: etree._Element, logs: str) -> Iterator[str]:
    for port in at(sent, " | ".join(f"devices/{tag}" for tag in PORTS)):
        kind = port.get("type", "pty")
        usual = "pty"
        if port.tag == "channel":
            usual = "unix"
        if kind in ("spiceport", "qemu-vdagent"):  # their source is in QEMU itself
            continue
        path = str(port.xpath("string(source/@path)"))
        if not re.fullmatch(f"{usual}|{OWN_END}", kind):
            yield f"the host's end of its <{port.tag}> ({kind[:20]!r})"
            kind = usual
        elif path and not (path.startswith(logs) or re.fullmatch(_LIBVIRTS_END, path)):
            yield f"the path of its <{port.tag}>"
        port.set("type", kind)
        etree.strip_elements(port, "source", "protocol")


def _backends(sent: etree._Element) -> Iterator[str]:
    for listen in at(
        sent, "devices/graphics/listen[@type!='none' and @type!='socket']"
    ):
        strip(at(listen, "..")[0], "listen")
        remove(listen)
        yield "the address of its display"
    for audio in at(sent, "devices/audio[@type!='none' and @type!='spice']"):
        audio.set("type", "none")
        yield "the host's sound output"
    usual = "@model='builtin' or (@model='random' and .='/dev/random')"
    for backend in at(sent, f"devices/rng/backend[not({usual})]"):
        if backend.get("model") != "random" or backend.text not in (
            None,
            "/dev/urandom",
        ):
            yield "its own source of random numbers"
        backend.clear()
        backend.set("model", "random")
        backend.text = "/dev/urandom"
