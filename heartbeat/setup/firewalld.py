"""A machine's firewall: firewalld's zones, vmha's rules in them, and any other. Pure.

``machine`` runs the script, and ``ports`` says what must be open. A rule is added to
the running and to the permanent configuration: a reload would drop what others have
added at runtime. Source: firewall-cmd(1), firewalld.richlanguage(5).
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Mapping
from ipaddress import ip_address, ip_network
from typing import NamedTuple

UNIT = "firewalld"
MARK = 'rule priority="5405" '
"""It tells vmha's rules from others. They come after a zone's own, also its denials."""
SCRIPT = r"""
if systemctl is-active --quiet firewalld; then
    part zones; timeout 40 firewall-cmd --list-all-zones
    part permanent-zones; timeout 40 firewall-cmd --permanent --list-all-zones
    part default-zone; sed -n 's/^DefaultZone *= *//p' /etc/firewalld/firewalld.conf
fi
part other-firewall
if command -v ufw >/dev/null && grep -q '^ENABLED=yes' /etc/ufw/ufw.conf; then echo ufw
elif systemctl is-active --quiet firewalld; then :
elif iptables-save | grep -qE '^(:INPUT DROP|-A INPUT -j (DROP|REJECT))'; then
    echo iptables
elif nft -t list ruleset | sed -n '/hook input/,/^.}/p' | grep -qwE 'drop|reject'; then
    echo nftables
fi
"""


class Rule(NamedTuple):
    """A rich rule in a zone, as firewalld prints it."""

    zone: str
    text: str

    def is_from(self, addresses: Collection[str]) -> bool:
        """Return whether it admits one of these addresses."""
        return any(f'address="{address}"' in self.text for address in addresses)


class Zone(NamedTuple):
    """A zone; ``rules`` are only those of vmha."""

    name: str
    accepts_all: bool = False
    interfaces: tuple[str, ...] = ()
    sources: tuple[str, ...] = ()
    rules: frozenset[Rule] = frozenset()

    def may_have(self, address: str) -> bool:
        """Return whether one of its sources may be this address."""
        try:
            networks = [ip_network(source, strict=False) for source in self.sources]
        except ValueError:  # an ipset or a MAC address
            return True
        return any(ip_address(address) in network for network in networks)


class Firewall(NamedTuple):
    """There are no zones unless firewalld has answered; ``other`` is such as ufw."""

    running: tuple[Zone, ...] = ()
    permanent: tuple[Zone, ...] = ()
    default: str = ""
    other: str = ""

    @property
    def rules(self) -> frozenset[Rule]:
        """vmha's rules in either configuration."""
        return _rules(self.running) | _rules(self.permanent)

    def zones_of(self, device: str) -> tuple[str, ...]:
        """Return the zone of a device now, and after a reboot."""
        return tuple(
            next((z.name for z in zones if device in z.interfaces), self.default)
            for zones in (self.running, self.permanent)
        )

    def lacking(self, address: str, device: str, ports: Collection[str]) -> set[Rule]:
        """Return the missing rules for an address whose packets arrive on a device."""
        source = f'family="ipv{ip_address(address).version}" source address="{address}"'
        bound = self.zones_of(device)
        wanted = {
            Rule(zone.name, f"{MARK}{source} {port} accept")
            for zone in (*self.running, *self.permanent)
            if not zone.accepts_all and (zone.name in bound or zone.may_have(address))
            for port in ports
        }
        return _absent(wanted, self.running) | _absent(wanted, self.permanent)

    def adding(self, rules: Collection[Rule]) -> str:
        """Return the script that adds rules where they are missing."""
        now = _absent(rules, self.running)
        return _script("add", now, _absent(rules, self.permanent))

    def removing(self, rules: Collection[Rule]) -> str:
        """Return the script that removes rules where they are."""
        now = _rules(self.running).intersection(rules)
        return _script("remove", now, _rules(self.permanent).intersection(rules))


def _rules(zones: Collection[Zone]) -> frozenset[Rule]:
    return frozenset(rule for zone in zones for rule in zone.rules)


def _absent(rules: Collection[Rule], zones: Collection[Zone]) -> set[Rule]:
    return {r for z in zones for r in rules if r.zone == z.name and r not in z.rules}


def _script(verb: str, running: Collection[Rule], permanent: Collection[Rule]) -> str:
    lines = ["set -e"]
    for flags, rules in ((["--permanent"], permanent), ([], running)):
        for zone in sorted({rule.zone for rule in rules}):
            texts = sorted(rule.text for rule in rules if rule.zone == zone)
            words = [f"--{verb}-rich-rule={text}" for text in texts]
            lines.append(shlex.join(["firewall-cmd", *flags, f"--zone={zone}", *words]))
    # The proof of the fencing cuts the power.
    return "\n".join([*lines, "sync -f /etc/firewalld", ""])


def read(parts: Mapping[str, str]) -> Firewall:
    """Return what the script has printed."""
    return Firewall(
        _zones(parts.get("zones", "")),
        _zones(parts.get("permanent-zones", "")),
        parts.get("default-zone") or "public",
        parts.get("other-firewall", ""),
    )


def _zones(text: str) -> tuple[Zone, ...]:
    zones = []
    for block in filter(str.strip, re.split(r"(?m)^(?=\S)", text)):
        name = block.split()[0]
        lines = [line.strip() for line in block.splitlines()]
        pairs = (line.partition(":") for line in lines)
        facts = {key: tuple(value.split()) for key, _, value in pairs}
        zones.append(
            Zone(
                name,
                facts.get("target") == ("ACCEPT",),
                facts.get("interfaces", ()),
                facts.get("sources", ()),
                frozenset(Rule(name, line) for line in lines if line.startswith(MARK)),
            )
        )
    return tuple(zones)
