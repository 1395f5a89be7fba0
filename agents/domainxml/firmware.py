"""The files of a guest's firmware: UEFI variables and TPM state.

Source of the format: libvirt's domain XML, ``os/loader``, ``os/nvram``, ``os
firmware='efi'`` and ``devices/tpm/backend type='emulator'``; the default folders are
those of libvirt's QEMU driver for qemu:///system. A TPM whose state is on a volume
has a note of ours in ``metadata`` (docs/explanation/uefi-and-tpm.md).
"""

from __future__ import annotations

from lxml import etree

from vmha.agents.domainxml.document import Document
from vmha.agents.domainxml.identity import canonical_uuid

NVRAM_FOLDER = "/var/lib/libvirt/qemu/nvram"
TPM_FOLDER = "/var/lib/libvirt/swtpm"
_EMULATOR = "devices/tpm/backend[@type='emulator']"
_YES = "yes"
TPM_NAMESPACE = "urn:vmha:tpm"
TPM_NOTE = f"{{{TPM_NAMESPACE}}}state"
PLAIN_TPM = (
    "a TPM on a volume needs version='2.0', no <source> or <encryption>, and a guest "
    "with a <uuid>"
)


def nvram_path(document: Document) -> str:
    """Return the file of the UEFI variables, "" if the guest has none.

    If the definition names no file, libvirt's default is returned. Variables on the
    network or on a block device have no file, and Xen does not keep any.
    """
    kinds = document.attributes("os/nvram", "type")
    if "network" in kinds or "block" in kinds or document.attribute("type") == "xen":
        return ""
    file = document.attributes("os/nvram/source", "file")
    named = document.text_at("os/nvram") or (file[0] if file else "")
    if named:
        return named
    flash = "pflash" in document.attributes("os/loader", "type")
    stateless = _YES in document.attributes("os/loader", "stateless")
    is_uefi = "efi" in document.attributes("os", "firmware") or flash
    if stateless or not is_uefi:
        return ""
    suffix = "qcow2" if "qcow2" in document.attributes("os/*", "format") else "fd"
    return f"{NVRAM_FOLDER}/{document.text_at('name')}_VARS.{suffix}"


def has_emulated_tpm(document: Document) -> bool:
    """Return whether the guest has an emulated TPM, with its state in a file."""
    return bool(document.parts(_EMULATOR))


def tpm_source(document: Document) -> str:
    """Return the TPM's own file or folder (libvirt 10.10), "" for the default one."""
    return next(iter(document.attributes(f"{_EMULATOR}/source", "path")), "")


def tpm_volume(document: Document) -> str:
    """Return the block device that has the emulated TPM's state, "" for none."""
    devices = document.attributes(f"metadata/{TPM_NOTE}/source", "dev")
    return devices[0] if devices and has_emulated_tpm(document) else ""


def set_tpm_volume(root: etree._Element, device: str) -> None:
    """Name the volume of the TPM in a definition; with "" it has libvirt's folder."""
    for old in root.findall(f"metadata[{TPM_NOTE}]"):
        etree.strip_elements(old, TPM_NOTE)
        if not len(old):
            root.remove(old)
    if not device:
        return
    metadata = root.find("metadata")
    if metadata is None:
        metadata = etree.SubElement(root, "metadata")
    note = etree.SubElement(metadata, TPM_NOTE, nsmap={"tpm": TPM_NAMESPACE})
    etree.SubElement(note, "source", dev=device)


def has_plain_tpm(document: Document) -> bool:
    """Return whether it has a TPM whose state can be on a volume: see PLAIN_TPM."""
    is_special = tpm_source(document) or document.has(f"{_EMULATOR}/encryption")
    is_current = document.attributes(_EMULATOR, "version") == ["2.0"]
    return is_current and bool(_uuid(document)) and not is_special


def tpm_path(document: Document) -> str:
    """Return the file or folder of the emulated TPM's state; a volume is neither."""
    if not has_emulated_tpm(document) or tpm_volume(document):
        return ""
    return tpm_source(document) or f"{TPM_FOLDER}/{_uuid(document)}"


def has_own_tpm(document: Document) -> bool:
    """Return whether each start finds the same state: libvirt names it by the UUID."""
    return has_emulated_tpm(document) and bool(tpm_source(document) or _uuid(document))


def keeps_tpm_state(document: Document) -> bool:
    """Return whether libvirt keeps that state after a stop (persistent_state='yes')."""
    return _YES in document.attributes("devices/tpm/backend", "persistent_state")


def with_kept_tpm(document: Document) -> Document:
    """Return the definition with persistent_state='yes', unless it has that attribute.

    Without it libvirt deletes the state of a transient guest at each stop, and after
    each failed start (qemuTPMEmulatorCleanupHost).
    """
    if not has_own_tpm(document) or document.attributes(_EMULATOR, "persistent_state"):
        return document
    return document.with_attribute(_EMULATOR, "persistent_state", _YES)


def _uuid(document: Document) -> str:
    return canonical_uuid(document.text_at("uuid"))
