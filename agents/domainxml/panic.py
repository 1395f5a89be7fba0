"""The panic device, by which a guest's kernel tells QEMU that it has crashed.

Called by a start with ``panic_device=add``, and by the doctor. The device is pvpanic on
the ISA bus: it takes no PCI address, so no other device moves. A guest that writes a
crash dump says so through it, and QEMU lets it run. Hyper-V's device cannot say that.
"""

from __future__ import annotations

import os
import re

from lxml import etree

from vmha.agents.domainxml.document import Document

_X86 = ("x86_64", "i686")
_NEWEST_MACHINES = ("", "pc", "q35", "ubuntu", "ubuntu-q35")
_MACHINE = re.compile(r"pc-(?:i440fx|q35)-(rhel)?(\d+)\.(\d+)(?:\.\d+)?")
# Older machine types do not offer the event for a dump (QEMU, hw_compat_5_1), so
# Windows reports a plain panic. RHEL 8.4 has QEMU 5.2.
_DUMPS_SINCE = (5, 2)
_DUMPS_SINCE_RHEL = (8, 4)
# Ubuntu names its own types after its releases. 21.04, hirsute, has QEMU 5.2.
_DUMPS_ON_UBUNTU = re.compile(
    r"pc-(i440fx|q35)-(hirsute|impish|jammy|kinetic|lunar|mantic|noble)(-.+)?"
)


def has_device(document: Document) -> bool:
    """Return whether the definition has a panic device, also as argument for QEMU."""
    arguments = document.attributes("{*}commandline/{*}arg", "value")
    return document.has("devices/panic") or any("pvpanic" in a for a in arguments)


def obstacle(document: Document) -> str:
    """Return why the device is not added to this guest, "" if that is safe."""
    if document.attribute("type") not in ("kvm", "qemu"):
        return "it is not a QEMU guest"
    architecture = "".join(document.attributes("os/type", "arch"))
    if (architecture or os.uname().machine) not in _X86:
        return "it is not an x86 guest"
    machine = "".join(document.attributes("os/type", "machine"))
    if not _lets_dumps_finish(machine):
        return f"machine type {machine} is not known to let a crash dump finish"
    if not document.has("features/acpi"):
        return "it has no ACPI, so it would not find the device"
    if document.has("devices/tpm") or document.has("launchSecurity"):
        return "its boot is measured, and a disk key may depend on its devices"
    return ""


def with_device(document: Document) -> Document:
    """Return a copy with the device; call it only without an ``obstacle``.

    libvirt's default, on_crash=destroy, becomes preserve. Otherwise no monitor could
    see that it was a panic, and panic_policy would have no effect.
    """
    root = document.copied()
    etree.SubElement(_child(root, "devices"), "panic", model="isa")
    if document.text_at("on_crash") in ("", "destroy"):
        action = _child(root, "on_crash")
        action.clear()
        action.text = "preserve"
    return Document(root, etree.tostring(root, encoding="unicode"), document.source)


def _child(root: etree._Element, tag: str) -> etree._Element:
    child = root.find(tag)
    return etree.SubElement(root, tag) if child is None else child


def _lets_dumps_finish(machine: str) -> bool:
    versioned = _MACHINE.fullmatch(machine)
    if versioned is None:
        return machine in _NEWEST_MACHINES or bool(_DUMPS_ON_UBUNTU.fullmatch(machine))
    oldest = _DUMPS_SINCE_RHEL if versioned[1] else _DUMPS_SINCE
    return (int(versioned[2]), int(versioned[3])) >= oldest
