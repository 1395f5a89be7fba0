"""netplan's file with a card or a bond in a bridge, and how a node tries it. Pure.

Called by ``bridge``. Source: netplan(5). A file in /run/netplan hides the one of the
same name in /etc/netplan, until the next boot.
"""

from __future__ import annotations

from typing import Any

import yaml

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.setup.interfaces import BYTES, NETPLAN, Network

# netplan deletes no device. "netplan try" refuses a bridge with parameters.
SWITCH = r"""
hiding=/run/netplan/${path##*/}
apply() {
    [ "$1" != "$card" ] || [ ! -e "/sys/class/net/$bridge" ] || ip link delete "$bridge"
    ip address flush dev "$card" scope global
    timeout -k 5 240 netplan apply
}
forward() { install -D -m 600 after "$hiding" && netplan generate && apply "$to"; }
back() { rm -f "$hiding"; apply "$from"; }
keep() { rm -f "$hiding"; }
"""
_MOVED = (
    *("addresses", "gateway4", "gateway6", "nameservers", "routes", "routing-policy"),
    *("dhcp4", "dhcp6", "dhcp4-overrides", "dhcp6-overrides", "dhcp-identifier"),
    *("accept-ra", "ra-overrides", "link-local", "optional-addresses", "critical"),
    *("ipv6-address-generation", "ipv6-address-token", "ipv6-mtu", "ipv6-privacy"),
)
_COPIED = ("mtu", "optional", "ignore-carrier")
_REFUSED = ("auth", "openvswitch", "activation-mode")


class _Dumper(yaml.SafeDumper):  # type: ignore[misc]
    """Every value is text, as for netplan: YAML 1.1 reads some MACs as numbers."""

    yaml_implicit_resolvers: dict[Any, Any] = {}  # noqa: RUF012 - PyYAML's way


def bridged(network: Network, card: str, bridge: str) -> tuple[str, str]:
    """Return the card's file and its new text; raises Refused."""
    entry = network.netplan[card]
    if [*network.netplan.values()].count(entry) > 1:
        raise Refused(f"netplan's entry {entry} matches other cards too")
    device = network.devices[card]
    section = "bonds" if device.kind == "bond" else "ethernets"
    path, settings = _file_of(network, section, entry)
    own = dict(settings[section][entry] or {})
    if refused := [key for key in _REFUSED if key in own]:
        raise Refused(f"vmha cannot move {refused[0]} of {card} to a bridge")
    made = {
        "renderer": "networkd",
        "interfaces": [entry],
        "macaddress": device.mac,
        "parameters": {"stp": "false", "forward-delay": "0"},
        **{key: own[key] for key in _COPIED if key in own},
        **{key: own[key] for key in _MOVED if key in own},
    }
    settings[section][entry] = {k: v for k, v in own.items() if k not in _MOVED}
    settings["bridges"] = {**(settings.get("bridges") or {}), bridge: made}
    return path, yaml.dump({"network": settings}, Dumper=_Dumper, sort_keys=False)


def _file_of(network: Network, section: str, entry: str) -> tuple[str, Any]:
    """Return the one file with an entry, and what it has below "network"."""
    files = network.files_of(NETPLAN)
    having = {}
    for path, text in files.items():
        try:
            document = yaml.load(text.encode(BYTES), yaml.BaseLoader)  # noqa: S506
            settings = (document or {}).get("network") or {}
            if entry in settings.get(section, ()):
                having[path] = settings
        except (yaml.YAMLError, AttributeError):  # its message may quote a password
            raise Refused(f"{path} is not valid for netplan") from None
    if len(having) != 1:
        raise Refused(f"{len(having)} files of netplan have {entry}, instead of one")
    ((path, settings),) = having.items()
    if not path.startswith("/etc/") or path.replace("/etc/", "/run/") in files:
        raise Refused(f"netplan does not take {entry} from /etc/netplan")
    if "cloud-init" in path and network.has_cloud_init:
        raise Refused(
            f'cloud-init may overwrite {path}: write "network: {{config: disabled}}" '
            "into /etc/cloud/cloud.cfg.d/99-disable-network-config.cfg"
        )
    return path, settings
