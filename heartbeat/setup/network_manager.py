"""NetworkManager's profiles for a card or a bond in a bridge, and their trial. Pure.

Called by ``bridge``. Source: nm-settings-keyfile(5). The card's profile keeps its UUID
and its file, so one rename decides what the node has after a boot. Until then a profile
in /run hides the one with the same UUID in /etc.
"""

from __future__ import annotations

import configparser
import io
import uuid

from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.setup.firewalld import Firewall
from vmha.heartbeat.setup.interfaces import PROFILES, Network

BRIDGE_FILE = f"{PROFILES}/vmha-bridge.nmconnection"
# A port starts its bridge. A bond that is started again has lost its cards.
SWITCH = rf"""
hiding=/run/NetworkManager/system-connections/vmha-trial
uuid() {{ sed -n 's/^uuid *= *//p' "$1"; }}
[ -e members ] ||
    cards | xargs -r -n 1 nmcli -g GENERAL.CON-PATH device show |
    xargs -r -n 1 nmcli -g connection.uuid connection show apath >members
activate() {{
    nmcli connection reload || return
    [ "$1" != "$card" ] || [ ! -e "/sys/class/net/$bridge" ] ||
        nmcli device delete "$bridge"
    nmcli --wait 60 connection up uuid "$(uuid before)" || return
    for member in $(cat members); do nmcli --wait 30 connection up uuid "$member"; done
}}
forward() {{
    [ "$to" = "$card" ] || install -D -m 600 beside "$hiding-bridge.nmconnection" &&
        install -D -m 600 after "$hiding-card.nmconnection" && activate "$to"
}}
forget() {{
    [ "$1" != "$card" ] || {{ rm -f {BRIDGE_FILE}; sync {PROFILES}; }}
    rm -f "$hiding"-*.nmconnection
}}
back() {{ forget "$from"; activate "$from"; }}
prepare() {{
    [ "$to" = "$card" ] ||
        {{ install -m 600 beside {BRIDGE_FILE} && sync {BRIDGE_FILE} {PROFILES}; }}
}}
keep() {{ forget "$to"; nmcli connection reload; }}
"""
_MOVED = ("ipv4", "ipv6", "proxy", "hostname")
_COPIED = ("zone", "stable-id", "mdns", "llmnr", "dns-over-tls")
_WIRED = ("ethernet", "802-3-ethernet")


class _Keyfile(configparser.RawConfigParser):
    """A profile as GLib reads it."""

    def __init__(self) -> None:
        super().__init__(delimiters=("=",), comment_prefixes=("#",), strict=False)

    def optionxform(self, optionstr: str) -> str:
        return optionstr

    def text(self) -> str:
        written = io.StringIO()
        self.write(written, space_around_delimiters=False)
        return written.getvalue()


def bridged(network: Network, card: str, bridge: str) -> tuple[str, str, str]:
    """Return the card's file, its new text, and that of the bridge; raises Refused."""
    path = network.profiles[card]
    port = _profile(network, card)
    own = port["connection"]
    ident = str(uuid.uuid5(uuid.NAMESPACE_OID, f"{own['uuid']} {bridge}"))
    made = _Keyfile()
    made["connection"] = {
        "id": bridge,
        "uuid": ident,
        "type": "bridge",
        "interface-name": bridge,
        **{key: own[key] for key in _COPIED if key in own},
    }
    made["ethernet"] = {"cloned-mac-address": network.devices[card].mac}
    for section in _WIRED:
        if port.has_option(section, "mtu"):
            made["ethernet"]["mtu"] = port[section]["mtu"]
    made["bridge"] = {"stp": "false"}
    for section in filter(port.has_section, _MOVED):
        made[section] = dict(port[section])
        port.remove_section(section)
    own.update({"interface-name": card, "master": ident, "slave-type": "bridge"})
    return path, port.text(), made.text()


def require_zone(network: Network, card: str, firewall: Firewall) -> None:
    """Raise Refused unless the card's zone is in its profile, which the bridge gets."""
    own = _profile(network, card)["connection"]
    zone, _ = firewall.zones_of(card)
    if firewall.running and zone != (own.get("zone") or firewall.default):
        raise Refused(
            f'the bridge needs the zone of {card}: run "nmcli connection modify '
            f'{own["uuid"]} connection.zone {zone}" there'
        )


def _profile(network: Network, card: str) -> _Keyfile:
    path = network.profiles[card]
    if "/ifcfg-" in path:
        raise Refused(f'{path} has the old format: run "nmcli connection migrate"')
    if not (path.startswith(PROFILES) and path in network.files):
        raise Refused(f"NetworkManager has no profile for {card} in {PROFILES}")
    if "cloud-init" in path and network.has_cloud_init:
        raise Refused(f"cloud-init may overwrite {path}")
    if BRIDGE_FILE in network.files:
        raise Refused(f"{BRIDGE_FILE} exists already")
    profile = _Keyfile()
    try:
        profile.read_string("\n".join(map(str.lstrip, network.files[path].split("\n"))))
    except configparser.Error:  # its message may quote a password
        raise Refused(f"{path} is not a valid profile") from None
    if not profile.has_option("connection", "uuid"):
        raise Refused(f"{path} has no uuid")
    if profile["connection"].get("autoconnect") == "false":
        raise Refused(f"{path} has autoconnect=false, so it is not used at a boot")
    if profile.has_section("802-1x"):
        raise Refused(f"vmha cannot move the 802.1X login of {card} to a bridge")
    return profile
