"""Connection URIs: reads those of this node, and makes those of a migration target.

Pure text. Source of the format: libvirt's "Connection URIs": driver[+transport]://
[user@][host][:port]/[path][?parameters].
"""

from __future__ import annotations

from vmha.agents.protocol.errors import BadParameter

SYSTEM = "qemu:///system"  # unless a resource has the parameter hypervisor
QEMU, LXC = "qemu", "lxc"  # the drivers whose guests are processes of the node
DRIVERS = (QEMU, LXC, "xen", "test", "openvz", "vbox", "esx", "gsx", "vpx", "ch")
# To another node; and further ones that a complete URI may have.
TRANSPORTS = ("tls", "tcp", "ssh", "libssh", "libssh2")
_ALL_TRANSPORTS = ("", "unix", "ext", *TRANSPORTS)
_OF_MEMORY = ("tcp", "rdma", "unix")


def driver(uri: str) -> str:
    """Return the driver's name, "" if the text is not a libvirt URI."""
    scheme, separator, _ = uri.partition("://")
    name = scheme.partition("+")[0]
    return name if separator and name in DRIVERS else ""


def is_usable(uri: str) -> bool:
    """Return whether libvirt has this URI's driver and transport."""
    transport = uri.partition("://")[0].partition("+")[2]
    return bool(driver(uri)) and transport in _ALL_TRANSPORTS


def can_carry_memory(uri: str) -> bool:
    """Return whether QEMU supports the URI's scheme, also in the old form tcp:host."""
    scheme, separator, _ = uri.partition("://")
    return not separator or scheme in _OF_MEMORY


def is_local(uri: str) -> bool:
    """Return whether the guests of this URI run on this node."""
    return bool(driver(uri)) and _authority(uri) == ""


def is_session(uri: str) -> bool:
    """Return whether the URI leads to a user's session, not to the system's libvirt."""
    return _path(uri) == "session"


def control(
    uri: str, node: str, transport: str, suffix: str, override: str, user: str = ""
) -> str:
    """Return the URI of the libvirt daemon on a migration target.

    ``override`` (remoteuri) takes precedence, with %n for the node's name. Else the URI
    has the driver and path of the local ``uri``, and ``transport`` ("" is libvirt's
    default, TLS).
    """
    if override:
        return _filled(override, node)
    path = _path(uri)
    scheme = driver(uri) + (f"+{transport}" if transport else "")
    login = f"{user}@" if user else ""
    return f"{scheme}://{login}{_host(with_suffix(node, suffix))}/{path}"


def data(uri: str, node: str, suffix: str, override: str, port: int = 0) -> str:
    """Return the URI for the guest's memory, "" if the target chooses it.

    ``override`` (migrateuri) takes precedence, with %n for the node's name including
    the suffix. Without a port the target chooses a free one, so that parallel
    migrations do not conflict.
    """
    host = with_suffix(node, suffix)
    if override:
        return _filled(override, host)
    if not suffix and not port:
        return ""
    place = _host(host) + (f":{port}" if port else "")
    return place if driver(uri) == "xen" else f"tcp://{place}"


def unattended(uri: str) -> str:
    """Prevent ssh from asking for a password: add no_tty=1 unless it is given.

    Source: libvirt's "Connection URIs", extra parameters of the ssh transport.
    """
    address, _, query = uri.partition("?")
    names = [pair.partition("=")[0] for pair in query.split("&")]
    if address.partition("://")[0].partition("+")[2] != "ssh" or "no_tty" in names:
        return uri
    return f"{address}?{query}&no_tty=1" if query else f"{address}?no_tty=1"


def with_suffix(node: str, suffix: str) -> str:
    """Append a network suffix to the first label: node1.site → node1-mig.site.

    Raises BadParameter if the node's name is an address, which has no labels.
    """
    if suffix and _is_address(node):
        accepted = f"{node} is an address; give remoteuri and migrateuri instead"
        raise BadParameter("migration_network_suffix", suffix, accepted)
    label, dot, rest = node.partition(".")
    return label + suffix + dot + rest


def host(uri: str) -> str:
    """Return the host of a remote URI, an IPv6 address in brackets."""
    place = _authority(uri).rpartition("@")[2]
    if place.startswith("["):
        return place.partition("]")[0] + "]"
    return place.partition(":")[0]


def _filled(template: str, host: str) -> str:
    """Replace %n by a host; an IPv6 address gets brackets if the template has none."""
    return template.replace("[%n]", _host(host)).replace("%n", _host(host))


def _is_address(name: str) -> bool:
    return ":" in name or (name.count(".") == 3 and name.replace(".", "").isdigit())


def _host(name: str) -> str:
    return f"[{name}]" if ":" in name else name


def _authority(uri: str) -> str:
    return uri.partition("://")[2].partition("/")[0]


def _path(uri: str) -> str:
    return uri.partition("://")[2].partition("/")[2].partition("?")[0]
