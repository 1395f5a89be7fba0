"""The small disk from which cloud-init in a new guest reads its settings.

Source of the format: cloud-init's documentation, data source NoCloud. JSON is YAML.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from ipaddress import ip_address, ip_interface
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from lxml import etree

from vmha.agents.protocol import process
from vmha.agents.protocol.deadline import Deadline
from vmha.agents.protocol.errors import Refused
from vmha.heartbeat.storage import images

MAKES_ISO = "/usr/bin/xorrisofs"
DHCP = "dhcp"
SERIAL, TARGET = "vmha-seed", "vdzz"


class Network(NamedTuple):
    """The first card's address with its prefix length, or DHCP; "" for no gateway."""

    address: str
    gateway: str = ""
    dns: tuple[str, ...] = ()

    def remarks(self) -> list[str]:
        """Return what may be a typing error; some hosters do have such gateways."""
        if self.address == DHCP or not self.gateway:
            return []
        gateway = ip_address(self.gateway)
        network = ip_interface(self.address).network
        if gateway in network or gateway.is_link_local:
            return []
        return [
            f"the gateway {gateway} is outside the network {network}, so the guest "
            "may not reach it"
        ]


def host_name(guest: str) -> str:
    """Return a guest's name as a host name, which has no underscore."""
    return guest.replace("_", "-")


def network_config(mac: str, network: Network) -> str:
    """Return the file that configures one network card."""
    subnet: dict[str, object] = {"type": DHCP}
    if network.address != DHCP:
        kind = "static6" if ":" in network.address else "static"
        subnet = {"type": kind, "address": network.address}
    more = {"gateway": network.gateway, "dns_nameservers": network.dns}
    subnet.update({key: value for key, value in more.items() if value})
    card = {"type": "physical", "name": "eth0", "mac_address": mac}
    return json.dumps({"version": 1, "config": [{**card, "subnets": [subnet]}]})


def attach(devices: etree._Element, path: str) -> None:
    """Add a seed as a virtio disk: cloud kernels have no driver for CD drives."""
    disk = etree.SubElement(devices, "disk", type="file", device="disk")
    etree.SubElement(disk, "driver", name="qemu", type="raw")
    etree.SubElement(disk, "source", file=path)
    etree.SubElement(disk, "target", dev=TARGET, bus="virtio")
    etree.SubElement(disk, "serial").text = SERIAL
    etree.SubElement(disk, "readonly")


def write_seed(files: Mapping[str, str], path: str) -> None:
    """Make the image of a seed from texts, by their names; raises AgentError."""
    with TemporaryDirectory() as folder:
        for name, text in files.items():
            Path(folder, name).write_text(text, "utf-8")
        words = [MAKES_ISO, "-quiet", "-V", "CIDATA", "-J", "-r", "-o", path, folder]
        done = process.run(words, Deadline(images.ANSWERS_S))
    if done.exit_code != 0:
        raise Refused(f"{path} cannot be written: {' '.join(done.stderr.split())}")
