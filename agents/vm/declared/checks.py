"""Checks of single values: each returns what would be accepted, "" for a valid one."""

from __future__ import annotations

SHUTDOWN_MODES = ("acpi", "agent", "initctl", "signal", "paravirt")


def absolute_path(text: str) -> str:
    """Accept an absolute path."""
    return "" if text.startswith("/") else "give an absolute path"


def script_list(text: str) -> str:
    """Accept absolute paths, separated by spaces."""
    fine = all(script.startswith("/") for script in text.split())
    return "" if fine else "give absolute paths, separated by spaces"


def connection_uri(text: str) -> str:
    """Accept a URI with a driver and a transport that libvirt has."""
    from vmha.agents.hypervisor.uri import is_usable

    return "" if is_usable(text) else "give a libvirt URI such as qemu:///system"


def remote_uri(text: str) -> str:
    """Accept the same URI with %n as the host name."""
    return connection_uri(text.replace("%n", "node"))


def transport(text: str) -> str:
    """Accept a libvirt transport to another node."""
    from vmha.agents.hypervisor.uri import TRANSPORTS

    return "" if text in TRANSPORTS else f"give one of {', '.join(TRANSPORTS)}"


def memory_uri(text: str) -> str:
    """Accept a URI to which a guest's memory can be sent."""
    from vmha.agents.hypervisor.uri import can_carry_memory

    if can_carry_memory(text):
        return one_word(text)
    return "give a URI such as tcp://%n, or one of rdma:// or unix://"


def shutdown_methods(text: str) -> str:
    """Accept a list of shutdown methods."""
    modes = text.replace(",", " ").split()
    if modes and all(mode in SHUTDOWN_MODES for mode in modes):
        return ""
    return "give one or more of " + ", ".join(SHUTDOWN_MODES)


def one_word(text: str) -> str:
    """Accept a text without spaces."""
    return "give it without spaces" if len(text.split()) != 1 else ""


def user_name(text: str) -> str:
    """Accept a user name that is valid in a URI."""
    fine = all(c.isalnum() or c in "._-" for c in text) and text.isascii()
    return "" if fine else "give a user name of letters, digits, '.', '_' and '-'"


def mirror_name(text: str) -> str:
    """Accept a name that is valid in DRBD and in a node attribute."""
    return user_name(text).replace("user name", "name")


def migrate_options(text: str) -> str:
    """Accept the supported options of virsh migrate."""
    from vmha.agents.vm.migration import virsh_options

    unknown = virsh_options.parse(text).unknown
    if not unknown:
        return "" if text.strip() else "give options of virsh migrate, or nothing"
    return (
        f"{', '.join(unknown)} is not supported; give some {virsh_options.accepted()}"
    )


def storage_and_owner(text: str) -> str:
    """Accept two names with a slash between them."""
    storage, _, owner = text.partition("/")
    if storage and owner and not user_name(storage + owner):
        return ""
    return "give STORAGE/OWNER, each of letters, digits, '.', '_' and '-'"
