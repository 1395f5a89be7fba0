"""Translates libvirt's error codes into vmha's exceptions.

Source: virterror.h (VIR_ERR_*), read by ``libvirt.libvirtError.get_error_code``. Only
VIR_ERR_NO_DOMAIN means that libvirt does not have the guest. After a lost connection, a
refused login or an internal error, the guest's state is unknown.
"""

from __future__ import annotations

import libvirt

from vmha.agents.protocol.errors import (
    AgentError,
    NotInstalled,
    PermissionRefused,
    Refused,
    Unreachable,
)

_LOST = (
    libvirt.VIR_ERR_NO_CONNECT,
    libvirt.VIR_ERR_INVALID_CONN,
    libvirt.VIR_ERR_RPC,
    libvirt.VIR_ERR_GNUTLS_ERROR,
    libvirt.VIR_ERR_UNKNOWN_HOST,
)
_DENIED = (
    libvirt.VIR_ERR_AUTH_FAILED,
    libvirt.VIR_ERR_AUTH_CANCELLED,
    libvirt.VIR_ERR_AUTH_UNAVAILABLE,
    libvirt.VIR_ERR_ACCESS_DENIED,
    libvirt.VIR_ERR_OPERATION_DENIED,
)


# Prefixes that libvirt puts before the useful part of a message, in this order.
_WRAPPINGS = (
    "internal error: ",
    "operation failed: ",
    "process exited while connecting to monitor: ",
    "qemu unexpectedly closed the monitor: ",
    "Requested operation is not valid: ",
)


_NO_DRIVER = (libvirt.VIR_ERR_NO_SUPPORT, libvirt.VIR_ERR_CONFIG_UNSUPPORTED)
# The driver lacks the function, or does not support the flags or parameters.
_UNSUPPORTED = (
    libvirt.VIR_ERR_NO_SUPPORT,
    libvirt.VIR_ERR_OPERATION_UNSUPPORTED,
    libvirt.VIR_ERR_ARGUMENT_UNSUPPORTED,
)


class Absent(AgentError):
    """libvirt answered that the domain, network or pool does not exist."""


class Unsupported(Refused):
    """The hypervisor's driver does not support this; a repetition cannot help."""


def translated(error: libvirt.libvirtError, what: str) -> AgentError:
    """Return vmha's exception for a libvirt error; ``what`` says what was tried."""
    code = error.get_error_code()
    sentence = f"{what}: {message_of(error)}"
    absent = (
        libvirt.VIR_ERR_NO_DOMAIN,
        libvirt.VIR_ERR_NO_NETWORK,
        libvirt.VIR_ERR_NO_STORAGE_POOL,
    )
    if code in absent:
        return Absent(sentence)
    if code in _DENIED:
        return PermissionRefused(sentence)
    if code in _UNSUPPORTED:
        return Unsupported(sentence)
    if _is_transport(error):
        return Unreachable(sentence)
    return Refused(sentence)


def open_failure(error: libvirt.libvirtError, uri: str) -> AgentError:
    """Return vmha's exception for a connection that could not be opened."""
    code = error.get_error_code()
    message = message_of(error)
    if code in _DENIED:
        return PermissionRefused(f"libvirt at {uri} refused the login: {message}")
    # If the daemon runs but lacks the driver's package, NO_CONNECT has no error domain.
    # If the daemon cannot be reached, the error domain is RPC.
    is_nobodys = error.get_error_domain() == libvirt.VIR_FROM_NONE
    if code in _NO_DRIVER or (code == libvirt.VIR_ERR_NO_CONNECT and is_nobodys):
        return NotInstalled(f"libvirt has no driver for {uri} here: {message}")
    return Unreachable(f"libvirt at {uri} cannot be reached: {message}")


def message_of(error: libvirt.libvirtError) -> str:
    """Return libvirt's message as one line, without its standard prefixes."""
    message = " ".join(str(error.get_error_message() or error).split())
    for wrapping in _WRAPPINGS:
        message = message.removeprefix(wrapping)
    # QEMU's own messages also begin with the time and the program.
    program, _, rest = message.partition(": ")
    return rest if program[:1].isdigit() and "Z qemu" in program else message


def _is_transport(error: libvirt.libvirtError) -> bool:
    """Return whether the connection failed; else the daemon itself has answered."""
    if error.get_error_code() in _LOST:
        return True
    return error.get_error_domain() in (libvirt.VIR_FROM_RPC, libvirt.VIR_FROM_REMOTE)
